#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The commands that outputs.py compares. It runs in the folder of the nodes n1, n2 and n3, and n1 leads.
# N1 to N3 are their client addresses, and N1_PID to N3_PID their processes.
set -u
NO_NODE=127.0.0.1:1
TRIES=600
exec 3>&2 # `run` redirects standard error

# ---- recording ----

# Records the command line, both outputs and the exit code.
run() {
    printf '$ %s\n' "$*"
    "$@" >out 2>err
    local code=$?
    cat out
    sed 's/^/stderr: /' err
    echo "exit $code"
}
ctl() { run holdfastctl "$@"; }
# The command in each format. For commands that cannot be repeated, a % becomes 1, 2 and 3.
formats() { ctl "${@//%/1}" && ctl "${@//%/2}" -o json && ctl "${@//%/3}" -o table; }
# For outputs that depend on the timing: all numbers, and the widths of columns, are left out.
shape() { "$@" | sed -E "s|$PWD|FOLDER|g"'; /^(\$|exit) /!{s/[0-9a-f]{8,}/N/g; s/-?[0-9][0-9.,]*( ?[KMG]i?B)?/N/g; s/ +/ /g; s/-+/-/g}'; }
# For outputs whose rows depend on the timing: only the first line and the exit code remain.
outline() { shape "$@" | sed -n '1,2p;$p' | cut -c1-60; }

wait_for() {
    for _ in $(seq $TRIES); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.1
    done
    echo "outputs.sh: this never succeeded: $*" >&3
    exit 1
}
has_lines() { [ "$(wc -l <"$2")" -ge "$1" ]; }
prints() { "${@:2}" 2>&1 | grep -q -- "$1"; }
has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }
stop_node() { kill "$1" && wait_for has_ended "$1"; }

# Runs holdfastctl until it has printed so many lines, and then ends it with SIGTERM.
for_lines() {
    : >lines
    holdfastctl "${@:2}" >lines &
    wait_for has_lines "$1" lines
    kill $!
    wait $!
    local code=$?
    cat lines
    return $code
}

# ---- help and mistakes ----

commands=(put get del du txn watch lock elect status top clients "member list" recover undo compact hash compare doctor check sql bench
    "lease "{grant,keep-alive,timetolive,revoke,list}
    "cluster "{status,scale,replace,drain,undrain,leave,remove-after,plan,apply,pause,resume}
    "partition "{list,leaders,plan,apply,split,move,merge,cancel}
    "snapshot "{save,export,salvage,status,restore} "backup "{run,list,verify,restore}
    "config "{new,bundle,from-etcd,show} "certs "{create,client,renew,revoke,list} "auth "{enable,disable,status}
    "user "{add,passwd,get,list,grant-role,revoke-role,delete} "role "{add,get,list,grant-permission,revoke-permission,delete})
for program in holdfastctl holdfastd holdfast-etcd; do
    run $program --help
    run $program --version
    run $program --nonsense
done
for group in lease cluster partition snapshot backup config certs auth user role member; do
    ctl $group
    ctl help $group
done
for command in "${commands[@]}"; do
    read -ra words <<<"$command"
    ctl "${words[@]}" --help
    ctl "${words[@]}" --nonsense
    ctl "${words[@]}" --limit x
    ctl "${words[@]}" a b c d e f
    ctl "${words[@]}" -e $NO_NODE --timeout 300ms
    ctl "${words[@]}" 1 -e $NO_NODE --timeout 300ms
done
ctl
ctl gte a
ctl get a -e no-such-host.invalid:2379
ctl status -e no-such-host.invalid:2379
ctl get a -e "https://$N1"
ctl get a -e "$N1" --cacert missing.crt

# ---- keys ----

