#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# image.sh: the Dockerfile built by podman on a base made from Debian's packages. It runs the manual's commands for
# containers, and then three containers that know each other by name. A container that is made again has another
# address under its old name; the others must find it. Needs root, and the packages of `.ci/deps image`.
# With HOLDFAST_DIST=FOLDER it tests the small image of that release instead.
#
# The builds need Debian's mirror. After them the script executes itself as `image.sh --offline WORK`, in a network
# namespace without a route, so that the manual's fixed ports and podman's firewall rules do not touch the machine.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source_tree=$(cd "$here/../../.." && pwd)
HOLDFAST_SUITE=trixie # the Dockerfile's base
# shellcheck source=tests/e2e/service/base.sh
. "$here/base.sh"
need debootstrap podman runc git tar iptables ip curl openssl

if [ "${1:-}" = --offline ]; then
    WORK=$2
else
    WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/holdfast-image-XXXXXX")
fi
network=holdfast-$$
# A store of its own: nothing of this stays in the machine's podman. podman's default limits need CAP_SYS_RESOURCE.
cat >"$WORK/containers.conf" <<CONF
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "$WORK/libpod"
[network]
network_backend = "netavark"
network_config_dir = "$WORK/networks"
CONF
cat >"$WORK/storage.conf" <<CONF
[storage]
driver = "overlay"
graphroot = "$WORK/storage"
runroot = "$WORK/run"
CONF
echo 'unqualified-search-registries = ["localhost"]' >"$WORK/registries.conf"
export CONTAINERS_CONF=$WORK/containers.conf CONTAINERS_STORAGE_CONF=$WORK/storage.conf
export CONTAINERS_REGISTRIES_CONF=$WORK/registries.conf
export BUILDAH_FORMAT=docker   # the OCI format has no health check
export DISABLE_HC_SYSTEMD=true # podman leaves health checks to systemd's timers, so this script runs them itself

# The manual's `docker`. It never pulls an image.
mkdir -p "$WORK/bin"
cat >"$WORK/bin/docker" <<'SCRIPT'
#!/bin/bash
case $1 in
build) exec podman build --pull=never "${@:2}" ;;
compose) exec podman-compose --podman-build-args=--pull=never "${@:2}" ;;
*) exec podman "$@" ;;
esac
SCRIPT
chmod +x "$WORK/bin/docker"
PATH=$WORK/bin:$PATH

foreground='' # the process of the manual's command that is running
finish() {
    [ -z "$foreground" ] || kill "$foreground" 2>/dev/null || true
    podman rm -af -t 0 >/dev/null 2>&1 || true
    podman rmi -af >/dev/null 2>&1 || true
    umount "$WORK"/storage/overlay 2>/dev/null || true
    rm -rf --one-file-system "$WORK"
}
trap finish EXIT

manual() { # manual WORD: the manual's one command `docker WORD`, without its comment
    local line
    line=$(listing "$source_tree/docs/install.md" Containers sh | sed -n "s/ *#.*//; /^docker $1 /p")
    [ "$(grep -c . <<<"$line")" = 1 ] || fail "expected one line with docker $1 in docs/install.md"
    echo "$line"
}
build() { # build COMMAND
    say "$1"
    (cd "$WORK/context" && bash -c "$1") >"$WORK/build.log" 2>&1 || { tail -n 40 "$WORK/build.log" >&2; fail "$1"; }
}
build_images() {
    need podman-compose catatonit
    make_base "$WORK/base"
    tar -C "$WORK/base" -c . | podman import -q - localhost/debian:trixie-slim >/dev/null
    rm -rf "$WORK/base"

    (cd "$source_tree" && git ls-files -z | tar --null -T - -c) | tar -C "$WORK/context" -x
    local command
    command=$(manual build)
    build "$command"
    build "docker build --target as-root -t holdfast-root ."
    build "docker build -t golinks examples/golinks" # so that Compose finds all layers in the cache
}

if [ "${1:-}" != --offline ]; then
    mkdir "$WORK/context"
    if [ -n "${HOLDFAST_DIST:-}" ]; then
        podman tag "$(podman load -q -i "$HOLDFAST_DIST"/holdfast-*-image-"$architecture".tar | sed 's/.*: //')" localhost/holdfast
    else
        build_images
    fi
    say "built: $(podman image inspect localhost/holdfast --format '{{.Size}}' | awk '{printf "%.0f MB with its base", $1 / 1e6}')"
    SECONDS=$SECONDS exec unshare --net "$here/image.sh" --offline "$WORK"
fi
ip link set lo up

logs() {
    tail -n 30 "$WORK/manual.log" 2>/dev/null || true
    for name in $(podman ps -a --format '{{.Names}}'); do podman logs --tail 30 "$name" 2>&1 | sed "s/^/$name: /" || true; done
} >&2
eventually() { # bounded polling; there is no event to wait for from outside
    local deadline=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || { logs; fail "$what"; }
        sleep 0.2
    done
    say "ok: $what"
}
check() {
    local what=$1
    shift
    "$@" >/dev/null || { logs; fail "$what"; }
    say "ok: $what"
}

