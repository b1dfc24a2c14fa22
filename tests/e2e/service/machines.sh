#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# machines.sh [MODE]: several machines with a real systemd, each a systemd-nspawn in a network namespace of its own, on one bridge
# with a name server. Needs root, debootstrap, systemd-nspawn, dnsmasq, ip and Debian's packages.
#
# A mode is a function mode_NAME. It finds a root with holdfast installed in $template, and uses the functions above it.
#   manual   the first commands of docs/security.md make a cluster with TLS and users; then a reload and a reboot
#   backup   docs/backups.md with the Debian packages, and with MinIO as its S3. MINIO names the folder with minio and mc
#   cloud-init   the bundle of docs/autoscaling.md is the user data of four machines; then one of them leaves
#   release  the files of `make dist` are installed, upgraded and removed (release.sh). It needs MINIO, too
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source_tree=$(cd "$here/../../.." && pwd)
# shellcheck source=tests/e2e/service/base.sh
. "$here/base.sh"
need debootstrap systemd-nspawn dnsmasq ip nsenter make tar

# ---- network and machines

net=hfm$$
name_server=10.78.0.1
declare -A address=() nspawn=()

start_network() {
    ip netns add "$net"
    ip -n "$net" link add br0 address 02:00:00:00:00:01 type bridge # or it would change with the ports
    ip -n "$net" addr add "$name_server/16" dev br0
    ip -n "$net" link set br0 up
    ip -n "$net" link set lo up
    : >"$WORK/names"
    ip netns exec "$net" dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts --addn-hosts="$WORK/names" \
        --bind-interfaces --listen-address="$name_server" --pid-file= --user=root --local=/hf.test/ --domain-needed \
        --log-facility="$WORK/dnsmasq.log" &
    dnsmasq=$!
    eventually "the name server runs" grep -q "read $WORK/names" "$WORK/dnsmasq.log"
}

# add_name ADDRESS NAME...
add_name() {
    echo "$*" >>"$WORK/names"
    kill -HUP "$dnsmasq"
}

# make_root NAME: a copy of the template in $WORK/NAME. /etc/hosts is as Debian's installer writes it.
make_root() {
    local name=$1 root=$WORK/$1
    cp -a --reflink=auto "$template" "$root"
    echo "$name" >"$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$root/etc/hosts"
    echo "nameserver $name_server" >"$root/etc/resolv.conf"
    systemd-id128 new >"$root/etc/machine-id"
}

