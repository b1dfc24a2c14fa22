# SPDX-License-Identifier: Apache-2.0
"""
bench.py: what all benchmarks share: three nodes of holdfast or of etcd, their costs, the machine, and the report.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import atexit
import contextlib
import datetime
import json
import mmap
import os
import pathlib
import re
import shutil
import signal
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence

import publish
import results

from harness import cluster as e2e, groups, rpc

KEY = b"bench/one"
VALUE = bytes(ord("a") + i % 26 for i in range(256))
PUT = "/etcdserverpb.KV/Put"
RANGE = "/etcdserverpb.KV/Range"
FOREIGN_SHARE_MAX = 0.10  # with more of other work going on, the figures are not worth keeping
START_S = 900  # limit for a start with many keys
TOUCHED_BYTES = 2 << 30  # more than the files of three nodes grow under one load
SHORT_HISTORY_S = 10  # so that the files stop growing within a benchmark
CLOCK_TICK = os.sysconf("SC_CLK_TCK")


# ---- the two systems -----------------------------------------------------------------------------


# It gets the data directory of a node that is about to start for the first time, and returns the words before the node's command.
Launcher = Callable[[str], Sequence[str]]


class System:
    """Three nodes, started and healthy."""

    name: str
    protocol = "etcd"  # as in load/main.go
    directory: str
    addresses: list[str]
    pids: list[int]
    database: str  # the file with the keys, in the directory of a node
    tables: str  # a pattern for that file of every group
    behind_s: float  # after so long without a write, the nodes hold no change back

    def stop(self) -> None:
        raise NotImplementedError

    def end_node(self, index: int, how: int = signal.SIGTERM) -> None:
        raise NotImplementedError

    def start_node(self, index: int) -> None:
        raise NotImplementedError


def restore(node: e2e.Node, file: str) -> None:
    code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", file, "-f", node.config_path], timeout_s=START_S)
    assert code == 0, err


class Holdfast(System):
    name = "holdfast"
    database = "group-0/kv.db"
    tables = "kv-*.db"
    behind_s = 3.5
    program = e2e.HOLDFASTD
    settings = ""
    node_count = 3

    def __init__(self, file: str = "", bounds: Sequence[str] = (), launcher: Launcher = lambda _: ()) -> None:
        """file: a database of etcd with the first keys. bounds: the keys between the partitions."""
        extra = self.settings + (groups.listed(bounds) if bounds else "")
        self.cluster = e2e.Cluster(self.node_count, "bench", election_timeout_ms=1000, heartbeat_ms=100, extra=extra)
        atexit.register(self.cluster.close)
        for node in self.cluster:
            node.program, node.launcher = self.program, launcher(node.data_dir)
        if file:
            restore(self.cluster["n1"], file)
        self.cluster.start()
        e2e.wait_until(lambda: not any(node.client.status().isLearner for node in self.cluster), "all nodes vote", every_s=0.2)
        if bounds:
            e2e.wait_until(lambda: len({p.leader for p in groups.at_rest(self.cluster["n1"]).partitions}) == 1, "one node leads all groups",
                           every_s=0.5)
        self.directory = self.cluster.directory
        self.addresses = [n.client_address for n in self.cluster]
        self.pids = [n.pid for n in self.cluster]

    def stop(self) -> None:
        self.cluster.stop()

    def end_node(self, index: int, how: int = signal.SIGTERM) -> None:
        node = list(self.cluster)[index]
        if how == signal.SIGKILL:
            node.kill9()
        else:
            node.terminate()

    def start_node(self, index: int) -> None:
        node = list(self.cluster)[index]
        node.start()
        self.pids[index] = node.pid


class Etcd(System):
    name = "etcd"
    program = "etcd"
    database = tables = "member/snap/db"
    behind_s = 0.5

    def __init__(self, file: str = "", launcher: Launcher = lambda _: ()) -> None:
        self.directory = tempfile.mkdtemp(prefix="holdfast-bench-etcd-")
        atexit.register(shutil.rmtree, self.directory, ignore_errors=True)
        for i in range(3 if file else 0):
            copy = pathlib.Path(self.directory, f"n{i + 1}.data", self.database)
            copy.parent.mkdir(parents=True)
            shutil.copy(file, copy)
        ports = [(e2e.free_port(), e2e.free_port()) for _ in range(3)]
        cluster = ",".join(f"n{i + 1}=http://127.0.0.1:{peer}" for i, (_, peer) in enumerate(ports))
        folders = [os.path.join(self.directory, f"n{i + 1}.data") for i in range(3)]
        self.commands = [[*launcher(folders[i]), self.program, "--name", f"n{i + 1}", "--logger", "zap", "--log-level", "error",
                          "--data-dir", folders[i],
                          "--listen-client-urls", f"http://127.0.0.1:{client}",
                          "--advertise-client-urls", f"http://127.0.0.1:{client}",
                          "--listen-peer-urls", f"http://127.0.0.1:{peer}",
                          "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
                          "--initial-cluster", cluster, "--initial-cluster-state", "new"] for i, (client, peer) in enumerate(ports)]
        self.processes = [self._start(i) for i in range(3)]
        self.addresses = [f"127.0.0.1:{client}" for client, _ in ports]
        self.pids = [p.pid for p in self.processes]
        e2e.wait_until(self._is_healthy, "etcd is healthy", START_S)

    def _is_healthy(self) -> bool:
        if any(process.poll() is not None for process in self.processes):
            raise e2e.NodeEnded("a node of etcd has ended")
        return all('"true"' in e2e.http_get(address, "/health")[1] for address in self.addresses)

    @classmethod
    def use(cls, program: str) -> None:
        cls.program = shutil.which(program)
        if cls.program is None:
            raise SystemExit(f"bench: {program} is no program; install Debian's etcd-server, or name an etcd with ETCD=PROGRAM")
        cls.version()

    @classmethod
    def version(cls) -> str:
        found = re.search(r"etcd Version: (\S+)", e2e.run([cls.program, "--version"])[1])
        if found is None:
            raise SystemExit(f"bench: {cls.program} is not etcd: --version prints no version of etcd")
        return found[1]

    def _start(self, index: int) -> subprocess.Popen[bytes]:
        with open(os.path.join(self.directory, f"n{index + 1}.log"), "ab") as log:
            return e2e.start_process(self.commands[index], stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    def end_node(self, index: int, how: int = signal.SIGTERM) -> None:
        self.processes[index].send_signal(how)
        self.processes[index].wait(e2e.LIMIT_S)

    def start_node(self, index: int) -> None:
        self.processes[index] = self._start(index)
        self.pids[index] = self.processes[index].pid

    def stop(self) -> None:
        for process in self.processes:
            process.kill()  # after SIGTERM its leader would wait for a successor
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


def keep_history(seconds: int) -> None:
    """For the nodes of both systems that start from now on."""
    Holdfast.settings = f"compaction = {{ keep_s = {seconds}; }};"
    os.environ["ETCD_AUTO_COMPACTION_RETENTION"] = f"{seconds}s"


def leader_first(system: System) -> list[str]:
    """The addresses, the leader's first; checked by what the members say themselves."""

    def look() -> str | None:
        for address in system.addresses:
            with rpc.Client(address) as client:
                status = client.status()
                if status.leader == status.header.member_id:
                    return address
        return None

    leader = e2e.wait_until(look, "a leader")
    return [leader] + [a for a in system.addresses if a != leader]


