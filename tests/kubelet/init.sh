#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# init.sh COMMAND...: process 1 of the node, which node.sh starts in new namespaces. It assembles the node's file systems,
# drops those of the machine, and continues as cluster.sh. The node can write to no directory of the machine but $WORK.
set -euo pipefail
[ $$ = 1 ] || { echo "init.sh: only node.sh may start this script" >&2; exit 1; }
root=$WORK/root
read -r MACHINE_PID _ </proc/self/stat # this is still the machine's /proc

bind() { # SOURCE PATH_ON_THE_NODE rw|ro
    mkdir -p "$root$2"
    mount --bind -o "$3" "$1" "$root$2"
}

mount_new() { # TYPE PATH_ON_THE_NODE OPTIONS
    mkdir -p "$root$2"
    mount -t "$1" -o "$3" "$1" "$root$2"
}

mount_directories() {
    mkdir "$root" "$WORK"/{upper,overlay,lib,log}
    mkdir -m 1777 "$WORK/tmp"
    mount -t overlay -o "lowerdir=$KUBELET_ROOT,upperdir=$WORK/upper,workdir=$WORK/overlay" overlay "$root"
    bind "$WORK/lib" /var/lib rw # containerd's overlays cannot be stacked on another
    bind "$WORK/log" /var/log rw
    bind "$WORK/tmp" /tmp rw
    mount_new tmpfs /run mode=755
    bind "$TREE" "$TREE" ro
    bind "$KUBELET" /opt/kubernetes ro
    bind "$MINIO" /opt/minio ro
    bind "$KUBELET_RELEASE" /opt/release ro
}

mount_devices() {
    mount_new tmpfs /dev mode=755
    cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} "$root/dev/"
    mount_new devpts /dev/pts newinstance,ptmxmode=666
    mount_new tmpfs /dev/shm mode=1777
    ln -s pts/ptmx "$root/dev/ptmx"
    ln -s null "$root/dev/kmsg" # the kubelet does not start without it
}

# The kernel's settings are read-only, except those of the network namespace. The kubelet insists on six values that apply to
# the whole machine, so it reads them from ordinary files.
mount_kernel_settings() {
    local setting file
    mount_new sysfs /sys ro
    mount_new proc /proc rw
    bind "$root/proc/sys" /proc/sys ro
    bind "$root/proc/sys/net" /proc/sys/net rw
    mount -o remount,bind,rw "$root/proc/sys/net"
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        file=$(mktemp "$WORK/sysctl-XXXXXX")
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "$root/proc/sys/${setting%=*}"
    done
}

mount_control_groups() {
    local controllers controller
    mount_new tmpfs /sys/fs/cgroup mode=755
    while read -r controllers; do
        mount_new cgroup "/sys/fs/cgroup/${controllers#name=}" "${controllers/#name=/none,name=}"
        [[ $controllers == *,* ]] || continue
        for controller in ${controllers//,/ }; do ln -s "$controllers" "$root/sys/fs/cgroup/$controller"; done
    done <"$WORK/hierarchies"
}

mount_directories
mount_devices
mount_kernel_settings
mount_control_groups
mkdir "$root/machine"
cd "$root"
pivot_root . machine
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
hash -r
umount --lazy /machine
rmdir /machine
mount --make-rshared / # the kubelet's mounts must propagate to containers
export MACHINE_PID
exec "$TREE/tests/kubelet/cluster.sh" "$@"
