#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# arm64.sh FOLDER: runs the arm64 programs in FOLDER under qemu. A node with TLS and two partitions takes writes, is killed,
# and still has them. Then its backup is checked. `make test-arm64` calls it with the programs of a release.
set -eu
programs=$(realpath "$1")
work=$(mktemp -d)
node=""
trap '[ -z "$node" ] || kill -9 "$node"; wait; rm -rf "$work"' EXIT
cd "$work"
host=127.64.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)) # a loopback address that no other test uses

ctl() { qemu-aarch64 "$programs/holdfastctl" -e "$host:23790" --timeout 1m "$@"; }
start() {
    qemu-aarch64 "$programs/holdfastd" -c node.conf 2>>log &
    node=$!
    local end=$((SECONDS + 300))
    until ctl get "" --prefix >/dev/null 2>&1; do
        if [ $SECONDS -ge $end ] || ! kill -0 $node; then
            cat log
            exit 1
        fi
        sleep 0.2
    done
}

cat >node.conf <<END
cluster = "arm"; node = "n1"; data_dir = "data"; listen_client = "$host:23790"; listen_peer = "$host:23800";
members = ( { name = "n1"; peer = "$host:23800"; client = "$host:23790"; } );
partitions = ( { name = "low"; to = "m"; }, { name = "high"; from = "m"; } );
END
ctl certs create -f node.conf --install-dir certs/nodes/n1 >tls.conf
cat tls.conf >>node.conf
eval "$(ctl certs client root)"
start
ctl put a first
ctl put z last
ctl bench put --requests 500 --key-count 100
kill -9 $node
wait $node || true
start
[ "$(ctl get a --value-only) $(ctl get z --value-only)" = "first last" ]
ctl snapshot save backup.db
ctl snapshot status backup.db
kill $node
wait $node
node=""
echo "arm64: ok"
