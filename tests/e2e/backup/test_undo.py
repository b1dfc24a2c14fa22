# SPDX-License-Identifier: Apache-2.0
"""holdfastctl get --at and undo, and the backups in holdfastctl status."""
import datetime
import functools
import json
import os
import re
import time
import unittest

import grpc

from harness import cluster as e2e, ctl, rpc, secured, watching, web


def time_text(ms):
    return datetime.datetime.fromtimestamp(ms // 1000, datetime.timezone.utc).strftime(f"%Y-%m-%dT%H:%M:%S.{ms % 1000:03}Z")


class Base(unittest.TestCase):
    count = 1
    limits = ""

    def setUp(self):
        self.cluster = e2e.Cluster(self.count, extra=f"client = {{ request_timeout_ms = 60000; {self.limits} }};\n")
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        self.node = self.cluster.start()["n1"]
        self.client = self.node.client

    def run_ctl(self, *words, code=ctl.OK, zone="UTC0"):
        got, out, err = ctl.ctl(self.cluster.endpoints, "--timeout=50s", *words, env=dict(os.environ, TZ=zone))
        self.assertEqual(got, code, f"{words}: {out} {err}")
        return out, err

    def undo(self, *words, code=ctl.OK):
        return json.loads(self.run_ctl("undo", "-o", "json", *words, code=code)[0])

    def call(self, path, **request):
        answer = web.post(self.node.client_address, f"/v3/{path}", request)
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def put(self, pairs, **more):
        """The revision afterwards."""
        puts = [{"request_put": {"key": web.b64(key), "value": web.b64(value), **more}} for key, value in pairs.items()]
        answers = [self.call("kv/txn", success=puts[at : at + 100]) for at in range(0, len(puts), 100)]
        return int(answers[-1]["header"]["revision"])

    def save(self):
        path = os.path.join(self.cluster.directory, "backup.db")
        self.run_ctl("snapshot", "save", path)
        return path

    def state(self, prefix):
        return {kv.key: (kv.value, kv.lease) for kv in self.client.prefix(prefix).kvs}

    def time_of(self, revision):
        """Waits until the revision has a time, and that time has passed. Nothing may be written meanwhile."""
        marks = e2e.wait_until(lambda: self.call("cluster/times", after_revision=revision - 1).get("marks"), "the revision has a time")
        ms = int(marks[0]["time_ms"])
        e2e.wait_until(lambda: time.time() * 1000 > ms + 1, "that time has passed")
        return ms


class GetAt(Base):
    def test_a_local_time_needs_a_known_zone(self):
        for command in "get", "undo":
            self.assertIn("unknown time zone", self.run_ctl(command, "a", "--at", "00:00", zone="No/Where", code=ctl.USAGE)[1])
        words = [e2e.HOLDFASTCTL, "sql", "-f", self.cluster["n1"].config_path, "SELECT datetime('now', 'localtime')"]
        self.assertIn("unknown time zone", e2e.run(words, env=dict(os.environ, TZ="No/Where"))[2])

    def test_the_answer_names_revision_and_zone(self):
        revision = self.put({"a": "old"})
        ms = self.time_of(revision)
        self.time_of(self.put({"a": "new"}))
        out, err = self.run_ctl("get", "a", "--at", time_text(ms), zone="IST-5:30")
        self.assertEqual(out, "a\nold\n")
        self.assertRegex(err, rf"^holdfastctl: [-\d]+ [:\d]+ \+0530 IST is revision {revision}\n$")
        out, err = self.run_ctl("get", "a", "--at", time_text(ms), "-o", "json")
        answer = json.loads(out)
        self.assertEqual((answer["at_revision"], answer["at_ms"], answer["at"][-3:], err), (revision, ms, "UTC", ""))
        self.assertEqual(self.run_ctl("get", "a", "--at", "0 seconds ago")[0], "a\nnew\n")

    def test_refusals(self):
        self.assertIn("are mutually exclusive", self.run_ctl("get", "a", "--at", "14:05", "--rev", "1", code=ctl.USAGE)[1])
        self.assertIn("is not a time", self.run_ctl("get", "a", "--at", "noon", code=ctl.USAGE)[1])
        self.assertIn("in the future", self.run_ctl("get", "a", "--at", "2999-01-01 00:00", code=ctl.USAGE)[1])
        first_ms = self.time_of(self.put({"a": "1"}))
        self.time_of(self.put({"a": "2"}))
        last = self.put({"a": "3"})
        self.time_of(last)
        self.run_ctl("compact", str(last), "--physical")
        out, err = self.run_ctl("get", "a", "--at", time_text(first_ms), code=ctl.REFUSED)
        self.assertEqual(out, "")
        self.assertIn("backup restore", err)
        oldest = re.search("the oldest time is (.*)", err)[1]
        e2e.wait_until(lambda: ctl.ctl(self.cluster.endpoints, "get", "a", "--at", oldest)[1] == "a\n3\n", "the oldest time can be read")

    def test_a_server_without_times(self):
        fake = ctl.Fake({})
        self.addCleanup(fake.close)
        code, _, err = ctl.ctl(fake.address, "get", "a", "--at", "1 minute ago")
        self.assertEqual(code, ctl.REFUSED)
        self.assertIn("with etcd, use --rev", err)


class Undo(Base):
    def test_plan_undo_and_the_way_back(self):
        revision = self.put({"p/changed": "old", "p/deleted": "", "p/same": "1", b"p/\0\xff": b"\xff\0", "p0": "old"})
        ms, before = self.time_of(revision), self.state("p/")
        self.client.delete("p/deleted")
        present = self.put({"p/changed": "new", "p/new": "1", b"p/\0\xff": "text", "p0": "new"})
        after = self.state("p/")
        lines = self.run_ctl("undo", "p/", "--at", time_text(ms), "--plan")[0].splitlines()
        self.assertRegex(lines[0], f"to revision {revision} as of .* UTC, from the history")
        self.assertEqual([line.split() for line in lines[2:6]],
                         [["change", r'"p/\x00\xff"'], ["change", "p/changed"], ["create", "p/deleted"], ["delete", "p/new"]])
        self.assertIn(f"--rev {revision} --seen-rev {present}", lines[-1])
        self.assertEqual(self.undo("p/", "--rev", str(revision), "--plan")["changes"][0], {"action": "change", "key_base64": "cC8A/w=="})
        self.assertEqual(self.client.range("p0").header.revision, present)

        stream = watching.Stream(self.client)
        self.addCleanup(stream.close)
        stream.prefix("p")
        out, _ = self.run_ctl("undo", "p/", "--at", time_text(ms))
        self.assertIn(f"to reverse this undo, run undo with --rev {present}\n", out)
        self.assertEqual((self.state("p/"), self.state("p0")), (before, {b"p0": (b"new", 0)}))
        self.assertEqual([(event.kv.key, event.type) for event in stream.take_events(4)],
                         [(b"p/\0\xff", 0), (b"p/changed", 0), (b"p/deleted", 0), (b"p/new", 1)])
        self.assertEqual(self.undo("p/", "--rev", str(revision))["written"], 0)
        self.undo("p/", "--rev", str(present))
        self.assertEqual(self.state("p/"), after)

    def test_changes_of_clients_stay_and_are_named(self):
        revision = self.put({f"p/{name}": "old" for name in "abcd"})
        self.client.delete("p/c")
        seen = self.put({"p/a": "wrong", "p/b": "wrong", "p/d": "wrong", "p/e": "wrong"})
        self.put({"p/b": "theirs", "p/c": "theirs", "p/e": "theirs"})
        self.client.delete("p/d")
        words = ["p/", "--rev", str(revision), "--seen-rev", str(seen)]
        self.assertEqual([one["key"] for one in self.undo(*words, code=ctl.REFUSED)["kept_keys"]], ["p/b", "p/c", "p/d", "p/e"])
        self.assertIn("p/d: a client deleted it meanwhile", self.run_ctl("undo", *words, code=ctl.REFUSED)[0])
        self.assertEqual(self.state("p/"), {b"p/a": (b"old", 0), **dict.fromkeys([b"p/b", b"p/c", b"p/e"], (b"theirs", 0))})

    def test_a_plan_that_is_older_than_the_history(self):
        """A restore also marks all earlier revisions as compacted."""
        backup, seen = self.save(), self.put({"p/a": "1"})
        self.run_ctl("compact", str(self.put({"p/a": "2"})))
        err = self.run_ctl("snapshot", "restore", backup, "--prefix", "p/", "--exact", "--rev", str(seen), code=ctl.REFUSED)[1]
        self.assertEqual(("run --plan again" in err, self.state("p/")), (True, {b"p/a": (b"2", 0)}))

    def test_a_client_and_a_compaction_during_the_writes(self):
        """The command has compared all keys, and waits for a reader of its output: it names more kept keys than a pipe holds."""
        busy = [f"p/a{i:03}" + "x" * 1000 for i in range(200)]
        revision = self.put({**dict.fromkeys(busy, "old"), "p/y": "old", "p/z": "old"})
        seen = self.put({**dict.fromkeys(busy, "wrong"), "p/y": "wrong", "p/z": "wrong"})
        self.put(dict.fromkeys(busy, "theirs"))
        with e2e.start_process([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, "--timeout=50s", "undo", "p/", "--rev", str(revision),
                                "--seen-rev", str(seen)], stdout=-1, stderr=-3) as process:
            self.assertTrue(any(line.startswith(b"kept") for line in process.stdout))
            self.run_ctl("compact", str(self.put({"p/z": "theirs"})))
            self.assertIn(b"p/z: a client changed it meanwhile", process.stdout.read())
        self.assertEqual(process.returncode, ctl.REFUSED)
        self.assertEqual([self.client.range(key).kvs[0].value for key in ("p/y", "p/z")], [b"old", b"theirs"])

    def test_leases(self):
        for lease in 1, 2:
            self.call("lease/grant", ID=lease, TTL=3600)
        self.put({"p/live": "1"}, lease=1)
        self.put({"p/ended": "1", "p/ended too": "1"}, lease=2)
        revision = self.put({"p/none": "1"})
        before = self.state("p/")
        self.put({"p/live": "1"})
        self.call("lease/revoke", ID=2)
        self.assertIn("3 keys had a lease", self.run_ctl("undo", "p/", "--rev", str(revision), "--plan")[0])
        self.assertEqual(self.undo("p/", "--rev", str(revision), "--ttl", "900")["leases_granted"], 1)
        self.assertEqual(self.state("p/"), before)
        self.assertEqual([self.call("lease/timetolive", ID=lease)["grantedTTL"] for lease in (1, 2)], ["3600", "900"])

    def test_keys_of_locks_and_live_leases_are_left_alone(self):
        self.call("lease/grant", ID=0xAB, TTL=3600)
        self.put({"p/released/ab": "", "p/leader/ab": "old", "p/deleted": "old"}, lease=0xAB)
        revision = self.put({"p/data": "old", "p/taken": "old"})
        backup = self.save()
        self.client.delete("p/released/ab")
        self.put({"p/held/ab": "", "p/leader/ab": "new", "p/taken": "new"}, lease=0xAB)
        wanted = self.state("p/")
        for words in ["undo", "p/", "--rev", str(revision)], ["snapshot", "restore", backup, "--prefix", "p/", "--exact"]:
            self.client.delete("p/deleted")
            self.put({"p/data": "wrong"})
            for plan in ["--plan"], []:
                named = re.findall(r"(?m)^leave +(\S+): ", self.run_ctl(*words, *plan)[0])
                self.assertEqual(named, ["p/held/ab", "p/leader/ab", "p/released/ab", "p/taken"])
            self.assertEqual(self.state("p/"), wanted)

    def test_a_time_shortly_after_a_write_names_it(self):
        """A revision gets its time after it was written, so a millisecond before that time is within the uncertainty."""
        first = self.put({"p/a": "old"})
        self.time_of(first)
        revision = self.put({"p/a": "good", "p/b": "good"})
        at = time_text(self.time_of(revision) - 1)
        self.time_of(self.put({"p/a": "wrong"}))
        plan = self.undo("p/", "--at", at, "--plan")
        self.assertEqual((plan["at_revision"], plan["uncertain"]), (first, [{"revision": revision, "puts": 2, "deletes": 0, "key": "p/a"}]))
        self.assertEqual(self.undo("q/", "--at", at, "--plan")["uncertain"], [])
        self.assertIn(f"writes up to revision {revision} may also", self.run_ctl("get", "p/a", "--at", at)[1])
        for plan in ["--plan"], []:
            out = self.run_ctl("undo", "p/", "--at", at, *plan)[0]
            self.assertRegex(out, f'uncertain +revision {revision} wrote "p/a" and 1 more key\n')

    def test_the_plan_names_the_largest_deletes_nearby(self):
        def delete(name):
            return self.client.delete(f"p/{name}/", f"p/{name}0").header.revision

        sizes = {"a": 1, "b": 3000, "c": 2, "d": 40, "e": 5}
        self.put({"q": ""})
        self.run_ctl("compact", str(self.put({f"p/{name}/{i}": "" for name, size in sizes.items() for i in range(size)})))
        revisions = {name: delete(name) for name in "ab"}
        at = time_text(self.time_of(revisions["b"]))
        revisions.update({name: delete(name) for name in "cde"})
        self.assertEqual([(one["revision"], one["deletes"]) for one in self.undo("p/", "--at", at, "--plan")["large_deletes"]],
                         [(revisions[name], sizes[name]) for name in "bde"])
        self.assertIn(f'revision {revisions["b"]} deleted "p/b/0" and 2999 more keys, which this plan does NOT revert; '
                      f'--rev {revisions["b"] - 1} is', self.run_ctl("undo", "p/", "--at", at, "--plan")[0])

    def test_all_keys_and_large_values(self):
        revision = self.put({f"k{i:04}": str(i) for i in range(1500)})
        for i in range(3):
            revision = self.put({f"large{i}": str(i) * 700_000})
        before = self.state("k"), self.state("l")
        self.client.delete("k0700", "m")
        self.put({b"\xff": "new"})
        self.assertEqual(self.undo("", "--rev", str(revision))["written"], 804)
        self.assertEqual((self.state("k"), self.state("l"), self.client.range(b"\xff").count), (*before, 0))

    def test_refusals(self):
        self.put({"p/a": "1"})
        revision = self.put({"p/a": "2"})
        for words, code, text in [(["--rev", "2"], ctl.USAGE, "PREFIX"),
                                  (["p/"], ctl.USAGE, "expected --at TIME or --rev"),
                                  (["p/", "--rev", "2", "--at", "14:05"], ctl.USAGE, "are mutually exclusive"),
                                  (["p/", "--rev", "3", "--seen-rev", "2"], ctl.USAGE, "--seen-rev is before"),
                                  (["p/", "--rev", "99"], ctl.REFUSED, "future revision")]:
            self.assertIn(text, self.run_ctl("undo", *words, code=code)[1])
        self.run_ctl("compact", str(revision))
        self.assertIn("revision 2 is compacted", self.run_ctl("undo", "p/", "--rev", "2", "-f", self.node.config_path, code=ctl.REFUSED)[1])
        self.assertEqual(self.client.range("p/a").header.revision, revision)


class Limits(Base):
    """What a put can write comes back, by undo and from a backup."""
    limits = "request_bytes_max = 2000; txn_ops_max = 1; bytes_in_flight_max = 1048576;"
    bytes_max = 2000

    def put_largest(self, make):
        """make: the key and value for a size."""
        for size in range(self.bytes_max, self.bytes_max - 100, -1):
            try:
                return self.client.put(*make(size)).header.revision
            except grpc.RpcError as error:
                self.assertIn("too large", error.details())
        raise AssertionError("no put was accepted")

    def test_the_largest_values_and_keys(self):
        self.run_ctl("partition", "split", "p/m", "--name", "top")
        self.call("lease/grant", ID=7, TTL=3600)
        for number in range(40):
            self.client.put(f"p/{'az'[number % 2]}{number}", "v" * 100, lease=7 * (number % 3 == 0))
        self.put_largest(lambda size: ("p/b", "v" * size))
        self.put_largest(lambda size: ("p/n", "v" * size))
        revision = self.put_largest(lambda size: ("p/o" + "k" * size, ""))
        before, backup = self.state("p/"), self.save()
        for words in (["undo", "p/", "--rev", str(revision), "--ttl", "3600"],
                      ["snapshot", "restore", backup, "--prefix", "p/", "--exact"]):
            self.client.delete("p/", "p0")
            self.call("lease/revoke", ID=7)
            self.client.put("p/n", "new")
            self.put_largest(lambda size: ("p/p" + "k" * size, ""))
            self.run_ctl(*words)
            self.assertTrue(self.state("p/") == before, words)


class LimitsOfTransactions(Limits):
    limits = "txn_ops_max = 9;"
    bytes_max = 1572864


class LittleMemory(Base):
    limits = "request_bytes_max = 1048576; bytes_in_flight_max = 1048576;"

    def test_pages_and_batches_shrink(self):
        sizes = {f"p/{number:03}": 200_000 if number % 10 == 0 else 1000 for number in range(100)}
        revision = max(self.client.put(key, "v" * size).header.revision for key, size in sizes.items())
        self.client.delete("p/", "p0")
        self.assertEqual(self.undo("p/", "--rev", str(revision))["written"], 100)
        self.assertEqual({key: len(self.client.range(key).kvs[0].value) for key in sizes}, sizes)

    def test_a_value_that_the_node_cannot_send(self):
        for key in ("p/deleted", "p/same"):
            self.client.put(key, "v" * 500_000)
        revision = self.put({"p/grown": "", "p/z": "old"})
        self.client.delete("p/deleted")
        self.client.put("p/grown", "v" * 500_000)
        self.client.delete("p/z")
        err = self.run_ctl("undo", "p/", "--rev", str(revision), code=ctl.REFUSED)[1]
        self.assertEqual(re.findall("skipped (p/.*): its old value is too large", err), ["p/deleted"])
        self.assertEqual([self.client.range(key).kvs[0].value for key in ("p/grown", "p/z")], [b"", b"old"])


class Refused(Base):
    limits = "request_bytes_max = 3000000;"

    def restart_with(self, settings):
        self.node.terminate()
        self.cluster.extra = settings
        self.node.write_config()
        self.node.start()
        e2e.wait_until(lambda: self.node.client.range("p/"), "the node serves")
        self.client = self.node.client

    def test_a_limit_that_was_lowered(self):
        self.client.put("p/b\n", "v" * 3000)
        self.client.put("p/c", "v" * 2_000_000)
        revision = self.put({"p/a": "1", "p/z": "1"})
        backup = self.save()
        self.restart_with("client = { request_bytes_max = 2000; };")
        for words in (["undo", "p/", "--rev", str(revision)], ["snapshot", "restore", backup, "--prefix", "p/"]):
            self.client.delete("p/", "p0")
            out, err = self.run_ctl(*words, "-o", "json", code=ctl.REFUSED)
            self.assertIn('skipped "p/b\\n": etcdserver: request is too large\n', err)
            self.assertIn("skipped p/c: grpc: received message larger than max", err)
            self.assertEqual(list(self.state("p/")), [b"p/a", b"p/z"])
        self.assertEqual((json.loads(out)["written"], json.loads(out)["skipped"]), (2, 2))

    def test_a_full_disk_allows_the_deletes(self):
        self.call("lease/grant", ID=7, TTL=3600)
        self.put({"p/a": "old"}, lease=7)
        revision = self.put({"p/c": "old"})
        self.call("lease/revoke", ID=7)
        self.put({"p/b": "new", "p/c": "new", "p/d": "new"})
        self.restart_with(f"store = {{ low_space_bytes = {1 << 40}L; }};")
        e2e.wait_until(lambda: "space exceeded" in ctl.ctl(self.cluster.endpoints, "put", "q", "1")[2], "the disk counts as full")
        err = self.run_ctl("undo", "p/", "--rev", str(revision), code=ctl.REFUSED)[1]
        self.assertEqual(re.findall("skipped (.*): etcdserver: mvcc: database space exceeded", err), ["p/a", "p/c"])
        self.assertEqual(self.state("p/"), {b"p/c": (b"new", 0)})


class PlainWrites(Base):
    limits = "request_bytes_max = 2000;"

    def undo_through_relay(self, revision, before):
        """`before` has a list of actions for some methods, and each call takes one."""
        def relay(method, requests, context):
            if before.get(method):
                before[method].pop(0)()
            try:
                yield from self.client.channel.stream_stream(f"/etcdserverpb.KV/{method}")(requests)
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())

        fake = ctl.Fake({f"/etcdserverpb.KV/{name}": functools.partial(relay, name) for name in ("Range", "Txn", "Put", "DeleteRange")})
        self.addCleanup(fake.close)
        code, out, err = ctl.ctl(fake.address, "undo", "p/", "--rev", str(revision))
        self.assertEqual((code, err.count("skipped"), any(before.values())), (ctl.REFUSED, 0, False), out + err)
        return out

    def test_a_write_of_a_client_is_not_lost(self):
        """The key is too long for a transaction. The client writes before the read, after it, and also while its value is put back."""
        key = b"p/" + b"k" * 1500
        empty = self.client.put("q", "").header.revision
        revision = self.client.put(key, "old").header.revision
        first, second = (functools.partial(self.client.put, key, value) for value in ("first", "second"))
        delete = functools.partial(self.client.delete, key)
        for target, before, value in [(revision, {"Txn": [first]}, b"first"), (revision, {"Put": [first]}, b"first"),
                                      (revision, {"Put": [first, second]}, b"second"), (revision, {"Put": [delete]}, None),
                                      (revision, {"Put": [delete], "DeleteRange": [first]}, b"first"),
                                      (empty, {"DeleteRange": [first]}, b"first")]:
            self.client.put(key, "wrong")
            self.assertIn("it meanwhile", self.undo_through_relay(target, before))
            self.assertEqual(self.state("p/"), {key: (value, 0)} if value else {})


