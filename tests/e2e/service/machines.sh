#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# machines.sh [MODE]: several machines with a real systemd, each a systemd-nspawn in a network namespace of its own, on one bridge
# with a name server. Needs root, debootstrap, systemd-nspawn, dnsmasq, ip and Debian's packages.
#
# A mode is a function mode_NAME. It finds a root with holdfast installed in $template, and uses the functions above it.
#   manual   the first commands of docs/security.md make a cluster with TLS and users; then a reload and a reboot
#   backup   docs/backups.md turns backups on, and restores a lost majority and a lost data centre
#   cloud-init   the bundle of docs/autoscaling.md is the user data of four machines; then one of them leaves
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

# add_machine NAME: a copy of the template in $WORK/NAME, with an address and a name. /etc/hosts is as Debian's installer writes it.
add_machine() {
    local name=$1 root=$WORK/$1
    address[$name]=10.78.1.$((${#address[@]} + 1))
    cp -a --reflink=auto "$template" "$root"
    echo "$name" >"$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$root/etc/hosts"
    echo "nameserver $name_server" >"$root/etc/resolv.conf"
    systemd-id128 new >"$root/etc/machine-id"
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
            --bind="$WORK/srv:/srv" --resolv-conf=off --network-namespace-path="/run/netns/$net-$name" --console=pipe </dev/null >>"$WORK/$name.log" 2>&1 &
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

secure_cluster() {
    local name line commands
    # shellcheck disable=SC2016  # the inner shell expands it
    chroot "$template" /bin/sh -c 'mkdir -p /root/.ssh && cd /root/.ssh && ssh-keygen -q -t ed25519 -N "" -f id_ed25519 &&
        cp id_ed25519.pub authorized_keys && echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts'
    for name in desk "${hosts[@]}"; do add_machine "$name"; done
    boot desk "${hosts[@]}"

    # shellcheck disable=SC2016  # the backquotes are those of Markdown
    mapfile -t commands < <(sed -n '/^```sh$/,/^```$/{/^```sh$/d;/^```$/q;p}' "$source_tree/docs/security.md")
    check "the manual has ${#commands[@]} commands, which is at most ten" test "${#commands[@]}" -le 10
    check "no line of it hides a second command" not grep -E '[;&|`]|\$\(' <(printf '%s\n' "${commands[@]}")
    for line in "${commands[@]}"; do
        check "$line" inside desk sh -c "$line"
    done
}

mode_manual() {
    local name line
    secure_cluster
    check "three members vote" prints '; 3 vote;' inside desk holdfastctl cluster status
    check "the operator writes" inside desk holdfastctl put greeting hello
    check "a client without a certificate is refused" not inside desk holdfastctl -e "https://${address[host1]}:2379" get greeting
    check "a node finds itself and its CA, but is no user yet" prints 'permission denied' inside host2 holdfastctl get greeting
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

# section HEADING: runs these commands of docs/backups.md. A restore takes the newest point.
section() {
    # shellcheck disable=SC2016  # the backquotes are those of Markdown
    inside desk sh -ec "$(sed -n "/^## $1\$/,/^## /p" "$source_tree/docs/backups.md" | sed -n '/^```sh$/,/^```$/{/^```/d;s/ --at 14:05//;p}')"
}

lose() {
    local name
    for name in "$@"; do
        inside "$name" sh -c 'systemctl -q disable --now holdfastd holdfast-backup && rm -r /var/lib/holdfast /etc/holdfast'
    done
}

mode_backup() {
    secure_cluster
    check "the operator writes" inside desk holdfastctl put greeting hello
    check "backups are turned on" section "Turn it on"
    eventually "the service verifies a restore" prints 'a restore was verified' inside desk holdfastctl status
    check "so does the operator" section "See that it works"
    lose host2 host3
    check "a lost majority" section "A lost majority"
    eventually "the data is back" prints hello inside host3 holdfastctl get greeting
    lose "${hosts[@]}"
    check "a lost data centre" section "A lost data centre"
    check "the node could read the archive from its sandbox" prints 'holdfast has backups' inside host1 journalctl -u holdfastd
    eventually "the data is back again" prints hello inside host3 holdfastctl get greeting
    eventually "the new cluster is backed up" prints 'a restore was verified' inside desk holdfastctl status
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
    check "config new" inside desk sh -c "$(grep -m1 '^holdfastctl config new' "$source_tree/docs/autoscaling.md" | sed s/example.org/hf.test/)"
    launch vm1 east
    launch vm2 west
    launch vm3 north
    check "the operator's bundle finds the cluster" inside desk sh prod/operator.sh
    check "the operator writes" inside desk holdfastctl put greeting hello
    # shellcheck disable=SC2016  # the inner shell expands it
    check "users are on" inside desk sh -c 'for u in root shared; do holdfastctl user add $u --no-password; done &&
        holdfastctl auth enable && holdfastctl user grant-role shared root'
    eventually "the zones come from cloud-init" prints 'loss of zone east is survived' inside desk holdfastctl cluster status
    launch vm4 east
    eventually "a later machine has joined" inside vm4 holdfastctl get greeting
    check "the termination hook" inside vm1 holdfastctl cluster leave
    power_off vm1
    eventually "three vote" prints '; 3 vote;' inside desk holdfastctl cluster status
    check "vm1 is no member" not prints vm1 inside desk holdfastctl member list
    check "the data is there" prints hello inside vm4 holdfastctl get greeting
}

mode=${1:-manual}
declare -F "mode_${mode//-/_}" >/dev/null || fail "there is no mode $mode"
WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/holdfast-machines-XXXXXX")
template=$WORK/template
trap finish EXIT
mkdir "$WORK/srv"
make_base "$template"
if [ "$mode" = cloud-init ]; then packages=(cloud-init); else packages=(openssh-server openssh-client); fi
install_holdfast "$template" "${packages[@]}"
chroot "$template" systemd-sysusers
start_network
"mode_${mode//-/_}"
say "passed"
