# SPDX-License-Identifier: Apache-2.0
"""
etcd.py: Debian's etcd as one node on loopback, with files in a temporary directory: what holdfast is
compared with. It ends with this process, or with close().
"""
from __future__ import annotations

import atexit
import functools
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

from harness import cluster as e2e

ETCD = shutil.which("etcd")


@functools.cache
def is_3_4() -> bool:
    """Debian 12 has etcd 3.4, and Debian 13 has 3.5."""
    return "Version: 3.4." in e2e.run(["etcd", "--version"])[1]


def with_error_field(body: Any) -> Any:
    """etcd 3.5 of Debian 13 has the text of a JSON error only in `message`. Older versions and holdfast repeat it in `error`."""
    return {"error": body["message"], **body} if isinstance(body, dict) and set(body) == {"code", "message"} else body


def snapshot_tool(programs: str | None, *words: str) -> str:
    """The output of `etcdutl snapshot` from that folder, or of Debian's `etcdctl snapshot`."""
    code, out, err = e2e.run([os.path.join(programs, "etcdutl") if programs else "etcdctl", "snapshot", *words])
    assert code == 0, err
    return out


class Etcd:
    """One etcd, started and healthy. `programs` is a folder with etcd and etcdutl of another version. It may begin with a snapshot."""

    def __init__(self, name: str = "default", programs: str | None = None, snapshot: str | None = None,
                 flags: Sequence[str] = (), restore_flags: Sequence[str] = ()) -> None:
        if ETCD is None:
            raise SystemExit("etcd is missing; install the Debian package etcd-server")
        self.directory = tempfile.mkdtemp(prefix="holdfast-etcd-")
        self.data_dir = os.path.join(self.directory, "data")
        self.process: subprocess.Popen[bytes] | None = None
        atexit.register(self.close)
        self.address = f"127.0.0.1:{e2e.free_port()}"
        peer = f"http://127.0.0.1:{e2e.free_port()}"
        member = ["--name", name, "--data-dir", self.data_dir, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"{name}={peer}"]
        self.words = [os.path.join(programs, "etcd") if programs else ETCD, *member, "--listen-peer-urls", peer,
                      "--listen-client-urls", f"http://{self.address}", "--advertise-client-urls", f"http://{self.address}", *flags]
        if snapshot is not None:
            snapshot_tool(programs, "restore", snapshot, *member, *restore_flags)
        self.start()

    def start(self) -> None:
        with open(os.path.join(self.directory, "log"), "ab") as log:
            self.process = e2e.start_process(self.words, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        e2e.wait_until(self.healthy, "etcd is healthy")

    def stop(self, number: int = signal.SIGTERM) -> None:
        self.process.send_signal(number)
        self.process.wait(e2e.LIMIT_S)

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def healthy(self) -> bool:
        if not self.alive():
            raise e2e.NodeEnded(f"etcd ended with exit code {self.process.returncode}: {self.log_end()}")
        return e2e.http_get(self.address, "/health")[0] == 200

    def log_end(self, lines: int = 20) -> str:
        with open(os.path.join(self.directory, "log"), encoding="utf-8", errors="replace") as file:
            return "\n".join(file.read().splitlines()[-lines:])

    def close(self) -> None:
        if self.process is not None:
            if self.process.poll() is None:
                self.process.send_signal(signal.SIGKILL)
            self.process.wait()
            self.process = None
        shutil.rmtree(self.directory, ignore_errors=True)
