#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: build.sh FOLDER NAME...
# Builds the newer versions of etcd, and kine, from their Go modules. Programs that FOLDER already has are kept.
set -eu
mkdir -p "$1"
folder=$(realpath "$1")
shift

# build PROGRAM MODULE VERSION. `go install` refuses these modules because of their replace directives, so an empty module requires them.
build() {
    [ ! -x "$folder/$1" ] || return 0
    # Since 1.21, Go has this variable and downloads the toolchain that a module requires.
    go env GOTOOLCHAIN 2>/dev/null | grep -q . || { echo "building $1 needs Go 1.27 in PATH" >&2; exit 1; }
    echo "  GO   $1 $3"
    mkdir -p "$folder/$1.module"
    cd "$folder/$1.module"
    printf 'module build\ngo 1.27\nrequire %s %s\n' "$2" "$3" >go.mod
    go build -mod=mod -buildvcs=false -ldflags='-s -w' -o "$folder/$1" "$2"
}

build_etcd() { # VERSION
    build "etcd-${1%.*}/etcd" go.etcd.io/etcd/server/v3 "v$1"
    build "etcd-${1%.*}/etcdutl" go.etcd.io/etcd/etcdutl/v3 "v$1"
}

for name; do
    case $name in
    etcd-3.5) build_etcd 3.5.37 ;;
    etcd-3.6) build_etcd 3.6.18 ;;
    etcd-3.7) build_etcd 3.7.5 ;;
    kine) build kine github.com/k3s-io/kine v0.18.0 ;;
    *) echo "build.sh: unknown program $name" >&2; exit 64 ;;
    esac
done
