#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# upgrade.sh FOLDER: dpkg and rpm replace no file of a node that would not start, with the amd64 packages in FOLDER.
# It needs root, and works in private namespaces, where all changes stay in memory.
# tests/upgrade/test_open_cluster.py tests the check itself.
set -euo pipefail

if [ "$1" != --inside ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    for format in deb rpm; do unshare --mount --net "$0" --inside "$(realpath "$1")" "$work" $format; done
    exit
fi

fail() {
    echo "FAIL: $format: $*"
    cat log
    exit 1
}

format=$4
mount --no-mtab -t tmpfs tmpfs "$3"
cd "$3"
cp "$2"/holdfast_*_amd64.deb holdfast.deb
cp "$2"/holdfast-[0-9]*.x86_64.rpm holdfast.rpm
mkdir changes overlay db
mount --no-mtab -t overlay -o "lowerdir=/usr,upperdir=$PWD/changes,workdir=$PWD/overlay" overlay /usr
awk=$(realpath /usr/bin/awk) # a link through /etc
for directory in /etc /run /var/lib /var/log; do mount --no-mtab -t tmpfs -o mode=755 tmpfs "$directory"; done
ln -sf "$awk" /usr/bin/awk
mkdir /etc/holdfast
echo 'root:x:0:0::/:/bin/sh' >/etc/passwd
echo 'root:x:0:' >/etc/group

install_package() {
    case $format in
    deb) dpkg --admindir "$PWD/db" --unpack holdfast.deb ;;
    rpm) rpm --dbpath "$PWD/db" --upgrade --replacepkgs holdfast.rpm ;;
    esac >log 2>&1
}

install_package || fail "the first installation"
echo 'cluster = "open"; members = ("127.0.0.1"); listen_client = "0.0.0.0:2379";' >/etc/holdfast/holdfast.conf
echo mark >>/usr/bin/holdfastd
! install_package || fail "an open node was upgraded"
[ "$(tail -c 5 /usr/bin/holdfastd)" = mark ] || fail "a refused upgrade has replaced holdfastd"
step=$(grep -o 'echo HOLDFAST_INSECURE.*' log) || fail "the refusal names no way on"
eval "$step"
install_package || fail "the upgrade with HOLDFAST_INSECURE"
! tail -c 5 /usr/bin/holdfastd | grep -q mark || fail "holdfastd was not replaced"
