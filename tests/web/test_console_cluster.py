#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The console in a browser while the cluster changes, and who may use it. No page is loaded twice."""
import contextlib
import gzip
import os
import pathlib
import re
import socket

from harness.browser import Browser
from console import ConsoleTest

from harness import cluster as e2e, conditions, damage, groups, secured, web
from harness.web import b64


ROLES = "tbody td[data-title=Role]"
STATES = "tbody td[data-title=State]"


class Changes(ConsoleTest):
    def test_the_node_behind_the_page_dies_as_leader(self):
        b = self.browser
        cluster = self.new_cluster(3, election_timeout_ms=2000, heartbeat_ms=200).start()
        home = self.node = cluster.leader()
        self.load("http://localhost")  # the members have 127.0.0.1
        self.wait_lines(STATES, ["up"] * 3)
        e2e.wait_until(lambda: b.execute_script(
            "return performance.getEntries().some(entry => entry.name.endsWith('/views/key.js'))"), "the other views are loaded")
        b.execute_script("await Promise.all(['keys', 'key', 'top'].map(view => import(`/ui/views/${view}.js`)))")  # with their imports
        b.press("Keys")
        b.wait_text("There are no keys.")
        self.put("before", "")
        self.wait_lines("#changes a", ["before"])
        home.kill9()
        self.node = cluster.leader()
        self.put("after", "")
        self.wait_lines("#list th a", ["after", "before"])
        versions = sum(int(pair["version"]) for pair in self.call("kv/range", key=b64("a"), range_end=b64("c"))["kvs"])
        self.wait_equal(lambda: len(b.texts("#changes li")), versions)
        b.press("after")
        b.press("Edit")
        b.fill("Value", "edited")
        self.submit("Save")
        self.assertEqual(self.stored("after"), b"edited")
        self.go("overview")
        b.wait_text("unreachable for", STATES)
        b.wait_text(f"{home.name} is down", "#findings")
        self.wait_lines(".verdict", ["Warning"])
        self.assertIn("–", self.lines("td[data-title=Lag]"))  # the new leader has never heard that node
        self.check_looks("findings")

        home.start()
        self.wait_lines(STATES, ["up"] * 3)
        self.wait_lines("#findings [data-key=member_down]", [])
        hanging = cluster[b.texts("#connection")[0].split()[-1]]
        hanging.pause()  # its connections stay open
        self.go("key", key="after")
        b.wait_text("edited", "pre.value")
        self.go("top")
        b.wait_text(f"No data from {hanging.name}")

        cluster.running()[0].kill9()
        b.wait_text("The cluster has no leader")
        cluster.running()[0].kill9()
        b.wait_text("No connection", "#outage")

    def test_a_disk_that_stops_the_writes_is_full(self):
        self.new_cluster(1, extra=f"store = {{ low_space_bytes = {1 << 40}; }};")["n1"].start()
        e2e.wait_until(self.node.listening, "the node listens")
        e2e.wait_until(lambda: self.call("cluster"), "the node answers")
        self.load()
        self.wait_lines(STATES, ["disk full"])

    def test_a_member_catches_up(self):
        cluster = self.new_cluster(3, raft=conditions.SHORT_LOG + conditions.SLOW_SNAPSHOTS).start()
        conditions.leave_behind(cluster["n3"])
        cluster["n3"].start()
        self.load()
        self.wait_lines(STATES, ["up", "up", "catching up"])
        self.browser.wait_text("snapshot", "#catch-up td[data-title=Phase]")
        self.browser.wait_text("MiB", "#catch-up td[data-title=Bytes]")
        self.browser.wait_text("n3 is catching up", "#findings")
        self.check_looks("catch-up")
        conditions.lift_snapshot_limit(cluster)
        self.wait_lines(STATES, ["up"] * 3)
        self.wait_lines("#catch-up", [])

    def test_round_trips_and_a_member_that_has_stepped_aside(self):
        cluster = self.new_cluster(5)
        cluster["n2"].write_config(extra=f"store = {{ low_space_bytes = {1 << 40}; }};")
        cluster.start()
        self.load()
        self.browser.wait_text("n2 is degraded (aside) because its disk is full", "#findings")
        self.wait_lines(".verdict", ["Warning"])
        self.browser.press("Members")
        self.browser.wait_text("n2 is degraded (aside) and shedding clients because its disk is full", "#members")

        def first_row():
            return [re.sub(r"^\d.*", "figure", text, flags=re.S) for text in self.browser.texts("#round-trips tbody tr:first-child td")]
        self.wait_equal(first_row, ["", "figure", "figure", "figure", "figure"])
        cluster["n4"].kill9()
        self.wait_equal(first_row, ["", "figure", "figure", "silent", "figure"])
        self.check_looks("round-trips")

    def test_a_damaged_member_is_named(self):
        cluster = self.new_cluster(3, extra="store = { repairs_per_day = 0; };").start()
        self.node = cluster["n1"]
        self.load()
        damage.zero(damage.stop(cluster["n2"]), "meta")
        cluster["n2"].start()
        self.browser.wait_text("group 0 at n2 is damaged", "#findings")
        self.wait_lines("#outage p, .verdict", ["Critical"])
        self.browser.press("Members")
        self.browser.wait_text("the replica of group 0 at n2 is damaged, and cannot be repaired", "#outage .problem")
        self.wait_lines(STATES, ["up", "corrupt", "up"])

    def test_from_three_voters_to_five(self):
        b = self.browser
        cluster = self.new_cluster(5, election_timeout_ms=2000, heartbeat_ms=200).start_bootstrapped(voters=3, count=3)
        cluster.wait_healthy()
        self.load()
        b.press("Members")

        def wait_roles(voters, standbys):
            self.wait_equal(lambda: sorted(self.lines(ROLES)), ["leader"] + ["standby"] * standbys + ["voter"] * (voters - 1))

        def plan(text):
            b.execute_script("arguments[0].value = arguments[1]; arguments[0].oninput()", b.named("Declared cluster"), text)
            b.press("Plan")

        def plan_like_holdfastctl(names, voters):
            path = os.path.join(cluster.directory, "plan.conf")
            text = e2e.config_text("test", "n1", "/data", self.node.client_address, self.node.peer_address, [cluster[n] for n in names],
                                   500, 50, f"membership = {{ voters = {voters}; }}; # a comment")
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
            code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", self.node.client_address, "cluster", "plan", "-f", path])
            self.assertEqual(code, 0, err)
            plan(text)
            self.wait_lines("#plan li", [line.split(" ", 1)[1] for line in out.splitlines()])

        wait_roles(3, 0)
        b.press("Plan")
        b.wait_text("Nothing to do")
        plan('cluster = "test";\nmembers = ( { name "n1" } );')
        b.wait_text("configuration:2: syntax error")
        b.press("Pause autopilot")
        self.check_looks("question")
        b.press("Cancel")
        self.assertNotIn("paused", self.call("cluster", linearizable=True)["wish"])
        self.confirm("Pause autopilot", "Pause")
        b.wait_text("paused", "#autopilot")
        plan_like_holdfastctl(["n1", "n4"], 1)
        plan_like_holdfastctl(cluster.nodes, 5)
        self.confirm("Apply", "Apply")
        self.wait_lines("#plan .badge", ["done", "done", "in progress"])
        self.check_looks("members")
        for name in "n4", "n5":
            cluster[name].write_config([cluster[name]], join=[self.node])
            cluster[name].start()
        wait_roles(5, 0)
        self.wait_lines(STATES, ["up"] * 5)  # the page's policy has neither n4 nor n5

        for choices in ("n4", "n5"), ("n1", "n2"):  # the second request is for a new member
            target = next(name for name in choices if name != cluster.leader().name)
            self.confirm(f"Make leader: {target}", "Move leader")
            self.wait_lines("tbody tr:has(.accent) [data-title='Peer address']", [cluster[target].peer_address])
        self.confirm("Drain: n5", "Drain")
        b.wait_text("drained", ROLES)
        b.named("Voters").send_keys("3")
        self.confirm("Scale", "Scale")
        b.wait_text("3 now, target 3")
        self.confirm("Remove: n5", "Remove")
        wait_roles(3, 1)
        self.node = cluster["n2"]
        e2e.wait_until(lambda: web.post(self.node.client_address, "/v3/cluster/replace", {"name": "n1"}).status in (200, 404), "n1 goes")
        b.wait_text("no longer a member", "#outage")
        # A node refuses the page before it has joined, and after the page's node has left. The browser logs each refusal.
        b.get("about:blank")
        self.assertEqual([error for error in b.errors() if "blocked by CORS policy" not in error], [])

    def test_a_plan_has_the_partitions(self):
        b = self.browser
        cluster = self.new_cluster(1).start()
        self.put("z", "kept")
        cluster["n1"].write_config(extra='partitions = ({name = "a"; to = "m";}, {name = "m"; from = "m"; to = "t";}, '
                                         '{name = "t"; from = "t";}); membership = { heal_after_s = 7; };')
        out = secured.must(e2e.HOLDFASTCTL, "-e", cluster.endpoints, "cluster", "plan", "-f", cluster["n1"].config_path)
        self.load()
        b.press("Members")
        text = pathlib.Path(cluster["n1"].config_path).read_text()
        b.execute_script("arguments[0].value = arguments[1]; arguments[0].oninput()", b.named("Declared cluster"), text)
        b.press("Plan")
        self.wait_lines("#plan li", [line.split(" ", 1)[1] for line in out.splitlines()])
        self.confirm("Apply", "Apply")
        self.wait_lines("#plan .badge", ["done"] * len(out.splitlines()))
        self.assertEqual([part["name"] for part in self.call("cluster/partitions")["partitions"]], ["a", "m", "t"])
        self.assertEqual(self.stored("z"), b"kept")
        b.press("Plan")
        b.wait_text("Nothing to do")

    def test_a_partition_that_is_down_has_a_banner(self):
        cluster = self.new_cluster(3, extra='partitions = ({name = "a"; to = "m";}, {name = "m"; from = "m"; nodes = ("n3");});').start()
        self.load()
        cluster["n3"].kill9()
        self.browser.wait_text("partition m", "#findings [data-key=partition_down]")
        self.wait_equal(lambda: "Keys – Store size – " in self.lines(".tiles")[0], True)
        self.browser.press("Partitions")
        self.browser.wait_text('partition m (the keys from "m" on) has no leader', "#outage .problem")

    def test_figures_and_partitions(self):
        b = self.browser
        self.new_cluster(3, election_timeout_ms=1000, heartbeat_ms=100,
                         extra='partitions = ({name = "apps"; to = "m/";}, {name = "metrics"; from = "m/";});').start()
        self.load()
        self.wait_lines("#partitions tbody th", ["apps", "metrics"])

        def shows_load():
            self.put("m/load", "x" * 1000)
            self.stored("m/load")
            figures = self.lines("section:not(#errors, #backlog) > .legend dd")
            self.assertEqual(len(figures), 21)
            for figure in figures:
                self.assertRegex(figure, r"[1-9]")
            self.assertRegex(self.lines("#partitions")[0],
                             r"apps the start m/ \S+ .iB 0/s n\d metrics m/ the end \S+ .iB [0.]*[1-9]\S* n\d")
            return True

        e2e.wait_until(shows_load, "graphs and partitions show the load", every_s=0.2)
        row = r"n\d \w+ up \d+ [\d,]+ 0 [\d.]+ % [\d.,]+ .iB [\d.,]+ .?s [\d.,]+ .iB (?:\d+ (?:min|s) )+\d\.\d"
        self.wait_equal(lambda: len(re.findall(row, self.lines("#nodes")[0])), 3)
        b.wait_text("idle", "#autopilot")
        b.wait_text("no backup service", "#findings")
        self.assertEqual(b.texts("#findings [data-key=not_checked]"), [])
        self.check_looks("overview")

    def test_lag_fits_the_indexes_beside_it(self):
        cluster = self.new_cluster(3, election_timeout_ms=2000, heartbeat_ms=200).start()
        load = e2e.start_process([e2e.HOLDFASTCTL, "-e", cluster.endpoints, "bench", "put", "--rate", "300", "--duration", "600s"])
        self.addCleanup(load.wait)
        self.addCleanup(load.kill)
        self.load()
        ends = set()

        def seen_enough():
            cells = [text.replace(",", "") for text in self.lines("#nodes td:is([data-title$=index], [data-title=Lag])")]
            if cells and "–" not in cells:
                ends.add(frozenset(int(index) + int(lag) for index, lag in zip(cells[::2], cells[1::2])))
            return len(ends) == 3

        e2e.wait_until(seen_enough, "the page has shown three states", every_s=0.1)
        self.assertEqual([len(one) for one in ends], [1, 1, 1], ends)

    def test_many_partitions(self):
        names = [f"{'long' * 14}{i:02}" for i in range(52)]
        parts = [f'{{name = "{name}"; ' + f'from = "<k>/{i:02}";' * (i > 0) + f'to = "<k>/{i + 1:02}";' * (name != names[-1]) + "}"
                 for i, name in enumerate(names)]
        self.new_cluster(1, election_timeout_ms=2000, heartbeat_ms=200, extra=f"partitions = ({', '.join(parts)});").start()
        self.load()
        self.wait_equal(lambda: self.browser.execute_script(
            "return new Set([...document.querySelectorAll('.bar rect')].map(part => getComputedStyle(part).fill)).size"), len(names))
        self.check_looks("overview-many")
        self.browser.press("All 52 partitions")
        self.browser.press("Next page")
        self.wait_lines("#partitions th a", names[50:])
        self.browser.fill("Name or key", "<k>/07/x\n")
        self.wait_lines("#partitions th a", [names[7]])
        self.go("node", name="n1", skip=50)
        self.browser.wait_text(names[-1], "#replicas")
        self.check_looks("node-many")

    def test_actions_on_partitions(self):
        b = self.browser
        cluster = self.new_cluster(3, election_timeout_ms=1000, heartbeat_ms=100).start()
        self.put("z", "kept")
        self.load()
        b.press("Partitions")
        b.press("Split: all keys")
        b.fill("First key of the new partition", "m")
        self.submit("Split")
        self.wait_lines("#progress, #partitions tbody th", ["main", "p1"])
        b.press("Split: main")
        b.fill("First key of the new partition", "x\n")
        b.wait_text("x is not inside main; expected a key before m", "dialog")
        b.press("Cancel")
        b.press("Rename: p1")
        b.fill("New name", "rest")
        self.submit("Rename")
        b.press("Move: rest")
        self.choose("Replicas on", "these members")
        b.press("n3")
        self.check_looks("move")
        self.submit("Move")
        self.wait_lines("#progress, td[data-title=Voters]", ["n1, n2, n3", "n3"])
        self.go("events", find="(rest)")
        b.wait_text("keys go to another group", "#events")
        b.wait_text("n3 is the leader", "#events")  # the log has its id
        b.press("Partitions")

        cluster["n2"].terminate()  # a split to this node cannot end
        self.call("cluster/partitions/change", action="SPLIT", at=b64("t"), name="late", nodes=["n2"])
        b.wait_text("go to late: copying", "#progress")
        self.check_looks("partitions")
        self.confirm("Cancel split or merge", "Abort")
        self.wait_lines("#progress, #partitions tbody th", ["main", "rest"])
        self.confirm("Merge: rest", "Merge")
        self.wait_lines("#partitions th a", ["main"])
        self.assertEqual(self.stored("z"), b"kept")

    def test_splits(self):
        cluster = self.new_cluster(1).start()

        def split(at, name):
            return e2e.start_process([e2e.HOLDFASTCTL, "-e", cluster.endpoints, "partition", "split", at, "--name", name])

        self.load()
        self.wait_lines("#partitions tbody th", ["all keys"])
        self.assertEqual(split("m", "middle").wait(e2e.LIMIT_S), 0)
        self.wait_lines("#partitions tbody th", ["main", "middle"])
        self.assertEqual(self.browser.execute_script("return document.querySelectorAll('.bar rect').length"), 2)
        self.browser.press("Keys")
        self.browser.wait_text("There are no keys.")
        written = ["z/first"]
        self.put(written[0], "before the split")
        splitting = split("t", "last")
        for i in range(9):
            if i == 8:
                self.assertEqual(splitting.wait(e2e.LIMIT_S), 0)
            for folder in "anz":
                written.append(f"{folder}/{i}")
                self.put(written[-1], "")
            self.wait_lines("#changes a", written[::-1])
        self.wait_lines("#list tbody th", ["a/ 9 keys", "n/ 9 keys", "z/ 10 keys"])
        self.put(written[0], "after the split")
        self.go("key", key=written[0])
        self.wait_lines("ins", ["after the split", "before the split"])


