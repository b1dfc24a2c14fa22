# SPDX-License-Identifier: Apache-2.0
"""
leaks.py: measures what a node holds, and judges whether that grows.

The soak takes one sample after each round. All rounds do the same work, and end with the same data. So the verdict counts
rounds, and does not depend on the speed of the machine.

The first quarter of the samples is the warm-up, in which caches fill. A figure grows if its median rises by more than its
slack from the second quarter to the third, and again from the third to the fourth. A peak or a single step is no growth.

A node postpones checkpoints, so a write-ahead log (WAL) may rise for many rounds. It has a limit instead of a slack.
"""
from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import statistics
from collections.abc import Sequence

SAMPLES_MIN = 20
# A node opens some connections to its files only when it needs them. One more descriptor or file in each round exceeds the slack.
# The heap of each thread and each file keep the room of their busiest moment. That adds up to 4 MiB to a quarter of a short run.
SLACK = {"KiB of memory": 8192, "descriptors": 4, "threads": 0, "files": 3, "KiB in files": 8192}
WAL = "KiB in the largest WAL"
WAL_KIB_MAX = 272 << 10  # WAL_BYTES_MAX of log_upkeep.c, and what checkpoint.c adds to it
FIGURES = (*SLACK, WAL)

Sample = dict[str, int]  # by the names in FIGURES


def measure(pid: int, data_dir: str) -> Sample:
    """The memory leaves out mapped files, which the kernel drops and reads again as it likes."""
    status = dict(line.split(":", 1) for line in pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8").splitlines())
    sizes: list[int] = []
    wal_sizes: list[int] = []
    for folder, _, names in os.walk(data_dir):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # the node has just removed it
                (wal_sizes if name.endswith("-wal") else sizes).append(os.lstat(os.path.join(folder, name)).st_size)
    return {"KiB of memory": sum(int(status[name].split()[0]) for name in ("RssAnon", "RssShmem", "VmSwap")),
            "descriptors": len(os.listdir(f"/proc/{pid}/fd")),
            "threads": int(status["Threads"]),
            "files": len(sizes) + len(wal_sizes),
            "KiB in files": sum(sizes) // 1024,
            WAL: max(wal_sizes) // 1024}


@dataclasses.dataclass
class Trend:
    figure: str
    medians: list[int]  # of the second, third and fourth quarter

    def grows(self) -> bool:
        second, third, fourth = self.medians
        if self.figure == WAL:
            return fourth > WAL_KIB_MAX
        return min(third - second, fourth - third) > SLACK[self.figure]

    def __str__(self) -> str:
        return " -> ".join(f"{median:,}" for median in self.medians) + f" {self.figure}"


def trends(samples: Sequence[Sample]) -> list[Trend]:
    """One for each figure. None at all if there are too few samples to judge."""
    if len(samples) < SAMPLES_MIN:
        return []
    quarters = [samples[len(samples) * number // 4 : len(samples) * (number + 1) // 4] for number in (1, 2, 3)]
    return [Trend(figure, [statistics.median_low(sample[figure] for sample in quarter) for quarter in quarters]) for figure in FIGURES]
