#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs or upgrades holdfast below /usr/local: programs, units, manual pages and the user holdfast.
#   sudo ./install
#   sudo HOLDFAST_UID=900 ./install     gives a new user and its group this id
# holdfast-uninstall removes it again. Neither touches /etc/holdfast or /var/lib/holdfast.
set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
umask 022
prefix=/usr/local
list=share/holdfast/files # of the release, one path in a line
uid=${HOLDFAST_UID:-}

refuse() {
    echo "nothing was installed: $*" >&2
    exit 1
}

check_machine() {
    [ $# = 0 ] || refuse "install takes no arguments, but got: $*"
    [ "$(id -u)" = 0 ] || refuse "run this as root. The programs in $PWD/bin also work where they are"
    [ -s $list ] || refuse "$PWD/$list is missing; unpack the whole tarball"
    for program in /usr/bin/holdfastd /usr/bin/holdfastctl; do
        [ ! -e $program ] || refuse "a package or make install has put $program here, and these files would hide it." \
            "Upgrade it in the same way, or remove it: with apt remove, rpm -e or make uninstall"
    done
}

check_uid() {
    case $uid in
    "") return ;;
    0* | *[!0-9]* | ??????????*) refuse "HOLDFAST_UID is \"$uid\"; expected a number from 1 to 999999999" ;;
    esac
    for kind in passwd group; do
        present=$(getent $kind holdfast | cut -d: -f3)
        owner=$(getent $kind "$uid" | cut -d: -f1)
        [ "${present:-$uid}" = "$uid" ] || refuse "holdfast has the id $present in /etc/$kind, and HOLDFAST_UID is $uid"
        [ "${owner:-holdfast}" = holdfast ] || refuse "the id $uid belongs to $owner in /etc/$kind"
    done
}

# Each file gets a temporary name first. So a full disk or a damaged download leaves the installed version whole.
copy_files() {
    trap 'while read -r file; do rm -f "$prefix/$file.new"; done <$list' EXIT
    trap 'exit 1' HUP INT TERM
    while read -r file; do
        case $file in bin/* | sbin/*) mode=755 ;; *) mode=644 ;; esac
        install -D -m $mode "$file" "$prefix/$file.new" || refuse "$file cannot be copied"
    done <$list
    said=$($prefix/bin/holdfastd.new --version 2>&1) ||
        refuse "holdfastd does not run on this $(uname -m) machine. It needs glibc 2.31, and the tarball for this architecture: $said"
}

add_user() {
    getent group holdfast >/dev/null || groupadd --system ${uid:+--gid "$uid"} holdfast || refuse "groupadd failed"
    getent passwd holdfast >/dev/null || useradd --system ${uid:+--uid "$uid"} --gid holdfast --home-dir /var/lib/holdfast \
        --shell "$(command -v nologin || echo /bin/false)" --comment "holdfast key-value store" holdfast || refuse "useradd failed"
}

# A running program keeps its old file, because mv only changes names.
replace_files() {
    sync -f $prefix/bin
    if [ -e $prefix/$list ]; then
        grep -vxFf $list $prefix/$list | while read -r file; do rm -f "$prefix/$file"; done
    fi
    while read -r file; do mv -f "$prefix/$file.new" "$prefix/$file"; done <$list
    trap - EXIT
}

cd "$(dirname "$0")"
check_machine "$@"
check_uid
copy_files
# shellcheck source=.ci/dist/upgrade-check.sh
. ./upgrade-check.sh
check_upgrade $prefix/bin/holdfastd $prefix/bin/holdfastd.new || refuse "the installed version stays"
add_user
replace_files
echo "installed in $prefix: $said"
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart holdfastd.service holdfast-backup.service
fi
if [ -t 1 ] && [ ! -e /etc/holdfast/holdfast.conf ]; then
    echo "Try it with holdfastd --dev. $prefix/share/doc/holdfast/docs/install.md starts a cluster."
fi
