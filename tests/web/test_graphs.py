#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The console's graphs show what happened before the page was opened."""
import itertools
import re

from console import ConsoleTest
from selenium.webdriver import ActionChains, Keys

from harness import cluster as e2e, conditions, odd_machine, users


HOUR_S = 3600
UNITS_MS = {"µs": 0.001, "ms": 1, "s": 1000}

# The highest point of a line, as an offset from the center of its graph.
PEAK = """const line = document.querySelector(arguments[0]), graph = line.ownerSVGElement;
    graph.scrollIntoView({block: "center"});
    const [x] = [...line.getAttribute("d").matchAll(/([\\d.]+) ([\\d.]+)/g)].map(pair => pair.slice(1)).sort((a, b) => a[1] - b[1])[0];
    return [graph, Math.round(graph.getBoundingClientRect().width * (x / graph.viewBox.baseVal.width - 0.5))];"""


class Graphs(ConsoleTest):
    def points(self):
        return self.call("cluster/history", seconds=1800).get("points", [])

    def wait_recorded(self, what, holds, meanwhile):
        def recorded():
            meanwhile()
            return any(map(holds, self.points()))

        e2e.wait_until(recorded, f"{self.node.name} has recorded {what}", every_s=0.1)

    def legend(self, graph):
        return dict(zip(self.lines(f"#{graph} .legend dt"), self.lines(f"#{graph} .legend dd")))

    def wait_slow_fsync(self, name, line):
        """Points at the peak of the node's line, which moves to the left as time passes. A step may be only one pixel wide."""
        nudges = itertools.cycle((0, -1, 1))

        def shown():
            graph, offset = self.browser.execute_script(PEAK, f"#fsync path.series-{line}")
            ActionChains(self.browser).move_to_element_with_offset(graph, offset + next(nudges), 0).pause(0.2).perform()
            self.assertRegex(self.lines("#fsync .axis")[0], r"^(\w+ )?\d\d:\d\d:\d\d – ")
            self.assertRegex(self.legend("fsync")[name], r"\d")
            value, unit = self.legend("fsync")[name].split()
            return float(value.replace(",", "")) * UNITS_MS[unit] >= conditions.SLOW_SYNC_MS / 2

        e2e.wait_until(shown, "the graph shows the slow fsync under the pointer")

    def test_a_slow_disk_and_a_leader_crash_are_found_afterwards(self):
        b = self.browser
        cluster = self.new_cluster(3, election_timeout_ms=1000, heartbeat_ms=100)
        machines = {node: odd_machine.Machine(node) for node in cluster}
        cluster.start()
        slow = self.node = next(node for node in cluster if node is not cluster.leader())
        self.wait_recorded("the first leader", lambda point: "writes" in point, lambda: self.put("k", "v"))

        machines[slow].add(sync_ms=conditions.SLOW_SYNC_MS)
        slow_id = self.call("cluster")["header"]["member_id"]
        self.wait_recorded("its slow disk", lambda point: point.get("degraded_id") == slow_id and "fsync_p99_us" in point,
                           lambda: conditions.put(cluster.leader()))
        machines[slow].add(sync_ms=-conditions.SLOW_SYNC_MS)

        crashed = e2e.wait_until(lambda: cluster.leader() is not slow and cluster.leader(), "a healthy node leads")
        crashed.kill9()

        def recorded_successor():
            """If the degraded node wins, it hands over at once, and a sample has only the later of the two."""
            leader = cluster.leader()
            winners = [point["leader_id"] for point in self.points() if "leader_id" in point]
            return winners[-1:] == [str(leader.client.status().header.member_id)] and leader

        successor = e2e.wait_until(recorded_successor, "the election is recorded", every_s=0.1)
        crashed.start()

        self.load()
        b.wait_text(f"{slow.name} degraded: slow disk", "#marks")
        b.wait_text(f"{successor.name} elected leader", "#marks")
        graphs = len(b.texts(".chart"))
        self.assertEqual(graphs, 10)
        for mark in "path.election", "rect.degraded":
            self.assertEqual(len(b.texts(f".chart:has({mark})")), graphs)
        self.assertEqual(b.texts("path.election ~ rect.degraded"), [], "no band is painted over a line")
        self.wait_equal(lambda: sorted(self.legend("fsync")), ["n1", "n2", "n3"])
        line = list(self.legend("fsync")).index(slow.name)
        self.wait_slow_fsync(slow.name, line)
        self.check_looks("history")

        for machine in machines.values():
            machine.add(steady_s=8 * HOUR_S)
        self.wait_equal(lambda: all(re.match(r"8 h", text) for text in self.lines("td[data-title=Uptime]")), True)
        self.wait_equal(lambda: b.execute_script("return document.querySelector('#requests .series-0').getBBox().x > 180"), True)
        b.press("24 h")
        self.wait_equal(lambda: b.execute_script("return document.querySelector('#fsync rect.degraded')?.getBBox().x < 10"), True)
        self.wait_slow_fsync(slow.name, line)

        self.go("node", name=slow.name)
        self.wait_lines("#fsync .legend dt", [slow.name])
        self.wait_lines("#history [aria-pressed=true]", ["24 h"])
        ActionChains(b).move_to_element(b.find_element("css selector", "h1")).perform()

        def oldest_mark_by_keyboard():
            b.find_element("css selector", "#fsync .chart").send_keys(Keys.HOME)
            for _ in range(10):
                ActionChains(b).pause(0.1).perform()
                if "degraded: slow disk" in self.lines("#fsync .happened")[0]:
                    return True
                ActionChains(b).send_keys(Keys.ARROW_RIGHT).perform()
            return False

        e2e.wait_until(oldest_mark_by_keyboard, "the arrow keys reach the mark")

    def test_a_user_sees_the_history_without_quorum(self):
        """Reading the user's roles would need a leader."""
        b = self.browser
        cluster = self.new_cluster(3, extra="auth = { bcrypt_cost = 4; };").start()
        self.node = cluster["n3"]
        self.put("k", "v")
        with users.User(self.node.client_address) as root:
            root.add("app")
            root.enable()
        self.load()
        b.fill("User", "app")
        b.fill("Password", users.password("app") + "\n")
        self.wait_equal(lambda: sorted(self.legend("memory")), ["n1", "n2", "n3"])
        style = "return [...document.querySelectorAll('#memory dt')].find(name => name.textContent === 'n3').className"
        own_style = b.execute_script(style)
        for name in "n1", "n2":
            cluster[name].kill9()
        b.wait_text("no leader", "body")
        self.go("overview")
        self.wait_lines("#memory .legend dt", ["n3"])
        self.assertEqual(b.execute_script(style), own_style)
        b.wait_text("No data from n1", "#history")
        self.wait_equal(lambda: "Keys 1 " in self.lines(".tiles")[0], True)


if __name__ == "__main__":
    e2e.main()
