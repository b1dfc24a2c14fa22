#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Shows that the simulator notices a missing guard. Each patch in mutants/ removes one guard from a copy of the sources.
# The simulator, built from that copy, must fail within the given number of seeds. A line "Try: ..." in the patch gives
# other arguments for the simulator: the scenario that shows the fault fastest. The patch's first line names the fault.
# A scenario gets several seeds, too. With a line "In: archive" the simulation of the archive must fail instead.
# With "In: tests/unit/.../test_NAME" that unit test must fail, and "Try:" names its case. "Form: long" runs its long form.
#
# A line "Caught by: ..." names the check that must fail, by a part of its text or of an assertion's condition. After any other
# failure the next seed is tried. A failure counts only if the unchanged sources pass the same run.
#
# usage: mutants.sh FOLDER SEEDS [NAME...]
#   FOLDER  where the copies (one for each processor) and their objects go; kept between runs, so that only what changed is built
#   SEEDS   seeds tried on each mutant, from 1
#   NAME    only these mutants
# MUTANTS_OF=COMMIT in the environment: of that commit's sources instead of the files as they lie here.
# OBJECTS=build/release in the environment: a new FOLDER begins with copies of these objects.
# JOBS=N in the environment: so many mutants at a time.
# Exit code 1 if a mutant is not caught, does not build, or if any patch does not fit any more, also one that is not named.
set -eu

folder=$1
seeds=$2
shift 2
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)

mkdir -p "$folder"
folder=$(cd "$folder" && pwd)
scenario_seeds=$((seeds < 40 ? seeds : 40))
workers=${JOBS:-$(nproc)}
[ "$workers" -le 8 ] || workers=8
linker=$(if command -v ld.gold >/dev/null; then echo -fuse-ld=gold; fi) # it is faster than ld
parts="Makefile VERSION src include tests/tests.mk tests/sim tests/lib tests/unit"
sources=$root
if [ -n "${MUTANTS_OF:-}" ]; then
    sources=$folder/sources
    rm -rf "$sources"
    mkdir -p "$sources"
    git -C "$root" archive "$MUTANTS_OF" | tar -x -C "$sources"
fi

# Copies only what differs, so that unchanged files keep their times and make builds little.
refresh() { # tree
    mkdir -p "$1"
    for part in $parts; do
        (cd "$1" && find "$part" -type f 2>/dev/null) | while read -r file; do
            [ -e "$sources/$file" ] || rm "$1/$file"
        done
        (cd "$sources" && find "$part" -type f) | while read -r file; do
            cmp -s "$sources/$file" "$1/$file" || install -D "$sources/$file" "$1/$file"
        done
    done
}

program_for() { # patch
    program=$(sed -n 's/^In: //p' "$1")
    case $program in
    '') echo build/release/tests/sim/sim ;;
    archive) echo build/release/tests/sim/archive/sim ;;
    *) echo "build/release/$program" ;;
    esac
}

# Builds $sim. A mutant may leave a variable unused, so warnings are no errors here.
build() { # tree, log
    make -s -j"$workers" -C "$1" BUILD=build LTO= WERROR= CFLAGS=-g0 LDFLAGS="-s $linker" "$sim" >"$2" 2>&1
}

report() { # name, result, remark
    printf '%-34s %-10s %s\n' "$@" | tee -a "$folder/results"
}

# The last failure in a log, with the condition of its assertion.
failure() { # log
    grep -oE '(^FAILED|condition=|test_\w+\.c:[0-9]+ +- ).*' "$1" | sort | tr '\n' ' ' | sed 's/^FAILED //; s/commit=[^ ]* //; s/scenario=//'
}

