#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# systemd.sh: the installed units under a real systemd. `make install` goes into a debootstrapped Debian 12,
# systemd-nspawn boots it, systemd-check.sh runs inside as a unit and writes its findings; this script shows
# them and ends with their verdict. Needs root, debootstrap, systemd-nspawn and Debian's packages.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/service/base.sh
. "$here/base.sh"
need debootstrap systemd-nspawn make tar

WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/holdfast-systemd-XXXXXX")
root=$WORK/root
trap 'rm -rf --one-file-system "$WORK"' EXIT
make_base "$root"
install_holdfast "$root" procps sqlite3

mkdir -p "$root/etc/holdfast"
for i in 1 2 3; do
    cat >"$root/etc/holdfast/n$i.conf" <<CONF
cluster = "service"; node = "n$i"; data_dir = "/var/lib/holdfast/n$i";
listen_client = "127.0.0.1:${i}2379"; listen_peer = "127.0.0.1:${i}2380";
members = (
    { name = "n1"; peer = "127.0.0.1:12380"; client = "127.0.0.1:12379"; },
    { name = "n2"; peer = "127.0.0.1:22380"; client = "127.0.0.1:22379"; },
    { name = "n3"; peer = "127.0.0.1:32380"; client = "127.0.0.1:32379"; }
);
CONF
done
boot_and_check "$root" "$here/systemd-check.sh"