# ---- one measurement -----------------------------------------------------------------------------


def processor_s(pids: Iterable[int]) -> float:
    """By the clock of each process, whose number clock_getcpuclockid(3) would return. /proc counts only hundredths."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def dirtied_bytes(pids: Iterable[int]) -> int:
    """Bytes of the page cache that these processes have made dirty. Other work on the machine does not count."""
    return sum(int(re.search(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text(), re.M)[1]) for pid in pids)


def device_bytes(directory: str) -> float:
    """Syncs the directory's file system, and returns all bytes written to its block device. NaN: it has none."""
    subprocess.run(["sync", "--file-system", directory], check=True)
    device = os.stat(directory).st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[6]) * 512 if counters.exists() else float("nan")


def read_files(system: System, addresses: Iterable[str]) -> None:
    """Brings the databases of these nodes into the page cache. Some virtual machines drop pages that were unused for half a minute."""
    for address in addresses:
        folder = pathlib.Path(system.directory, f"n{system.addresses.index(address) + 1}.data")
        subprocess.run(["cat", folder / system.database], stdout=subprocess.DEVNULL, check=True)


def touch_free_memory() -> None:
    """Some virtual machines give free memory back to their host, and its next use is very slow. Without this, files would grow
    more slowly for the first system of a round than for the next, which gets the pages that the first has just freed."""
    mmap.mmap(-1, TOUCHED_BYTES, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE).close()


