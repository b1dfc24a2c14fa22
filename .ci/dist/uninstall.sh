#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Stops holdfast's services, and removes the files that the tar file's install has put below /usr/local.
# The configuration, the data and their user stay.
set -eu
prefix=/usr/local
list=$prefix/share/holdfast/files

refuse() {
    echo "nothing was removed: $*" >&2
    exit 1
}

[ $# = 0 ] || refuse "holdfast-uninstall takes no arguments. It stops and removes holdfast, and keeps configuration and data"
[ "$(id -u)" = 0 ] || refuse "run this as root"
[ -e $list ] || refuse "$list is missing, so no tar file is installed here"

if [ -d /run/systemd/system ]; then
    systemctl stop holdfast-backup.service holdfastd.service 'holdfastd@*.service'
fi
if command -v systemctl >/dev/null; then
    systemctl --quiet disable holdfast-backup.service holdfastd.service holdfastd@.service
fi
files=$(cat $list)
for file in $files; do rm -f "$prefix/$file"; done
find $prefix/share/holdfast $prefix/share/doc/holdfast -depth -type d -empty -delete
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
echo "holdfast is removed from $prefix"
for folder in /etc/holdfast /var/lib/holdfast /var/log/holdfast; do
    [ ! -d $folder ] || echo "$folder stays; remove it if it is no longer needed"
done
