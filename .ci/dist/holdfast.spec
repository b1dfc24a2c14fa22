# SPDX-License-Identifier: Apache-2.0
# The rpm packages, of files that .ci/dist/rpm has staged. They require nothing, not even a shell: rpm itself runs their Lua.
Name: holdfast
Version: %{holdfast_version}
Release: 1
Summary: Replicated key-value store with etcd's v3 API
License: %{holdfast_licences}
AutoReqProv: no
Conflicts: glibc < %{holdfast_glibc}
Recommends: holdfast-client

%description
holdfast replicates keys across one, three or five machines
with Raft. Unmodified etcd v3 clients talk to any node. This package has the
daemon, and holdfast-etcd, which starts it with the flags of etcd.

%package client
Summary: Command line client for holdfast and etcd v3
AutoReqProv: no
Conflicts: glibc < %{holdfast_glibc}
Recommends: ca-certificates

%description client
holdfastctl reads, writes and watches keys, saves backups, and manages the
members of a holdfast cluster.

%install
cp -a %{holdfast_stage}/. %{buildroot}

%global refuse_beside_tar_file \
if posix.access("/usr/local/share/holdfast/files") then \
    error("holdfast is installed from a tar file, which would hide this package; run holdfast-uninstall first") \
end

%pre -p <lua>
%{refuse_beside_tar_file}
if posix.access("/usr/bin/holdfastd") and posix.access("/bin/sh", "x") then
    local shell = io.popen("/bin/sh", "w")
    shell:write([==[
%include %{holdfast_check}
check_upgrade /usr/bin/holdfastd </dev/null
]==])
    if not shell:close() then
        error("holdfast was not upgraded")
    end
end

%pre client -p <lua>
%{refuse_beside_tar_file}

%post -p <lua>
if posix.access("/usr/bin/systemd-sysusers", "x") then
    os.execute("systemd-sysusers holdfast.conf")
end

%preun -p <lua>
-- The argument counts the versions that stay: 0 at a removal.
if tonumber(arg[2]) == 0 and posix.access("/run/systemd/system") then
    os.execute("systemctl stop holdfast-backup.service holdfastd.service 'holdfastd@*.service'")
    os.execute("systemctl --quiet disable holdfast-backup.service holdfastd.service holdfastd@.service")
end

%postun -p <lua>
if posix.access("/run/systemd/system") then
    os.execute("systemctl daemon-reload")
end

%posttrans -p <lua>
-- By now both packages of an upgrade are in place. The backup service runs the client's program.
if posix.access("/run/systemd/system") then
    os.execute("systemctl daemon-reload && systemctl try-restart holdfastd.service holdfast-backup.service")
end

%files
%dir /etc/holdfast
%config(noreplace) /etc/holdfast/holdfast.conf
/usr/bin/holdfastd
/usr/bin/holdfast-etcd
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/holdfastd
/usr/share/fish/vendor_completions.d/holdfastd.fish
/usr/share/zsh/site-functions/_holdfastd
/usr/share/holdfast
%doc /usr/share/doc/holdfast
%doc /usr/share/man/man[58]/*
%license /usr/share/licenses/holdfast

%files client
/usr/bin/holdfastctl
/usr/share/bash-completion/completions/holdfastctl
/usr/share/fish/vendor_completions.d/holdfastctl.fish
/usr/share/zsh/site-functions/_holdfastctl
%doc /usr/share/man/man1/*
%license /usr/share/licenses/holdfast-client