formats put config/a hello --prev-kv
ctl put config/b "$(printf 'two\nlines "quoted" \\ \t\033 \303\251')"
printf '\377\000\001' | ctl put config/bytes
ctl put "$(printf 'key\377')" ""
for i in $(seq 100 349); do holdfastctl put "many/$i" "$i" >/dev/null; done
formats get config/a
formats get missing
formats get config/ --prefix
formats get key --prefix --keys-only
formats get many/ --prefix
formats get many/ --prefix --limit 130 --keys-only
formats get many/ --prefix --count-only
formats get config/ --prefix --sort-by modify --order descend --limit 2
formats get config/a --rev 2 --value-only
formats get config/a --rev 100000
ctl get config/a --at '3 days ago'
ctl get config/a --at nonsense
ctl get config/a -e "$NO_NODE,localhost:${N2#*:}"
formats du
formats du config/ --limit 2
for format in simple json table; do
    printf 'value("config/a") = "hello"\n\nput t/a 1\nget config/ --prefix\ndel many/100 --prev-kv\n\nget x\n\n' | ctl txn -o $format
    printf 'version("config/a") = "99"\n\n\nget config/a\n\n' | ctl txn -o $format
    ctl del "many/34" --prefix --prev-kv -o $format
done
echo nonsense | ctl txn
run for_lines 16 watch config/ --prefix --rev 2
run for_lines 6 watch config/ --prefix --rev 2 --prev-kv -o json
run for_lines 2 watch config/b --rev 2 --exec -- printenv HOLDFAST_WATCH_KEY ETCD_WATCH_KEY

# ---- leases, locks and elections ----

formats lease grant 600 a%
ctl put leased x --lease a1
shape formats lease timetolive a1 --keys
formats lease timetolive ff
formats lease keep-alive a1 --once
run for_lines 1 lease keep-alive a1
formats lease list
formats lease grant 600 b%
formats lease revoke b%
ctl lock jobs/a -- sh -c 'echo inside; exit 7'
shape run for_lines 1 lock jobs/a -o json
holdfastctl elect service host1 >elected &
candidate=$!
wait_for has_lines 1 elected
shape run for_lines 1 elect --listen service
shape run for_lines 1 elect --listen service -o json
kill $candidate && wait $candidate
shape run cat elected

# ---- the cluster ----

shape formats status
formats member list
shape formats cluster status
shape formats hash
shape formats check
outline formats doctor
outline formats top --once
outline formats clients --limit 1
ctl clients close n1/99999
shape formats cluster pause
shape formats cluster resume
shape formats cluster remove-after 30m
formats cluster plan
formats cluster plan -f n1.conf
shape formats cluster apply -f n1.conf
shape formats cluster scale 3
shape formats cluster undrain n3
ctl cluster drain n9
ctl cluster replace n9
ctl cluster leave n9
shape ctl config show
formats sql -f n1.conf "SELECT 1 AS one, 'a\"b' AS text, NULL AS empty, x'00ff' AS bytes, 1.5 AS real"
ctl sql -f n1.conf --csv "SELECT key, size FROM keys WHERE key LIKE 'config/%'"
ctl sql -f n1.conf "SELECT nonsense"

# ---- snapshots, the archive and undo ----

holdfastctl backup run -f n1.conf 2>service.log &
service=$!
shape formats snapshot save %.db
shape formats snapshot status 1.db
shape formats snapshot export --etcd etcd%.db --from 1.db
shape formats snapshot status etcd1.db
ctl snapshot status n1.conf
ctl put config/a changed
ctl put config/new x
formats undo config/ --rev 7 --plan
formats snapshot restore 1.db --prefix config/ --plan
formats snapshot restore 1.db --prefix config/ --exact
formats undo config/ --rev 4
# The cluster records a verification only after the service's first report.
is_verified() { holdfastctl backup verify -f n1.conf && prints "was verified" holdfastctl status; }
wait_for is_verified
outline formats backup list -f n1.conf
outline formats backup verify -f n1.conf
kill $service && wait $service
for name in snapshot{1,2,3} archive; do
    printf 'cluster = "test"; node = "m"; data_dir = "%s"; backup = { to = "%s"; };\n' "$PWD/$name.data" "$PWD/archive" >"$name.conf"
    echo 'members = ({ name = "m"; peer = "127.0.0.1:2"; client = "127.0.0.1:3"; });' >>"$name.conf"
