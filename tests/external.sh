#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Usage: external.sh LOG_DIRECTORY SUITE...
# Runs `make test-SUITE` for each suite in turn, continues after a failure, and prints a summary. Exits with 1 if any suite failed.
set -euo pipefail
trap 'exit 130' INT
logs=$1
shift
mkdir -p "$logs"
summary=()
failed=0
for suite; do
    echo "==== make test-$suite"
    log=$logs/$suite.log began=$SECONDS result=ok
    "${MAKE:-make}" --no-print-directory "test-$suite" 2>&1 | tee "$log" || result=FAIL failed=$((failed + 1))
    # Apart from make's own messages, a suite's last line has its counts or the reason for its failure.
    last=$(sed -E '/^g?make(\[[0-9]+\])?: /d; s/^ *[0-9]+ s  //' "$log" | tail -n 1)
    summary+=("$(printf '%-5s test-%-18s %4ds  %s' $result "$suite" $((SECONDS - began)) "$last")")
done
printf '%s\n' "==== summary (logs in $logs)" "${summary[@]}" "suites: $(($# - failed)) passed, $failed failed"
[ $failed = 0 ] && [ $# != 0 ]
