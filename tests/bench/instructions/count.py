#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
count.py: counts the instructions that one node needs for a request, and compares them with baseline.json.

    make instructions          exit code 1 if a count differs by more than 5 %
    make instructions-renew    writes the baseline

Renewals could add up to a large loss. So each count also has a ceiling in ceilings.json, and both commands fail above it.
A renewal lowers a ceiling to 10 % above the count, and never raises it. Only an edit of that file does.

The program runs under callgrind and repeats exactly (lockstep.c). glibc chooses memcpy and its relatives by the model of
the processor, so they are left out. Counts depend on the architecture and the compiler; each pair has its own baseline.
"""
from __future__ import annotations

import argparse
import json
import os
import pathlib
import platform
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

BASELINE = pathlib.Path(__file__).with_name("baseline.json")
CEILINGS = pathlib.Path(__file__).with_name("ceilings.json")
TOLERANCE = 0.05
HEADROOM = 0.10
LEFT_OUT = re.compile(r"/multiarch/|/sysdeps/.*/(mem|str)\w+\.S|tests/bench/instructions/")  # source files
CONFIG = """cluster = "count"; node = "n1"; data_dir = "data";
listen_client = "127.0.0.1:1"; listen_peer = "127.0.0.1:2";
members = ({ name = "n1"; peer = "127.0.0.1:2"; client = "127.0.0.1:1"; });
"""  # lockstep.c replaces both addresses
PARTITIONS = 'partitions = ({ name = "low"; to_hex = "00000000000001f4"; }, { name = "high"; from_hex = "00000000000001f4"; });'


def instructions_in(path: str) -> int:
    """The sum of one file of callgrind. The line after `calls=` repeats the cost of the called function."""
    total, counted, of_call = 0, True, False
    with open(path, encoding="utf-8") as file:
        for line in file:
            if line.startswith("fl="):
                counted = LEFT_OUT.search(line) is None
            elif line[0].isdigit() and counted and not of_call:
                total += sum(int(word) for word in line.split()[1:])
            of_call = line.startswith("calls=")
    return total


def count(program: str, profiles: str, partitions: bool) -> dict[str, int]:
    """Runs one node. The profile of its phase N goes to the file PROFILES.N."""
    environment = {**os.environ, "WORKLOAD_PARTITIONS": "1"} if partitions else None
    with tempfile.TemporaryDirectory(prefix="holdfast-count-") as node:
        with open(os.path.join(node, "node.conf"), "w", encoding="ascii") as file:
            file.write(CONFIG + (PARTITIONS if partitions else ""))
        done = subprocess.run(["valgrind", "--quiet", "--tool=callgrind", "--compress-strings=no", "--compress-pos=no",
                               "--dump-before=workload_phase_ended", f"--callgrind-out-file={profiles}", program,
                               "-c", "node.conf"], cwd=node, env=environment, capture_output=True, text=True, check=False)
    phases = [line.split(" ", 1) for line in done.stdout.splitlines()]
    if done.returncode != 0 or not phases:
        raise SystemExit(f"instructions: {program} ended with code {done.returncode}:\n{done.stdout}{done.stderr}")
    return {name: instructions_in(f"{profiles}.{number}") // int(requests)
            for number, (requests, name) in enumerate(phases, 1) if name != "start"}


def build_name(program: str) -> str:
    comment = subprocess.run(["readelf", "-p", ".comment", program], capture_output=True, text=True, check=True).stdout
    compiler = re.search(r"(clang) version (\d+)", comment) or re.search(r"(GCC): \(.*?\) (\d+)", comment)
    return f"{platform.machine()} {compiler[1].lower()} {compiler[2]}"


def load(file: pathlib.Path) -> dict[str, dict[str, int]]:
    return json.loads(file.read_text(encoding="ascii"))


def save(file: pathlib.Path, build: str, counts: dict[str, int]) -> None:
    file.write_text(json.dumps({**load(file), build: counts}, indent=2) + "\n", encoding="ascii")


def main() -> None:
    parser = argparse.ArgumentParser(description="Instructions for each request, beside the baseline.")
    parser.add_argument("program")
    parser.add_argument("--renew", action="store_true", help="write the counts into baseline.json, and lower the ceilings")
    arguments = parser.parse_args()
    program = os.path.abspath(arguments.program)
    folder, build = os.path.dirname(program), build_name(program)
    with ThreadPoolExecutor() as pool:
        with_partitions = pool.submit(count, program, f"{folder}/callgrind-partitions", True)
        counts = count(program, f"{folder}/callgrind", False) | with_partitions.result()
    baseline, old_ceilings = load(BASELINE).get(build, {}), load(CEILINGS).get(build, {})
    ceilings = {name: min(int(now * (1 + HEADROOM)), old_ceilings.get(name, sys.maxsize)) for name, now in counts.items()}
    changes = {name: now / baseline[name] - 1 if name in baseline else float("inf") for name, now in counts.items()}
    print(f"{build:32}{'now':>10}{'ceiling':>10}{'baseline':>10}{'change':>9}")
    for name, now in counts.items():
        print(f"{name:32}{now:10,}{old_ceilings.get(name, ceilings[name]):10,}"
              + (f"{baseline[name]:10,}{changes[name]:+9.1%}" if name in baseline else ""))
    profiles = (f"{os.path.relpath(folder)}/callgrind.2 has the profile of the first row, .3 of the second; "
                "callgrind-partitions.2 and so on are those with partitions.")
    if above := [name for name, now in counts.items() if now > ceilings[name]]:
        raise SystemExit(f"instructions: above the ceiling, which no renewal raises: {'; '.join(above)}. {profiles}")
    if arguments.renew:
        save(BASELINE, build, counts)
        save(CEILINGS, build, ceilings)
    elif not baseline:
        print(f"instructions: nothing was compared, because {build} has no baseline; make instructions-renew adds one")
    elif any(abs(change) > TOLERANCE for change in changes.values()):
        raise SystemExit(f"instructions: a count differs by more than {TOLERANCE:.0%}. {profiles} "
                         "If the change is intended: make instructions-renew")


if __name__ == "__main__":
    main()
