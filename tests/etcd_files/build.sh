#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: build.sh FOLDER
# Builds the newer versions of etcd, and kine, from their Go modules. Programs that FOLDER already has are kept.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")

# build PROGRAM MODULE VERSION. `go install` refuses these modules because of their replace directives, so an empty module requires them.
build() {
    [ ! -x "$folder/$1" ] || return 0
    echo "  GO   $1 $3"
    mkdir -p "$folder/$1.module"
    cd "$folder/$1.module"
    printf 'module build\ngo 1.21\nrequire %s %s\n' "$2" "$3" >go.mod
    go build -mod=mod -buildvcs=false -ldflags='-s -w' -o "$folder/$1" "$2"
}

for version in 3.7.4 3.6.17 3.5.36; do
    build "etcd-${version%.*}/etcd" go.etcd.io/etcd/server/v3 "v$version"
    build "etcd-${version%.*}/etcdutl" go.etcd.io/etcd/etcdutl/v3 "v$version"
done
build kine github.com/k3s-io/kine v0.17.6