# add_machine NAME: such a root, with an address and a name.
add_machine() {
    local name=$1
    address[$name]=10.78.1.$((${#address[@]} + 1))
    make_root "$name"
    ip netns add "$net-$name"
    ip -n "$net" link add "v-$name" type veth peer name eth0 netns "$net-$name"
    ip -n "$net" link set "v-$name" master br0 up
    ip -n "$net-$name" addr add "${address[$name]}/16" dev eth0
    ip -n "$net-$name" link set eth0 up
    ip -n "$net-$name" link set lo up
    add_name "${address[$name]}" "$name.hf.test" "$name"
}

# inside NAME COMMAND...: run it as root on that machine.
inside() {
    local init
    init=$(pgrep -P "${nspawn[$1]}" -x systemd) || return
    nsenter -t "$init" -m -u -i -n -p -r -w env -i -C /root HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin "${@:2}"
}

has_booted() { [[ $(inside "$1" systemctl is-system-running) =~ ^(running|degraded)$ ]]; }

boot() {
    local name
    for name in "$@"; do
        in_own_cgroup "$net-$name" systemd-nspawn --quiet -D "$WORK/$name" --machine="$name" --boot --register=no --keep-unit \
            --resolv-conf=off --network-namespace-path="/run/netns/$net-$name" --console=pipe </dev/null >>"$WORK/$name.log" 2>&1 &
        nspawn[$name]=$!
    done
    for name in "$@"; do
        eventually "$name has booted" has_booted "$name"
    done
}

# Each systemd takes the control group of its systemd-nspawn for its own, so each machine gets one below that of this script.
cgroups=$(findmnt -rn -t cgroup,cgroup2 -o TARGET,FSTYPE,OPTIONS |
    awk -v own="$(sed -n 's/^0:://p' /proc/self/cgroup)" '$2 == "cgroup2" || /name=systemd/ { print $1 own }')
in_own_cgroup() {
    local top
    for top in $cgroups; do
        mkdir -p "$top/$1"
        echo "$BASHPID" >"$top/$1/cgroup.procs"
    done
    exec "${@:2}"
}

power_off() {
    kill "${nspawn[$1]}" 2>/dev/null || true # systemd-nspawn then shuts the machine down in order
    wait "${nspawn[$1]}" || true
    unset "nspawn[$1]"
}

finish() {
    local name top
    for name in "${!nspawn[@]}"; do power_off "$name"; done
    [ -z "${dnsmasq:-}" ] || kill "$dnsmasq"
    [ -z "${s3_server:-}" ] || stop_s3
    for name in "${!address[@]}"; do
        ip netns del "$net-$name" || true
        for top in $cgroups; do find "$top/$net-$name" -depth -type d -delete 2>/dev/null || true; done
    done
    ip netns del "$net" 2>/dev/null || true
    rm -rf --one-file-system "$WORK"
}

# ---- checks

give_up() {
    local name
    for name in "${!nspawn[@]}"; do
        { tail -n 5 "$WORK/$name.log" && inside "$name" journalctl --no-pager -n 25; } | sed "s/^/$name: /" || true
    done >&2
    cat "$WORK/output" >&2
    fail "$1"
}

# check WHAT COMMAND...: its output is in $WORK/output.
check() {
    "${@:2}" >"$WORK/output" 2>&1 || give_up "$1"
    say "ok: $1"
}

# The same with bounded polling; there is no event to wait for from outside.
eventually() {
    local left=300
    until "${@:2}" >"$WORK/output" 2>&1; do
        left=$((left - 1))
        [ $left -gt 0 ] || give_up "$1"
        sleep 0.2
    done
    say "ok: $1"
}

not() { ! "$@"; }
# prints PATTERN COMMAND...
prints() { grep -E "$1" <<<"$("${@:2}" 2>&1 | tee -a /dev/stderr)"; }

# ---- modes

hosts=(host1 host2 host3)

boot_with_ssh() {
    local name
    # shellcheck disable=SC2016  # the inner shell expands it
    chroot "$template" /bin/sh -c 'mkdir -p /root/.ssh && cd /root/.ssh && ssh-keygen -q -t ed25519 -N "" -f id_ed25519 &&
        cp id_ed25519.pub authorized_keys && echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts'
    for name in desk "${hosts[@]}"; do add_machine "$name"; done
    boot desk "${hosts[@]}"
}

# run_first_commands [OPTION...]: those of docs/security.md. The first one gets the options.
run_first_commands() {
    local line commands
    # shellcheck disable=SC2016  # the backquotes are those of Markdown
    mapfile -t commands < <(sed -n '/^```sh$/,/^```$/{/^```sh$/d;/^```$/q;p}' "$source_tree/docs/security.md")
    check "the manual has ${#commands[@]} commands, which is at most five" test "${#commands[@]}" -le 5
    check "no line of it hides a second command" not grep -E '[;&|`]|\$\(' <(printf '%s\n' "${commands[@]}")
    commands[0]+=" $*"
    for line in "${commands[@]}"; do
        check "$line" inside desk sh -c "$line"
    done
}

mode_manual() {
    local name line
    boot_with_ssh
    run_first_commands
    check "three members vote" prints '; 3 voters now' inside desk holdfastctl cluster status
    check "the operator writes" inside desk holdfastctl put greeting hello
    check "a client without a certificate is refused" not inside desk holdfastctl -e "https://${address[host1]}:2379" get greeting
    check "a node finds itself and its CA, and is a user" prints '^hello$' inside host2 holdfastctl get greeting
    for name in "${hosts[@]}"; do
        check "$name has the one file" cmp "$WORK/desk/root/prod/holdfast.conf" "$WORK/$name/etc/holdfast/holdfast.conf"
    done

    local file=$WORK/host1/etc/holdfast/holdfast.conf pid
    pid=$(inside host1 systemctl show -P MainPID holdfastd)
    echo 'client = { txn_ops_max = 7; threads = 3; };' >>"$file"
    check "systemctl reload" inside host1 systemctl reload holdfastd
    check "the node has taken one key" prints 'txn_ops_max = 7;' inside desk holdfastctl -e host1:2379 config show
    eventually "systemctl status names the other" prints 'needs a restart for client.threads' inside host1 systemctl status holdfastd
    for line in 'colour = 1;' 'auth = { audit_log = "/etc/audit.log"; };'; do
        echo "$line" >>"$file"
        check "the reload fails with $line" not inside host1 systemctl reload holdfastd
        sed -i '$d' "$file"
    done
    check "the unit stays active" prints '^active$' inside host1 systemctl is-active holdfastd
    check "with the same process" prints "^$pid\$" inside host1 systemctl show -P MainPID holdfastd

    power_off host3
    sed -i s/host3/renamed/ "$WORK/host3/etc/hostname" "$WORK/host3/etc/hosts"
    boot host3
    check "host3 has another host name" prints '^renamed$' inside host3 hostname
    eventually "it starts at boot, and finds itself by its address" inside desk holdfastctl -e host3:2379 get greeting
}

page=$source_tree/docs/backups.md
recovery=$source_tree/docs/recovery.md
good_time=
sections=()

# section HEADING [PAGE [EDIT]]: runs the commands of this section, by default of docs/backups.md. Their time of day is replaced,
# and EDIT is one more command for sed.
section() {
    sections+=("$1")
    check "$1" inside desk bash -e -o pipefail -c "$(listing "${2:-$page}" "$1" sh | sed "s/14:05/$good_time/; ${3:-}")"
}

# on_host NAME HEADING: runs on this machine what the section of docs/recovery.md gives for host2.
on_host() { check "$2: $1" inside "$1" bash -e -c "$(listing "$recovery" "$2" "sh host2")"; }

mc() { ip netns exec "$net" env -i HOME="$WORK" MC_HOST_s3="https://admin:admin-secret@$name_server" "$MINIO/mc" --insecure "$@"; }

start_s3() {
    ip netns exec "$net" env -i HOME="$WORK" MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=admin-secret MINIO_BROWSER=off MINIO_UPDATE=off \
        "$MINIO/minio" server --address "$name_server:443" --certs-dir "$WORK/s3-certs" "$WORK/s3" >>"$WORK/s3.log" 2>&1 &
    s3_server=$!
    eventually "MinIO runs" mc ls s3
}

stop_s3() {
    kill "$s3_server" || true
    wait "$s3_server" || true
    s3_server=
}

# The bucket of the page, with Object Lock. The template trusts the certificate of the server.
make_bucket() {
    mkdir "$WORK/s3-certs"
    check "a certificate for S3" openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s3.example.org \
        -addext subjectAltName=DNS:s3.example.org -keyout "$WORK/s3-certs/private.key" -out "$WORK/s3-certs/public.crt"
    cat "$WORK/s3-certs/public.crt" >>"$template/etc/ssl/certs/ca-certificates.crt"
    add_name "$name_server" s3.example.org
    start_s3
    listing "$page" "S3 bucket setup" json | sed '/"Rules"/,$d' >"$WORK/policy"
    check "a bucket" mc mb --with-lock s3/backups
    check "with a lock" mc retention set --default compliance 1d s3/backups
    check "a user" mc admin user add s3 KEY long-secret
    check "the policy of the page" mc admin policy create s3 holdfast "$WORK/policy"
    check "is that user's" mc admin policy attach s3 holdfast --user KEY
}

# replace NAME...: new machines in the place of these. The package's single node runs on each, and has a key.
replace() {
    local name
    for name in "$@"; do
        has_no_key "$name"
        kill -KILL "$(pgrep -P "${nspawn[$name]}" -x systemd)"
        power_off "$name"
        rm -rf --one-file-system "${WORK:?}/$name"
        make_root "$name"
    done
    boot "$@"
    for name in "$@"; do
        eventually "the package's node on $name takes a write" inside "$name" holdfastctl put packaged "$name"
    done
}

has_no_key() {
    check "the private key is not on $1" not grep -rlF -D skip "$(grep ^AGE "$WORK/desk/root/prod/backup.key")" "$WORK/$1"/{etc,home,root,tmp,var}
}

desk() { inside desk holdfastctl "$@"; }

is_archived() {
    [ "$(desk cluster status -o json | grep -o '"archived_revision":[0-9]*' | cut -d: -f2)" -ge "$1" ]
}

put_and_archive() {
    eventually "a put of $1" desk put "$1" "$2" -o json
    eventually "it is archived" is_archived "$(grep -o '"revision":[0-9]*' "$WORK/output" | cut -d: -f2)"
}

has_values() { [ "$(desk -e "$1:2379" get shop/ --prefix --value-only | xargs)" = "$2" ]; }

is_whole() {
    local name
    for name in "${hosts[@]}"; do eventually "$name has: $1" has_values "$name" "$1"; done
    eventually "three vote" prints '; 3 voters now' desk cluster status
}

has_a_time() {
    good_time=$(date -u +%FT%TZ)
    prints apple desk get shop/a --at "$good_time"
}

# The AWS CLI runs in the sandboxes of both units. It finds the keys in a file, since there is no metadata service to ask.
use_credential_process() {
    local root=$WORK/$1
    mv "$root/etc/holdfast/s3" "$root/etc/holdfast/aws"
    listing "$page" "S3 bucket setup" ini >"$root/etc/holdfast/s3"
    printf 'AWS_EC2_METADATA_DISABLED=true\nAWS_SHARED_CREDENTIALS_FILE=/etc/holdfast/aws\n' >"$root/etc/holdfast/environment"
}

restore_a_snapshot_as_root() {
    check "snapshot restore, with the package's configuration" inside "$1" sh -ec 'holdfastctl snapshot save holdfast.db
        systemctl stop holdfastd; rm -rf /var/lib/holdfast/*
        holdfastctl snapshot restore holdfast.db -f /etc/holdfast/holdfast.conf; systemctl start holdfastd'
    eventually "the node has the key" prints "^$1\$" inside "$1" holdfastctl get packaged
}

# Each unit has a mount namespace of its own, which the new mount must reach.
mount_a_share_late() {
    echo 'backup = { to = "/srv/holdfast"; };' >>"$WORK/$1/etc/holdfast/holdfast.conf"
    check "an empty node starts without its share" inside "$1" sh -ec 'systemctl stop holdfastd; rm -rf /var/lib/holdfast/*
        systemctl start holdfastd holdfast-backup'
    eventually "it waits" prints 'the directory of the archive does not exist' inside "$1" journalctl -u holdfastd
    check "the share comes" inside "$1" sh -ec 'mount -t tmpfs share /srv; install -d -o holdfast /srv/holdfast'
    eventually "the node and the service use it" prints 'a restore was verified' inside "$1" holdfastctl status
}

mode_backup() {
    local name
    make_bucket
    boot_with_ssh
    run_first_commands
    listing "$page" "Enabling continuous backup" ini | sed s/SECRET/long-secret/ >"$WORK/desk/root/prod/s3"
    section "Enabling continuous backup"
    put_and_archive shop/a apple
    section "Listing and verifying backups"
    section "Daily verification"
    check "the job runs as under cron" inside desk env -i -C / HOME=/root PATH=/usr/bin:/bin sh -c "$(inside desk crontab -l | sed -n 's/^@daily //p')"
    check "the cluster knows it" prints 'a restore was verified' desk status

    section "Restore drill"
    check "it has the key" prints '^apple$' echo "$(<"$WORK/output")"

    eventually "the put has its time" has_a_time
    check "a wrong delete" desk del shop/ --prefix
    section "Undoing an accidental delete" "$recovery"
    is_whole apple

    stop_s3
    on_host host2 "Wiping a node"
    on_host host2 "Replacing a failed node"
    is_whole apple
    check "host2 has joined without S3" not prints 'will not create' inside host2 journalctl -u holdfastd
    start_s3

    use_credential_process host2
    check "host2 loses its disk again" inside host2 bash -c 'systemctl stop holdfastd && rm -r /var/lib/holdfast/{raft.*,group-*}'
    for name in host1 host3; do check "$name stops" inside "$name" systemctl stop holdfastd holdfast-backup; done
    check "host2 starts" inside host2 systemctl restart holdfastd holdfast-backup
    eventually "its node reads the archive with the AWS CLI" prints 'prod has backups' inside host2 journalctl -u holdfastd
    for name in host1 host3; do check "$name starts" inside "$name" systemctl start holdfastd; done
    put_and_archive shop/b bread
    check "its service writes with the AWS CLI" prints 'active on host2' desk status
    check "the service of host1 starts" inside host1 systemctl start holdfast-backup

    replace host2 host3
    on_host host1 "Wiping a node"
    section "Point-in-time recovery from the archive" "$recovery"
    is_whole "apple bread"
    put_and_archive shop/c cheese

    replace "${hosts[@]}"
    section "Point-in-time recovery from the archive" "$recovery" "s/backup restore/& --at $good_time/"
    is_whole apple
    check "the package's node still has its data" prints host1 inside host1 holdfastctl sql -f /var/lib/holdfast/n1 'SELECT value FROM keys'
    put_and_archive shop/d dates
    check "no section with commands was left out" test "$(printf '%s\n' "${sections[@]}" | sort -u | wc -l)" = \
        "$(grep -hE '^(## | *```sh$)' "$page" "$recovery" | grep -A1 '^## ' | grep -c '^ *```')"

    has_no_key host2
    has_no_key host3

    replace host1
    restore_a_snapshot_as_root host1
    mount_a_share_late host1
}

# launch NAME ZONE: a machine of the group. Its user data is node.sh, as a cloud without a metadata service passes it.
launch() {
    local seed=$WORK/$1/var/lib/cloud/seed/nocloud
    add_machine "$1"
    add_name "${address[$1]}" kv.hf.test
    install -D -m 600 "$WORK/desk/root/prod/node.sh" "$seed/user-data"
    printf 'instance-id: %s\nlocal-hostname: %s\navailability-zone: %s\n' "$1" "$1" "$2" >"$seed/meta-data"
    printf 'datasource_list: [NoCloud]\nnetwork: {config: disabled}\n' >"$WORK/$1/etc/cloud/cloud.cfg.d/99-test.cfg"
    boot "$1"
}

mode_cloud_init() {
    add_machine desk
    touch "$WORK/desk/etc/cloud/cloud-init.disabled"
    boot desk
    check "config new" inside desk sh -c "$(grep -m1 '^ *holdfastctl config new' "$source_tree/docs/autoscaling.md" | sed s/example.org/hf.test/)"
    launch vm1 east
    launch vm2 west
    launch vm3 north
    check "the operator's bundle finds the cluster" inside desk sh prod/operator.sh
    check "the operator writes" inside desk holdfastctl put greeting hello
    eventually "the zones come from cloud-init" prints 'cluster survives the loss of zone east' inside desk holdfastctl cluster status
    launch vm4 east
    eventually "a later machine has joined" inside vm4 holdfastctl get greeting
    check "the termination hook" inside vm1 holdfastctl cluster leave
    power_off vm1
    eventually "three vote" prints '; 3 voters now' inside desk holdfastctl cluster status
    check "vm1 is no member" not prints vm1 inside desk holdfastctl member list
    check "the data is there" prints hello inside vm4 holdfastctl get greeting
}

# shellcheck source=tests/e2e/service/release.sh
. "$here/release.sh"

mode=${1:-manual}
declare -F "mode_${mode//-/_}" >/dev/null || fail "there is no mode $mode"
WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/holdfast-machines-XXXXXX")
template=$WORK/template
trap finish EXIT
make_base "$template"
case $mode in
backup) install_packages "$template" systemd systemd-sysv dbus openssh-server openssh-client ca-certificates age cron awscli ;;
release) prepare_release ;;
cloud-init) install_holdfast "$template" cloud-init ;;
*) install_holdfast "$template" openssh-server openssh-client ;;
esac
[ "$mode" = release ] || chroot "$template" systemd-sysusers
start_network
"mode_${mode//-/_}"
say "passed"
