# SPDX-License-Identifier: Apache-2.0
"""The chart with its default values: installation, the console, a rolling upgrade and scaling, under load through the Service."""
import re
import subprocess
import urllib.request

import chart
import kube
from traffic import Traffic


class Changes(kube.TestCase):
    def test_the_first_commands_and_the_console(self):
        self.create_namespace("install")
        self.assertIn("the cluster survives 1 failure", chart.run_example("install"))
        release = chart.Release()
        release.wait_for_voters(3)
        self.assertRegex(release.ctl("doctor"), "^OK")
        self.assertEqual(kube.get("pdb", "holdfast")["status"]["disruptionsAllowed"], 1)
        *commands, forward = re.findall(r"(?m)^  (kubectl .*)$", kube.helm("get", "notes", "holdfast"))
        for command in commands:
            kube.run(*command.split())

        with kube.e2e.start_process(forward.replace(" 2379", " :2379").split(), stdout=subprocess.PIPE, text=True) as tunnel:
            try:
                origin = "http://localhost:" + re.search(r"127\.0\.0\.1:(\d+)", tunnel.stdout.readline()).group(1)
                browser = {"Origin": origin, "Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors", "User-Agent": "Mozilla/5.0"}
                for path, body, expected in (("/ui", None, "<!doctype html>"), ("/kv/greeting", None, "hello"),
                                             ("/v3/cluster/member/list", b"{}", "holdfast-2")):
                    with urllib.request.urlopen(urllib.request.Request(origin + path, body, browser), timeout=30) as response:
                        self.assertIn(expected, response.read().decode().lower())
            finally:
                tunnel.kill()

        kube.helm("uninstall", "holdfast", "--wait")
        kube.wait_until(lambda: not release.pods(), "the pods are gone")
        self.assertEqual(release.install().ctl("get", "greeting", "--value-only").strip(), "hello")

    def test_a_rolling_upgrade_fails_no_request(self):
        self.create_namespace("upgrade")
        release = chart.Release().install()
        loaded, = (name for name in kube.run("ctr", "images", "list", "-q").split() if name.endswith("/" + kube.IMAGE))
        kube.run("ctr", "images", "tag", "--force", loaded, loaded + "-next")
        with Traffic(release.host) as traffic:
            release.upgrade(f"image.tag={chart.VERSION}-next")
            release.wait_for_rollout()
        self.assertEqual([pod["spec"]["containers"][0]["image"] for pod in release.pods()], [kube.IMAGE + "-next"] * 3)
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))

    def test_three_replicas_become_five_and_three_again(self):
        self.create_namespace("scale")
        release = chart.Release().install()
        first_pods = release.uids()
        with Traffic(release.host) as traffic:
            release.upgrade("replicas=5")
            release.wait_for_voters(5)
            self.assertIn("survives 2 failures", release.ctl("status"))
            for pod in 3, 4:  # a lookup before a pod's name exists would hide it from the other new pod for 30 s
                self.assertNotRegex(release.log(pod), "peer unreachable .*Domain name not found")
            self.assertIn("could lose quorum", release.upgrade("replicas=1", check=False))
            self.assertIn("change replicas separately", release.upgrade("replicas=3", "config.log.level=debug", check=False))
            leaver, = (m for m in release.status()["members"] if m["name"] == "holdfast-4")
            kube.run("etcdctl", "--endpoints", ",".join(f"{address}:2379" for address in release.addresses()), "move-leader", leaver["id"])
            release.upgrade("replicas=3")
            release.wait_for_voters(3)
            self.assertEqual(release.uids(), first_pods)
            self.assertRegex(release.ctl("doctor"), "^OK")
            release.delete_pods("holdfast-1")  # with five voters, this would lose quorum
            release.wait_for_voters(3)
            kube.kubectl("scale", "statefulset", "holdfast", "--replicas=5")  # on the volumes of the removed members
            release.wait_for_voters(5)
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))

    def test_a_scale_in_with_partitions_or_a_missing_pod(self):
        self.create_namespace("careful")
        partitions = [{"name": "a", "to": "m", "replicas": 3}, {"name": "b", "from": "m", "replicas": 3}]
        release = chart.Release().install({"config": {"partitions": partitions}}, replicas=5)
        self.assertIn("remove at most 1 at a time", release.upgrade("replicas=3", check=False))
        kube.kubectl("cordon", "node")
        try:
            release.delete_pods("holdfast-1")
            self.assertIn("holdfast-1 is not ready", release.upgrade("replicas=4", check=False))
        finally:
            kube.kubectl("uncordon", "node")
        release.wait_for_voters(5)
        with Traffic(release.host) as traffic:
            release.upgrade("replicas=4")
            kube.wait_until(lambda: len(release.status()["members"]) == 4, "holdfast-4 is removed")
            kube.kubectl("scale", "statefulset", "holdfast", "--replicas=5")
            release.wait_for_voters(5)
            release.upgrade("replicas=6")  # kubectl now owns that field
            kube.wait_until(lambda: len(release.status()["members"]) == 6, "holdfast-5 has joined")
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))

    def test_one_replica_becomes_three(self):
        self.create_namespace("single")
        release = chart.Release().install(replicas=1)
        with Traffic(release.host):
            release.upgrade("replicas=3")
            release.wait_for_rollout()
            release.wait_for_voters(3)


if __name__ == "__main__":
    kube.main()
