# SPDX-License-Identifier: Apache-2.0
"""
released.py: the programs of a released holdfast, built from the repository's history and kept under build/.

Without the commit (a shallow clone, an unpacked archive) there is nothing to build from: programs() then raises
unittest.SkipTest with the reason, and the test's last line says "skipped". HOLDFAST_OLD_BIN (0.1.0) and
HOLDFAST_OLD_BIN_0_2 to HOLDFAST_OLD_BIN_0_5 name directories that have the programs already. As a
program, this file builds the releases that `make test-long` uses.
"""
from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Sequence
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
TODAYS_VERSION = (ROOT / "VERSION").read_text(encoding="ascii").strip()


class Release(NamedTuple):
    version: str
    commit: str
    variable: str


V0_1 = Release("0.1.0", "6d09a45", "HOLDFAST_OLD_BIN")
V0_2 = Release("0.2.0", "1a11426", "HOLDFAST_OLD_BIN_0_2")
V0_3 = Release("0.3.0", "90a18a51", "HOLDFAST_OLD_BIN_0_3")
V0_4 = Release("0.4.0", "394588cf", "HOLDFAST_OLD_BIN_0_4")
V0_5 = Release("0.5.0", "7612325e", "HOLDFAST_OLD_BIN_0_5")


def todays_level() -> tuple[int, str]:
    """The newest feature level of this tree, and its cluster version. A release need not have a level of its own."""
    header = (ROOT / "include" / "feature.h").read_text(encoding="utf-8")
    major, minor, level = re.findall(r"FEATURE_LEVEL_(\d+)_(\d+) = (\d+)", header)[-1]
    return int(level), f"{major}.{minor}"


def _commit_is_here(commit: str) -> bool:
    """git itself may be missing, too."""
    if shutil.which("git") is None:
        return False
    asked = ["git", "-C", str(ROOT), "cat-file", "-e", f"{commit}^{{commit}}"]
    return subprocess.run(asked, stderr=subprocess.DEVNULL, check=False).returncode == 0


def _build(commit: str, place: pathlib.Path, optimized: bool, names: Sequence[str]) -> None:
    with tempfile.TemporaryDirectory(prefix="holdfast-released-") as source:
        archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
        # The caller may be make itself: its variables are for this tree, not for that one.
        environment = {k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS", "HOLDFAST"))}
        # Newer compilers and libraries warn about old code, and those versions make warnings errors. They also need
        # Debian's compiler, because they crash if GCC 15 or later builds them (STANDARD in the Makefile).
        options = ["CC=/usr/bin/gcc", "CFLAGS=-w -pipe", "WARNINGS="] + ([] if optimized else ["LTO=", "MODE_release=-O0"])
        subprocess.run(["make", "-s", "-j2", "BUILD=build", "MODE=release", *options, *(f"build/release/{p}" for p in names)],
                       cwd=source, env=environment, stdout=subprocess.DEVNULL, check=True)
        for program in names:
            built = place / f"{program}.new"
            shutil.copy2(pathlib.Path(source) / "build" / "release" / program, built)
            built.rename(place / program)


def programs(release: Release = V0_1, optimized: bool = False, names: Sequence[str] = ("holdfastd",)) -> pathlib.Path:
    """The directory with these programs of the release. An optimized build takes much longer."""
    given = os.environ.get(release.variable)
    if given is not None:
        return pathlib.Path(given).resolve()
    place = ROOT / "build" / "upgrade" / (release.commit + ("" if optimized else "-quick"))
    place.mkdir(parents=True, exist_ok=True)
    with open(place / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests may run side by side
        if not all((place / program).exists() for program in names):
            if not _commit_is_here(release.commit):
                raise unittest.SkipTest(f"commit {release.commit} (holdfast {release.version}) is not in this clone: fetch the "
                                        f"whole history (git fetch --unshallow), or set {release.variable}")
            print(f"  CC   holdfast {release.version}", file=sys.stderr)
            _build(release.commit, place, optimized, names)
    return place


if __name__ == "__main__":
    with contextlib.suppress(unittest.SkipTest):  # the tests report it
        programs(V0_1)
        programs(V0_2)
        for recent in (V0_3, V0_4, V0_5):
            programs(recent, names=("holdfastd", "holdfastctl"))