class Partitions(Base):
    count = 3

    def test_a_prefix_in_several_partitions(self):
        self.run_ctl("partition", "split", "p/100", "--name", "middle")
        ms = self.time_of(self.put({f"p/{i:03}": str(i) for i in range(300)}))
        before = self.state("p/")
        self.client.delete("p/050", "p/250")
        self.put({"p/000": "new", "p/299": "new", "p/300": "new"})
        after = self.state("p/")
        self.run_ctl("partition", "split", "p/200", "--name", "last")
        self.assertEqual(self.undo("p/", "--at", time_text(ms), "--plan")["large_deletes"][0]["deletes"], 200)
        done = self.undo("p/", "--at", time_text(ms))
        self.assertEqual(self.state("p/"), before)
        self.undo("p/", "--rev", str(done["back_revision"]))
        self.assertEqual(self.state("p/"), after)


class Users(unittest.TestCase):
    def test_rights_on_the_prefix_are_enough(self):
        cluster = secured.Cluster(1, extra="auth = { bcrypt_cost = 4; };\n")
        self.addCleanup(cluster.close)
        cluster.start()
        ann = cluster.client_files("ann")

        def run(line, files=None, code=ctl.OK):
            got, out, err = cluster.ctl(*line.split(), files=files)
            self.assertEqual(got, code, f"{line}: {err}")
            return out + err

        for line in ["user add root --no-password", "user add ann --no-password", "role add r", "user grant-role ann r",
                     "role grant-permission r readwrite p/ --prefix", "role grant-permission r read q/ --prefix", "auth enable",
                     "lease grant 3600 7", "put q/a old", "put p/b old --lease 7"]:
            run(line)
        revision = json.loads(run("put p/a old -o json"))["revision"]
        e2e.wait_until(lambda: cluster.ctl("get", "p/a", "--at", "0s ago", files=ann)[1] == "p/a\nold\n", "ann reads by time")
        for line in "put p/a new", "put q/a new", "lease revoke 7":
            run(line)
        self.assertRegex(run("undo p/ --at now --plan", ann), 'nearby delete +revision .* deleted "p/b"')
        run(f"undo p/ --rev {revision} --ttl 3600", ann)
        for prefix in "q/", "p":
            self.assertIn("permission denied", run(f"undo {prefix} --rev {revision}", ann, ctl.REFUSED))
        self.assertEqual(run("get p --from-key --value-only"), "old\nold\nnew\n")


