#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# root.sh DIRECTORY: creates the Debian root of the Kubernetes node there, unless it already has the packages below.
# Clusters mount it read-only, so they can share it.
set -euo pipefail
# shellcheck source=tests/e2e/service/base.sh
. "$(dirname "$0")/../e2e/service/base.sh"
root=$1
packages="containerd runc containernetworking-plugins iptables nftables iproute2 busybox-static procps curl ca-certificates openssl
    python3 python3-yaml python3-grpcio python3-protobuf protobuf-compiler etcd-client sqlite3"

mkdir -p "$(dirname "$root")"
exec 9>"$root.lock"
flock 9
[ "$(cat "$root/packages" 2>/dev/null)" != "$packages" ] || exit 0
need debootstrap
WORK=$root.part
rm -rf --one-file-system "$WORK"
make_base "$WORK/root"
say "installing containerd and the test tools"
apt_in "$WORK/root" "$packages"
rm -f "$WORK"/root/var/cache/apt/archives/*.deb
echo "$packages" >"$WORK/root/packages"
rm -rf --one-file-system "$root"
mv "$WORK/root" "$root"
rm -r "$WORK"
