# SPDX-License-Identifier: Apache-2.0
"""clones.py: copies of nodes, as a hypervisor makes them of whole machines."""
from __future__ import annotations

import pathlib
import shutil
import unittest
from collections.abc import Iterable

from harness import cluster as e2e


def clone_of(test: unittest.TestCase, node: e2e.Node) -> e2e.Node:
    """A node with the same data, configuration and certificate, which listens elsewhere. It does not run yet."""
    clone = type(node)(node.cluster, node.name + "c")
    test.addCleanup(clone.close)
    clone.program = node.program
    runs = node.alive()
    if runs:
        node.pause()
    shutil.copytree(node.data_dir, clone.data_dir, symlinks=True, ignore=shutil.ignore_patterns("reserve"))
    if runs:
        node.resume()
    text = pathlib.Path(node.config_path).read_text(encoding="utf-8").replace(node.data_dir, clone.data_dir)
    text = text.replace(f'listen_client = "{node.client_address}"', f'listen_client = "{clone.client_address}"')
    text = text.replace(f'listen_peer = "{node.peer_address}"', f'listen_peer = "{clone.peer_address}"')
    pathlib.Path(clone.config_path).write_text(text, encoding="utf-8")
    return clone


def start_and_see_rejected(clone: e2e.Node, original: e2e.Node) -> None:
    """Waits until all other running nodes have logged this start of the clone."""
    line = f"clone rejected peer={original.name} "
    before = {node: node.log_text().count(line) for node in original.cluster.running() if node is not original}
    clone.start()
    e2e.wait_until(lambda: all(node.log_text().count(line) > count for node, count in before.items()), line, every_s=0.1)


def see_waiting(node: e2e.Node, witnesses: Iterable[e2e.Node]) -> None:
    """Waits until each witness has told the node that it is not at its member's address."""
    for witness in witnesses:
        node.wait_log(f"must wait until '{witness.name}' reaches it at its peer address")


def members(node: e2e.Node) -> list[tuple[int, str, list[str], list[str]]]:
    listed = e2e.wait_until(node.client.members, "the members are listed").members
    return sorted((m.ID, m.name, list(m.peerURLs), list(m.clientURLs)) for m in listed)
