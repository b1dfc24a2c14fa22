# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl doctor` sees each condition come and go. The console gets the same findings from Diagnose, which takes any input."""
import json
import os
import pathlib
import re
import time

from harness import conditions

from harness import cluster as e2e, rpc, secured, users, web


class Findings(conditions.Conditions):
    def test_each_finding_and_alert_has_a_condition_and_is_documented(self):
        source = "".join(path.read_text() for path in pathlib.Path(e2e.ROOT, "src/api/doctor").glob("*.c"))
        names = set(re.findall(r'doctor_report\(\s*d,\s*"(\w+)"', source))
        self.assertEqual(names, conditions.caused())
        self.assertLessEqual(set(re.findall(r'"([a-z]+_[a-z_]+)"', source)), names, "a check asks for an unknown finding")
        rows = re.findall(r"^\| `(\w+)` \|.*\| (yes|no) \|$", pathlib.Path(e2e.ROOT, "docs/monitoring.md").read_text(), re.M)
        self.assertEqual({name for name, _ in rows}, names)
        self.assertEqual({name for name, alert in rows if alert == "yes"}, set(conditions.alerts().values()))


class Calls(conditions.Examined):
    def post(self, node, path, body):
        answer = web.ask(node.client_address, "POST", "/holdfast/v1/cluster/" + path, json.dumps(body))
        self.assertEqual(answer.status, 200, answer.body)
        return json.loads(answer.body)

    def examine(self, node):
        asked_ms = int(time.time() * 1000)
        facts = self.post(node, "examine", {})
        return {"member_id": facts["header"]["member_id"], "facts": facts, "asked_ms": asked_ms, "answered_ms": int(time.time() * 1000),
                "load": self.post(node, "load", {"seconds": 60})}

    def diagnose(self, *members):
        found = self.post(self.cluster["n1"], "diagnose", {"members": members})["findings"]
        return {f["name"]: f["text"] for f in found if f["name"] not in self.ignored}

    def test_text_and_exit_codes(self):
        self.prepare(e2e.Cluster(1))
        self.assertEqual(self.run_ctl("doctor")[:2], (3, "UNKNOWN: no endpoint has named the members\n"))
        self.cluster.start()
        code, out, _ = self.run_ctl("doctor")
        self.assertEqual(code, 0, out)
        self.assertRegex(out, "^OK: 1 of 1 members examined\ncluster: test\n\nNOTE +The loss of one node can stop the cluster.*\n +Run at")
        self.assertEqual(json.loads(self.run_ctl("doctor", "-o", "json")[1])["cluster"], "test")
        self.assertIn("\ncluster: test\n", self.run_ctl("status")[1])
        self.assertEqual([row["cluster"] for row in json.loads(self.run_ctl("status", "-o", "json")[1])], ["test"])

    def test_a_user_learns_that_there_is_no_leader(self):
        n1, n2, n3 = self.begin(extra="auth = { bcrypt_cost = 4; };")
        with users.User(n1.client_address) as root:
            root.enable()
        self.options = ["--user", "root:" + users.password("root")]
        n2.kill9()
        n3.kill9()
        self.see("no_leader", "n2 and n3 do not answer", severity="CRITICAL")
        conditions.restart(n1)
        self.see("no_leader", "n2 and n3 do not answer", severity="CRITICAL")

    def test_a_standby_outlives_the_voters(self):
        """It forgets the leader, and takes a log-in by itself. It cannot if it may have lost a change of the rights."""
        cluster = self.prepare(secured.Cluster(4))
        self.ignored.add("file_not_applied")  # the voters do not list the standby
        *voters, n4 = cluster
        for node in voters:
            cluster.configure(node, client_certificates="accept", members=voters)
        cluster.configure(n4, client_certificates="accept", members=[n4], join=voters)
        cluster.start()
        self.options = cluster.root.options
        self.ctl("user", "add", "root", "--new-user-password", "secret")
        self.ctl("auth", "enable")
        self.options = ["--cacert", cluster.ca.cert, "--user", "root:secret"]
        self.see()
        for node in voters[1:]:
            node.kill9()
        self.see("no_leader", "n2 and n3 do not answer.$", severity="CRITICAL")  # n1 checks the rights for n4
        voters[0].kill9()
        self.see("no_leader", "n1, n2 and n3 do not answer.$", severity="CRITICAL")
        n4.kill9()
        os.remove(os.path.join(n4.data_dir, "raft.mark"))
        n4.start()
        self.see("no_leader", f"{n4.client_address} is running, but needs a leader", severity="CRITICAL")

    def test_advice_on_credentials_while_a_member_is_down(self):
        n1, _, _ = self.begin(extra="auth = { bcrypt_cost = 4; status = false; };")
        with users.User(n1.client_address) as root:
            root.enable()
        n1.kill9()
        self.cluster.wait_healthy()
        for options, advice in ([], "Authenticate as"), (["--user", "root:wrong"], "Check the user name and password"):
            code, out, _ = self.run_ctl(*options, "doctor")
            self.assertEqual(code, 3, out)
            self.assertIn(advice, out)
        for option in "--password-file", "--cacert":
            code, _, err = self.run_ctl("--user", "root", option, n1.config_path + ".missing", "doctor")
            self.assertEqual((code, ".missing" in err), (64, True), err)

    def test_all_certificates_that_expire_are_named(self):
        (node,) = self.prepare(e2e.Cluster(1)).start()
        member = self.examine(node)
        left_s = {"client": 600, "client_ca": 10 ** 8, "peer": 600, "peer_ca": -1}
        member["facts"]["cluster"]["certificates"] = [{"name": name, "remaining_s": s} for name, s in left_s.items()]
        self.assertEqual(self.diagnose(member)["certificate_expires"],
                         "The certificate for the client port of n1 expires in 10 minutes. "
                         "The certificate for the peer port of n1 expires in 10 minutes. The CA for the peer port of n1 has expired.")

    def test_the_console_gets_the_same_findings(self):
        n1, n2, n3 = self.begin()
        before = self.examine(n3)
        n3.kill9()
        self.see("member_down", "n3", n3)
        e2e.wait_until(lambda: self.diagnose(self.examine(n1), self.examine(n2)) == {"member_down": self.findings()["member_down"]["text"]},
                       "Diagnose says what doctor says")
        e2e.wait_until(lambda: "n3 is running, but" in self.diagnose(self.examine(n1), self.examine(n2), before).get("member_down", ""),
                       "a member that answers only the client is cut off", every_s=0.2)

    def test_answers_that_are_late_missing_or_from_another_node(self):
        self.begin(election_timeout_ms=3000)
        leader, one, two = (self.examine(node) for node in (self.cluster.leader(), *self.cluster.followers()))
        self.assertEqual(self.diagnose(leader, one, dict(two, answered_ms=two["answered_ms"] + 60000)), {})
        self.assertEqual(set(self.diagnose(one)), {"member_unreachable"})
        self.assertIn("another node answers", self.diagnose(leader, one, dict(two, facts=one["facts"]))["member_unreachable"])
        for member in (leader, one, two):
            member["facts"]["uncompared_s"] = 9000
        self.assertRegex(self.diagnose(leader, one, two)["damage_not_checked"], "n1 .* for 2 hours. This also affects n2 and n3.$")

    def test_a_member_that_has_stepped_aside_is_reported_once(self):
        self.begin(election_timeout_ms=3000)
        nodes = [self.cluster.leader(), *self.cluster.followers()]
        name = nodes[2].name

        def findings(reason, teller=2, heard=True, refused=False, **facts):
            """The member at `teller` says that the last one has stepped aside. If that is another one, the last does not answer."""
            answers = [self.examine(node) for node in nodes]
            entries = [next(m for m in answer["facts"]["cluster"]["members"] if m["name"] == name) for answer in answers]
            entries[teller]["aside"] = {"reason": reason, "text": "it is ill", "sends_away": reason != "DISK_SLOW"}
            entries[0].update({} if heard else {"alive": False, "silent_ms": 9000})
            answers[0]["facts"]["writes_refused"] = refused
            answers[2]["facts"].update(facts)
            found = self.post(nodes[0], "diagnose", {"members": answers if teller == 2 else answers[:2]})["findings"]
            (only,) = (f for f in found if f["name"] not in self.ignored)
            self.assertEqual((only["node"], only["text"].count("is degraded (aside)")), (name, 1), only)
            return " | ".join(only[key] for key in ("severity", "name", "text", "advice"))

        self.assertRegex(findings("LINK_SLOW"),
                         f"^WARNING . member_aside . {name} .*because it is ill.*sheds its clients.*Check connectivity")
        self.assertRegex(findings("DISK_SLOW"), "^WARNING . member_aside .*still serves its clients.*a faster or dedicated disk")
        self.assertRegex(findings("DISK_FULL", teller=1), "^WARNING . member_aside .*because it is ill.*disk space")
        self.assertRegex(findings("DISK_SLOW", recent_syncs=20, recent_slow_syncs=20), "^WARNING . disk_slow .*because it is ill")
        self.assertRegex(findings("DISK_SLOW", disk_hangs=True), "^CRITICAL . disk_hangs")
        self.assertRegex(findings("DISK_FULL", low_space=True), "^WARNING . disk_full .*because it is ill.*Writes continue")
        self.assertRegex(findings("DISK_FULL", low_space=True, refused=True), "^CRITICAL . disk_full .*rejects writes")
        for teller in 1, 2:
            self.assertRegex(findings("CUT_OFF", teller, heard=False), f"^WARNING . member_down . {name} is running, .*because it is ill")

    def test_catch_ups_are_merged_from_all_members(self):
        self.begin(election_timeout_ms=3000)
        n1, n2, n3 = (self.examine(node) for node in self.cluster)
        report = {"group": 4, "member_id": n3["member_id"], "member": "n3", "sender_id": n2["member_id"], "sender": "n2", "attempt": 1,
                  "phase": "log", "done_bytes": 1 << 29, "total_bytes": 1 << 31, "bytes_per_second": 1 << 20, "left_s": 1536}
        text = "n3 is catching up in group 4 from n2: phase log, 512.0 MiB of 2.0 GiB (25 %), 1.0 MiB/s"

        def findings(**newer):
            n1["facts"]["cluster"]["catch_ups"] = n3["facts"]["cluster"]["catch_ups"] = [report]
            n2["facts"]["cluster"]["catch_ups"] = [{**report, **newer}]
            return self.diagnose(n1, n2, n3)
        self.assertEqual(findings(throttles=True), {"member_behind": text + ", 25 min left; writes are throttled."})
        self.assertEqual(findings(stalled=True, left_s=-1), {"catch_up_failing": text + "; stalled."})
        self.assertEqual(findings(attempt=2, cause="x", left_s=3), {"catch_up_failing": text + ", 3 s left; attempt 2; last failure: x."})
        report["throttles"] = True
        self.assertIn("writes are throttled", findings(throttles=False)["member_behind"])
        n2["facts"]["cluster"]["catch_ups"] = [dict(report, group=group) for group in range(2000)]
        self.assertRegex(self.diagnose(n1, n2, n3)["member_behind"], r"lists \d+ more.$")

    def test_a_member_that_knows_no_leader_or_lags_is_named(self):
        self.begin(election_timeout_ms=3000)
        leader, one, two = (self.examine(node) for node in (self.cluster.leader(), *self.cluster.followers()))
        self.assertIn("does not serve linearizable reads: x.", self.diagnose(leader, one, dict(two, read_error="x"))["member_not_serving"])
        del two["facts"]["cluster"]["leader_id"]
        self.assertIn("has no leader", self.diagnose(leader, one, two)["member_not_serving"])
        seen = next(m for m in leader["facts"]["cluster"]["members"] if m["id"] == two["member_id"])
        seen.update(caught_up=False, lag_entries=1000)
        self.assertIn("has not acknowledged the last 1000 log entries", self.diagnose(leader, one, two)["member_behind"])

    def test_plan_says_what_is_wrong_with_its_input(self):
        (node,) = self.prepare(e2e.Cluster(1)).start()
        present = web.post(node.client_address, "/v3/cluster", {}).json
        for text, words in [('a "b";', "configuration:1: syntax error"), ('\n@include "/etc/passwd"', ":2: @include is not supported"),
                            ('cluster = "other"; members = ("a");', 'declares cluster "other", this is "test"'),
                            ('partitions = ({name = "a"; nodes = ("n9");});', 'node "n9" of partition "a" is unknown'),
                            ("a = " + "(" * 100000, "configuration:1:"), ("a = 1;" * 5000, "too large"), (b"\xff\0", "configuration:1:"),
                            (b'"\xff" = 1', "syntax error"), (b'cluster = "\xff";', "configuration:1:")]:
            answer = web.post(node.client_address, "/v3/cluster/plan", {"text": web.b64(text), "cluster": present})
            self.assertEqual(answer.status, 400, answer)
            self.assertIn(words, answer.json["message"])
        self.assertIn("expected a GetCluster response", web.post(node.client_address, "/v3/cluster/plan", {}).text)

    def test_diagnose_takes_any_input(self):
        (node,) = self.prepare(e2e.Cluster(1)).start()
        for members in ([], [{}], [{"facts": {}}], [{"facts": {"header": {}, "cluster": {}}}]):
            self.assertEqual(set(self.diagnose(*members)), {"not_checked"})
        self.assertRegex(self.diagnose({"error": "\x1b" + "ä" * 100000})["not_checked"], r"^No member could be examined: \\x1b.{,1024}$")
        messages = rpc.proto("holdfast")
        for members in ([{}] * 73, [{"facts": {"cluster": {"members": [{}] * 200000}}}]):
            self.assertIn("too large", users.refusal(node.client.call, "/holdfast.v1.Cluster/Diagnose",
                                                     messages.DiagnoseRequest(members=members), messages.DiagnoseResponse))


if __name__ == "__main__":
    e2e.main()
