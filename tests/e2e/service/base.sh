# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# base.sh: what the scripts of this folder share: a Debian 12 root made from the packages that this machine's
# own apt sources name, and a boot of it. Source it; it defines functions and changes nothing by itself.
#
# HOLDFAST_BASE=FILE.tar keeps the base between runs (made on first use); without it each run makes its own.
# HOLDFAST_SUITE=bullseye or trixie takes Debian 11 or 13 from the same mirror.
suite=${HOLDFAST_SUITE:-bookworm}
architecture=$(dpkg --print-architecture)

say() { printf '%4d s  %s\n' "$SECONDS" "$*"; }
fail() {
    echo "service test: FAILED: $*" >&2
    exit 1
}

need() {
    local missing=""
    for program in "$@"; do
        command -v "$program" >/dev/null || missing="$missing $program"
    done
    [ -z "$missing" ] || fail "missing programs:$missing (see tests/e2e/service/README.md)"
    [ "$(id -u)" = 0 ] || fail "needs root"
}

# The mirror that this machine installs Debian from.
mirror() {
    local sources
    sources=$(cat /etc/apt/sources.list /etc/apt/sources.list.d/debian.sources 2>/dev/null || true)
    {
        sed -n 's/^URIs: *\([^ ]*\).*/\1/p' <<<"$sources"
        sed -n 's/^deb \(\[[^]]*\] \)\{0,1\}\([^ ]*\) bookworm .*/\2/p' <<<"$sources"
    } | sed -n 1p
}

