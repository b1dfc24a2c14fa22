# SPDX-License-Identifier: Apache-2.0
"""bank.py: clients that move money between accounts in different partitions, and also write a journal key to each."""
from __future__ import annotations

import random
import threading
import time
from collections.abc import Sequence
from typing import Any

import grpc

from harness import cluster as e2e, rpc
from harness.kv_calls import ALL, call, puts

LETTERS = "abcdefg"
PARTITIONS = "partitions = ( " + ", ".join(
    f'{{ name = "{letter}"; ' + (f'from = "{letter}"; ' if i > 0 else "") + (f'to = "{LETTERS[i + 1]}"; ' if i < len(LETTERS) - 1 else "")
    + "replicas = 3; }" for i, letter in enumerate(LETTERS)) + " );"
ACCOUNTS = [f"{letter}/account/{number}".encode() for letter in LETTERS for number in range(4)]
OPENING = 1000
PAUSE_S = 0.02  # after a failure


class Bank:
    """A context in which two clients at each of the nodes work."""

    def __init__(self, nodes: Sequence[e2e.Node]) -> None:
        self.nodes = nodes
        self.transfers = 0
        self.journal: list[tuple[bytes, int, float]] = []  # acknowledged puts of single keys: revision, and when it began
        self.wrong_sums: list[int] = []
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self._work, args=(node, i)) for i, node in enumerate(list(nodes) * 2)]

    def __enter__(self) -> Bank:
        call(self.nodes[0].client, "KV/Txn", success=puts(ACCOUNTS, b"%d" % OPENING))
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def _transfer(self, client: Any, draw: random.Random) -> None:
        two = [client.range(key).kvs[0] for key in draw.sample(ACCOUNTS, 2)]
        amount = draw.randint(1, 50)
        changes = [puts([kv.key], b"%d" % (int(kv.value) + change))[0] for kv, change in zip(two, (amount, -amount))]
        unchanged = [{"key": kv.key, "target": "MOD", "mod_revision": kv.mod_revision} for kv in two]
        self.transfers += call(client, "KV/Txn", compare=unchanged, success=changes).succeeded

    def _audit(self, client: Any) -> None:
        reads = [{"request_range": {"key": key}} for key in ACCOUNTS]
        total = sum(int(answer.response_range.kvs[0].value) for answer in call(client, "KV/Txn", success=reads).responses)
        if total != OPENING * len(ACCOUNTS):
            self.wrong_sums.append(total)

    def _work(self, node: e2e.Node, number: int) -> None:
        draw, client, count = random.Random(number), rpc.Client(node.client_address), 0
        while not self.stopping.is_set():
            count += 1
            try:
                key = f"{draw.choice(LETTERS)}/journal/{number}/{count}".encode()
                began = time.monotonic()
                self.journal.append((key, client.put(key, b"").header.revision, began))
                self._transfer(client, draw)
                if count % 5 == 0:
                    self._audit(client)
            except grpc.RpcError:
                self.stopping.wait(PAUSE_S)
        client.close()

    def wait_for(self, transfers: int) -> None:
        goal = self.transfers + transfers
        e2e.wait_until(lambda: self.transfers >= goal, f"{transfers} transfers are done")

    def check(self, *plans: Any) -> None:
        """plans: the JSON of `recover`, each with the time at which its recovery `ended`. They name all missing writes."""
        def audit() -> bool:
            self._audit(self.nodes[0].client)
            return True

        e2e.wait_until(audit, "the balances can be read")
        assert not self.wrong_sums, f"the balances added up to {self.wrong_sums}"
        revisions = [revision for _, revision, _ in self.journal]
        assert len(set(revisions)) == len(revisions), "a revision was used twice"
        stored = {kv.key for kv in self.nodes[0].client.range(*ALL, keys_only=True).kvs}
        missing = [(key, revision) for key, revision, began in self.journal
                   if key not in stored and not any(began < plan["ended"] and gives_up(plan, key, revision) for plan in plans)]
        assert not missing, f"acknowledged writes are lost, although no plan has said so: {missing}"


def gives_up(plan: Any, key: bytes, revision: int) -> bool:
    """Any partition may join those that go back, unless the command has finished and listed them."""
    for group in plan["groups"]:
        if "partition" in group and group["from"].encode() <= key and (not group["to"] or key < group["to"].encode()):
            goes_back = "cut" in plan and (not plan["done"] or group["partition"] in [went["partition"] for went in plan["went_back"]])
            is_lost = group["source"] != "quorum" and revision > group["revision"]
            return bool(is_lost or (goes_back and revision > plan["cut"]["revision"]))
    return False