# ---- the manual's commands
start_manual() { # start_manual WORD: runs it in the background
    local command
    command=$(manual "$1")
    say "$command"
    (cd "$WORK/context" && exec bash -c "exec $command") >"$WORK/manual.log" 2>&1 &
    foreground=$!
}
http() { curl --noproxy '*' --fail --location --silent --max-time 10 "$@"; }
prints() { # prints TEXT COMMAND...
    local output
    output=$("${@:2}") && grep -qF -- "$1" <<<"$output"
}
check_dev() { # check_dev WHAT CONTAINER PUBLISHED_PORT
    local url=http://127.0.0.1:$3 key=key-$RANDOM
    eventually 60 "$1: the published port takes a write from the console's origin" http -X PUT -d hello -H "Origin: $url" "$url/kv/$key"
    check "$1: it serves the console" prints "<html" http "$url/ui"
    check "$1: the container is healthy" podman healthcheck run "$2"
    eventually 60 "$1: sql finds the key" prints "$key" podman exec "$2" holdfastctl sql 'SELECT key FROM keys'
}

check "without a configuration it explains docker run" prints "docker run" bash -c "! podman run --rm holdfast 2>&1"
start_manual run
eventually 60 "it prints the console's address" grep -q 'http://127.0.0.1:2379/ui' "$WORK/manual.log"
check_dev "docker run" "$(podman ps -q)" 2379
kill -INT "$foreground"
check "Ctrl-C stops it with exit code 0" wait "$foreground"
foreground=''
eventually 60 "no container is left" bash -c '! podman ps -aq | grep -q .'

podman run -d --name "$network-dev" -p 127.0.0.1:12379:2379 holdfast --dev >/dev/null
check_dev "another port" "$network-dev" 12379
podman restart "$network-dev" >/dev/null
check_dev "after a restart" "$network-dev" 12379
podman kill "$network-dev" >/dev/null
podman wait "$network-dev" >/dev/null
podman start "$network-dev" >/dev/null
check_dev "after a kill" "$network-dev" 12379
podman rm -f -t 0 "$network-dev" >/dev/null

if [ -z "${HOLDFAST_DIST:-}" ]; then
    start_manual compose
    eventually 300 "golinks answers" http http://127.0.0.1:8080/
    for i in 1 2 3 4 5; do
        eventually 60 "n$i is healthy" podman healthcheck run "examples_n${i}_1"
        eventually 60 "sql works in n$i" prints n5 podman exec "examples_n${i}_1" holdfastctl sql 'SELECT name FROM members'
    done
    check "the console is published" prints "<html" http http://127.0.0.1:2379/ui
    shows_clicks() { grep -qE '"total": ?[1-9]' <<<"$(http --no-buffer --max-time 2 http://127.0.0.1:8080/-/events)"; }
    eventually 60 "golinks counts the clicks of its visitors" shows_clicks
    (cd "$WORK/context" && docker compose -f examples/compose.yaml down) >/dev/null 2>&1
    wait "$foreground" || true
    foreground=''
    check "docker compose down leaves no container" test -z "$(podman ps -aq)"
fi

# ---- three containers
# --internal: no way out, so names that are gone are not asked for at a name server far away
podman network create --internal "$network" >/dev/null
for i in 1 2 3; do
    cat >"$WORK/n$i.conf" <<CONF
cluster = "image"; node = "n$i"; data_dir = "/var/lib/holdfast/data";
listen_client = "0.0.0.0:2379"; listen_peer = "0.0.0.0:2380"; insecure = true;
members = (
    { name = "n1"; peer = "$network-n1:2380"; client = "$network-n1:2379"; },
    { name = "n2"; peer = "$network-n2:2380"; client = "$network-n2:2379"; },
    { name = "n3"; peer = "$network-n3:2380"; client = "$network-n3:2379"; }
);
CONF
    chmod 0644 "$WORK/n$i.conf"
done
start() { # start N: a new container with the node's old volume
    podman run -d --network "$network" --name "$network-n$1" \
        --hostname "$network-n$1" -v "$WORK/n$1.conf:/etc/holdfast/holdfast.conf:ro" -v "$network-n$1:/var/lib/holdfast" \
        "${@:2}" localhost/holdfast >/dev/null
}
address() { podman inspect -f "{{(index .NetworkSettings.Networks \"$network\").IPAddress}}" "$network-n$1"; }
ctl() { # ctl N words...: the tool of container N, asking its own node
    local inside=$1
    shift
    podman exec "$network-n$inside" holdfastctl --endpoints 127.0.0.1:2379 "$@"
}
gets() { [ "$(ctl "$1" get "$2" --value-only)" = "$3" ]; }

start 1
eventually 60 "a node that waits for the others is healthy" podman healthcheck run "$network-n1"
for i in 2 3; do start $i; done
eventually 60 "three containers are one cluster, by their names" ctl 1 status
for i in 1 2 3; do eventually 60 "n$i serves" ctl $i get nothing --prefix; done
check "put through n1" ctl 1 put image works
check "get through n3" gets 3 image works
check "the process has the id that the manual names" test "$(stat -c %u "$(podman volume inspect -f '{{.Mountpoint}}' "$network-n1")/data")" = 999
check "a member is healthy" podman healthcheck run "$network-n1"

