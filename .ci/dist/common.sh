# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# common.sh: what the scripts of this folder share. .ci/dist/run says how they work together.
set -euo pipefail
# Neither the builder's settings nor make's variables may change the files.
export LC_ALL=C TZ=UTC
unset MAKEFLAGS MFLAGS MAKEOVERRIDES BUILD MODE PREFIX DESTDIR CC CFLAGS CPPFLAGS LDFLAGS LTO GZIP TAR_OPTIONS XZ_OPT XZ_DEFAULTS
umask 022

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
tree=$(cd "$here/../.." && pwd)
# shellcheck disable=SC2034  # for the scripts
{
    version=$(cat "$tree/VERSION")
    read -ra architectures <<<"${ARCH:-amd64 arm64}"
    programs=(holdfastd holdfastctl holdfast-etcd)
    glibc=2.31
    xz_level=${HOLDFAST_XZ_LEVEL:-6} # of debs and rpms; `make test-release` lowers it to save time
}

fail() {
    echo "dist: $*" >&2
    exit 1
}

# quietly LOG COMMAND...: shows the command's output only if it fails.
quietly() {
    "${@:2}" >"$1" 2>&1 || {
        tail -n 40 "$1" >&2
        fail "$2 failed; $1 has its output"
    }
}

# in_parallel FUNCTION...: waits for all of them, and fails if any did.
in_parallel() {
    local job started=() status=0
    for job in "$@"; do
        "$job" &
        started+=($!)
    done
    for job in "${started[@]}"; do wait "$job" || status=$?; done
    return $status
}

# packages_of KIND [DEBIAN]: from the file components.
packages_of() { awk -v kind="$1" -v debian="${2:-}" '$1 == kind && (debian == "" || $2 == debian) { print $3 }' "$here/components"; }

# machine_of ARCHITECTURE: the name that uname, gcc and rpm have for Debian's.
machine_of() {
    case $1 in
    amd64) echo x86_64 ;;
    arm64) echo aarch64 ;;
    *) fail "there is no architecture $1; expected amd64 or arm64" ;;
    esac
}

# pack ARGUMENT...: tar, with an output that depends only on the names, rights and contents of the files.
pack() { tar --create --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --numeric-owner --owner=0 --group=0 "$@"; }

# stage PARTS PREFIX FOLDER: all that `make install` puts below PREFIX, and the licences of the libraries, in FOLDER/PREFIX.
# PARTS has the three programs, and the folders man, completions and licences.
stage() {
    make --silent -C "$tree" --old-file=all install OUT="$1" PREFIX="$2" DESTDIR="$3" >/dev/null
    install -D -m 644 -t "$3$2/share/doc/holdfast/licences" "$1"/licences/*
}
