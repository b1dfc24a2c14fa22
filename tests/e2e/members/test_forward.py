# SPDX-License-Identifier: Apache-2.0
"""A client reaches one node, and learns about all members through it: AskMember, TellMember, WatchMembers, and holdfastctl."""
import json
import pathlib
import socket

from harness import conditions

from harness import cluster as e2e, groups, users, web


class Forwarding(conditions.Examined):
    def start(self, count=3, **more):
        """Only n1 is an endpoint, and no member can be reached at the address that it announces."""
        conditions.hide_client_addresses(self.prepare(e2e.Cluster(count, **more)))
        return self.cluster.start()

    def run_ctl(self, *words):
        return e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster["n1"].client_address, *self.options, *words])

    def json_of(self, *words):
        code, out, err = self.run_ctl(*words, "-o", "json")
        self.assertEqual(code, 0, out + err)
        return json.loads(out)

    def post(self, path, body, headers=None, at="n1"):
        return web.post(self.cluster[at].client_address, "/v3/cluster/member/" + path, body, headers)

    def ids(self, headers=None):
        return {member["name"]: member["ID"] for member in self.post("list", {}, headers).json["members"]}

    def test_holdfastctl_needs_one_endpoint(self):
        """With partitions, and n1 has no replica of one."""
        n1, n2, n3 = self.start(extra=groups.listed("m"), election_timeout_ms=2000, heartbeat_ms=100)
        self.see()
        self.assertNotIn("unreachable", [member["role"] for member in self.json_of("status")])
        self.assertEqual(self.json_of("top")["missing"], [])
        self.ctl("check")
        self.ignored.add("file_not_applied")
        self.ctl("partition", "move", "p1", "--to", "n2,n3", "--voters", "1")
        self.see("node_loss_not_survived", "partition p1")

        if self.cluster.leader() is n1:
            self.assertEqual(self.post("tell", {"member_id": self.ids()["n1"], "move_leader": {"targetID": self.ids()["n2"]}}).status, 200)
        e2e.wait_until(lambda: "autopilot" in self.json_of("cluster", "status"), "cluster status has the leader's view")

        watcher = self.enterContext(socket.create_connection(("127.0.0.1", n3.client_port), e2e.LIMIT_S))
        address = f"127.0.0.1:{watcher.getsockname()[1]}"
        ask = {"member_id": self.ids()["n3"], "clients": {}}
        (client,) = e2e.wait_until(lambda: [c for c in self.post("ask", ask).json["clients"].get("clients", []) if c["address"] == address],
                                   "n3 has the connection")
        self.ctl("clients", "close", f"n3/{client['id']}")
        self.assertEqual(watcher.recv(1), b"")
        self.assertIn("no connection with that id", self.run_ctl("clients", "close", f"n3/{client['id']}")[2])

    def test_a_silent_member_does_not_hold_up_the_others(self):
        n1, n2, n3 = self.start()
        ids = self.ids()
        n3.pause()
        with web.Stream(n1.client_address, "POST", "/v3/cluster/member/watch", "{}") as stream:
            self.assertEqual(stream.json()["result"]["status"]["cluster"]["header"]["member_id"], ids["n1"])

            def until(name, field):
                while True:
                    report = stream.json()["result"]
                    if report["member_id"] == ids[name] and field in report:
                        return report[field]
            self.assertEqual(until("n2", "status")["cluster"]["header"]["member_id"], ids["n2"])
            self.assertRegex(until("n3", "error"), "does not answer|is not connected")
            self.see("member_down", "n3 is down", n3)
            n3.resume()
            until("n3", "status")
        n2.kill9()
        n3.kill9()
        self.see("no_leader", "n2 and n3 do not answer", severity="CRITICAL")
        e2e.wait_until(lambda: "is not connected" in self.post("ask", {"member_id": ids["n2"], "examine": {}}).text, "n1 says why")

    def test_rights_are_those_of_the_method(self):
        n1, _, _ = self.start(extra="auth = { bcrypt_cost = 4; };")
        target = {"member_id": self.ids()["n2"]}
        with users.User(n1.client_address) as root:
            root.add("ann")
            root.enable()
            for_all, changes = ["examine", "cluster", "partitions", "status"], ["close_client", "move_leader"]
            for method in [*for_all, "load", "clients", "events", "config", "check", *changes]:
                path, for_ann = "tell" if method in changes else "ask", 200 if method in for_all else 403
                body = {**target, method: {}}
                self.assertIn("user name is empty", self.post(path, body).text)
                self.assertEqual(self.post(path, body, users.basic("ann")).status, for_ann, method)
                if path == "ask":
                    self.assertEqual(self.post(path, body, users.basic("root")).json[method]["header"]["member_id"], target["member_id"])
            self.assertIn("user name is empty", self.post("watch", {}).text)
            with web.Stream(n1.client_address, "POST", "/v3/cluster/member/watch", "{}", users.basic("ann")) as stream:
                self.assertEqual(stream.json()["result"]["status"]["user"], "ann")
                root.auth("UserDelete", name="ann")
                self.assertIn(b'{"error":', stream.answer.read().splitlines()[-1])

    def test_the_audit_log_names_the_forwarded_method(self):
        n1, _, _ = self.start(extra='auth = { bcrypt_cost = 4; audit_log = "audit.log"; };')
        ids, leader = self.ids(), self.cluster.leader().name
        with users.User(n1.client_address) as root:
            root.enable()
        body = {"member_id": ids[leader], "move_leader": {"targetID": ids[leader]}}
        self.assertEqual(self.post("tell", body, users.basic("root")).status, 200)
        log = pathlib.Path(self.cluster.directory, "audit.log")
        e2e.wait_until(lambda: '"MoveLeader"' in log.read_text(), "the audit log has the line")

    def test_an_entry_that_lags_gets_nothing_for_a_former_root(self):
        self.start(extra="auth = { bcrypt_cost = 4; };", election_timeout_ms=3000, heartbeat_ms=100,
                   raft="window_bytes = 65536; append_bytes_max = 65536;")
        leader, (entry, _), ann = self.cluster.leader(), self.cluster.followers(), users.basic("ann")
        ask = {"member_id": self.ids()[leader.name], "config": {}}
        with users.User(leader.client_address) as root:
            root.add("ann")
            root.enable()
            root.auth("UserGrantRole", user="ann", role="root")
            e2e.wait_until(lambda: all(self.post("ask", ask, ann, entry.name).status == 200 for _ in range(4)), "ann is root")
            self.machines[entry].add(sync_ms=2000)
            root.put("large", "v" * 100000)  # the entry gets nothing more until its disk has this
            root.auth("UserRevokeRole", name="ann", role="root")
            self.assertEqual(self.post("ask", ask, ann, entry.name).status, 403)
            self.machines[entry].add(sync_ms=-2000)

    def test_a_token_in_use_stays_valid_at_the_members_that_it_asks(self):
        n1, n2, n3 = self.start(extra="auth = { bcrypt_cost = 4; token_ttl_s = 1000; };")
        ask = {"member_id": self.ids()["n2"], "examine": {}}
        with users.User(n1.client_address) as root:
            headers = {"Authorization": root.enable().token}
        for _ in range(2):
            now_ms = int(self.post("ask", ask, headers).json["examine"]["now_ms"])
            for machine in self.machines.values():
                machine.add(wall_s=800)
            for name in self.cluster.nodes:
                own = {"member_id": self.ids(users.basic("root"))[name], "examine": {}}
                e2e.wait_until(lambda: int(self.post("ask", own, users.basic("root")).json["examine"]["now_ms"]) > now_ms + 700_000,
                               f"{name} has read its clock", every_s=0.2)
        self.assertEqual([web.post(node.client_address, "/v3/cluster", {}, headers).status for node in (n2, n3)], [200, 401])

    def test_bad_requests(self):
        self.start(1)
        own = {"member_id": self.ids()["n1"]}
        for path, body in ("ask", {}), ("ask", own), ("ask", {"examine": {}}), ("ask", {**own, "close_client": {"id": 1}}), \
                ("tell", {**own, "examine": {}}):
            self.assertIn("expected member_id, and one of the requests", self.post(path, body).text)
        self.assertIn("knows no member with that id", self.post("ask", {"member_id": 7, "examine": {}}).text)


if __name__ == "__main__":
    e2e.main()
