# SPDX-License-Identifier: Apache-2.0
"""drive.py: load for any server with etcd's API: by load/main.go, by h2load, by `holdfastctl bench`, and as a list of requests."""
from __future__ import annotations

import collections
import contextlib
import itertools
import json
import os
import random
import re
import select
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple, TypeVar

import bench

TXN = "/etcdserverpb.KV/Txn"
TXN_PUTS = 125  # etcd allows 128
STORED = b"stored/"  # the prefix of keys that only make the store large
LIMIT_S = 600
QUIET_SHARE = 0.1  # of a processor, for all nodes together
QUIET_LOOKS_MAX = 60
LOOK_S = 0.6
DRAIN_LOOK_S = 0.25
DRAINED_BYTES = 128 << 10  # in one look; a cluster with leases never stops writing
LOAD = os.path.join(bench.e2e.ROOT, "build", "load")
SEEDS = itertools.count(1)
STEADY_TURNS, STEADY_TURNS_MAX = 3, 30
STEADY_GROWTH_MAX = 1.02
Turn = TypeVar("Turn")


class Failed(Exception):
    """Calls failed or had wrong answers, so the measurement does not count."""


class Repeated(NamedTuple):
    per_second: float
    servers_us: float  # processor time for each request


def expect(holds: bool, problem: str) -> None:
    if not holds:
        raise Failed(problem)


def repeat(system: bench.System, address: str, path: str, body: bytes, shape: tuple[int, int], seconds: int) -> Repeated:
    """One request in a closed loop."""
    answer_bytes = 5 + sum(map(len, call_all(address, path, [body], 1)))  # with gRPC's prefix; later ones are no shorter
    with tempfile.NamedTemporaryFile() as file:
        file.write(b"\0" + len(body).to_bytes(4, "big") + body)
        file.flush()
        before = bench.processor_s(system.pids)
        _, out, err = bench.e2e.run(["h2load", "-D", str(seconds), "-c", str(shape[0]), "-m", str(shape[1]), "-d", file.name,
                                     "-H", "content-type: application/grpc", "-H", "te: trailers", f"http://{address}{path}"],
                                    timeout_s=seconds + 60)
    spent = bench.processor_s(system.pids) - before
    found = re.search(r" ([1-9]\d*) succeeded, 0 failed, 0 errored.*\((\d+)\) data", out, re.S)
    expect(found is not None, f"h2load {path}: {err or 'calls failed, or none was answered'}")
    count = int(found[1])
    expect(int(found[2]) >= count * answer_bytes, f"h2load {path}: errors in place of answers")  # those have status 200, too
    return Repeated(count / seconds, spent / count * 1e6)


def ctl_words(address: str, *words: object) -> list[str]:
    """Each load gets another seed. Otherwise it would ask for the keys that the last one has left in the caches."""
    return [bench.e2e.HOLDFASTCTL, "--endpoints", address, "--timeout", "60s", "bench", *map(str, words), "--seed", str(next(SEEDS)),
            "-o", "json"]


def ctl(address: str, *words: object) -> dict[str, float]:
    code, out, err = bench.e2e.run(ctl_words(address, *words), timeout_s=LIMIT_S)
    expect(code == 0, f"bench {words[0]}: {err or out}")
    return json.loads(out.splitlines()[-1])


def timed(system: bench.System, seconds: int, warm_up_s: float, *words: object) -> dict[str, float]:
    """`holdfastctl bench` at the leader, 10x10."""
    return ctl(bench.leader_first(system)[0], *words, "--connections", 10, "--streams", 10, "--duration", f"{seconds}s",
               "--warm-up", f"{warm_up_s * 1000:.0f}ms")


@contextlib.contextmanager
def go_load(system: bench.System, work: str, **flags: int) -> Iterator[Callable[[float], dict[str, float]]]:
    """Prepares the work at all nodes. Gives a function that runs it for some seconds and returns its figures."""
    words = [LOAD, "-endpoints", ",".join(system.addresses), "-protocol", system.protocol,
             *(f"-{name.replace('_', '-')}={n}" for name, n in flags.items()), work]
    with bench.e2e.start_process(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0) as process:
        def answer() -> dict[str, float]:
            line = process.stdout.readline().decode() if select.select([process.stdout], [], [], LIMIT_S)[0] else "it did not end"
            expect(line.startswith("{"), f"load {work}: {line}")
            return json.loads(line)

        def turn(seconds: float) -> dict[str, float]:
            with contextlib.suppress(BrokenPipeError):  # the answer says why
                process.stdin.write(b"%f\n" % seconds)
            return answer()

        try:
            answer()
            yield turn
        finally:
            process.kill()