done
shape formats snapshot restore 1.db -f snapshot1.conf --plan
shape formats snapshot restore 1.db -f snapshot%.conf
shape formats recover --plan -f snapshot1.conf
shape formats recover --force -f snapshot%.conf
shape formats backup restore -f archive.conf --plan
ctl backup restore -f archive.conf --at nonsense
ctl backup restore -f archive.conf --at '3 days ago' --rev 3
shape ctl backup restore -f archive.conf
formats compare "$N1" "$N2"
ctl compare "$N1" $NO_NODE
formats compact 1%
ctl watch config/ --prefix --rev 2

# ---- configuration and certificates ----

ctl config new prod --cluster prod --nodes host1,host2,host3 --tls
ctl config bundle prod
run cat prod/holdfast.conf
ctl config from-etcd -- --name a --data-dir /a --initial-cluster a=http://host1:2380 --initial-advertise-peer-urls http://host1:2380
ctl certs create -f n1.conf --hosts kv.example.org
ctl certs client alice --days 90
ctl certs renew alice
ctl certs revoke alice
shape formats certs list

# ---- partitions ----

outline ctl partition split many/ --name many
wait_for holdfastctl put many/x 1
shape formats partition list
shape formats partition leaders
formats get "" --prefix --count-only
shape formats partition move many --to n1,n2,n3
{ cat n1.conf && echo 'partitions = ({ name = "a"; to = "c"; }, { name = "b"; to = "many/"; }, { name = "many"; });'; } >plan.conf
formats partition plan -f plan.conf
formats partition plan -f plan.conf --offline
outline ctl partition apply -f plan.conf
formats partition apply -f plan.conf
outline ctl partition merge a b
formats partition cancel
ctl partition merge many nowhere
shape formats status
shape formats snapshot save parts%.db
shape formats snapshot status parts1.db

# ---- users ----

echo secret >password
for user in root alice; do
    ctl user add $user --new-password-file password
done
formats user add user% --no-password
ctl role add root
ctl role add editor
formats role add role%
formats role grant-permission role% read a
formats user grant-role user% role%
formats role grant-permission editor readwrite config/ --prefix
formats role get editor
formats role list
formats user grant-role root root
formats user grant-role alice editor
formats user get alice --detail
formats user list
ctl user passwd alice --new-password-file password
shape ctl auth enable
formats auth status --user root:secret
ctl get config/a
ctl get config/a --user alice:wrong
ctl get config/a --user alice --password-file password
ctl get many/x --user alice:secret
ctl watch many/ --prefix --user alice:secret
shape ctl status
ctl compare "$N1" "$N2" --user root:secret
ctl auth disable --user root:secret
formats role revoke-permission role% a
formats user revoke-role user% role%
formats role delete role%
formats user delete user%

# ---- load ----

for kind in put get txn swap grant keep-alive watch; do
    shape ctl bench $kind --requests 20 --key-count 10 --connections 1 --streams 1
    shape ctl bench $kind --requests 20 --key-count 10 --connections 1 --streams 1 -o json
done

# ---- nodes that are down ----

stop_node "$N3_PID"
shape formats status
shape formats hash
wait_for prints member_down holdfastctl doctor -o json
outline formats doctor
stop_node "$N2_PID"
wait_for prints no_leader holdfastctl doctor -o json
ctl get config/a --timeout 500ms
ctl get config/a --serializable
shape formats status --timeout 500ms
stop_node "$N1_PID"
shape formats check -f n1.conf
ctl recover --plan -f n1.conf
shape formats snapshot salvage salvaged%.db -f n1.conf
