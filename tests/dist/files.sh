#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# files.sh FOLDER: the files of `make dist` agree with each other. The rpm installs into an empty root, and its programs run there with
# glibc alone. It needs root.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/service/base.sh
. "$here/../e2e/service/base.sh"
need rpm dpkg-deb addr2line lintian
dist=$(realpath "$1")
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT

(cd "$dist" && sha256sum --check --quiet SHA256SUMS) || fail "the checksums"
[ "$(wc -l <"$dist/SHA256SUMS")" = "$(find "$dist" -type f ! -name 'SHA256SUMS*' | wc -l)" ] || fail "a file has no checksum"

for pair in amd64:x86_64 arm64:aarch64; do
    name=${pair%:*}
    mkdir -p "$WORK/$name"/{tar,deb,rpm,image,symbols}
    cd "$WORK/$name"
    tar -xf "$dist"/holdfast-*-linux-"$name".tar.gz -C tar --strip-components 1
    tar -xf "$dist"/holdfast-*-linux-"$name"-symbols.tar.gz -C symbols
    tar -xOf "$dist"/holdfast-*-image-"$name".tar layer.tar | tar -x -C image
    for package in "$dist"/*_"$name".deb; do dpkg-deb --extract "$package" deb; done
    rpm --root "$PWD/rpm" --install --ignorearch "$dist"/*."${pair#*:}".rpm || fail "$name: rpm needs more than an empty root"
    for program in holdfastd holdfastctl holdfast-etcd; do
        for kind in deb rpm image; do cmp "tar/bin/$program" "$kind/usr/bin/$program" || fail "$name: $kind has another $program"; done
        id=$(readelf --notes "tar/bin/$program" | awk '/Build ID/ { print $3 }')
        symbols=symbols/.build-id/${id:0:2}/${id:2}.debug
        main=$(readelf --syms --wide "$symbols" 2>/dev/null | awk '$8 == "main" { print $2 }')
        [[ $(addr2line -e "$symbols" "$main") == *src/*.c:[1-9]* ]] || fail "$name: the symbols of $program have no lines"
        [[ $(readelf --sections "tar/bin/$program") != *.symtab* ]] || fail "$name: $program is not stripped"
    done
    say "ok: $name: tar file, packages and image have the same programs, and the symbols fit"
done

lintian --allow-root --fail-on=error,warning --suppress-tags embedded-library "$dist"/*_"$architecture".deb || fail "lintian"

cd "$WORK/$architecture"
cp -a image/lib* rpm/
said=$(chroot rpm /usr/bin/holdfastd --version)
mkdir -p rpm/usr/lib/ssl
printf 'openssl_conf = a\n[a]\nalg_section = b\n[b]\ndefault_properties = fips=yes\n' >rpm/usr/lib/ssl/openssl.cnf
env -u OPENSSL_CONF chroot rpm /usr/bin/holdfastd --check-config /etc/holdfast/holdfast.conf || fail "the machine's openssl.cnf counts"
say "ok: the rpm's root with glibc alone runs $said"
commit=$(sed -n 's/^commit \(.\{12\}\).*/\1/p' "$dist"/holdfast-*-inputs)
listed() { grep -A1 "\"name\": \"$1\"" "$dist"/holdfast-*-"$architecture".cdx.json | sed -n 's/.*"version": "\([0-9.]*\).*/\1/p'; }
[[ $said == *"(commit $commit, SQLite $(listed sqlite), OpenSSL $(listed openssl))" ]] || fail "the list of components has other versions"
rm -r rpm/lib*
rpm --root "$PWD/rpm" --erase holdfast holdfast-client
[ -z "$(find rpm/usr rpm/etc -type f -name '*holdfast*')" ] || fail "rpm has left files"
say "passed"
