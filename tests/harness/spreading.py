# SPDX-License-Identifier: Apache-2.0
"""spreading.py: the steps of a restore that spreads over the cluster."""
from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterator

from harness import cluster as e2e, ctl


def save(cluster: e2e.Cluster, name: str) -> str:
    path = os.path.join(cluster.directory, name)
    code, _, err = ctl.ctl(cluster["n1"].client_address, "snapshot", "save", path)
    assert code == 0, err
    return path


def lose_all(cluster: e2e.Cluster) -> None:
    for node in cluster:
        node.drop_client()
        node.kill9()
        node.wipe()


@contextlib.contextmanager
def without_room(node: e2e.Node) -> Iterator[None]:
    """Meanwhile a restore finds that no store fits on the node, whatever the size of its disk."""
    config = pathlib.Path(node.config_path)
    before = config.read_text(encoding="utf-8")
    config.write_text(before + f"store = {{ low_space_bytes = {1 << 40}L; reserve_bytes = {1 << 40}L; }};\n", encoding="utf-8")
    try:
        yield
    finally:
        config.write_text(before, encoding="utf-8")


def run(node: e2e.Node, *words: str) -> tuple[int, str, str]:
    return e2e.run([e2e.HOLDFASTCTL, *words, "-f", node.config_path], timeout_s=5 * e2e.LIMIT_S)


def must(node: e2e.Node, *words: str) -> str:
    code, out, err = run(node, *words)
    assert code == 0, out + err
    return out