class Insight(ConsoleTest):
    def test_top_and_clients(self):
        b = self.browser
        cluster = self.new_cluster(3, election_timeout_ms=2000, heartbeat_ms=200).start()
        self.load()
        for self.node in cluster:
            self.put(b"<i>/all\xff", "x" * 200_000)
        self.put("jobs/one", "x" * 300_000)  # the largest at its node, but not in the sum
        self.go("top", seconds=300)
        self.wait_lines("#top-keys tbody th", [r"<i>/all\xff", "jobs/one"])
        self.check_looks("top")

        watcher = self.enterContext(socket.create_connection(("127.0.0.1", cluster["n2"].client_port), e2e.LIMIT_S))
        watcher.sendall(b"GET /watch/a HTTP/1.1\r\nHost: localhost\r\n\r\n")
        address = f"127.0.0.1:{watcher.getsockname()[1]}"
        b.press("127.0.0.1")
        b.fill("Address or user", address + "\n")
        self.wait_lines("td[data-title=Watchers]", ["1"])
        self.check_looks("clients")
        self.confirm(f"Close: {address}", "Disconnect")
        with contextlib.suppress(ConnectionResetError):
            e2e.wait_until(lambda: not watcher.recv(4096), "the node has closed the connection")
        b.wait_text("No matching connections.")

    def test_events_and_the_page_of_a_node(self):
        b = self.browser
        cluster = self.new_cluster(3, election_timeout_ms=2000, heartbeat_ms=200).start()
        self.load()
        b.press("n2")
        b.wait_text('node = "n2"', "#settings")
        self.confirm("Check now", "Check")
        e2e.wait_until(lambda: re.search(r"group 0 \w+ intact \d+ s ago [23] of 3 0", self.lines("#replicas")[0]), "the check is over")
        self.assertEqual(set(self.lines("td[data-title='Reported by']")), {"n2"})
        self.check_looks("node")

        old = cluster.leader()
        old.terminate()
        b.press("Events")
        b.wait_text(f"No data from {old.name}", "main .note")
        self.check_looks("events")
        self.assertNotRegex("".join(self.lines("#events tbody tr")), "sum of all limits|connected to peer")
        b.wait_text("starting", "#events")
        b.press("routine")
        b.wait_text("connected to peer", "#events")
        b.press("elections")
        others = ", ".join(node.name for node in cluster.running())
        e2e.wait_until(lambda: re.search(rf"{cluster.leader().name} is the leader term=\d+ elections {others} ",
                                         "".join(self.lines("#events tbody tr"))), "the election is one event", every_s=0.2)
        self.assertEqual(set(self.lines("td[data-title=Kind]")), {"elections"})
        self.go("node", name=old.name)
        b.wait_text("unreachable for", "#member")
        self.go("node", name="<n9>")
        b.wait_text("no member with this name")

    def test_the_browser_reaches_only_one_node(self):
        b = self.browser
        cluster = self.new_cluster(3, election_timeout_ms=2000, heartbeat_ms=200)
        for node in cluster:
            text = pathlib.Path(node.config_path).read_text()
            pathlib.Path(node.config_path).write_text(text.replace(' client = "127.0.0.1:', ' client = "127.0.0.2:'))
        self.node, silent = cluster.start().followers()
        self.load()
        self.wait_lines(STATES, ["up"] * 3)
        self.wait_lines(".verdict", ["Healthy"])
        self.go("node", name=silent.name)
        b.wait_text(f'node = "{silent.name}"', "#settings")
        self.go("members")
        self.confirm(f"Make leader: {self.node.name}", "Move leader")
        self.assertIs(cluster.leader(), self.node)
        silent.pause()
        self.go("clients")
        b.wait_text(f"No data from {silent.name}")
        b.wait_text(f"{self.node.name}/", "#clients")