# Sets $seed to the first one that fails by the check, or to nothing. $other is the first failure by another check.
search() { # tree, log, check, last seed, arguments
    first=1 other=''
    if [ "${sim##*/}" != sim ]; then # a unit test, which ignores the seed
        seed=1
        if "$1/$sim" "$5" >"$2" 2>&1 || ! failure "$2" | grep -qF -- "$3"; then
            seed='' other=$(failure "$2")
        fi
        return
    fi
    # shellcheck disable=SC2086  # $5 has several arguments
    while seed='' && [ "$first" -le "$4" ] && ! "$1/$sim" $5 --seeds "$first-$4" >"$2" 2>&1; do
        seed=$(sed -n 's/^FAILED seed=\([0-9]*\).*/\1/p' "$2")
        if [ -z "$seed" ] || failure "$2" | grep -qF -- "$3"; then
            return
        fi
        other=${other:-$(failure "$2")}
        first=$((seed + 1))
    done
}

fits() { # patch
    patch -s -p1 -d "$unchanged" --dry-run <"$1" >/dev/null 2>&1
}

try() { # tree, name
    patch=$here/mutants/$2.patch
    log=$folder/$2.log
    fits "$patch" || return 0
    patch -s -p1 -d "$1" --backup <"$patch"
    sim=$(program_for "$patch")
    with=$(sed -n 's/^Try: //p' "$patch")
    check=$(sed -n 's/^Caught by: //p' "$patch")
    unset HOLDFAST_LONG
    ! grep -qx 'Form: long' "$patch" || export HOLDFAST_LONG=1
    case $with in
    *--scenario*) last=$scenario_seeds ;;
    *) last=$seeds ;;
    esac
    # shellcheck disable=SC2086  # $with has several arguments
    if ! build "$1" "$log"; then
        report "$2" "NO BUILD" "see $log"
    elif search "$1" "$log" "$check" "$last" "$with" && [ -z "$seed" ]; then
        report "$2" SURVIVES "${other:+another check fails: }${other:-$(tail -n 1 "$log")}"
    elif [ -z "$check" ]; then
        report "$2" "NO CHECK" "the patch has no line \"Caught by:\"; $(failure "$log")"
    elif ! "$unchanged/$sim" $with --seed "$seed" >"$log.unchanged" 2>&1; then
        report "$2" "NO PROOF" "the unchanged sources fail too, see $log.unchanged"
    else
        report "$2" caught "$(failure "$log" | cut -c1-110)"
    fi
    find "$1" -name '*.orig' | while read -r original; do
        cat "$original" >"${original%.orig}"
        rm "$original"
    done
}

# A worker takes each mutant that no other worker has taken.
work() { # tree, names
    tree=$1
    shift
    for name in "$@"; do
        if mkdir "$folder/taken/$name" 2>/dev/null; then
            try "$tree" "$name"
        fi
    done
}

unchanged=$folder/unchanged
# The copies keep their times, so make rebuilds only the objects that are out of date. Their lists of headers name build/release.
if [ ! -d "$unchanged" ] && [ "$sources" = "$root" ] && [ "${OBJECTS:-}" = build/release ] && [ -d "$root/$OBJECTS" ]; then
    mkdir "$unchanged"
    # shellcheck disable=SC2086  # $parts has several names
    tar -C "$root" --format=posix -c $parts "$OBJECTS" | tar -C "$unchanged" -x
fi
refresh "$unchanged"

if [ $# -eq 0 ]; then
    for patch in "$here"/mutants/*.patch; do
        set -- "$@" "$(basename "$patch" .patch)"
    done
fi

for sim in $(for name in "$@"; do program_for "$here/mutants/$name.patch"; done | sort -u); do
    if ! build "$unchanged" "$unchanged.log"; then
        echo "the unchanged sources do not build, see $unchanged.log"
        exit 1
    fi
done

rm -rf "$folder/taken" "$folder/results" "$folder"/worker-*
mkdir "$folder/taken"
report mutant result "the failure"
for patch in "$here"/mutants/*.patch; do
    fits "$patch" ||
        report "$(basename "$patch" .patch)" "NO FIT" "the code around the guard has changed; tests/sim/refit.py writes the patch again"
done
for worker in $(seq "$workers"); do
    cp -a "$unchanged" "$folder/worker-$worker"
    work "$folder/worker-$worker" "$@" &
done
wait
caught=$(awk '$2 == "caught"' "$folder/results" | wc -l)
echo "$caught of $# caught"
[ "$caught" -eq $# ] && ! grep -q " NO FIT " "$folder/results"