def resident_mib(pids: Iterable[int]) -> float:
    sizes = []
    for pid in pids:
        with open(f"/proc/{pid}/status", encoding="ascii") as file:
            sizes.append(int(next(line for line in file if line.startswith("VmRSS:")).split()[1]) / 1024)
    return max(sizes)


def disk_mib(directory: str) -> float:
    total = 0
    for folder, _, files in os.walk(directory):
        for file in files:
            try:
                total += os.lstat(os.path.join(folder, file)).st_blocks * 512  # kv.db is a link
            except FileNotFoundError:
                pass
    return total / 2**20 / 3


def file_mib(directory: str, pattern: str) -> float:
    """The total size of the matching files below the directory."""
    def size(path: pathlib.Path) -> int:
        with contextlib.suppress(FileNotFoundError):
            return path.stat().st_size
        return 0

    return sum(map(size, pathlib.Path(directory).rglob(pattern))) / 2**20


class Result(dict[str, float]):
    """per_second, p50_us, p99_us, cpu_us: processor time of the three nodes for one operation."""


def percentile(ordered: Sequence[float], share: float) -> float:
    return ordered[min(len(ordered) - 1, int(len(ordered) * share))] if ordered else 0


def ctl_bench(system: System, endpoints: Sequence[str], what: str, connections: int, streams: int, requests: int,
              keys: int) -> Result:
    """holdfastctl bench: random keys, connections dealt out over the endpoints. Works against both."""
    before = processor_s(system.pids)
    code, out, err = e2e.run([e2e.HOLDFASTCTL, "--endpoints", ",".join(endpoints), "bench", what,
                              "--connections", str(connections), "--streams", str(streams), "--requests", str(requests),
                              "--key-count", str(keys), "--value-size", str(len(VALUE)), "-o", "json"], timeout_s=600)
    spent = processor_s(system.pids) - before
    if code != 0:
        raise SystemExit(f"bench: {system.name}: holdfastctl bench {what}: {err}")
    said = json.loads(out)
    if said["failed"] or said["requests"] != requests:
        raise SystemExit(f"bench: {system.name}: holdfastctl bench {what}: {out}")
    return Result(per_second=said["per_second"], p50_us=said["p50_us"], p99_us=said["p99_us"], cpu_us=spent / requests * 1e6)


def revision(address: str) -> int:
    with rpc.Client(address) as client:
        return client.range(b"nothing").header.revision


def check_real_answers(addresses: Sequence[str], put_body: bytes, get_body: bytes) -> None:
    """The very bytes that h2load will send, once, with the answers looked at."""
    types = rpc.proto("rpc")
    with rpc.Client(addresses[0]) as client:
        put = client.call(PUT, put_body, types.PutResponse)
        assert put.header.revision > 1, put
    for address in addresses:
        with rpc.Client(address) as client:
            got = client.call(RANGE, get_body, types.RangeResponse)
            assert [(kv.key, kv.value) for kv in got.kvs] == [(KEY, VALUE)], got


# ---- the machine ---------------------------------------------------------------------------------


