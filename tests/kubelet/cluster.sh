#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# cluster.sh COMMAND...: starts Kubernetes on the node that init.sh has prepared, and runs COMMAND in the source tree.
#
# kubeadm writes the certificates and manifests. The store is holdfast in kubeadm's static pod. The other components have no
# images here, so they run as processes, with their logs in /var/log/cluster.
#
# COMMAND can reach pods and Services, and resolves their full names. It finds:
#   in PATH            kubectl, helm, ctr, minio, mc, etcdctl and the binaries of the release
#   /opt/release       the files of the release
#   $HOLDFAST_IMAGE    the name of the release image. The image localhost/busybox:1 is also loaded
#   $NODE_ADDRESS      the address at which pods reach a server that COMMAND starts
# NetworkPolicies and volume sizes are not enforced.
set -euo pipefail
[ $$ = 1 ] || { echo "cluster.sh: only node.sh may start this script" >&2; exit 1; }
# shellcheck source=tests/e2e/service/base.sh
. "$TREE/tests/e2e/service/base.sh"
NODE_NAME=node
NODE_ADDRESS=10.79.0.1
POD_NETWORK=10.244.0.0/24
SERVICE_NETWORK=10.96.0.0/12
UPSTREAM_DNS=127.0.0.53
WAIT_LIMIT_S=240
logs=/var/log/cluster
export KUBECONFIG=/etc/kubernetes/admin.conf CONTAINERD_NAMESPACE=k8s.io HOME=/root
declare -A daemons

