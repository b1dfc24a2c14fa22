# SPDX-License-Identifier: Apache-2.0
"""threads.py: stalls some actors of a node while the others go on. A signal would stop the whole process."""
from __future__ import annotations

import contextlib
import ctypes
import os
import pathlib
from collections.abc import Iterator

from harness import cluster as e2e

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_THREADS = 0x40000000  # __WALL


def _ptrace(request: int, thread: int) -> None:
    if ctypes.CDLL(None, use_errno=True).ptrace(request, thread, None, None) != 0:
        raise OSError(ctypes.get_errno(), f"ptrace {request:#x} of thread {thread}")


@contextlib.contextmanager
def stalled(node: e2e.Node, prefix: str) -> Iterator[None]:
    """Stops the threads whose names begin with the prefix. They must be idle, so that they hold no lock of the C library."""
    tasks = pathlib.Path(f"/proc/{node.pid}/task").iterdir()
    threads = [int(task.name) for task in tasks if (task / "comm").read_text(encoding="ascii").startswith(prefix)]
    assert threads, f"{node.name} has no thread named {prefix}"
    with contextlib.ExitStack() as stopped:
        for thread in threads:
            _ptrace(PTRACE_SEIZE, thread)
            _ptrace(PTRACE_INTERRUPT, thread)
            os.waitpid(thread, WAIT_FOR_THREADS)
            stopped.callback(_ptrace, PTRACE_DETACH, thread)
        yield
