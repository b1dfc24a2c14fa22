#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
outputs.py: shows that a change leaves the outputs and exit codes of all commands as they were.

    outputs.py BEFORE AFTER    two folders with the programs. Prints the differences; exit code 1 if there are any
    outputs.py --record        prints the transcript of the programs in HOLDFAST_BIN

Each build runs the commands of outputs.sh against three nodes of its own. Addresses, ids, hashes and times differ from run
to run, so the transcript has placeholders for them.
"""
from __future__ import annotations

import concurrent.futures
import difflib
import os
import pathlib
import re
import subprocess
import sys

from harness import archive, cluster as e2e

HERE = pathlib.Path(__file__).resolve().parent
SCRIPT_LIMIT_S = 900
PLACEHOLDERS = [
    (r"(127\.0\.0\.1|localhost):\d{4,5}", "ADDRESS"),
    (r"\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z| ?UTC| ?[+-]\d\d:?\d\d)?)?", "TIME"),
    (r"\b\d\d:\d\d:\d\d\b", "TIME"),
    (r"\b[0-9a-f]{12,}\b", "ID"),
    (r"\$2[aby]\$\S+", "HASH"),
]


def record() -> str:
    cluster = archive.Archived(3)
    try:
        config = pathlib.Path(cluster["n1"].config_path)
        config.write_text(config.read_text().replace('name = "n1";', 'name = "n1"; leader_priority = 2;'))
        cluster.start()
        e2e.wait_until(lambda: cluster.leader().name == "n1", "n1 leads")
        environment = {"PATH": f"{e2e.BIN}:/usr/bin:/bin", "HOME": cluster.directory, "TMPDIR": cluster.directory, "TZ": "UTC",
                       "HOLDFASTCTL_ENDPOINTS": cluster["n1"].client_address}
        for node in cluster:
            environment[node.name.upper()] = node.client_address
            environment[node.name.upper() + "_PID"] = str(node.pid)
        text = subprocess.run(["bash", str(HERE / "outputs.sh")], cwd=cluster.directory, env=environment, check=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, timeout=SCRIPT_LIMIT_S).stdout.decode(errors="replace")
    finally:
        cluster.close()
    text = text.replace(cluster.directory, "FOLDER").replace(e2e.BIN, "BIN")
    for pattern, placeholder in PLACEHOLDERS:
        text = re.sub(pattern, placeholder, text)
    return text


def transcript_of(folder: str) -> list[str]:
    words = [sys.executable, "-S", str(HERE / "harness" / "isolation.py"), sys.executable, __file__, "--record"]
    return subprocess.check_output(words, env=dict(os.environ, HOLDFAST_BIN=os.path.abspath(folder)), text=True).split("\n")


def compare(before: str, after: str) -> int:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        transcripts = pool.map(transcript_of, (before, after))
        old, new = (re.split(r"\n(?=\$ )", "\n".join(lines)) for lines in transcripts)
    different = [(a, b) for a, b in zip(old, new, strict=True) if a != b]
    for a, b in different:
        print(a.partition("\n")[0])
        for line in list(difflib.unified_diff(a.split("\n"), b.split("\n"), lineterm="", n=1))[2:]:
            print("   ", line)
    print(f"outputs: {len(old)} command lines, {len(different)} differ")
    return 1 if different else 0


def main(words: list[str]) -> int:
    if words == ["--record"]:
        print(record(), end="")
        return 0
    if len(words) != 2:
        print(__doc__, file=sys.stderr)
        return e2e.EXIT_USAGE
    return compare(words[0], words[1])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
