# SPDX-License-Identifier: Apache-2.0
"""
Patroni keeps PostgreSQL highly available with holdfast as its store. While rows are written without a pause: a switchover, the
store's leader killed, the primary killed, the store's majority lost and back. No row that was acknowledged is lost.
"""
from __future__ import annotations

import unittest

from harness import cluster as e2e
import databases as postgres


class Patroni(unittest.TestCase):
    def test_rows_survive(self) -> None:
        store = e2e.Cluster(3, election_timeout_ms=1000, heartbeat_ms=100).start()
        self.addCleanup(store.close)
        with postgres.Databases([node.client_address for node in store]) as databases:
            primary = databases.wait_whole()
            with postgres.Writer(databases) as writer:
                writer.wait_progress()
                primary = self.switch_over(databases, primary)
                writer.wait_progress()
                self.kill_the_stores_leader(store)
                writer.wait_progress()
                self.assertIs(databases.leader(), primary, "the store's change of leaders is none of the databases'")
                self.kill_the_primary(databases, primary, writer)
                self.lose_the_majority(store, databases)
                writer.wait_progress()
            e2e.say(f"{len(writer.acknowledged)} rows were acknowledged")
            self.assertGreater(len(writer.acknowledged), 100)
            self.assertEqual(writer.missing(), set())
        store.check_logs()
        store.stop()

    @staticmethod
    def switch_over(databases: postgres.Databases, primary: postgres.Server) -> postgres.Server:
        databases.switch_over(primary)
        return databases.wait_whole(leader_is_not=primary)

    @staticmethod
    def kill_the_stores_leader(store: e2e.Cluster) -> None:
        killed = store.leader()
        killed.kill9()
        store.leader()
        killed.start()
        killed.wait_healthy()

    @staticmethod
    def kill_the_primary(databases: postgres.Databases, primary: postgres.Server, writer: postgres.Writer) -> None:
        """Its key in the store ends with its lease, and a replica takes over."""
        primary.kill()
        e2e.wait_until(databases.leader, "another server leads", postgres.LIMIT_S)
        writer.wait_progress()
        primary.start()
        databases.wait_whole(leader_is_not=primary)

    @staticmethod
    def lose_the_majority(store: e2e.Cluster, databases: postgres.Databases) -> None:
        """Writes end, since for all the primary knows another server could be leading. They go on when the store is back."""
        away = [store.leader(), *store.followers()][:2]
        for node in away:
            node.kill9()
        e2e.wait_until(lambda: databases.leader() is None, "no server takes writes", postgres.LIMIT_S)
        for node in away:
            node.start()
        databases.wait_whole()


if __name__ == "__main__":
    e2e.main()
