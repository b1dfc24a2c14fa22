#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# nfs.sh: "Backing up to NFS" of docs/backups.md, with the NFS server and client of Debian's kernel. A container cannot serve NFS, so
# qemu boots one machine without a network, which mounts its own export. nfs-check.sh runs inside. Needs root, debootstrap, qemu and
# Debian's packages.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
page=$here/../../../docs/backups.md
# shellcheck source=tests/e2e/service/base.sh
. "$here/base.sh"
need debootstrap qemu-system-x86_64 mkfs.ext4 make tar

WORK=$(mktemp -d "${TMPDIR:-/var/tmp}/holdfast-nfs-XXXXXX")
root=$WORK/root
trap 'rm -rf --one-file-system "$WORK"' EXIT

make_base "$root"
install_packages "$root" linux-image-cloud-amd64 initramfs-tools nfs-kernel-server iproute2 kmod
install "$here/nfs-check.sh" "$root/check"
listing "$page" "Backing up to NFS" "sh server" >"$root/server.sh"
listing "$page" "Backing up to NFS" "sh node" >"$root/node.sh"
mkfs.ext4 -q -d "$root" "$WORK/disk" 2G >/dev/null

say "booting it"
timeout 900 qemu-system-x86_64 -m 768 -nic none -display none -no-reboot -serial "file:$WORK/console" \
    -drive "file=$WORK/disk,format=raw,if=virtio,cache=unsafe" -kernel "$root"/boot/vmlinuz-* -initrd "$root"/boot/initrd.img-* \
    -append 'root=/dev/vda rw console=ttyS0 quiet panic=-1 init=/check' ||
    say "the machine ended with exit code $?"
grep '^ok ' "$WORK/console" || true
grep -q '^ALL DONE' "$WORK/console" || { grep -v '^\[' "$WORK/console" | tail -n 40 >&2; fail "not all checks passed"; }
say "passed"
