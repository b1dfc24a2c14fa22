# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2016,SC2154  # the machines' shells expand the words; machines.sh has the variables
# release.sh: the mode `release` of machines.sh. The files of `make dist`, in HOLDFAST_DIST, on machines without holdfast's libraries.
#   1. Bundles carry the tar file to three machines. The cluster has TLS and users, backs up to S3, is upgraded and removed.
#   2. A cluster of the packages of 0.5.0 is upgraded: host1 to the debs, host2 to the tar file, host3 to the rpms. All are removed.
#      Debian 11 cannot build the packages of 0.5.0, so the new debs make that cluster there. HOLDFAST_OLD_DEBS=FOLDER keeps the old packages.
#   3. The debs and the rpms are installed where holdfast has never been.
OLD_COMMIT=7612325e

# Builds the packages of 0.5.0 for this Debian, in a copy of the bare template.
find_old_packages() {
    old_debs=${HOLDFAST_OLD_DEBS:-$WORK/old}/$suite
    [ ! -d "$old_debs" ] || return 0
    say "building the packages of 0.5.0"
    cp -a "$template" "$WORK/builder"
    git -C "$source_tree" archive --prefix=source/ $OLD_COMMIT | tar -x -C "$WORK/builder"
    apt_in "$WORK/builder" make
    ln -s /bin/true "$WORK/builder/usr/local/bin/lintian" # that of Debian 13 objects to the place of the units
    check "make deb" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin unshare --mount \
        sh -c 'mount -t proc proc "$1/proc" && chroot "$1" make -C /source deb' sh "$WORK/builder"
    install -D -m 644 -t "$old_debs" "$WORK/builder"/source/build/deb/holdfast{,-client}_*.deb
    rm -rf --one-file-system "$WORK/builder"
}

# The machines have no route, so the template gets the packages of the second part as downloads.
prepare_release() {
    mkdir -p "$template"/{release,first}
    cp "$HOLDFAST_DIST"/holdfast{-*-linux-amd64.tar.gz,{,-client}_*_amd64.deb,-*.x86_64.rpm} "$template/release/"
    if [ "$suite" = bullseye ]; then
        cp "$template"/release/*.deb "$template/first/"
    else
        find_old_packages
        cp "$old_debs"/*.deb "$template/first/"
    fi
    rm -f "$template/etc/apt/apt.conf.d/docker-clean"
    apt_in "$template" systemd systemd-sysv dbus openssh-server openssh-client ca-certificates age
    apt_in "$template" --download-only '/first/*.deb' rpm
    check "the machines have no compiler, and lack libraries that holdfast uses" \
        not grep -E '/(bin/g?cc|libconfig\.so.*|libnghttp2\.so.*|libcurl\.so.*)$' <(find "$template/usr")
}

runs_on() { inside "$1" sh -c 'readlink /proc/$(systemctl show -P MainPID "$1")/exe' sh "$2"; }

# is_upgraded NAME FOLDER: both services run the programs of the release, which lie in that folder.
is_upgraded() {
    local unit program
    for unit in holdfastd:holdfastd holdfast-backup:holdfastctl; do
        program=$2/${unit#*:}
        eventually "$1 runs $program, and no replaced file" prints "^$program\$" runs_on "$1" "${unit%:*}"
        check "it is that of the release" cmp "$WORK/$1$program" "$WORK/desk/usr/local/bin/${unit#*:}"
        check "it starts at boot" inside "$1" systemctl is-enabled "${unit%:*}"
    done
}

# remove_with NAME COMMAND
remove_with() {
    check "$1: $2" inside "$1" sh -c "$2"
    check "no process is left" not prints '^holdfast' inside "$1" sh -c 'cat /proc/[0-9]*/comm'
    check "no program, unit or manual page is left" not grep . <(cd "$WORK/$1" && find usr lib/systemd/ ! -type d -path '*holdfast*')
    check "the data stays" test -s "$WORK/$1/var/lib/holdfast/raft.db"
}

can_be_restored() {
    eventually "a restore from S3 works" inside desk sh -c \
        'cd prod && holdfastctl backup verify -f holdfast.conf --s3-credentials-file s3 --identity-file backup.key'
}

# enable_backups PAGE: by that version of docs/backups.md.
enable_backups() {
    listing "$1" "Enabling continuous backup" ini | sed s/SECRET/long-secret/ >"$WORK/desk/root/prod/s3"
    section "Enabling continuous backup" "$1" "s|backups/prod|&/$((++clusters))|"
    put_and_archive shop/a apple
}

# start_cluster [OPTION...]: by docs/security.md, with these options for `config new`; then backups by docs/backups.md.
start_cluster() {
    run_first_commands "$@"
    enable_backups "$page"
}

