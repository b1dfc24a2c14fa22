#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# package.sh: the Debian packages on a bare Debian 12 with a real systemd: installed, used, upgraded, removed and purged.
# `make deb` builds them, or HOLDFAST_DEBS names a folder that has them. Needs root, debootstrap, systemd-nspawn and
# Debian's packages.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/service/base.sh
. "$here/base.sh"
need debootstrap systemd-nspawn make tar dpkg-deb

WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/holdfast-package-XXXXXX")
root=$WORK/root
trap 'rm -rf --one-file-system "$WORK"' EXIT

find_packages
make_base "$root"
echo "127.0.0.1 localhost" >"$root/etc/hosts" # etcd listens on that name
rm -f "$root/etc/apt/apt.conf.d/docker-clean" # it would delete the downloaded packages after the first installation
mkdir -p "$root/packages/next"
cp "$debs"/holdfast{,-etcd,-client}_*_"$architecture".deb "$root/packages/"
for package in "$root"/packages/*.deb; do # the same again as a later version
    dpkg-deb -R "$package" "$WORK/next"
    sed -i 's/^Version: .*/&+next/' "$WORK/next/DEBIAN/control"
    dpkg-deb --root-owner-group -b "$WORK/next" "$root/packages/next/" >/dev/null
    rm -rf "$WORK/next"
done

say "installing systemd into the root; what the packages depend on is only downloaded"
env -u TMPDIR chroot "$root" /bin/sh -c 'export DEBIAN_FRONTEND=noninteractive
    apt-get update -qq &&
    apt-get install -y -qq --no-install-recommends systemd systemd-sysv dbus iproute2 &&
    apt-get install -y -qq --download-only /packages/*.deb etcd-server' >"$WORK/apt.log" 2>&1 ||
    { tail -n 20 "$WORK/apt.log" >&2; fail "apt-get in the root"; }

boot_and_check "$root" "$here/package-check.sh"
