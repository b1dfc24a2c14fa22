#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
How long clients wait if a node is killed during a split, move or merge. Five nodes on loopback have four partitions and the
default timeouts. Five clients write, three of them to two partitions at once, and turn to the next node after an error.
A figure is the longest time between two acknowledged writes of one client, until the node is back and the change is complete.

  tests/bench/kills.py
"""
import os
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
import cluster as e2e  # noqa: E402
import groups  # noqa: E402

PHASES = ("copying", "switching", "cleaning")
ROLES = ("no node", "sequencer", "source", "target")


def victim_of(cluster: e2e.Cluster, before: dict[str, Any], action: str, role: str) -> e2e.Node:
    if role == "target" and action == "SPLIT":  # the new group is not listed yet, and may have no leader
        group = cluster[before["a"].leader].log_text().rpartition(" target=")[2].split()[0]
        return next((node for node in cluster if f"leader group={group} " in node.log_text()), cluster["n1"])
    if role == "target":
        return cluster["n5" if action == "MOVE" else before["b"].leader]
    return cluster[before["a" if role == "sequencer" else "b" if action == "SPLIT" else "new"].leader]


def pause_s(cluster: e2e.Cluster, writers: list[groups.Writer], fields: dict[str, Any], step: str, role: str) -> float:
    before = {p.name: p for p in groups.at_rest(cluster["n3"]).partitions}
    sequencer = cluster[before["a"].leader]
    logged = len(sequencer.log_text())
    for writer in writers:
        writer.longest_s = 0
    version = groups.change(cluster["n3"], **fields)
    if role != "no node":
        if step in PHASES:
            e2e.wait_until(lambda: f"phase={step}" in sequencer.log_text()[logged:], step, every_s=0.001)
        else:
            e2e.wait_until(lambda: groups.MOVE_STEPS[step](groups.partitions(cluster["n3"])), step)
            before = groups.partitions(cluster["n3"])
        victim = victim_of(cluster, before, fields["action"], role)
        victim.kill9()
        for writer in writers:
            writer.wait_for_more()
        victim.start()
        victim.wait_healthy()
    for node in cluster:
        groups.at_rest(node, version)
    for writer in writers:
        writer.wait_for_more()
    return max(writer.longest_s for writer in writers)


def main() -> None:
    cluster = e2e.Cluster(5, election_timeout_ms=1000, heartbeat_ms=100, extra=groups.FOUR)
    try:
        writers = groups.writers(list(cluster.start()), 0.01)
        for writer in writers:
            writer.start()
            writer.wait_for_more()
        print("| killed | split | move | merge |\n|---|--:|--:|--:|")
        for role in ROLES:
            steps = list(zip(PHASES, groups.MOVE_STEPS, PHASES))[:1 if role == "no node" else None]
            rounds = [[pause_s(cluster, writers, fields, step, role)
                       for fields, step in zip((groups.SPLIT, groups.MOVE, groups.MERGE), three)] for three in steps]
            print(f"| {role} |", *(", ".join(f"{s * 1000:.0f}" for s in column) + " ms |" for column in zip(*rounds)), flush=True)
        for writer in writers:
            writer.end()
        stored = {kv.key: kv for kv in cluster["n1"].client.range("a", "e").kvs}
        for writer in writers:
            writer.check(stored)
        print(f"{sum(len(w.acknowledged) for w in writers):,} of {sum(w.tried for w in writers):,} writes acknowledged, none lost")
        cluster.stop()
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