fail() {
    tail -n 25 "$logs"/*.log /var/log/pods/*/*/*.log >&2 || true
    echo "the cluster did not start: $*" >&2
    exit 1
}

start() { # NAME COMMAND...
    setsid "${@:2}" >"$logs/$1.log" 2>&1 </dev/null &
    daemons[$1]=$!
}

quietly() { "$@" >>"$logs/setup.log" 2>&1 || fail "$*"; }

wait_for() { # WHAT COMMAND...
    local deadline=$((SECONDS + WAIT_LIMIT_S)) name
    until "${@:2}" >"$logs/wait.log" 2>&1; do
        for name in "${!daemons[@]}"; do
            kill -0 "${daemons[$name]}" 2>/dev/null || fail "$name exited"
        done
        [ $SECONDS -lt $deadline ] || fail "timed out waiting for $1"
        sleep 1
    done
}

install_programs() {
    tar -C /usr/local --strip-components=1 -xf /opt/release/holdfast-*-linux-"$architecture".tar.gz
    ln -s /opt/kubernetes/* /opt/minio/{minio,mc} /usr/local/bin/
    release_image=$(echo /opt/release/holdfast-*-image-"$architecture".tar)
    version=${release_image#/opt/release/holdfast-}
    version=${version%-image-*}
    cat >/enter <<END
#!/bin/sh
cd '$TREE' && exec env -i PATH=$PATH HOME=$HOME TERM="\$TERM" LANG=C.UTF-8 KUBECONFIG=$KUBECONFIG \\
    CONTAINERD_NAMESPACE=$CONTAINERD_NAMESPACE HOLDFAST_BIN=/usr/local/bin HOLDFAST_IMAGE=holdfast:$version \\
    NODE_ADDRESS=$NODE_ADDRESS "\$@"
END
    chmod +x /enter
}

configure_network() {
    hostname $NODE_NAME
    printf '127.0.0.1 localhost\n%s %s\n' $NODE_ADDRESS $NODE_NAME >/etc/hosts
    echo "nameserver $NODE_ADDRESS" >/etc/resolv.conf
    tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
    ip link set lo up
    ip link add node0 up type bridge
    ip address add $NODE_ADDRESS/24 dev node0
    ip route add $SERVICE_NETWORK dev node0 # a packet needs a route before kube-proxy's rules can redirect it
    mkdir -p /etc/cni/net.d
    cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
    {"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true,
     "ipam": {"type": "host-local", "subnet": "$POD_NETWORK"}}]}
END
}

# Its default command sleeps, so it also serves as the pause image.
import_busybox_image() {
    mkdir -p busybox/root/bin
    mkdir -m 1777 busybox/root/tmp
    cp /bin/busybox busybox/root/bin/
    busybox --list | grep -vx busybox | xargs -I {} ln -s busybox busybox/root/bin/{}
    tar -C busybox/root -cf busybox/layer.tar .
    cat >busybox/config.json <<END
{"os": "linux", "architecture": "$architecture", "config": {"Env": ["PATH=/bin"], "Cmd": ["sleep", "2147483647"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <busybox/layer.tar | cut -d' ' -f1)"]}}
END
    echo '[{"Config": "config.json", "RepoTags": ["localhost/busybox:1"], "Layers": ["layer.tar"]}]' >busybox/manifest.json
    tar -C busybox -cf busybox.tar config.json layer.tar manifest.json
    quietly ctr images import busybox.tar
}

start_containerd() {
    cat >containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:1"
# Root may lack CAP_SYS_RESOURCE, and AppArmor profiles would be loaded for the whole machine.
restrict_oom_score_adj = true
disable_apparmor = true
cni.bin_dir = "/usr/lib/cni"
END
    start containerd containerd --config containerd.toml
    wait_for containerd ctr version
    import_busybox_image
    quietly ctr images import "$release_image"
}

run_kubeadm() {
    mkdir patches
    listing "$TREE/docs/kubernetes.md" "Using the release image" yaml | sed "s/VERSION/$version/" >patches/etcd.yaml
    cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $NODE_ADDRESS}
nodeRegistration: {name: $NODE_NAME}
patches: {directory: $PWD/patches}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short | grep -oE '^v[0-9.]+')
encryptionAlgorithm: ECDSA-P256
networking: {serviceSubnet: $SERVICE_NETWORK}
END
    quietly kubeadm init phase certs all --config kubeadm.yaml
    quietly kubeadm init phase kubeconfig all --config kubeadm.yaml
    quietly kubeadm init phase control-plane all --config kubeadm.yaml
    mv /etc/kubernetes/manifests/kube-*.yaml .
    quietly kubeadm init phase etcd local --config kubeadm.yaml
}

start_kubelet() {
    cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
staticPodPath: /etc/kubernetes/manifests
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {x509: {clientCAFile: /etc/kubernetes/pki/ca.crt}}
clusterDNS: [$NODE_ADDRESS]
clusterDomain: cluster.local
# The node shares a machine whose settings, limits and free space it must accept.
cgroupDriver: cgroupfs
protectKernelDefaults: true
failSwapOn: false
oomScoreAdj: $(cat /proc/self/oom_score_adj)
maxOpenFiles: $(ulimit -Hn)
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
END
    start kubelet kubelet --config kubelet.yaml --kubeconfig /etc/kubernetes/kubelet.conf --node-ip $NODE_ADDRESS
}

start_from_manifest() { # COMPONENT FLAG...
    local flags
    mapfile -t flags < <(sed -n 's/^ *- --/--/p' "$1.yaml")
    start "$1" "$1" "${flags[@]}" "${@:2}"
}

start_control_plane() {
    local super_admin=(kubectl --kubeconfig /etc/kubernetes/super-admin.conf)
    start_from_manifest kube-apiserver
    wait_for "the API server" "${super_admin[@]}" get --raw /readyz
    quietly "${super_admin[@]}" create clusterrolebinding kubeadm:cluster-admins --clusterrole cluster-admin --group kubeadm:cluster-admins
    # Nothing would restart a controller that exits because it lost its lease while a test had the store down.
    start_from_manifest kube-controller-manager --leader-elect=false
    start_from_manifest kube-scheduler --leader-elect=false
    # The size of the conntrack table is a setting of the whole machine.
    start kube-proxy kube-proxy --kubeconfig $KUBECONFIG --proxy-mode nftables --cluster-cidr $POD_NETWORK \
        --conntrack-max-per-core 0 --oom-score-adj "$(cat /proc/self/oom_score_adj)"
}

# This is kubeadm's Corefile without the HTTP endpoints, and with an upstream server that knows no names. Its cache also covers
# cluster.local, which recent kubeadm exempts. Many clusters cache it, and stale pod addresses are the harder case.
start_dns() {
    cat >Corefile <<END
.:53 {
    bind $NODE_ADDRESS
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {
        kubeconfig $KUBECONFIG $(kubectl config current-context)
        pods insecure
        fallthrough in-addr.arpa ip6.arpa
        ttl 30
    }
    forward . $UPSTREAM_DNS {
        max_concurrent 1000
    }
    cache 30
    loadbalance
}
.:53 {
    bind $UPSTREAM_DNS
    template ANY ANY {
        rcode NXDOMAIN
    }
}
END
    start coredns coredns -conf Corefile
}

mkdir -p $logs /etc/cluster
cd /etc/cluster
install_programs
configure_network
start_containerd
run_kubeadm
start_kubelet
wait_for "holdfast's static pod" curl -fsS -m 5 http://127.0.0.1:2381/readyz
say "holdfast $version runs as the static pod"
start_control_plane
start_dns
start provisioner python3 -B "$TREE/tests/kubelet/provisioner.py"
wait_for "the node" kubectl wait --for condition=Ready node/$NODE_NAME
wait_for "the service account" kubectl get serviceaccount default
wait_for "the storage class" kubectl get storageclass local
wait_for "DNS and kube-proxy" curl -fsS -m 2 --cacert /etc/kubernetes/pki/ca.crt https://kubernetes.default.svc.cluster.local/readyz
say "the cluster is ready. To enter it: nsenter -t $MACHINE_PID -a /enter bash"

# This shell remains process 1, because it reaps orphans.
status=0
/enter "$@" || status=$?
exit $status
