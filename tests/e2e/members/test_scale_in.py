# SPDX-License-Identifier: Apache-2.0
"""With voters = "auto", five voters shrink to three when two leave DNS, as the pods of a StatefulSet do, but not when they only crash."""
import json
import pathlib
import unittest

from harness import cluster as e2e, machines, netns

CONFIG = f'''cluster = "prod"; discovery_dns = "{netns.POOL}"; expect = 5; insecure = true;
raft = {{ election_timeout_ms = 500; heartbeat_ms = 50; }};
membership = {{ voters = "auto"; heal_after_s = 2; remove_after_s = 3; }};
partitions = ({{ name = "a"; to = "m"; }}, {{ name = "b"; from = "m"; }});
'''


@unittest.skipIf(netns.why_not(), netns.why_not())
class ScaleIn(unittest.TestCase):
    def setUp(self):
        self.site = machines.Site("abcde")
        self.addCleanup(self.site.close)
        self.name_in_dns("abcde")
        for machine in self.site:
            pathlib.Path(machine.config_path).write_text(CONFIG)
        self.site.start()

    def name_in_dns(self, names):
        self.site.network.pool = list(names)
        self.site.network.names_follow()

    def ctl(self, *words):
        return self.site["a"].must("holdfastctl", *words)

    def wait_for_voters(self, names):
        def members():
            return sorted((m["name"], m["role"] != "standby") for m in json.loads(self.ctl("cluster", "status", "-o", "json"))["members"])

        e2e.wait_until(lambda: members() == [(name, True) for name in names], f"the members are the voters {names}", every_s=0.2)
        e2e.wait_until(lambda: e2e.http_get(self.site["a"].client_address, "/readyz/settled")[0] == 200, "all groups have followed")

    def test_five_voters_become_three_and_five_again(self):
        self.wait_for_voters("abcde")
        for name in "de":
            self.site[name].kill9()
        e2e.wait_until(lambda: "remains a voter, because no healthy" in self.ctl("cluster", "status"), "the crashed voters are due")
        self.assertFalse(any("shrink from" in machine.log_text() for machine in self.site))

        self.name_in_dns("abc")
        self.wait_for_voters("abc")
        self.site["c"].kill9()
        for key in "a", "z":
            e2e.wait_until(lambda: self.ctl("put", key, "two of three"), f"{key} is written")

        self.name_in_dns("abcde")
        for name in "cde":
            self.site[name].start()
        self.wait_for_voters("abcde")
        value = e2e.wait_until(lambda: self.site["e"].must("holdfastctl", "get", "z", "--value-only"), "the new member serves")
        self.assertEqual(value.strip(), "two of three")
        self.site.check_logs()


if __name__ == "__main__":
    e2e.main()
