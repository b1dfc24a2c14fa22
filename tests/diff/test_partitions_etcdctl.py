# SPDX-License-Identifier: Apache-2.0
"""
The comparison of etcdctl's commands with etcd, on four partitions. Revisions in commands and in their output are translated
(ranks.py). A watcher on all keys tells which revisions the changes have.
"""
import re

import sides
import test_etcdctl_same as plain
from layout import partitions
from ops import pb
from ranks import Ranks
from watches import Stream

REVISION = re.compile(r'("(create_|mod_|Create|Mod|Compact)?[rR]evision" ?: ?|^compacted revision |^mutex/\S+ )(\d+)')


class Translated(plain.Place):
    def __init__(self, addresses, oracle):
        super().__init__(addresses)
        self.oracle = oracle
        self.ranks = Ranks()
        self.stream = Stream(sides.Side("holdfast", addresses, None), 0)
        self.stream.send(pb.WatchRequest(create_request={"key": b"\0", "range_end": b"\0"}))
        self.stream.wait(lambda stream: stream.control, "created")

    def catch_up(self):
        """Learn as many changes as etcd has made."""
        def revisions():
            return sorted({0, 1, *(event.kv.mod_revision for _, _, event in self.stream.events[0])})

        newest = self.oracle.range("x").header.revision
        self.stream.wait(lambda _: len(revisions()) > newest, f"change {newest}")
        for revision in revisions()[self.ranks.newest + 1:]:
            self.ranks.add(revision)

    def words(self, words):
        return super().words([str(self.ranks.revision(int(word), lower_bound=words[0] == "watch"))
                              if before in ("--rev", "compaction", "--physical") and word.isdigit() else word
                              for before, word in zip(["", *words], words)])

    def revision(self, rank):
        return self.ranks.revision(rank)

    def plain(self, text):
        self.catch_up()
        return REVISION.sub(lambda found: found[1] + str(self.ranks.rank(int(found[3]), exact=bool(found[2]))), super().plain(text))


class SameAsEtcd(plain.SameAsEtcd):
    extra = partitions([b"a/c", b"txn/b", b"watch/b"])

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.mine = Translated(cls.ours.addresses, cls.enterClassContext(sides.rpc.Client(cls.oracle.address)))
        cls.addClassCleanup(cls.mine.stream.close)
        cls.places = (cls.theirs, cls.mine)

    def test_a_kv(self):
        for words in plain.KV:
            if "--consistency=s" in words:  # its header may be older, so compare the keys only
                words = [word for word in words if word not in ("-w", "json")]
                for node in self.ours.cluster:
                    node.client.range("a")
            self.both(*words)


if __name__ == "__main__":
    sides.in_memory()
    sides.e2e.main()
