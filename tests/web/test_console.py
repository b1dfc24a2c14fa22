#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The console in a browser, on one node: keys, leases, copied commands and the keyboard."""
import os
import pathlib
import re
import time
import urllib.parse

from selenium.webdriver import ActionChains, Keys

from harness import accessibility
from console import ConsoleTest

from harness import cluster as e2e, odd_machine, web
from harness.web import b64, unb64

NAMES = "#list tbody th"


class Console(ConsoleTest, e2e.ClusterTest):
    count = 1

    def setUp(self):
        super().setUp()
        self.node = self.cluster["n1"]
        if self.node.client_address not in self.browser.current_url:
            self.load()

    def put_all(self, keys, value="v"):
        for at in range(0, len(keys), 100):
            self.call("kv/txn", success=[{"request_put": {"key": b64(key), "value": b64(value)}} for key in keys[at : at + 100]])

    def type(self, *keys):
        ActionChains(self.browser).send_keys(*keys).perform()

    def test_browse_and_search(self):
        b = self.browser
        self.put_all([f"app/jobs/{i:04}" for i in range(1200)] + [f"app/users/{i:02}:name" for i in range(60)] + ["app/motd", "app0"])
        self.go("keys")
        b.press("app/")
        self.wait_lines(NAMES, ["jobs/ 1,200 keys", "motd", "users/ 60 keys"])
        self.put("app/flags/dark", "on")
        self.wait_lines(NAMES, ["flags/ 1 key", "jobs/ 1,200 keys", "motd", "users/ 60 keys"])
        self.wait_lines("#changes a", ["app/flags/dark"])
        self.check_looks("keys")
        b.press("users/")
        b.press("Next page")
        self.wait_lines(NAMES, [f"{i}:name" for i in range(50, 60)])
        b.fill("Prefix", "app/users/07")
        self.wait_lines(NAMES, ["07:name"])
        b.fill("Separator", ":")
        self.wait_lines(NAMES, ["app/users/07: 1 key"])
        b.fill("As of revision", "1")
        b.wait_text("No key begins with app/users/07")
        b.fill("As of revision", "x")
        b.wait_text('The revision is "x"; expected a whole number')

    def test_pages_of_a_list_have_every_key_once(self):
        """For folders smaller and larger than one answer, and for the greatest bytes."""
        sizes = {b"p/%03d\xff" % i: size for i, size in enumerate([1, 50, 51, 52, 2, 103] + [1] * 43 + [70, 70, 3])}
        sizes[b"p/\xff"] = 60
        self.put_all([name + b"%d" % i for name, size in sizes.items() for i in range(size)])
        listed = self.browser.execute_script("""
            const {list} = await import("/ui/data/store.js");
            const all = [];
            for (let from = ""; from !== undefined;) {
                const page = await list({prefix: "p/", separator: "\\xff", from, revision: 0});
                all.push(...page.entries.map(entry => [btoa(entry.name), entry.count]));
                from = page.next;
            }
            return all;""")
        self.assertEqual([(unb64(name), count) for name, count in listed], list(sizes.items()))

    def test_forms_of_a_value(self):
        b = self.browser
        self.put("forms", '{"id":9007199254740993,"a":[]}')
        self.go("key", key="forms")
        b.wait_text('{\n  "id": 9007199254740993,\n  "a": []\n}', "pre.value")
        self.put("forms", unb64(b.execute_script("return document.createElement('canvas').toDataURL().split(',')[1]")))
        self.wait_equal(lambda: b.execute_script("return document.querySelector('img.value')?.naturalWidth"), 300)
        b.press("Hex")
        b.wait_text("000000  89 50 4e 47", "pre.value")

    def test_a_large_value_is_cut_and_can_be_downloaded(self):
        b = self.browser
        value = '["' + "\\n" * 300_000 + '"]'
        self.put("large", value)
        self.go("key", key="large")
        b.wait_text("This preview is truncated", "#value p")
        b.devtools("Page.setDownloadBehavior", behavior="allow", downloadPath=b.directory)
        b.press("Download")
        e2e.wait_until(lambda: pathlib.Path(b.directory, "large").read_text("ascii") == value, "the file has the value")

    def test_stored_text_stays_text(self):
        b = self.browser
        markup = "<img src=x onerror=alert(1)>"
        self.go("keys", prefix="text/")
        b.wait_text("No key begins")
        self.put(f"text/{markup}ä\u202e\\".encode() + b"\0\xff", markup)
        b.wait_text(markup, ".preview")
        b.press(markup + r"ä\xe2\x80\xae\\\x00\xff")
        self.wait_lines("pre.value, ins", [markup, markup])
        self.assertEqual(b.texts("main img"), [])
        self.assertEqual(b.execute_script("try { document.body.innerHTML = 'x' } catch (e) { return e.name }"), "TypeError")
        e2e.wait_until(lambda: "TrustedHTML" in "".join(b.errors()), "the browser reports the refusal")

    def test_history(self):
        b = self.browser
        revisions = [self.put("config/database", f'{{"host":"db1","pool":{i},"tls":true}}') for i in range(12)]
        self.go("key", key="config/database")
        self.wait_lines("del", [f'"pool": {i},' for i in range(10, 0, -1)])
        b.press("Show older changes")
        b.wait_text("created", "#history")
        self.confirm(f"Restore revision {revisions[3]}", "Restore")
        self.assertIn(b'"pool":3', self.stored("config/database"))
        b.press(f"revision {revisions[5]}")
        b.wait_text('"pool": 5', "pre.value")
        self.assertNotIn("Edit", b.texts("button"))
        self.call("kv/compaction", revision=revisions[10])
        b.press("Back to now")
        b.wait_text("Older changes are compacted.")
        self.check_looks("key")
        b.back()
        b.wait_text("required revision has been compacted", ".problem")

    def test_an_edit_shows_the_change_of_another_client(self):
        b = self.browser
        lease = self.call("lease/grant", TTL=3600)["ID"]
        self.addCleanup(self.call, "lease/revoke", ID=lease)
        self.put("edit", "first", lease=lease)
        self.go("key", key="edit")
        b.press("Edit")
        b.fill("Value", "mine")
        for theirs, button in ("second", "Save"), ("third", "Overwrite that change"):
            self.put("edit", theirs, lease=lease)
            b.press(button)
            self.wait_lines("dialog del, dialog ins", ["first", theirs])
            self.assertEqual(self.stored("edit"), theirs.encode())
        self.check_looks("conflict")
        b.press("Overwrite that change")
        self.wait_lines("dialog, pre.value", ["mine"])
        self.assertEqual(self.call("kv/range", key=b64("edit"))["kvs"][0]["lease"], lease)

    def test_a_new_key_keeps_every_byte(self):
        b = self.browser
        self.go("keys", prefix="new")
        b.press("New key")
        b.press("Hex")
        b.fill("Value", "0g")
        b.press("Save")
        b.wait_text('"g" at position 2 is not a hex digit', "dialog")
        content = b"\xef\xbb\xbfone\r\ntwo"
        with open(os.path.join(b.directory, "value"), "wb") as file:
            file.write(content)
        b.named("Or load a file").send_keys(file.name)
        self.wait_lines("dialog .problem", [])
        b.press("Save")
        b.wait_text("two", "pre.value")
        self.assertEqual(self.stored("new"), content)

    def time_of(self, revision):
        marks = e2e.wait_until(lambda: self.call("cluster/times", after_revision=revision - 1).get("marks"), "the revision has a time")
        return self.browser.execute_script("return new Date(Number(arguments[0])).toISOString()", marks[0]["time_ms"])

    def test_history_has_times(self):
        self.time_of(self.put("other", "the revisions up to the oldest mark have no time"))
        self.put("timed", "1")
        self.go("key", key="timed")
        revision = self.put("timed", "2")
        self.wait_equal(lambda: len(self.browser.texts("#history time")), 2)
        self.assertEqual(self.browser.execute_script("return document.querySelector('#history time').dateTime"), self.time_of(revision))

    def test_typed_and_shown_times(self):
        self.browser.devtools("Emulation.setTimezoneOverride", timezoneId="America/St_Johns")
        self.addCleanup(self.browser.devtools, "Emulation.setTimezoneOverride", timezoneId="")
        cases = {"14:05": "2026-12-27 14:05:00 -03:30", "23:00": "2026-12-26 23:00:00 -03:30", "0:30 UTC": "2026-12-27 21:00:00 -03:30",
                 "yesterday 9:05:30": "2026-12-26 09:05:30 -03:30", "10 minutes ago": "2026-12-27 21:20:00 -03:30",
                 "2026-07-01 14:05:30 -02:30": "2026-07-01 14:05:30 -02:30", "2026-02-30 14:05": "not a time", "25:00": "not a time",
                 "2026-13-01 14:05": "not a time", "": "not a time", "2027-01-01 00:00": "in the future"}
        for text, wanted in cases.items():
            self.assertIn(wanted, self.browser.execute_script("""
                const [{parseTime}, {moment}] = [await import("/ui/lib/time.js"), await import("/ui/lib/format.js")];
                try { return moment(parseTime(arguments[0], Date.parse("2026-12-28T01:00Z"))); } catch (e) { return e.message; }""", text))

    def test_only_a_long_time_without_a_leader_is_an_event(self):
        def events(*lines):
            return self.browser.execute_script("""
                const {mergeEvents} = await import("/ui/data/events.js");
                return mergeEvents(arguments[0].map(([name, time_ms, leader]) => ({member: {name},
                    answer: {events: [{time_ms, event: "follower", details: btoa(`term=2 leader=${leader}`)}]}}))).map(e => e.text);
                """, lines)
        self.go("events")
        lost = ("n1", 0, "none")
        self.assertEqual(events(lost), ["no leader"])
        self.assertEqual(events(lost, ("n1", 500, "n2"), ("n3", 501, "none"), ("n3", 502, "n2")), ["n2 is the leader"])
        self.assertEqual(events(lost, ("n2", 60000, "none"), ("n1", 60001, "n2")), ["n2 is the leader", "no leader"])

    def test_undo_of_a_folder(self):
        b = self.browser
        markup = "back/<img src=x>"
        self.put_all([f"back/many/{i:03}" for i in range(250)] + ["back/busy", markup, "back0"], "old")
        lease = self.call("lease/grant", TTL=3600)["ID"]
        when = self.time_of(self.put(b"back/z\xff", b"\0", lease=lease))
        self.call("lease/revoke", ID=lease)
        self.call("kv/deleterange", key=b64("back/many/"), range_end=b64("back/many0"))
        self.put_all(["back/busy", "back/a", markup, "back0"], "wrong")
        self.go("keys", prefix="back/")
        b.press("Undo folder")
        b.fill("Time or revision", when)
        b.press("Plan")
        b.wait_text("254 keys to write", "dialog")
        self.assertEqual(self.lines("dialog tbody tr")[:4],
                         [f"{markup} change", "back/a delete", "back/busy change", "back/many/000 create"])
        self.assertEqual(self.stored(markup), b"wrong")
        self.check_looks("undo")
        seen = self.put("back/busy", "theirs")
        b.press("Undo 254 keys")
        self.wait_lines("dialog tbody tr", ["back/busy kept"])
        self.assertEqual([self.stored(key) for key in (markup, "back/a", "back/busy", "back/many/249", "back0")],
                         [b"old", None, b"theirs", b"old", b"wrong"])
        b.press("Close")
        b.wait_text("z\\xff", "#changes")
        e2e.wait_until(lambda: self.stored(b"back/z\xff") is None, "the key ends with the lease that was granted again")

        self.call("kv/compaction", revision=self.put("back0", "later"))
        b.press("Undo folder")
        b.fill("Time or revision", str(seen))
        b.press("Plan")
        b.wait_text(f"undo --rev={seen} --plan back/", "dialog pre")
        b.press("Close")

    def test_undo_leaves_the_keys_of_locks_alone(self):
        b = self.browser
        lease = self.call("lease/grant", TTL=3600)["ID"]
        released, held = (f"held/{name}/{int(lease):x}" for name in ("a", "b"))
        self.put(released, "", lease=lease)
        revision = self.put("held/data", "old")
        self.call("kv/deleterange", key=b64(released))
        self.put(held, "", lease=lease)
        self.put("held/data", "wrong")
        self.go("keys", prefix="held/")
        b.press("Undo folder")
        b.fill("Time or revision", str(revision))
        b.press("Plan")
        self.wait_lines("dialog tbody tr", ["held/data change", f"{released} leave", f"{held} leave"])
        b.press("Undo 1 key")
        b.wait_text("except for those of locks or live leases", "dialog")
        self.assertEqual([self.stored(key) for key in ("held/data", released, held)], [b"old", None, b""])
        b.press("Close")
        self.call("kv/deleterange", key=b64(held))
        b.press(f"Undo delete of {held}")
        b.wait_text("This key was a lock or an election", "body")
        self.assertIsNone(self.stored(held))

    def test_undo_names_the_writes_around_its_time(self):
        b = self.browser
        self.put_all([f"near/many/{i}" for i in range(5)])
        deleted = int(self.call("kv/deleterange", key=b64("near/many/"), range_end=b64("near/many0"))["header"]["revision"])
        self.time_of(deleted)
        revision = self.put("near/a", "good")
        when = b.execute_script("return new Date(Date.parse(arguments[0]) - 1).toISOString()", self.time_of(revision))
        self.go("keys", prefix="near/")
        b.press("Undo folder")
        b.fill("Time or revision", when)
        b.press("Plan")
        b.wait_text(f"may have come before that time: near/a (revision {revision})", "dialog")
        b.wait_text(f"Revision {deleted} deleted near/many/0 and 4 more keys, which this plan does not revert", "dialog")
        b.press("Close")

    def test_backups(self):
        self.go("backups")
        self.browser.wait_text("No backup service has run", "#backups")
        self.check_looks("backups-off")
        report = {"node": "n1", "archived_ms": 1, "full_copy_ms": 1, "problem": "<b>the disk is full</b>"}
        self.call("backup/report", service_id=1, report=report, resign=True)
        self.wait_lines("#backups .badge, #backups .note", ["no service is active", report["problem"]])
        self.check_looks("backups")

    def test_delete_and_undo(self):
        b = self.browser
        self.put("undo/a", "old")
        self.go("key", key="undo/a")
        b.press("Delete")
        self.put("undo/a", "precious")
        b.press("Delete")
        b.wait_text("Another client has changed this key", "dialog")
        b.press("Cancel")
        b.wait_text("precious", "pre.value")
        self.confirm("Delete", "Delete")
        self.assertIsNone(self.stored("undo/a"))
        self.go("key", key="undo/a")  # this view has not seen the deletion
        b.press("Undo delete")
        self.wait_lines("#history .badge", ["created", "deleted", "changed", "created"])
        self.go("keys", prefix="undo/")
        self.wait_lines(NAMES, ["a"])
        self.call("kv/deleterange", key=b64("undo/a"))
        b.press("Undo delete")
        self.wait_equal(lambda: self.stored("undo/a"), b"precious")

    def test_a_flood_pauses_the_live_changes_but_not_the_list(self):
        self.put_all([f"flood/x/{i}" for i in range(2100)])
        self.go("keys", prefix="flood/")
        self.wait_lines(NAMES, ["x/ 2,100 keys"])
        self.call("kv/deleterange", key=b64("flood/"), range_end=b64("flood0"))
        self.browser.wait_text("too fast to follow")
        self.put("flood/after", "")
        self.wait_lines(NAMES, ["after"])

    def test_a_hidden_page_closes_its_streams_and_misses_nothing(self):
        self.go("keys", prefix="hidden/")
        self.browser.wait_text("No key begins")
        self.browser.minimize_window()
        try:
            e2e.wait_until(lambda: "\nholdfast_client_calls 1\n" in e2e.http_get(self.node.client_address, "/metrics")[1],
                           "the request for metrics is the only call", every_s=0.2)
            self.put("hidden/a", "")
        finally:
            self.browser.maximize_window()
        self.wait_lines("#changes a", ["hidden/a"])

    def test_copied_commands_run(self):
        b = self.browser
        key = "-c/../it's $(echo x) ä?&"
        self.put(key, "the value")
        environment = {"PATH": f"{e2e.BIN}:{os.environ['PATH']}"}
        for view, parameters, wanted in [("key", {"key": key}, "the value"), ("keys", {"prefix": "-c/"}, "$(echo x)"),
                                         ("overview", {}, ""), ("leases", {}, ""), ("sizes", {"prefix": "-c/", "separator": "$"}, ""),
                                         ("top", {"seconds": 60}, ""), ("clients", {}, "127.0.0.1"), ("events", {}, "leader"),
                                         ("node", {"name": "n1"}, ""), ("partitions", {}, ""), ("backups", {}, ""), ("users", {}, ""),
                                         ("members", {}, "n1")]:
            self.go(view, **parameters)
            b.press("Copy as command")
            for tool in "curl", "etcdctl", "holdfastctl":
                b.execute_script("arguments[0].click()", b.named(tool))
                lines = [line for line in b.texts("dialog pre") if "watch" not in line]
                self.assertTrue(lines or (tool != "curl" and f"{tool} has no equivalent" in b.texts("dialog")[0]))
                for line in lines:
                    self.assertTrue(line.startswith(tool), line)
                    code, out, err = e2e.run(["bash", "-c", line + (" --fail" if tool == "curl" else "")], env=environment)
                    self.assertIn(code, (0, 1) if line.endswith("doctor") else (0,), (line, err))  # 1: it has warnings
                    self.assertIn(wanted, out, line)
        b.devtools("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
        b.press("Copy: Members")
        self.wait_equal(lambda: b.execute_script("return navigator.clipboard.readText()"), lines[0])
        self.check_looks("commands")

    def test_leases_locks_and_elections(self):
        b = self.browser
        first, second = "7fffffffffffff01", "00694d8a1c22f0b3"
        self.go("leases")
        self.wait_lines("main :is(.card, .empty)", ["No leases, locks or elections."])
        for lease in first, second:
            self.call("lease/grant", ID=int(lease, 16), TTL=3000)
        self.wait_lines("main h2, #leases th a", ["Leases", second, first])
        self.call("lock/lock", name=b64("locks/backup"), lease=int(first, 16))
        self.put(f"locks/backup/{int(second, 16):x}", "", lease=int(second, 16))
        self.call("election/campaign", name=b64("scheduler"), lease=int(second, 16), value=b64("host-b"))
        self.wait_lines("#locks a, #elections a", ["locks/backup", first, second, "scheduler", "host-b"])
        e2e.wait_until(lambda: re.search(r"[34]\d min \d+ s of 50 min", self.lines("#locks")[0]), "the time runs")
        self.check_looks("leases")
        b.fill("Lease, name or key prefix", "sch\n")
        self.wait_lines("#leases th a", [second])
        b.press(first)
        self.wait_lines("#leases th a", [first])
        self.confirm(f"Revoke lease {first}", "Revoke")
        b.press("Leases")
        self.wait_lines("#locks a", ["locks/backup", second])

    def test_a_negative_lease_id_looks_as_in_holdfastctl(self):
        self.call("lease/grant", ID=-2, TTL=3600)
        self.addCleanup(self.call, "lease/revoke", ID=-2)
        self.go("leases", find="fffffffffffffffe")
        self.wait_lines("#leases th a", ["fffffffffffffffe"])

    def test_users_and_roles(self):
        b = self.browser
        name, shown = "<b>ä\u202e", r"<b>ä\xe2\x80\xae"
        self.go("users")
        b.wait_text("Authentication is off")
        b.press("Add user")
        self.type(name, Keys.TAB * 2, "secret", Keys.TAB, "secre", Keys.ENTER)
        b.wait_text("The passwords do not match.", "dialog")
        self.check_looks("add-user")
        b.fill("Confirm password", "secret\n")
        self.wait_lines("dialog, #users tbody th", [shown])
        b.press("Add role")
        self.type("app", Keys.ENTER)
        for right, extent, keys in [("read", "all keys", []), ("read and write", "keys with a prefix", ["a/"]),
                                    ("write", "one key", [r"b\xff"]), ("read", "a range of keys", ["c", "e"])]:
            b.press("Grant permission: app")
            self.choose("Permission", right)
            self.choose("For", extent)
            b.named("For").send_keys("".join(Keys.TAB + key for key in keys))
            self.submit("Grant")
        self.assertEqual(self.call("auth/role/get", role="app")["perm"], [
            {"key": b64("\0"), "range_end": b64("\0")}, {"permType": "READWRITE", "key": b64("a/"), "range_end": b64("a0")},
            {"permType": "WRITE", "key": b64(b"b\xff")}, {"key": b64("c"), "range_end": b64("e")}])
        self.confirm(f"Grant role: {shown}", "Grant")
        self.confirm('Revoke "read: all keys" from app', "Revoke")
        self.wait_lines(".chips span", ["app", "read and write: the prefix a/", r"write: the key b\xff", "read: from c up to e"])
        self.check_looks("users")
        self.confirm(f'Revoke "app" from {shown}', "Revoke")
        self.assertNotIn("roles", self.call("auth/user/get", name=name))
        self.confirm(f"Delete: user {shown}", "Delete")
        self.confirm("Delete: role app", "Delete")
        b.wait_text("No users or roles.")

    def test_sizes(self):
        """The folder many/ takes more than one answer."""
        b = self.browser
        self.put_all([f"du/many/{i:05}" for i in range(9000)] + ["du/<i>/a"])
        for _ in range(3):
            self.put("du/hot", "x" * (100 * 1024 - len("du/hot")))
        self.go("sizes", prefix="du/")
        self.wait_lines("#sizes tbody tr", ["hot 1 100 KiB 2 200 KiB 71 %", "many/ 9,000 123 KiB 0 0 B 29 %", "<i>/ 1 9 B 0 0 B 0 %"])
        self.check_looks("sizes")
        b.press("many/")
        self.wait_lines("#sizes tbody tr:last-child", ["8,950 more 8,950 122 KiB 0 0 B 99 %"])
        self.put("du/many/new", "")
        b.press("Count")
        b.wait_text("9,001", ".tiles")

    def test_keyboard_alone_while_the_list_changes(self):
        self.put("k/b", "")
        self.go("keys", prefix="k/")
        self.wait_lines(NAMES, ["b"])
        self.type(Keys.TAB * 9)
        self.put("k/a", "")
        self.wait_lines(NAMES, ["a", "b"])
        self.assertEqual(self.lines(":focus"), ["b"])
        self.type(Keys.ENTER)
        self.browser.wait_text("The value is empty.")
        self.type(Keys.TAB * 3, Keys.ENTER, "x", Keys.ESCAPE)
        self.browser.wait_text("The value is not saved", "dialog")
        self.type(Keys.TAB * 5, Keys.ENTER)
        self.wait_lines(":focus, pre.value", ["Edit", "x"])

    def test_the_accessibility_check_finds_faults(self):
        self.browser.get("data:text/html," + urllib.parse.quote("""
            <h1>a</h1><h3 style="color: #999; width: 200vw" onclick="1">pale</h3><input style="border: 1px solid #eee">
            <svg><svg width="20"><text y="20">a long label</text></svg></svg><dd style="width: 9px">figure</dd>
            <div style="display: flex; flex-direction: column-reverse"><button style="outline: none">low</button><button>high</button>"""))
        found = "\n".join(accessibility.problems(self.browser))
        for text in ("a textbox has no name", '"pale" has 2.8', "the border of <input>", "no language", "no title", "sideways",
                     "skip a level", "takes only clicks", '"low" does not show the focus', '"high", against the order',
                     '"a long label" is cut off', '"figure" overflows'):
            self.assertIn(text, found)


class Expiry(ConsoleTest):
    """Each test has its own node, because a test cannot remove the leases of keys with a TTL."""

    def setUp(self):
        super().setUp()
        self.new_cluster(1).start()
        self.load()
        self.addCleanup(self.browser.get, "about:blank")

    def put_for(self, key, value, ttl_s):
        answer = web.ask(self.node.client_address, "PUT", f"/kv/{key}?ttl={ttl_s}", value)
        self.assertEqual(answer.status, 200, answer)
        return answer.json["revision"]

    def lease_of(self, key):
        return self.call("kv/range", key=b64(key))["kvs"][0].get("lease")

    def time_left(self):
        return [line.removeprefix("Time left ") for line in self.lines("#value .facts div") if line.startswith("Time left")]

    def test_the_time_runs_and_the_lease_cannot_be_revoked(self):
        b = self.browser
        self.put_for("session", "Amara", 3000)
        self.go("key", key="session")
        first = e2e.wait_until(self.time_left, "the page shows the time")
        self.assertRegex(first[0], r"^(50|[34]\d) min")
        e2e.wait_until(lambda: self.time_left() != first, "the time runs")
        self.check_looks("expiring-key")
        b.press(f"{int(self.lease_of('session')):x}")
        b.wait_text("shared by keys with a TTL", "#leases")
        self.assertEqual(b.texts("#leases button"), [])
        self.check_looks("shared-lease")
        self.go("key", key="session")
        e2e.wait_until(self.time_left, "the page shows the time")
        self.put("session", "permanent")
        self.wait_equal(lambda: (self.lines("pre.value"), self.time_left()), (["permanent"], []))

    def test_an_edit_and_a_restore_keep_the_end(self):
        b = self.browser
        revision = self.put_for("session", "first", 3000)
        lease = self.lease_of("session")
        self.go("key", key="session")
        b.press("Edit")
        b.fill("Value", "mine")
        b.press("Save")
        self.wait_lines("dialog, pre.value", ["mine"])
        self.assertEqual(self.lease_of("session"), lease)
        self.confirm(f"Restore revision {revision}", "Restore")
        self.assertEqual((self.stored("session"), self.lease_of("session")), (b"first", lease))

    def test_the_page_says_when_a_key_returns_without_its_ttl(self):
        b = self.browser
        revision = self.put_for("session", "first", 3000)
        self.go("key", key="session")
        b.press("Edit")
        self.put_for("session", "last", 1)
        e2e.wait_until(lambda: self.stored("session") is None, "the key expires")
        b.press("Save")
        b.wait_text("This key has expired or was deleted.", "dialog")
        b.wait_text("the key does not expire", "dialog")
        b.press("Cancel")
        b.named("Undo delete of session")  # the page learns of the expiry a moment after the test
        b.press(f"Restore revision {revision}")
        b.wait_text("The restored key does not expire.", "dialog")
        b.press("Cancel")
        self.assertIsNone(self.stored("session"))
        b.press("Undo delete of session")
        b.wait_text("Restored session. It no longer expires.", "body")
        self.assertEqual((self.stored("session"), self.lease_of("session")), (b"last", None))


class WrongClock(ConsoleTest):
    def test_undo_refuses_a_time_near_a_jump(self):
        cluster = self.new_cluster(1)
        machine = odd_machine.Machine(self.node)
        cluster.start()
        marks = []
        for error_s in (0, 3600, 0):
            machine.add(wall_s=error_s - machine.values["wall_s"])
            e2e.wait_until(lambda: abs(int(self.call("cluster/times")["now_ms"]) / 1000 - time.time() - error_s) < 600, "the clock is read")
            revision = self.put("a/key", str(error_s))
            marks += e2e.wait_until(lambda: self.call("cluster/times", after_revision=revision - 1).get("marks"), "the revision has a time")
        b = self.browser
        self.load()
        self.go("keys", prefix="a/")
        b.press("Undo folder")
        b.fill("Time or revision", b.execute_script("return new Date(arguments[0] - 1).toISOString()", marks[2]["time_ms"]))
        b.press("Plan")
        b.wait_text(f"clock has jumped. Nearest: revision {marks[0]['revision']} of", "dialog")
        b.wait_text(f"and revision {marks[2]['revision']} of", "dialog")
        b.get("about:blank")


if __name__ == "__main__":
    e2e.main()