# The same with the holdfastctl and the manual of 0.5.0, whose nodes reject the settings that today's `config new` writes.
start_old_cluster() {
    git -C "$source_tree" archive --prefix=old-manual/ $OLD_COMMIT:docs | tar -x -C "$WORK"
    check "the desk changes to the holdfastctl of 0.5.0" inside desk sh -ec '/usr/local/sbin/holdfast-uninstall
        apt-get install -y --no-install-recommends /first/holdfast-client_*.deb'
    section "Creating a secure cluster" "$WORK/old-manual/security.md" '/^holdfastctl status$/q' # only its first block
    enable_backups "$WORK/old-manual/backups.md"
    check "and back to that of the release" inside desk sh -ec 'apt-get purge -y holdfast-client; holdfast-*/install'
}

from_the_tar_file() {
    local name
    check "the desk installs the tar file" inside desk sh -c 'tar -xf /release/holdfast-*.tar.gz && holdfast-*/install'
    start_cluster --release '/release/holdfast-*.tar.gz'
    check "systemd has the node's notifications" prints '^(Leader|Follower)' inside host1 systemctl show -P StatusText holdfastd
    check "and its watchdog's" prints '[0-9]' inside host1 systemctl show -P WatchdogTimestamp holdfastd
    check "a reload" inside host1 systemctl reload holdfastd
    check "the files answer SQL" prints apple inside host1 holdfastctl sql 'SELECT value FROM keys'
    for name in "${hosts[@]}"; do
        check "$name installs it again" inside "$name" sh -c 'tar -xf /release/holdfast-*.tar.gz && holdfast-*/install'
        is_upgraded "$name" /usr/local/bin
        is_whole apple
    done
    check "a deb is refused beside it" prints 'run holdfast-uninstall first' inside host1 sh -c 'dpkg -i /release/*.deb'
    put_and_archive shop/b bread
    can_be_restored
    for name in "${hosts[@]}"; do
        remove_with "$name" /usr/local/sbin/holdfast-uninstall
        inside "$name" sh -c 'rm -r /etc/holdfast /var/lib/holdfast /var/log/holdfast && userdel holdfast'
    done
    inside desk rm -r prod .config/holdfast
}

from_packages() {
    local name
    for name in "${hosts[@]}"; do
        check "$name installs $(cd "$template/first" && echo *)" inside "$name" sh -c 'apt-get install -y --no-install-recommends /first/*.deb'
    done
    if [ "$suite" = bullseye ]; then start_cluster; else start_old_cluster; fi
    check "host1: the debs" inside host1 sh -c 'apt-get install -y --reinstall -o Dpkg::Options::=--force-confold /release/*.deb'
    is_upgraded host1 /usr/bin
    is_whole apple

    check "host2: the tar file is refused beside the packages" prints 'nothing was installed' \
        inside host2 sh -c 'holdfast-*/install'
    check "host2: the tar file in their place" inside host2 sh -ec 'apt-get remove -y holdfast holdfast-client; holdfast-*/install
        systemctl reenable holdfastd holdfast-backup; systemctl start holdfastd holdfast-backup'
    is_upgraded host2 /usr/local/bin
    is_whole apple

    check "host3: the rpms in their place" inside host3 sh -ec 'apt-get remove -y holdfast holdfast-client
        apt-get install -y --no-install-recommends rpm; rpm -U /release/*.rpm
        systemctl reenable holdfastd holdfast-backup; systemctl start holdfastd holdfast-backup'
    check "host3: and again, as in an upgrade" inside host3 sh -c 'rpm -U --replacepkgs /release/*.rpm'
    is_upgraded host3 /usr/bin
    is_whole apple

    put_and_archive shop/b bread
    can_be_restored
    remove_with host1 'apt-get purge -y holdfast holdfast-client'
    remove_with host2 /usr/local/sbin/holdfast-uninstall
    remove_with host3 'rpm -e holdfast holdfast-client'
}

# as_first_installation NAME COMMAND
as_first_installation() {
    inside "$1" sh -c 'rm -rf /etc/holdfast /var/lib/holdfast /var/log/holdfast && userdel holdfast'
    check "$1, without the user: $2" inside "$1" sh -c "$2"
    eventually "its single node takes a write" inside "$1" holdfastctl put first installation
}

mode_release() {
    local clusters=0
    make_bucket
    boot_with_ssh
    from_the_tar_file
    from_packages
    as_first_installation host1 'apt-get install -y --no-install-recommends /release/*.deb'
    inside host3 sh -c 'holdfast-*/install'
    check "an rpm is refused beside the tar file" prints 'run holdfast-uninstall first' inside host3 sh -c 'rpm -U /release/*.rpm'
    inside host3 /usr/local/sbin/holdfast-uninstall
    as_first_installation host3 'rpm -U /release/*.rpm && systemctl enable --now holdfastd'
}
