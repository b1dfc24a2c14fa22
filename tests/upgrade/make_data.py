#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
make_data.py VERSION: writes the files under data/ with a released holdfast: data directories as an upgraded node may
find them, and what the released version answered from them. test_data.py opens them with today's version.

    0.1.0  one.tar.xz             a node alone, killed with kill -9 right after its last write, so that its log is to be replayed
           three.tar.xz           three nodes after a change of members, stopped in order
    0.2.0  0.2-one.tar.xz         as one.tar.xz, and a backup
           0.2-partitions.tar.xz  the same with three partitions and users
    0.3.0  0.3-one.tar.xz, 0.3-partitions.tar.xz   as those of 0.2.0, and the archive of a backup service
    0.4.0  0.4-one.tar.xz, 0.4-partitions.tar.xz   as those of 0.3.0, with counters, TTL keys and receipts
    0.5.0  0.5-one.tar.xz, 0.5-partitions.tar.xz   as those of 0.4.0

Each holds NAME.data per node and expected.json: the answers, and of 0.1.0 the rows of kv.db. Run it again only to add another
released version.
"""
from __future__ import annotations

import io
import json
import os
import pathlib
import shutil
import sys
import tarfile
from collections.abc import Sequence

from harness import released

RELEASES = (released.V0_1, released.V0_2, released.V0_3, released.V0_4, released.V0_5)
RELEASE = {release.version: release for release in RELEASES}[sys.argv[1]]
os.environ["HOLDFAST_BIN"] = str(released.programs(RELEASE, names=("holdfastd", "holdfastctl")))  # before cluster.py reads it

import stored  # noqa: E402
from contents import PARTITIONS, RECEIPT_FOLDERS, add_users, write, write_with_receipts  # noqa: E402

from harness import cluster as e2e  # noqa: E402
from harness.archive import Archived  # noqa: E402
from harness.users import User, password  # noqa: E402

DATA = pathlib.Path(__file__).resolve().parent / "data"
NO_RESERVE = "store = { reserve_bytes = 0; };"


def keep(name: str, directories: dict[str, pathlib.Path], expected: dict[str, object],
         backups: Sequence[pathlib.Path] = ()) -> None:
    """directories: by the name of the node. backups: files or folders."""
    DATA.mkdir(exist_ok=True)
    with tarfile.open(DATA / f"{name}.tar.xz", "w:xz", preset=9) as archive:  # type: ignore[call-arg]
        for node, directory in directories.items():
            for file in sorted(directory.rglob("*")):
                if file.is_file() and not file.name.endswith("-shm"):
                    archive.add(file, arcname=f"{node}.data/{file.relative_to(directory)}", recursive=False)
        for backup in backups:
            archive.add(backup, arcname=backup.name)
        text = json.dumps(expected, indent=1).encode()
        entry = tarfile.TarInfo("expected.json")
        entry.size = len(text)
        archive.addfile(entry, io.BytesIO(text))


def rows_after_clean_stop(node: e2e.Node) -> dict[str, list[list[object]]]:
    assert node.terminate() == 0
    return stored.rows(pathlib.Path(node.data_dir))


def make_one() -> None:
    cluster = e2e.Cluster(1, name="kept", extra=NO_RESERVE)
    cluster.start()
    node = cluster["n1"]
    compacted = write(node.client)
    node.client.put("last", "written before kill -9")
    node.kill9()
    killed = pathlib.Path(cluster.directory) / "killed"
    shutil.copytree(node.data_dir, killed, symlinks=True)
    # The released version itself reads the files that are kept, for comparison.
    node.start()
    node.wait_healthy()
    expected = {"compacted": compacted, "answers": stored.answers(node.client, compacted)}
    expected["rows"] = {node.name: rows_after_clean_stop(node)}
    keep("one", {node.name: killed}, expected)
    cluster.close()


def make_three() -> None:
    cluster = e2e.Cluster(4, name="kept", extra=NO_RESERVE)
    first = list(cluster)[:3]
    for node in first:
        node.write_config(first)
        node.start()
    for node in first:
        node.wait_healthy()
    compacted = write(cluster["n2"].client)
    client, types = cluster["n1"].client, cluster["n1"].client.rpc

    cluster["n4"].write_config([cluster["n4"]], join=first[:1])
    cluster["n4"].start()
    e2e.wait_until(lambda: len(client.members().members) == 4, "n4 is a member")
    cluster["n4"].wait_healthy()
    cluster["n4"].terminate()
    (left,) = [m.ID for m in client.members().members if m.name == "n4"]

    def removed() -> bool:
        client.call("/etcdserverpb.Cluster/MemberRemove", types.MemberRemoveRequest(ID=left), types.MemberRemoveResponse)
        return True

    e2e.wait_until(removed, "n4 is removed")
    client.call("/etcdserverpb.Cluster/MemberAdd", types.MemberAddRequest(peerURLs=["http://127.0.0.1:9"], isLearner=True),
                types.MemberAddResponse)
    client.put("last", "written before the stop")
    cluster.wait_equal_revision()
    expected = {"compacted": compacted, "answers": stored.answers(client, compacted)}
    del cluster.nodes["n4"]
    expected["rows"] = {node.name: rows_after_clean_stop(node) for node in first}
    keep("three", {node.name: pathlib.Path(node.data_dir) for node in first}, expected)
    cluster.close()


def archive_all(cluster: Archived, client: User) -> dict[str, object]:
    """The archive gets a full backup, and changes after it. Returns the responses of the writes that have receipts."""
    receipts: dict[str, object] = {}

    def add_receipts(folder: str) -> None:
        if RELEASE != released.V0_3:
            receipts[folder] = write_with_receipts(cluster["n1"].client_address, client, folder)

    def put_and_wait(key: str) -> None:
        revision = client.put(key, "written while the service ran").header.revision
        e2e.wait_until(lambda: cluster.report(client).archived_revision >= revision, f"{key} is archived", 120, 0.1)

    secret = pathlib.Path(cluster.directory, "password")
    secret.touch(mode=0o600)
    secret.write_text(password("root"), encoding="ascii")
    cluster.extra = cluster.extra.replace("backup = {", f'backup = {{ user = "root"; password_file = "{secret}";')
    cluster["n1"].write_config()
    add_receipts(RECEIPT_FOLDERS[0])
    cluster.start_service(cluster["n1"])
    put_and_wait("archived/1")
    client.delete("text/12")
    add_receipts(RECEIPT_FOLDERS[1])
    put_and_wait("archived/2")
    cluster.stop_services()
    return receipts


def make_with_backup(name: str, partitions_and_users: bool) -> None:
    extra = NO_RESERVE + ("auth = { bcrypt_cost = 4; };" + PARTITIONS if partitions_and_users else "")
    cluster = e2e.Cluster(1, name="kept", extra=extra) if RELEASE == released.V0_2 else Archived(1, extra=extra, name="kept")
    node = cluster.start()["n1"]
    backups = [pathlib.Path(cluster.directory) / "backup.db"]
    client = User(node.client_address)
    with client:
        compacted = write(client)
        if partitions_and_users:
            add_users(client)
        client.put("last", "written before kill -9")
        receipts = {}
        if isinstance(cluster, Archived):
            receipts = archive_all(cluster, client)
            backups.append(cluster.archive)
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "-e", node.client_address, "--user", "root:" + password("root"),
                                "snapshot", "save", str(backups[0])])
        assert code == 0, err
        expected = {"compacted": compacted, "answers": stored.answers(client, compacted), "rights": stored.rights(client),
                    "receipts": receipts}
    node.kill9()
    keep(name, {node.name: pathlib.Path(node.data_dir)}, expected, backups)
    cluster.close()


if __name__ == "__main__":
    if RELEASE == released.V0_1:
        make_one()
        make_three()
    else:
        make_with_backup(RELEASE.version[:3] + "-one", False)
        make_with_backup(RELEASE.version[:3] + "-partitions", True)
    for made in sorted(DATA.iterdir()):
        print(f"{made.stat().st_size:8d} {made.name}")
