#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# node.sh COMMAND...: runs COMMAND as root on the only node of a new Kubernetes cluster, removes the cluster, and exits with
# COMMAND's status. The node has its own namespaces and no route out, so several clusters can run side by side.
#
#   node.sh      creates and removes all that is visible on the machine: a temporary directory and control groups
#   init.sh      is the node's process 1 and mounts its file systems
#   cluster.sh   starts Kubernetes there, and describes what COMMAND finds
#
# `make test-kubelet` provides the inputs. These variables override their locations:
#   KUBELET          directory with the binaries of Kubernetes, Helm and CoreDNS
#   MINIO            directory with minio and mc
#   KUBELET_RELEASE  directory with the release under test
#   KUBELET_ROOT     the cached Debian root, which is created if it is missing
# For interactive work, run `node.sh sleep infinity` and use the nsenter command that it prints.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
# shellcheck source=tests/e2e/service/base.sh
. "$here/../e2e/service/base.sh"
TREE=$(realpath "$here/../..")
KUBELET=$(realpath -m "${KUBELET:-$TREE/build/kubelet/bin}")
MINIO=$(realpath -m "${MINIO:-$TREE/build/minio/bin}")
KUBELET_RELEASE=$(realpath -m "${KUBELET_RELEASE:-$TREE/build/kubelet-dist}")
KUBELET_ROOT=$(realpath -m "${KUBELET_ROOT:-$TREE/build/kubelet-root}")
REMOVAL_ATTEMPTS_MAX=100
groups=()

fail() {
    echo "node.sh: $*" >&2
    exit 1
}

# One group in each hierarchy, below that of this process. The node sees them as the roots.
create_control_groups() {
    local controllers path parent
    while IFS=: read -r _ controllers path; do
        parent=/sys/fs/cgroup/${controllers#name=}$path
        if [ -z "$controllers" ] || [ ! -d "$parent" ]; then
            continue
        fi
        groups+=("$(mktemp -d "$parent/holdfast-kubelet-XXXXXX")")
        echo "$controllers" >>"$WORK/hierarchies"
        if [ -e "$parent/cpuset.cpus" ]; then # a new cpuset is empty and accepts no process
            cat "$parent/cpuset.cpus" >"${groups[-1]}/cpuset.cpus"
            cat "$parent/cpuset.mems" >"${groups[-1]}/cpuset.mems"
        fi
    done </proc/self/cgroup
}

remove_control_group() { # DIRECTORY
    local attempt
    for ((attempt = 0; attempt < REMOVAL_ATTEMPTS_MAX; attempt++)); do
        ! find "$1" -depth -type d -delete 2>/dev/null || return 0
        sleep 0.2
    done
    echo "node.sh: cannot remove the control group $1" >&2
    return 1
}

# When unshare dies, so does the node's process 1. The kernel then kills the node's other processes and drops its mounts.
remove_cluster() {
    local status=$? group
    trap '' INT TERM HUP PIPE
    set +e
    { kill -KILL %% && wait; } 2>/dev/null
    for group in "${groups[@]}"; do # a paused container cannot die
        find "$group" -name freezer.state -exec sh -c 'echo THAWED >"$1"' sh {} \; 2>/dev/null
    done
    for group in "${groups[@]}"; do
        remove_control_group "$group" || status=1
    done
    rm -rf --one-file-system "$WORK"
    exit "$status"
}

[ $# != 0 ] || fail "usage: node.sh COMMAND..."
need unshare nsenter setpriv pivot_root
[ ! -e /sys/fs/cgroup/cgroup.controllers ] || fail "needs cgroup v1: boot with systemd.unified_cgroup_hierarchy=0"
for file in "$KUBELET"/{kubelet,kubeadm,kubectl,helm,coredns} "$MINIO/minio" "$KUBELET_RELEASE"/holdfast-*-image-"$architecture".tar; do
    [ -e "$file" ] || fail "$file is missing; \`make test-kubelet\` provides it"
done
"$here/root.sh" "$KUBELET_ROOT"

WORK=$(mktemp -d -t holdfast-kubelet-XXXXXX)
trap remove_cluster EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
create_control_groups

# It runs in the background because bash delays traps until a foreground command exits.
(
    for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
    exec env --ignore-environment --default-signal PATH="$PATH" TERM="${TERM:-dumb}" WORK="$WORK" TREE="$TREE" KUBELET="$KUBELET" \
        MINIO="$MINIO" KUBELET_RELEASE="$KUBELET_RELEASE" KUBELET_ROOT="$KUBELET_ROOT" \
        setpriv --pdeathsig KILL unshare --cgroup --mount --pid --net --uts --ipc --kill-child "$here/init.sh" "$@"
) <&0 &
wait $!
