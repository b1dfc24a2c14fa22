#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# nfs-check.sh: the first process in the machine of nfs.sh. Two user ids stand for the user holdfast of two machines. It prints one
# line per finding, and "ALL DONE" at the end. The machine stops when it ends.
set -u
export PATH=/usr/sbin:/usr/bin HOME=/root
config=/etc/holdfast/holdfast.conf
trap 'stty onlcr' EXIT # this waits until the serial line has sent everything
bad() {
    tail -n 15 /output /log
    echo "FAILED  $*"
    exit 1
}
check() { # "what" command...
    "${@:2}" >/output 2>&1 || bad "$1"
    echo "ok      $1"
}
eventually() { # the same with bounded polling
    local until_s=$((SECONDS + 120))
    until "${@:2}" >/output 2>&1; do
        [ $SECONDS -lt $until_s ] || bad "$1"
        sleep 0.5
    done
    echo "ok      $1"
}
prints() { "${@:2}" 2>&1 | tee -a /log | grep -qE "$1"; }
as() { setpriv --reuid "$1" --regid "$(id -g holdfast)" --clear-groups "${@:2}"; }

is_archived() { [ "$(holdfastctl cluster status -o json | grep -o '"archived_revision":[0-9]*' | cut -d: -f2)" -ge "$1" ]; }

# archive_as ID REVISION: the service of a machine archives the put with this revision, and stops.
archive_as() {
    umask 027 # as the unit has it
    setpriv --reuid "$1" --regid "$(id -g holdfast)" --clear-groups holdfastctl backup run 2>>/log &
    local service=$!
    eventually "a put" holdfastctl put key "$1"
    eventually "the service with the user id $1 archives it" is_archived "$2"
    kill $service
    wait $service
}

start_node() {
    setpriv --reuid holdfast --regid holdfast --clear-groups holdfastd -c $config 2>>/log &
    node=$!
}

lose_node() {
    kill $node
    wait $node
    rm -r /var/lib/holdfast/n1
}

ip link set lo up
ip addr add 10.0.0.1/24 dev lo
printf '127.0.0.1 localhost\n10.0.0.1 nfs1\n' >/etc/hosts
install -d -o holdfast /var/lib/holdfast
echo 'backup = { to = "/srv/backup/share/holdfast"; };' >>$config
start_node

check "the kernel has an NFS server" sh -c 'modprobe nfsd && mount -t nfsd nfsd /proc/fs/nfsd'
check "the commands for the server" sh -e /server.sh
check "the server starts" sh -c 'rpcbind && rpc.mountd && rpc.nfsd --grace-time 10'
eventually "the node waits for the share" grep 'the directory of the archive does not exist' /log
check "the commands for a node" sh -e /node.sh
eventually "the node creates its cluster without a restart" holdfastctl status
archive_as 64001 2
archive_as 64002 3
check "other users cannot enter" prints 'Permission denied' setpriv --reuid 64003 --regid 64003 --clear-groups ls /srv/backup/share
lose_node
check "root restores" holdfastctl backup restore
start_node
eventually "the data is back" prints 64002 holdfastctl get key

# ---- a server that maps no users
lose_node
check "the export loses all_squash" sh -c 'umount /srv/backup/share && sed -i s/,all_squash// /etc/exports && exportfs -ra &&
    chown -R holdfast: /export/backup && chmod 755 /export/backup && mount /srv/backup/share'
check "root is refused, and learns why" prints 'runuser -u holdfast' holdfastctl backup restore
check "so is another id" prints 'user id 64001' as 64001 holdfastctl backup list
check "the user holdfast restores" runuser -u holdfast -- holdfastctl backup restore
start_node
eventually "the data is back again" prints 64002 holdfastctl get key
echo "ALL DONE"
