# SPDX-License-Identifier: Apache-2.0
"""exposures.py: configurations of one node, and the ports that each leaves open to other machines. 0.5.0 can read all of them."""
from __future__ import annotations

import pathlib

from harness import cluster as e2e, secured

CLIENTS, PEERS = "Clients at", "Peers at"  # as in the node's refusal
EVERYWHERE = 'listen_client = "0.0.0.0:2379"; listen_peer = "0.0.0.0:2380";'


def listen_everywhere(node: e2e.Node, peers: bool = True) -> None:
    """Edits the node's file. Only an isolated test may start the node then."""
    path = pathlib.Path(node.config_path)
    text = path.read_text(encoding="utf-8")
    for setting in ("listen_client", "listen_peer") if peers else ("listen_client",):
        text = text.replace(f'{setting} = "127.0.0.1', f'{setting} = "0.0.0.0')
    path.write_text(text, encoding="utf-8")


def cases(cluster: secured.Cluster) -> list[tuple[str, list[str]]]:
    """[(text of a file, its open ports)]"""
    files = cluster.files(cluster["n1"])
    password = pathlib.Path(cluster.directory, "password")
    password.write_text("secret\n", encoding="ascii")
    login = f'auth = {{ root_password_file = "{password}"; }};'
    keys = f'cert_file = "{files.cert}"; key_file = "{files.key}";'
    peer_tls, client_tls = files.group("peer_tls", "require"), files.group("client_tls", "require")
    start = f'cluster = "c"; node = "n1"; data_dir = "{cluster["n1"].data_dir}"; members = ({{ name = "n1"; peer = "127.0.0.1"; }});'
    rows: list[tuple[str, list[str]]] = [
        ("", []),
        ('listen_client = "localhost:2379, 127.0.0.2:2379, unix:///run/kv.sock"; listen_peer = "[::1]:2380";', []),
        ('listen_metrics = "0.0.0.0:2381";', []),
        (EVERYWHERE, [CLIENTS, PEERS]),
        ('listen_client = "127.0.0.1:2379, [::]:2381";', [CLIENTS]),
        ('listen_client = "127.example.invalid:2379";', [CLIENTS]),
        ('listen_peer = "127.0.0.1:2380, 10.1.2.3:2380";', [PEERS]),
        (EVERYWHERE + login, [PEERS]),
        (EVERYWHERE + client_tls, [PEERS]),
        (EVERYWHERE + peer_tls, [CLIENTS]),
        (EVERYWHERE + peer_tls + login, []),
        (EVERYWHERE + peer_tls + client_tls, []),
        (EVERYWHERE + files.group("peer_tls", "") + files.group("client_tls", ""), []),
        (EVERYWHERE + client_tls + files.group("peer_tls", "accept"), [PEERS]),
        (EVERYWHERE + client_tls + f"peer_tls = {{ {keys} verify = false; }};", [PEERS]),
        (EVERYWHERE + peer_tls + f"client_tls = {{ {keys} }};", [CLIENTS]),
        (EVERYWHERE + peer_tls + files.group("client_tls", "accept"), [CLIENTS]),
        (EVERYWHERE + peer_tls + files.group("client_tls", "require", 'client_certificates = "accept";'), [CLIENTS]),
        ('listen_client = "0.0.0.0:2379, http://127.0.0.1:2381";' + client_tls, []),
        ('listen_client = "0.0.0.0:2379, http://0.0.0.0:2381";' + client_tls, [CLIENTS])]
    return [(f"{start}\n{text}\n", ports) for text, ports in rows]