class ForeignWork:
    """How much of the processors' time went to others than this script and what it started. That includes the host of a VM."""

    def __init__(self) -> None:
        self.began = self._counters_s()

    @staticmethod
    def _counters_s() -> list[float]:
        """The time of other processes, that of the host, and the clock."""
        with open("/proc/stat", encoding="ascii") as file:
            user, nice, system, _idle, _wait, irq, softirq, stolen, *_ = (int(n) for n in file.readline().split()[1:])
        times = os.times()  # children count once they have ended and were waited for
        own = times.user + times.system + times.children_user + times.children_system
        return [(user + nice + system + irq + softirq) / CLOCK_TICK - own, stolen / CLOCK_TICK, time.monotonic()]

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """This time does not count."""
        before = self._counters_s()
        yield
        self.began = [began + last - first for began, first, last in zip(self.began, before, self._counters_s())]

    def share(self) -> float:
        others, stolen, seconds = (now - began for began, now in zip(self.began, self._counters_s()))
        return (max(0.0, others) + stolen) / (seconds * os.cpu_count())


def sync_p50_us(directory: str) -> float:
    """What one fdatasync of 4 KiB costs here."""
    times = []
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        for _ in range(300):
            os.pwrite(file.fileno(), b"x" * 4096, 0)
            began = time.perf_counter()
            os.fdatasync(file.fileno())
            times.append((time.perf_counter() - began) * 1e6)
    return statistics.median(times)


def file_system(directory: str) -> str:
    """The kind of the file system that holds the directory: the longest mount point above it."""
    best = ("", "unknown")
    with open("/proc/mounts", encoding="utf-8") as file:
        for line in file:
            _, point, kind = line.split()[:3]
            inside = point == "/" or directory == point or directory.startswith(point + "/")
            if inside and len(point) >= len(best[0]):
                best = (point, kind)
    return best[1]


def our_version() -> str:
    """Names the last commit that changed the binaries, so that committing one result does not change that of the next."""
    with open(os.path.join(e2e.ROOT, "VERSION"), encoding="utf-8") as file:
        version = file.read().strip()
    done = subprocess.run(["git", "-C", e2e.ROOT, "log", "-1", "--format=%h", "--", "src", "include", "Makefile", "VERSION"],
                          capture_output=True, text=True, check=False)
    return f"{version} (commit {done.stdout.strip()})" if done.returncode == 0 else version


def cpu_model() -> str | None:
    listing = subprocess.check_output(["lscpu"], text=True, env={**os.environ, "LC_ALL": "C"})
    model = re.search(r"^Model name: +(.+)", listing, re.M)
    return re.sub(r"\((R|TM)\)| Processor| CPU", "", model[1]) if model else None


# ---- the report ----------------------------------------------------------------------------------


class Record:
    """The conditions of one run. Create it before measuring, so that it records the commit that was measured."""

    def __init__(self, name: str, options: str = "", rounds: int = 1, etcd: str | None = None) -> None:
        self.name, self.options, self.rounds, self.etcd = name, options, rounds, etcd
        self.foreign, self.version = ForeignWork(), our_version()

    def is_busy(self) -> bool:
        return self.foreign.share() > FOREIGN_SHARE_MAX

    def report(self, tables: Sequence[results.Table], write: bool) -> None:
        """Prints the tables. write: also stores them, and regenerates the documents. SystemExit: the machine was too busy for that."""
        folder, is_busy = os.path.realpath(tempfile.gettempdir()), self.is_busy()
        conditions = results.Conditions(
            holdfast=self.version, etcd=self.etcd, date=str(datetime.date.today()), other_work_percent=round(self.foreign.share() * 100),
            cores=os.cpu_count(), cpu=cpu_model(), file_system=file_system(folder), fdatasync_us=round(sync_p50_us(folder)),
            rounds=self.rounds, options=self.options)
        print(f"\n{conditions}", *tables, sep="\n\n", flush=True)
        if is_busy:
            print("\nThe machine was busy, so figures and verdicts are unreliable.", flush=True)
        if write and is_busy:
            raise SystemExit("bench: not written; repeat on a quiet machine")
        if write:
            results.store(self.name, conditions, tables)
            print(f"written: {os.path.relpath(results.FILE)}", flush=True)
            publish.write()