# ---- another address under the same name
old=$(address 2)
check "n2 stops in order when the container is stopped" podman stop -t 30 "$network-n2"
check "with exit code 0" test "$(podman inspect -f '{{.State.ExitCode}}' "$network-n2")" = 0
podman rm "$network-n2" >/dev/null
podman run -d --network "$network" --name "$network-squatter" --ip "$old" \
    localhost/holdfast --dev >/dev/null # so that n2 cannot get its old address back
ctl 1 put meanwhile 1 >/dev/null
start 2
new=$(address 2)
if [ -z "$old" ] || [ "$old" = "$new" ]; then
    fail "n2 was to get another address, but has $new as before"
fi
eventually 60 "n2, now $new instead of $old, serves again" gets 2 meanwhile 1
eventually 60 "the others found it under its name" bash -c "podman exec $network-n1 holdfastctl --endpoints 127.0.0.1:2379 status -o json | grep -qv unreachable"
podman rm -f -t 0 "$network-squatter" >/dev/null

# ---- crash, freeze, cut
podman kill "$network-n1" >/dev/null
eventually 60 "with n1 killed the others go on" ctl 2 put after-kill 1
podman start "$network-n1" >/dev/null
eventually 60 "n1 is back" gets 1 after-kill 1
podman pause "$network-n2" >/dev/null
eventually 60 "with n2 frozen the others go on" ctl 3 put after-freeze 1
podman unpause "$network-n2" >/dev/null
eventually 60 "n2 is back" gets 2 after-freeze 1
podman network disconnect "$network" "$network-n3"
eventually 60 "with n3 cut off the others go on" ctl 1 put after-cut 1
if timeout 30 podman exec "$network-n3" holdfastctl --endpoints 127.0.0.1:2379 --timeout 3s get after-cut >/dev/null 2>&1; then
    fail "n3 answered a linearizable read although it is cut off"
fi
say "ok: n3, cut off, does not answer a linearizable read"
podman network connect "$network" "$network-n3"
eventually 90 "n3, connected again, is back" gets 3 after-cut 1

# ---- data outlives containers
for i in 1 2 3; do podman rm -f -t 30 "$network-n$i" >/dev/null; done
for i in 1 2 3; do start $i; done
eventually 60 "all containers replaced on their old volumes: everything is there" gets 1 image works

# ---- in the place of etcd's image
if [ -n "${HOLDFAST_DIST:-}" ]; then
    podman run -d --no-healthcheck --network "$network" --name "$network-etcd" \
        --entrypoint etcd localhost/holdfast --data-dir /etcd >/dev/null
    eventually 60 "it starts as etcd" podman exec "$network-etcd" holdfastctl -e 127.0.0.1:2379 put a b
    say "passed"
    exit
fi
as_etcd() { # as_etcd WHAT "etcdctl's options" podman's words...
    local options
    read -ra options <<<"$2"
    podman run -d --network "$network" \
        --name "$network-etcd" "${@:3}" >/dev/null
    eventually 60 "$1: etcdctl finds it healthy" podman exec "$network-etcd" etcdctl "${options[@]}" endpoint health
    check "$1: so does the image's check" podman healthcheck run "$network-etcd"
    podman stop -t 30 "$network-etcd" >/dev/null
    check "$1: it stops in order" test "$(podman inspect -f '{{.State.ExitCode}}' "$network-etcd")" = 0
    podman rm -v "$network-etcd" >/dev/null
}
as_etcd "Milvus" "" -e ETCD_AUTO_COMPACTION_MODE=revision -e ETCD_AUTO_COMPACTION_RETENTION=1000 localhost/holdfast \
    etcd -advertise-client-urls=http://127.0.0.1:2379 -listen-client-urls http://0.0.0.0:2379 --data-dir /etcd
as_etcd "only variables" "" --read-only -e ETCD_NAME=one localhost/holdfast

mkdir -m 0700 "$WORK/pki" "$WORK/etcd"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=cp1 -addext subjectAltName=IP:127.0.0.1 -keyout "$WORK/pki/key" -out "$WORK/pki/crt" 2>/dev/null
as_etcd "a static pod" "--endpoints https://127.0.0.1:2379 --cacert /pki/crt --cert /pki/crt --key /pki/key" \
    --read-only -v "$WORK/pki:/pki:ro" -v "$WORK/etcd:/var/lib/etcd" --entrypoint etcd localhost/holdfast-root \
    --name=cp1 --data-dir=/var/lib/etcd --{listen,advertise}-client-urls=https://127.0.0.1:2379 \
    --{listen,initial-advertise}-peer-urls=https://127.0.0.1:2380 --listen-metrics-urls=http://127.0.0.1:2381 \
    --{,peer-}{cert,trusted-ca}-file=/pki/crt --{,peer-}key-file=/pki/key --{,peer-}client-cert-auth=true
say "passed"