class Status(Base):
    def report(self, resign=False, **report):
        messages = rpc.proto("holdfast")
        request = messages.ReportBackupRequest(service_id=1, report=messages.BackupReport(node="n1", **report), resign=resign)
        self.client.call("/holdfast.v1.Cluster/ReportBackup", request, messages.ReportBackupResponse)

    def wait_shown(self, pattern, **report):
        def shown():
            self.report(**report)
            return all(re.search(pattern, self.run_ctl(*words)[0]) for words in (["status"], ["cluster", "status"]))

        e2e.wait_until(shown, pattern)
        self.assertEqual(json.loads(self.run_ctl("status", "-o", "json")[0])[0]["backup"]["node"], "n1")
        return json.loads(self.run_ctl("cluster", "status", "-o", "json")[0])["backup"]

    def test_backups(self):
        self.assertNotIn("backup", self.run_ctl("status")[0] + self.run_ctl("status", "-o", "json")[0])
        self.assertNotIn("verified_ago_ms", self.wait_shown("backups: active on n1; the first full backup is not complete yet; no restore"))
        revision = self.put({"a": "1"})
        ms = self.time_of(revision)
        archived = {"archived_revision": revision, "archived_ms": ms, "verified_ms": ms - 3 * 3600_000}
        self.wait_shown("a restore was verified 3 h ago\n", **archived)
        self.time_of(self.put({"a": "2"}))
        backup = self.wait_shown("NO service is active.*are not archived yet.*\nbackups have a problem: the disk is full\n",
                                 resign=True, problem="the disk is full", **archived)
        self.assertEqual((backup["active"], backup["problem"], backup["archived_revision"]), (False, "the disk is full", revision))


if __name__ == "__main__":
    e2e.main()