class Access(ConsoleTest):
    def ask(self, method, path, body=None, **headers):
        return web.ask(self.node.client_address, method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})

    def add_users(self):
        for key in "app/a", "docs/one", "docs/two", "secret/x":
            self.put(key, "value")
        for user, role in ("root", "root"), ("ann", "app"):
            self.call("auth/user/add", name=user, password=f"{user}-pw")
            self.call("auth/role/add", name=role)
            self.call("auth/user/grant", user=user, role=role)
        self.call("auth/role/grant", name="app", perm={"permType": "READWRITE", "key": b64("app/"), "range_end": b64("app0")})
        self.call("auth/role/grant", name="app", perm={"permType": "READ", "key": b64("docs/one")})
        self.call("auth/enable")
        self.headers = {"Authorization": "Basic " + b64("root:root-pw")}

    def log_in(self, user, password):
        self.browser.fill("User", user)
        self.browser.fill("Password", password + "\n")

    def test_a_user_sees_and_does_what_the_roles_allow(self):
        b = self.browser
        self.new_cluster(1, extra="auth = { bcrypt_cost = 4; token_ttl_s = 3600; };").start()
        self.load()
        self.wait_lines(STATES, ["up"])
        with_status = web.Stream(self.node.client_address, "POST", "/v3/cluster/status", "{}")
        self.addCleanup(with_status.connection.close)
        self.add_users()
        self.assertIn(b'{"error":', with_status.answer.read().splitlines()[-1])
        self.assertEqual(self.ask("GET", "/ui/main.js").status, 200)
        self.log_in("ann", "wrong")
        b.wait_text("Incorrect user name or password.", "dialog")
        self.check_looks("login")
        self.log_in("ann", "ann-pw")
        b.wait_text("root", "#findings [data-key=not_checked]")
        b.press("Members")
        b.wait_text("Membership changes require the root role.")
        self.assertEqual(b.texts("main button"), ["Copy as command", "Plan"])
        for view in "top", "clients", "events", "node", "partitions", "users":
            self.go(view, name="n1")
            b.wait_text("the root role.", "main")
            self.assertLessEqual(set(b.texts("main :is(button:not(#history *), .problem)")), {"Copy as command", "Find"})
        self.wait_lines(".chips li", ["app", "read and write: the prefix app/", "read: the key docs/one"])
        b.press("Sizes")
        b.press("app/")
        self.wait_lines("#sizes tbody th", ["a"])
        b.press("Keys")
        self.wait_lines("#list tbody th", ["app/ 1 key", "docs/ 1 key"])
        for lease, key in enumerate(["secret/x", "docs/one"], 1):
            self.put(key, "new", lease=self.call("lease/grant", ID=lease, TTL=3600)["ID"])
        self.wait_lines("#changes a", ["docs/one"])
        b.press("Leases")
        self.wait_lines("#leases :is(a, button)", ["0000000000000002", "docs/one"])
        b.press("docs/one")
        self.wait_lines("pre.value, main > .heading button", ["Copy as command", "new"])
        self.call("auth/role/revoke", role="app", key=b64("docs/one"))
        self.wait_lines("pre.value, .problem", ["etcdserver: permission denied"])

        self.go("key", key="app/a")
        b.press("Edit")
        b.fill("Value", "draft")
        self.call("auth/user/changepw", name="ann", password="new-pw")  # ends the token
        b.wait_text("Your session has expired.", "dialog")
        self.log_in("ann", "new-pw")
        b.press("Save")
        self.wait_lines("dialog, pre.value", ["draft"])
        self.assertNotIn("-pw", b.execute_script("return JSON.stringify([sessionStorage, localStorage, location])"))
        token = {"Authorization": b.execute_script("return sessionStorage.getItem('/token')")}
        self.assertEqual(web.post(self.node.client_address, "/v3/cluster", {}, token).status, 200)
        b.press("Log out")
        self.assertEqual(b.execute_script("return sessionStorage.length"), 0)
        b.wait_text("You are logged out.", "dialog")
        self.assertEqual(web.post(self.node.client_address, "/v3/cluster", {}, token).status, 401)
        self.log_in("root", "root-pw")
        b.press("Keys")
        self.wait_lines("#list tbody th", ["app/ 1 key", "docs/ 2 keys", "secret/ 1 key"])
        b.press("Users")
        b.press("Password: root")
        b.fill("Password", "other-pw\tother-pw\n")
        b.wait_text("Your session has expired.", "dialog")
        self.log_in("root", "other-pw")
        self.wait_lines("dialog, #users tbody th", ["ann", "root"])

    def test_bounds_that_the_user_may_not_read_are_hidden(self):
        self.new_cluster(1, extra=groups.listed(["app/m", "secret/m"]) + "auth = { bcrypt_cost = 4; };").start()
        self.add_users()
        self.load()
        self.log_in("ann", "ann-pw")
        self.wait_lines(STATES, ["up"])
        self.go("partitions")
        self.wait_lines("#partitions tbody td:is(:nth-child(2), :nth-child(3))",
                        ["the start", "app/m", "app/m", "hidden", "hidden", "the end"])

    def test_tls_with_a_client_certificate(self):
        cluster = secured.Cluster(3, election_timeout_ms=2000, heartbeat_ms=200, extra="auth = { bcrypt_cost = 4; };")
        self.addCleanup(cluster.close)
        for node in cluster:
            cluster.configure(node, client="accept")  # the test's own requests are plain
        self.node = cluster.start().followers()[0]
        self.add_users()
        address = self.node.client_address
        self.assertIn("403 requests from this web page", secured.must(
            "curl", "-sS", "--noproxy", "*", *cluster.root.options, "-H", f"Origin: http://{address}", f"https://{address}/kv/app/a"))
        b = self.browser = self.enterContext(Browser(identity=cluster.client_files("ann")))
        self.load("https://127.0.0.1")
        self.wait_lines(f"#account, {STATES}", ["ann", "up", "up", "up"])
        b.press("n3")
        self.wait_lines("#certificates tbody th", ["client", "client_ca", "peer", "peer_ca"])
        self.check_looks("certificates")
        b.press("Keys")
        self.wait_lines("#list tbody th", ["app/ 1 key", "docs/ 1 key"])
        self.node.kill9()
        self.node = cluster.leader()
        self.put("app/b", "")
        self.wait_lines("#list tbody th", ["app/ 2 keys", "docs/ 1 key"])

    def test_read_only(self):
        b = self.browser
        self.new_cluster(1, extra="web = { console_read_only = true; };").start()
        self.put("a", "kept", lease=self.call("lease/grant", TTL=3600)["ID"])
        self.load()
        self.call("auth/role/add", name="app")
        for view, text in {"overview": "no backup service", "keys": "1 key", "key": "kept", "leases": "1 of 1", "members": "1 member",
                           "sizes": "100 %", "top": "127.0.0.1", "clients": "127.0.0.1", "events": "is the leader", "node": "intact",
                           "partitions": "the end", "users": "1 role"}.items():
            self.go(view, key="a", name="n1")
            b.wait_text(text)
            self.assertEqual(b.texts("main > .heading button, :is(td, #replicas) button, form.fields:not(.search), .problem, ul.note"),
                             ["Copy as command"])
        for method, path in [("PUT", "/kv/a"), ("DELETE", "/kv/a"), ("POST", "/kv/n?add=1"),
                             ("POST", "/v3/kv/txn"), ("POST", "/v3beta/kv/put"),
                             ("POST", "/v3/cluster/wish"), ("POST", "/v3/lease/revoke"), ("POST", "/v3/cluster/clients/close"),
                             ("POST", "/v3/cluster/partitions/change"), ("POST", "/v3/auth/user/add"), ("POST", "/v3/cluster/member/tell")]:
            answer = b.execute_script("return (await fetch(arguments[0], {method: arguments[1], body: '{}'})).text()", path, method)
            self.assertIn("403 the console is read-only", answer)
        self.assertEqual([self.stored("a"), self.stored("n")], [b"kept", None])

    def test_turned_off(self):
        self.new_cluster(1, extra="web = { console = false; };").start()
        self.assertIn("404 the console is turned off", self.ask("GET", "/ui/").text)
        self.assertEqual(self.ask("PUT", "/kv/a", Origin=f"http://{self.node.client_address}").status, 403)

    def test_files(self):
        self.new_cluster(1).start()
        plain = self.ask("GET", "/ui/main.js")
        self.assertEqual(gzip.decompress(self.ask("GET", "/ui/main.js", Accept_Encoding="gzip, br").body), plain.body)
        self.assertEqual(self.ask("GET", "/ui/main.js", If_None_Match=plain.headers["etag"]).status, 304)
        self.assertRegex(self.ask("GET", "/ui/").headers["content-security-policy"],
                         f"^default-src 'none'; script-src 'self';.* connect-src 'self' {self.node.client_address}$")
        self.assertEqual(self.ask("GET", "/ui/../kv/a").status, 404)
        self.assertEqual(self.ask("PUT", "/ui/").status, 405)
        self.assertEqual(self.ask("GET", "/ui/", Host="other.example", Accept_Language="en").status, 421)
        self.assertEqual(self.ask("PUT", "/kv/a", Origin="http://127.0.0.1:1").status, 403)


if __name__ == "__main__":
    e2e.main()