# make_base DIRECTORY: a minimal Debian there, with this machine's apt sources.
make_base() {
    local directory=$1 file
    mkdir -p "$directory"
    if [ -n "${HOLDFAST_BASE:-}" ] && [ -s "$HOLDFAST_BASE" ]; then
        tar -C "$directory" -xf "$HOLDFAST_BASE"
        return
    fi
    say "making a root of Debian $suite with debootstrap"
    debootstrap --variant=minbase "$suite" "$directory" "$(mirror)" >"$WORK/debootstrap.log" 2>&1 ||
        { tail -n 20 "$WORK/debootstrap.log" >&2; fail "debootstrap"; }
    if [ "$suite" = bookworm ]; then
        rm -f "$directory/etc/apt/sources.list"
        cp /etc/apt/sources.list "$directory/etc/apt/" 2>/dev/null || true
        cp /etc/apt/sources.list.d/debian.sources "$directory/etc/apt/sources.list.d/" 2>/dev/null || true
    fi
    for file in /etc/apt/apt.conf.d/*; do # such as a proxy. The files of packages would collide with those of another Debian
        dpkg-query --search "$file" >/dev/null 2>&1 || cp "$file" "$directory$file"
    done
    rm -rf "$directory"/var/cache/apt/archives/*.deb
    if [ -n "${HOLDFAST_BASE:-}" ]; then
        tar -C "$directory" -cf "$HOLDFAST_BASE.part" .
        mv "$HOLDFAST_BASE.part" "$HOLDFAST_BASE"
    fi
}

# install_holdfast DIRECTORY PACKAGE...: systemd, the libraries of holdfast and these packages, and then `make install`.
install_holdfast() {
    local root=$1
    say "installing systemd, holdfast and its libraries"
    # shellcheck disable=SC2016  # the inner shell expands it
    env -u TMPDIR chroot "$root" /bin/sh -c 'export DEBIAN_FRONTEND=noninteractive
        apt-get update -qq && apt-get install -y -qq --no-install-recommends systemd systemd-sysv dbus libsqlite3-0 libconfig9 \
            libnghttp2-14 libprotobuf-c1 libjansson4 libc-ares2 libxxhash0 libssl3 libjwt0 \
            libzstd1 libcurl4 libexpat1 libedit2 libyaml-0-2 "$@" &&
        apt-get clean' sh "${@:2}" >"$WORK/apt.log" 2>&1 || { tail -n 20 "$WORK/apt.log" >&2; fail "apt-get in the root"; }
    # shellcheck disable=SC2086  # HOLDFAST_MAKE holds several words
    make --no-print-directory -C "$(dirname "${BASH_SOURCE[0]}")/../../.." install DESTDIR="$root" ${HOLDFAST_MAKE:-} >"$WORK/install.log" 2>&1 ||
        { tail -n 20 "$WORK/install.log" >&2; fail "make install"; }
}

# find_packages: sets $debs to a folder with the Debian packages. That is HOLDFAST_DEBS, or else `make deb` builds them.
find_packages() {
    debs=${HOLDFAST_DEBS:-}
    [ -z "$debs" ] || return 0
    say "building the packages"
    make --no-print-directory -C "$(dirname "${BASH_SOURCE[0]}")/../../.." deb BUILD="$WORK/build" >"$WORK/deb.log" 2>&1 ||
        { tail -n 20 "$WORK/deb.log" >&2; fail "make deb"; }
    debs=$WORK/build/deb
}

# install_packages DIRECTORY PACKAGE...: the packages holdfast and holdfast-client, which stay in /packages, and these of Debian.
install_packages() {
    find_packages
    mkdir "$1/packages"
    cp "$debs"/holdfast{,-client}_*_"$architecture".deb "$1/packages/"
    say "installing the packages"
    apt_in "$1" '/packages/*.deb' "${@:2}"
}

# apt_in DIRECTORY WORD...: apt-get install in that root, without starting services. The shell there expands the words.
apt_in() {
    # shellcheck disable=SC2016
    env -u TMPDIR chroot "$1" /bin/sh -c 'export DEBIAN_FRONTEND=noninteractive
        printf "#!/bin/sh\nexit 101\n" >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d &&
        apt-get update -qq && apt-get install -y -qq --no-install-recommends $* && rm /usr/sbin/policy-rc.d' sh "${@:2}" \
        >"$WORK/apt.log" 2>&1 || { tail -n 20 "$WORK/apt.log" >&2; fail "apt-get in the root"; }
}

# listing FILE HEADING OPENING: the blocks of that section of a document which begin with ```OPENING. A block in a numbered
# step loses the step's indentation.
listing() {
    sed -n "/^## $2\$/,/^## /p" "$1" | sed "/^   \`\`\`/,/^   \`\`\`\$/s/^   //" | sed -n "/^\`\`\`$3\$/,/^\`\`\`\$/{/^\`\`\`/d;p}"
}

# boot_and_check DIRECTORY SCRIPT: boot the root with systemd-nspawn and run the script inside as a unit. It prints a line
# for each finding, and "ALL DONE" at the end.
boot_and_check() {
    local root=$1 units=$1/etc/systemd/system
    install -m 0755 "$2" "$root/usr/local/bin/holdfast-check"
    mkdir -p "$units/multi-user.target.wants"
    cat >"$units/holdfast-check.service" <<'UNIT'
[Unit]
After=basic.target
[Service]
Type=oneshot
ExecStart=/usr/local/bin/holdfast-check
StandardOutput=file:/result
StandardError=file:/result.trace
TimeoutStartSec=300
ExecStopPost=/usr/bin/systemctl --no-block poweroff
[Install]
WantedBy=multi-user.target
UNIT
    ln -s ../holdfast-check.service "$units/multi-user.target.wants/holdfast-check.service"

    say "booting it"
    timeout --kill-after=20 420 systemd-nspawn --quiet -D "$root" --boot --register=no --keep-unit --private-network \
        --console=pipe </dev/null >"$WORK/boot.log" 2>&1 || say "the machine ended with exit code $?"
    if [ -s "$root/result" ]; then
        cat "$root/result"
    fi
    if ! grep -q '^ALL DONE$' "$root/result" 2>/dev/null || grep -q '^FAILED' "$root/result"; then
        tail -n 40 "$root/result.trace" 2>/dev/null || true
        tail -n 40 "$WORK/boot.log"
        fail "not all checks passed"
    fi
    say "passed"
}
