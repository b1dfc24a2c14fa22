#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# install.sh FOLDER: installs the amd64 tarball in FOLDER with its own installer, and runs a three-node TLS cluster from it.
# It works in private namespaces, where the checkout is hidden and all directories that the installer changes are in memory.
set -euo pipefail

if [ "$1" != --inside ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    tar -xf "$1"/holdfast-*-linux-amd64.tar.gz -C "$work"
    cp "$1"/holdfast-*-linux-amd64.cdx.json "$work/sbom.json"
    namespaces=(--mount --net --pid --kill-child --mount-proc)
    [ "$(id -u)" = 0 ] || namespaces+=(--map-root-user)
    unshare "${namespaces[@]}" env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$0" --inside "$work"
    exit
fi

fail() {
    echo "FAIL: $*"
    tail -n 30 ./*.log || true
    exit 1
}

checkout=$(realpath "$(dirname "$0")/../..")
cd "$2"
ip link set lo up
for directory in "$checkout" /usr/local /etc /run /var/log; do mount --no-mtab -t tmpfs -o mode=755 tmpfs "$directory"; done
echo 'root:x:0:0::/:/bin/sh' >/etc/passwd
echo 'root:x:0:' >/etc/group
printf '127.0.0.%d n%d.test\n' 1 1 2 2 3 3 >/etc/hosts

(cd holdfast-* && ./install)
rm -r ./holdfast-*
getent passwd holdfast || fail "the installer has created no user"

listed() { grep -A1 "\"name\": \"$1\"" sbom.json | sed -n 's/.*"version": "\([0-9.]*\).*/\1/p'; }
for program in holdfastd holdfastctl; do
    [[ $($program --version) == *"SQLite $(listed sqlite), OpenSSL $(listed openssl))" ]] || fail "$program and the SBOM differ"
done
for minimum in sqlite=3.51.3 openssl=3.5 c-ares=1.34 llhttp=9.3; do
    printf '%s\n' "${minimum#*=}" "$(listed "${minimum%=*}")" | sort --check=quiet --version-sort || fail "expected at least $minimum"
done

members=$(for n in 1 2 3; do echo "{ name = \"n$n\"; peer = \"n$n.test:2380\"; client = \"n$n.test:2379\"; }"; done | paste -sd ,)
nodes=()
for n in 1 2 3; do
    cat >n$n.conf <<END
cluster = "release"; node = "n$n"; data_dir = "data$n"; listen_client = "127.0.0.$n:2379"; listen_peer = "127.0.0.$n:2380";
members = ( $members );
END
    [ -d certs ] || holdfastctl certs create -f n1.conf --install-dir certs/nodes/n1 >tls.conf
    sed "s|nodes/n1|nodes/n$n|g" tls.conf >>n$n.conf
    holdfastd -c n$n.conf 2>n$n.log &
    nodes+=($!)
done
eval "$(holdfastctl certs client root)"
ctl() { holdfastctl --timeout 120s -e "https://n$1.test:2379" "${@:2}"; }

for n in 1 2 3; do
    until ctl $n get "" --prefix >ctl.log 2>&1; do
        if [ $SECONDS -ge 300 ] || ! kill -0 "${nodes[n - 1]}"; then fail "n$n does not serve reads"; fi
        sleep 0.2
    done
done
ctl 1 put greeting hello || fail "the put"
for n in 2 3; do [ "$(ctl $n get greeting --value-only)" = hello ] || fail "n$n lacks the value"; done

kill "${nodes[@]}"
for node in "${nodes[@]}"; do wait "$node" || fail "a node exited with $?"; done
holdfast-uninstall
[ -z "$(find /usr/local -type f)" ] || fail "holdfast-uninstall has left files"
