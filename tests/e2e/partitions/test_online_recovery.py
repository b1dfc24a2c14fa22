# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl recover` in a running cluster. The simulator tries many more moments (scenarios_disasters.c)."""
import itertools
import json
import os
import pathlib
import time
import unittest

from harness import archive, bank, cluster as e2e, ctl, groups, odd_machine, proxies, released, secured, users, watching
from harness.kv_calls import ALL, call, grant, keys_of, puts, refusal

# Group 0 keeps its quorum without n4 and n5, and so do "a" and "t". "m" is left with n3.
PINNED = ('partitions = ( { name = "a"; to = "m"; nodes = ("n1", "n2", "n3"); },'
          '{ name = "m"; from = "m"; to = "t"; nodes = (%s); }, { name = "t"; from = "t"; nodes = ("n1", "n2", "n4"); } );'
          'membership = { voters = 5; };')
ON_THREE = PINNED % '"n3", "n4", "n5"'


def kill(*nodes):
    for node in nodes:
        node.drop_client()
        node.kill9()


def values(node):
    return {kv.key.decode(): kv.value.decode() for kv in e2e.wait_until(lambda: node.client.range(*ALL), "a read").kvs}


class Recoveries(unittest.TestCase):
    def start(self, cluster):
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        groups.at_rest(cluster.start()["n1"])
        return cluster

    def start_five(self, extra=ON_THREE, kind=e2e.Cluster):
        cluster = self.start(kind(5, extra=extra))
        e2e.wait_until(lambda: "5 voters now" in ctl.ctl(cluster.endpoints, "cluster", "status")[1], "all members vote")
        return cluster

    def recover(self, node, *words, code=0):
        found, out, err = ctl.ctl(node.client_address, "recover", *words)
        self.assertEqual(found, code, out + err)
        return out + err

    def plan(self, node, *words):
        return json.loads(self.recover(node, "--plan", "-o", "json", *words).splitlines()[0])

    def watch(self, node, *keys, **more):
        stream = watching.Stream(node.client)
        self.addCleanup(stream.close)
        stream.create(*keys, **more)
        return stream

    def rejoin(self, cluster, *nodes):
        for node in nodes:
            node.kill9()
            node.wipe()
            node.start()
        cluster.wait_healthy()
        e2e.wait_until(lambda: all(len(p.voting) == 3 for p in groups.ask(cluster.running()[0]).partitions if p.voters or p.nodes),
                       "each partition has three voters", every_s=0.1)

    def test_two_of_six_disks_are_lost_under_transfers(self):
        cluster = self.start(e2e.Cluster(6, extra=bank.PARTITIONS))
        placed = groups.partitions(cluster["n1"]).values()
        lost = max(itertools.combinations(cluster, 2), key=lambda two: sum({n.name for n in two} <= set(p.voting) for p in placed))
        left = [node for node in cluster if node not in lost]
        pids = [node.pid for node in left]
        with bank.Bank(left) as clients:
            clients.wait_for(200)
            kill(*lost)
            plan = self.plan(left[0])
            self.assertEqual({member["name"] for member in plan["unreachable"]}, {node.name for node in lost})
            self.assertIn("survivor", [group["source"] for group in plan["groups"]])
            done = dict(json.loads(self.recover(left[1], "--force", "-o", "json")), ended=time.monotonic())
            clients.wait_for(200)
        clients.check(done)
        self.assertEqual([node.pid for node in left if node.alive()], pids)
        e2e.wait_until(lambda: all(len(p.voting) == 3 for p in groups.ask(left[0]).partitions), "the replicas are back", every_s=0.1)
        self.assertIn("nothing to do", self.recover(left[0], "--plan"))

    def test_a_survivor_that_lacks_half_a_transaction_takes_its_partner_back(self):
        one, two, three, four, five = cluster = self.start_five()
        lease = grant(one.client)
        call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"1") + puts([b"a/leased"], b"1", lease))
        kept = one.client.put("m2", "1").header.revision
        e2e.wait_until(lambda: three.client.range("m2", serializable=True).count == 1, "n3 has the write")
        kill(three)
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts([b"a", b"m", b"b"], b"2")), "a transaction")
        one.client.delete("a/leased")
        one.client.put("t", "3")
        undone, untouched = self.watch(two, "a"), self.watch(two, "t")
        kill(four, five)
        three.start()
        three.wait_log("group runs")
        e2e.wait_until(lambda: [member["name"] for member in self.plan(one)["unreachable"]] == ["n4", "n5"], "n3 is back")
        plan = self.plan(one)
        self.assertEqual([(group["partition"], group["source"], group["goes_back"]) for group in plan["groups"][1:]],
                         [("a", "quorum", True), ("m", "survivor", False), ("t", "quorum", False)])
        self.assertEqual(plan["groups"][2]["revision"], kept)
        text = self.recover(one, "--plan")
        self.assertRegex(text, rf'recovers +partition m \(the keys from "m" to "t"\) from its replica on n3\n.*after revision {kept} \(\d')
        self.assertIn('goes back      partition a (the keys before "m")', text)
        self.assertEqual(one.client.range("a").kvs[0].value, b"2", "a plan changes nothing")
        before = one.client.put("t2", "3").header.revision
        self.assertIn(f"went back      partition a, to revision {plan['cut']['revision']}", self.recover(one, "--force"))
        self.assertEqual(values(one), {"a": "1", "a/leased": "1", "m": "1", "m2": "1", "t": "3", "t2": "3"})
        self.assertEqual(keys_of(one.client, lease), [b"a/leased"])
        self.assertGreater(one.client.put("m", "4").header.revision, before)
        self.assertGreater(undone.take().compact_revision, 0)
        one.client.put("t", "4")
        self.assertEqual(untouched.take().events[0].kv.value, b"4")
        for node in four, five:  # with their old disks, on which they are a quorum of "m"
            node.start()
        for node in four, five:
            node.wait_log("removed")
            self.assertTrue(refusal(node.client.put, "m", "5"))
        self.rejoin(cluster, four, five)
        self.assertEqual(values(five)["m"], "4")

    def test_nothing_happens_to_a_cluster_that_has_quorum_or_a_frozen_member(self):
        one, _, _, four, five = self.start_five()
        kill(five)
        self.assertRegex(self.recover(one, "--force", code=1), "down +n5 .*\nnothing to do")
        four.pause()
        self.assertRegex(self.recover(one, "--force", code=1), "n4 (is connected, but|still accepts).*Nothing was changed")
        four.resume()
        five.start()
        five.wait_healthy()
        e2e.wait_until(lambda: five.client.put("m", "1"), "the partition serves")

    def test_a_partition_without_replicas_comes_from_the_archive(self):
        one, _, _, four, five = cluster = self.start_five(PINNED % '"n5"', archive.Archived)
        cluster.start_service(one)
        cluster.wait_archived(call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"1")).header.revision)
        cluster.stop_services()
        call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"2"))
        one.client.put("t", "2")
        kill(five)
        self.assertIn("no replica has the keys of partition m", self.recover(one, "--force", code=1))
        plan = self.plan(one, "-f", one.config_path)
        self.assertEqual([(group["source"], group["goes_back"]) for group in plan["groups"][1:]],
                         [("quorum", True), ("backup", False), ("quorum", False)])
        self.assertRegex(self.recover(one, "--plan", "-f", one.config_path), "pinned to +n5, so")
        five.wipe()
        five.start()
        e2e.wait_until(lambda: "runs without its data" in self.recover(one, "--plan", "-f", one.config_path), "n5 has called")
        self.recover(one, "--force", "-f", one.config_path)
        self.assertEqual(values(four), {"a": "1", "m": "1", "t": "2"})
        cluster.start_service(one)
        cluster.wait_archived(one.client.put("m", "3").header.revision)
        cluster.extra = cluster.extra[cluster.extra.index("backup ="):]
        node = cluster.empty_node()
        self.addCleanup(node.close)
        cluster.restored(node)
        cluster.stop_services()
        kill(*cluster.running())
        node.start()
        self.assertEqual(values(node), {"a": "1", "m": "3", "t": "2"})

    def start_with_an_idle_survivor(self):
        """Without n4 and n5, "m" has no replica, and "t" has only n2. The last write of "t" is older than the archive."""
        idle = (PINNED % '"n5"').replace('("n1", "n2", "n4")', '("n2", "n4", "n5")')
        one = (cluster := self.start_five(idle, archive.Archived))["n1"]
        call(one.client, "KV/Txn", success=puts([b"m", b"t", b"t2"], b"1"))
        return cluster

    def test_an_idle_survivor_takes_nobody_back(self):
        one, _, _, four, five = cluster = self.start_with_an_idle_survivor()
        one.client.put("a", "1")
        cluster.start_service(one)
        cluster.wait_archived(one.client.put("a", "2").header.revision)
        last = call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"3")).header.revision
        cluster.wait_archived(last)
        kill(four, five)
        plan = self.plan(one, "-f", one.config_path)
        self.assertNotIn("cut", plan)
        self.assertEqual([(group["source"], group["goes_back"]) for group in plan["groups"][2:]], [("backup", False), ("survivor", False)])
        self.assertGreaterEqual(plan["groups"][2]["revision"], last)
        cluster.stop_services()

    def test_an_archive_that_cannot_be_reconciled_is_refused_before_any_change(self):
        one, two, _, four, five = cluster = self.start_with_an_idle_survivor()
        e2e.wait_until(lambda: two.client.range("t", serializable=True).count == 1, "n2 has the write")
        kill(two)
        deletions = [{"request_delete_range": {"key": key}} for key in (b"m", b"t")]
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=deletions), "a transaction that n2 misses")
        cluster.start_service(one)
        cluster.wait_archived(one.client.put("a", "1").header.revision)
        cluster.stop_services()
        kill(four, five)
        two.start()
        e2e.wait_until(lambda: "cannot be used: it lacks revision" in self.recover(one, "--plan", "-f", one.config_path, code=1),
                       "n2 is back, and the recovery is refused")

    def test_an_archive_from_before_the_last_recovery_is_refused(self):
        extra = (PINNED % '"n3", "n4", "n5"').replace('("n1", "n2", "n4")', '("n2")')
        one, two, _, four, five = cluster = self.start_five(extra, archive.Archived)
        cluster.start_service(one)
        cluster.wait_archived(call(one.client, "KV/Txn", success=puts([b"m", b"t"], b"1")).header.revision)
        cluster.stop_services()
        kill(four, five)
        self.recover(one, "--force")
        kill(two)
        self.assertIn("only from before the last recovery", self.recover(one, "--force", "-f", one.config_path, code=1))

    def test_one_group_with_users_and_tls(self):
        cluster = secured.Cluster(3)
        self.addCleanup(cluster.close)
        one, two, three = cluster.start()
        one.client.put("a", "1")
        with users.User(one.client_address, credentials=cluster.root.credentials()) as root:
            root.add("alice")
            root.enable()
        password = pathlib.Path(cluster.directory, "password")
        password.write_text(users.password("root"), encoding="ascii")
        kill(two, three)
        words = [e2e.HOLDFASTCTL, "recover", "--force", "-f", one.config_path]
        code, _, err = e2e.run(words + cluster.client_files("alice").options)
        self.assertEqual(code, 1)
        self.assertIn("needs the root role", err)
        code, out, err = e2e.run(words + ["--user", "root", "--password-file", str(password)])
        self.assertEqual(code, 0, out + err)
        self.assertIn("1", cluster.ctl("get", "a")[1])
        self.assertRegex(cluster.ctl("auth", "status")[1], r"\d{13}", "tokens from lost auth revisions must stay in the past")
        cluster.check_logs()

    def test_users_keep_their_rights_in_all_partitions(self):
        one, two, three = cluster = self.start(e2e.Cluster(3, extra=groups.listed(["m"])))
        with users.User(one.client_address) as root:
            root.add("alice")
            root.grant("alice", "shared/")
            root.enable()
        password = pathlib.Path(cluster.directory, "password")
        password.write_text(users.password("root"), encoding="ascii")
        with users.User(one.client_address) as alice:
            alice.log_in("alice").put("alice/1", "1")
            kill(two, three)
            self.recover(one, "--force", "--user", "root", "--password-file", str(password))
            alice.log_in("alice").put("shared/1", "2")
            self.assertEqual(alice.range("alice/1").kvs[0].value, b"1")
            self.assertEqual(users.refusal(alice.put, "z", "3"), users.DENIED)

    def test_the_survivor_has_missed_changes_of_users(self):
        one, two, three = cluster = self.start(e2e.Cluster(3, extra=groups.listed(["m"])))
        password = pathlib.Path(cluster.directory, "password")
        password.write_text(users.password("root"), encoding="ascii")
        root, alice = (self.enterContext(users.User(one.client_address)) for _ in range(2))
        root.add("alice")
        root.enable()
        alice.log_in("alice").put("alice/1", "1")
        alice.range("alice/1")
        kill(one)
        with users.User(two.client_address) as lost:
            e2e.wait_until(lambda: lost.log_in("root"), "the others have a leader")
            lost.add("zoe")
            token = e2e.wait_until(lambda: lost.log_in("zoe").put("zoe/1", "lost") and lost.token, "zoe writes")
        kill(two, three)
        one.start()
        words = ("recover", "--force", "--user", "root", "--password-file", str(password))
        e2e.wait_until(lambda: ctl.ctl(one.client_address, *words)[0] == 0, "the recovery succeeds", every_s=1)
        alice.log_in("alice").put("alice/2", "2")
        root.log_in("root").add("zoe")
        with users.User(one.client_address, token) as zoe:
            self.assertEqual(users.refusal(zoe.range, "zoe/1"), users.BAD_TOKEN, "the new user does not inherit the token")
            self.assertEqual(zoe.log_in("zoe").range("zoe/1").count, 0)

    def test_the_clock_of_the_survivor_is_a_year_behind(self):
        """The survivor has also missed revisions, so neither its log nor its clock shows which ones were used."""
        for extra in "", groups.listed(["m"]):
            one, two, three = cluster = e2e.Cluster(3, extra=extra)
            self.addCleanup(cluster.close)
            machine = odd_machine.Machine(one)
            cluster.start()
            call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"1"))
            one.client.range(*ALL)
            kill(one)
            seen = max(e2e.wait_until(lambda two=two: two.client.put("a", "lost"), "a put").header.revision for _ in range(50))
            kill(two, three)
            machine.add(wall_s=-365 * 86400)
            one.start()
            e2e.wait_until(lambda one=one: ctl.ctl(one.client_address, "recover", "--force")[0] == 0, "the recovery succeeds", every_s=1)
            self.assertEqual(values(one), {"a": "1", "m": "1"})
            self.assertGreater(one.client.put("a", "2").header.revision, seen)
            self.assertGreater(self.watch(one, "a", start_revision=seen + 1).take().compact_revision, 0)
            cluster.close()

    def test_through_a_load_balancer_and_a_node_that_has_just_joined(self):
        """Each connection goes to another node."""
        one, two, three, four, five = cluster = self.start_five()
        self.rejoin(cluster, two)
        e2e.wait_until(lambda: "5 voters now" in ctl.ctl(cluster.endpoints, "cluster", "status")[1], "all members vote again")
        call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"1"))
        e2e.wait_until(lambda: three.client.range("m", serializable=True).count == 1, "n3 has the write")
        kill(four, five)
        balancer = proxies.Proxy("haproxy")
        self.addCleanup(balancer.close)
        servers = "".join(f"    server {node.name} {node.client_address}\n" for node in cluster)
        balancer.start(f"listen store\n    bind {balancer.address}\n    timeout connect 5s\n    timeout client 60s\n"
                       f"    timeout server 60s\n    balance roundrobin\n    option redispatch 1\n{servers}")
        for _ in range(3):
            code, out, err = ctl.ctl(balancer.address, "recover", "--plan")
            self.assertEqual(code, 0, out + err)
            self.assertRegex(out, "partition m .* from its replica on n3")
        code, out, err = ctl.ctl(balancer.address, "recover", "--force")
        self.assertEqual(code, 0, out + err)
        self.assertEqual(values(two), {"a": "1", "m": "1"})

    def test_an_encrypted_archive_is_refused_without_its_key(self):
        cluster = archive.Archived(5, extra=PINNED % '"n5"')
        key = os.path.join(cluster.directory, "key")
        e2e.run(["age-keygen", "-o", key])
        cluster.extra = cluster.extra[:-2] + f'encrypt_to = "{e2e.run(["age-keygen", "-y", key])[1].strip()}"; }};'
        for node in cluster:
            node.write_config()
        one, _, _, _, five = self.start(cluster)
        cluster.start_service(one)
        cluster.wait_archived(one.client.put("m", "1").header.revision)
        cluster.stop_services()
        kill(five)
        five.wipe()
        five.start()
        words = ("--force", "-f", one.config_path)
        e2e.wait_until(lambda: self.recover(one, "--plan", *words[1:], "--identity-file", key), "the plan is accepted")
        self.assertRegex(self.recover(one, *words, code=1), "cannot be used: .*identity.*Nothing was changed")
        self.recover(one, *words, "--identity-file", key)
        self.assertEqual(values(one), {"m": "1"})

    def test_the_lost_members_ran_the_previous_release(self):
        """The cluster is in the middle of a rolling upgrade, so its groups have no ledgers."""
        old = os.path.join(released.programs(released.V0_5), "holdfastd")
        cluster = e2e.Cluster(3, extra=groups.listed(["m"]))
        one, two, three = cluster
        two.program = three.program = old
        self.start(cluster)
        call(one.client, "KV/Txn", success=puts([b"a", b"m"], b"1"))
        one.client.range(*ALL)
        kill(two, three)
        self.recover(one, "--force")
        self.assertEqual(values(one), {"a": "1", "m": "1"})


if __name__ == "__main__":
    e2e.main()