def call_all(address: str, path: str, requests: Iterable[bytes], at_once: int) -> Iterator[bytes]:
    """The answers, in the order of the requests."""
    waiting: collections.deque[Any] = collections.deque()
    with bench.rpc.Client(address) as client:
        method = client.channel.unary_unary(path)
        for request in requests:
            waiting.append(method.future(request, timeout=LIMIT_S))
            if len(waiting) == at_once:
                yield waiting.popleft().result()
        yield from (call.result() for call in waiting)


def key(number: int, prefix: bytes = b"bench/") -> bytes:
    """As `holdfastctl bench` names its keys."""
    return b"%s%010d" % (prefix, number)


def bounds(keys: int, partitions: int) -> list[str]:
    """The keys between partitions of equal size."""
    return [key(keys * i // partitions).decode() for i in range(1, partitions)]


def fill(address: str, first: int, end: int, prefix: bytes = b"bench/") -> None:
    """Puts each of these keys once. Encoded transactions merge when they are joined, which is faster than building them."""
    types, sample = bench.rpc.proto("rpc"), key(0, prefix)
    one = types.TxnRequest(success=[{"request_put": {"key": sample, "value": bench.VALUE}}]).SerializeToString()
    requests = (b"".join(one.replace(sample, key(n, prefix)) for n in range(at, min(at + TXN_PUTS, end)))
                for at in range(first, end, TXN_PUTS))
    collections.deque(call_all(address, TXN, requests, 16), maxlen=0)


def fill_at_random(address: str, keys: int, value_bytes: int) -> None:
    """Puts keys below STORED in random order, with values of this size on average."""
    types, draw = bench.rpc.proto("rpc"), random.Random(1)
    numbers = draw.sample(range(keys), keys)
    requests = (types.TxnRequest(success=[
        {"request_put": {"key": key(n, STORED), "value": draw.randbytes(draw.randrange(2 * value_bytes))}}
        for n in numbers[at:at + TXN_PUTS]]).SerializeToString() for at in range(0, keys, TXN_PUTS))
    collections.deque(call_all(address, TXN, requests, 4), maxlen=0)


def partitioned(keys: int) -> type[bench.Holdfast]:
    """holdfast with these keys in three partitions."""
    class Partitioned(bench.Holdfast):
        name = "partitioned"

        def __init__(self, launcher: bench.Launcher = lambda _: ()) -> None:
            super().__init__(bounds=bounds(keys, 3), launcher=launcher)
    return Partitioned


def until_steady(turn: Callable[[], Turn], file_size: Callable[[], float], turns_min: int = 0) -> list[Turn]:
    """Repeats a load until the peak file size has stayed level during the last third of the turns, and returns their results."""
    turns: list[Turn] = []
    sizes: list[float] = []
    while len(turns) < 2 * turns_min + STEADY_TURNS_MAX:
        turns.append(turn())
        sizes.append(file_size())
        last = max(STEADY_TURNS, len(turns) // 3)
        if len(turns) >= max(turns_min, last + 1) and max(sizes) <= max(sizes[:-last]) * STEADY_GROWTH_MAX:
            return turns[-last:]
    raise Failed(f"the files do not stop growing: {[round(size) for size in sizes]}")


def settle(pids: list[int], quiet_s: float = LOOK_S) -> None:
    """Waits until these nodes have been quiet for so long. It gives up after QUIET_LOOKS_MAX looks."""
    busy_at = time.monotonic()
    for _ in range(QUIET_LOOKS_MAX):
        before = bench.processor_s(pids)
        time.sleep(LOOK_S)
        if bench.processor_s(pids) - before >= LOOK_S * QUIET_SHARE:
            busy_at = time.monotonic()
        if time.monotonic() - busy_at >= quiet_s:
            return


def drain(system: bench.System) -> None:
    """Waits until the nodes have written what they held back."""
    began = wrote_at = time.monotonic()
    while time.monotonic() - wrote_at < system.behind_s:
        expect(time.monotonic() - began < bench.e2e.LIMIT_S, "the nodes do not stop writing")
        before = bench.dirtied_bytes(system.pids)
        time.sleep(DRAIN_LOOK_S)
        if bench.dirtied_bytes(system.pids) - before > DRAINED_BYTES:
            wrote_at = time.monotonic()
