#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# package-check.sh: runs inside the booted root of package.sh, as a unit. One line per finding on stdout, "ALL DONE" at the
# end; the trace goes to stderr.
# shellcheck disable=SC2016  # bash -c expands these
set -u
PS4='+ $LINENO: '
set -x
export DEBIAN_FRONTEND=noninteractive HOME=/root
config=/etc/holdfast/holdfast.conf
ok() { echo "ok      $*"; }
bad() {
    echo "FAILED  $*"
    systemctl status --no-pager --full holdfastd >&2
    journalctl --no-pager -n 60 >&2
    exit 1
}
check() { # check "what" command...
    local what=$1
    shift
    if "$@" >&2; then ok "$what"; else bad "$what"; fi
}
# eventually "what" command...: a started node needs a moment to elect itself; there is no event to wait for from outside
eventually() {
    local left=300 what=$1
    shift
    until "$@" >&2; do
        left=$((left - 1))
        [ $left -gt 0 ] || bad "$what"
        sleep 0.1
    done
    ok "$what"
}
not() { ! "$@"; }
has() { [ "$(holdfastctl get "$1" --value-only)" = "$2" ]; }

# ---- install
check "apt install ./holdfast_*.deb" apt-get install -y /packages/holdfast_*.deb
check "the node runs" systemctl is-active holdfastd
check "and is started at boot" systemctl is-enabled holdfastd
check "the backup service is installed, but not enabled" bash -c '[ "$(systemctl is-enabled holdfast-backup)" = disabled ]'
check "apt install ./holdfast-client_*.deb" apt-get install -y /packages/holdfast-client_*.deb
eventually "it takes a write" holdfastctl put package works
check "it listens on the loopback interface only" \
    bash -c '[ "$(ss -Hltn | awk "{print \$4}" | sort | xargs)" = "127.0.0.1:2379 127.0.0.1:2380" ]'
check "it runs as holdfast" bash -c '[ "$(stat -c %U /proc/$(systemctl show -P MainPID holdfastd))" = holdfast ]'
check "its data is closed to others" bash -c '[ "$(stat -c "%U %a" /var/lib/holdfast)" = "holdfast 750" ]'

# ---- upgrade
echo '# edited here' >>"$config"
before=$(systemctl show -P MainPID holdfastd)
check "upgrade" apt-get install -y /packages/next/holdfast_*.deb /packages/next/holdfast-client_*.deb
check "to the later version" bash -c '[[ $(dpkg-query -W -f "\${Version}" holdfast) == *+next ]]'
check "the configuration keeps what was edited" grep -q '^# edited here$' "$config"
check "the node was started again" bash -c "[ \"\$(systemctl show -P MainPID holdfastd)\" != $before ]"
eventually "the data is there" has package works

# ---- a node of several on the machine, by its own unit
sed 's/"n1"/"n9"/g; s#holdfast/n1#holdfast/n9#; s/:23/:93/g' "$config" >/etc/holdfast/n9.conf
check "holdfastd@n9 starts" systemctl start holdfastd@n9
eventually "and takes a write" holdfastctl -e 127.0.0.1:9379 put a b
check "it stops" systemctl stop holdfastd@n9
rm /etc/holdfast/n9.conf

# ---- remove, and back
check "remove" apt-get remove -y holdfast
check "the node has stopped" not systemctl is-active holdfastd
check "the configuration stays" test -f "$config"
check "the data stays" test -f /var/lib/holdfast/n1/raft.db
check "installed again" apt-get install -y /packages/next/holdfast_*.deb
eventually "it has its data" has package works

# ---- purge
check "purge" bash -c 'apt-get purge -y holdfast | tee /dev/stderr | grep "holds data and stays"'
check "the configuration is gone" not test -e "$config"
check "the data is not" test -f /var/lib/holdfast/n1/raft.db
rm -r /var/lib/holdfast
check "a new start" apt-get install -y /packages/holdfast_*.deb --allow-downgrades
eventually "is an empty store" bash -c '[ "$(holdfastctl get "" --prefix --count-only)" = 0 ]'

# ---- in the place of Debian's etcd
is_holdfast() { etcd --version | grep -q holdfast; }
check "etcd-server instead" bash -c 'apt-get purge -y holdfast && apt-get install -y --no-install-recommends etcd-server'
eventually "etcd takes a write" holdfastctl put from etcd
check "apt install ./holdfast-etcd_*.deb" apt-get install -y /packages/holdfast-etcd_*.deb
check "the name etcd is holdfast's" is_holdfast
check "the running etcd goes on" has from etcd
check "a restart on etcd's data is refused" not systemctl restart etcd
journalctl --sync
check "the commands in the journal convert it" bash -ec "$(journalctl -t etcd -o cat | grep -E '^ *(mkdir|env) ' || echo false)"
check "etcd's unit starts holdfast" systemctl start etcd
eventually "with etcd's data" has from etcd
check "upgrade" apt-get install -y /packages/next/holdfast-etcd_*.deb
check "the name is still holdfast's" is_holdfast
check "purge" apt-get purge -y holdfast-etcd
check "the name is etcd's again" bash -c 'etcd --version | grep "Go Version"'
check "the data stays" test -f /var/lib/etcd/default/raft.db
check "and etcd serves no empty store there" not systemctl restart etcd
echo "ALL DONE"
