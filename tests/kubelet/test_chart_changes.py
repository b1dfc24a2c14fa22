# SPDX-License-Identifier: Apache-2.0
"""The chart with its default values: installation, the console and scaling, under load through the Service."""
import pathlib
import re
import ssl
import subprocess
import tempfile
import urllib.request

import chart
import kube


class Changes(kube.TestCase):
    def test_the_first_commands_and_the_console(self):
        self.create_namespace("install")
        self.assertIn("the cluster survives 1 failure", chart.run_example("install"))
        release = chart.Release()
        release.wait_for_voters(3)
        self.assertRegex(release.ctl("doctor"), "^OK")
        self.assertEqual(kube.get("pdb", "holdfast")["status"]["disruptionsAllowed"], 1)
        files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        *commands, forward, get = re.findall(r"(?m)^  (\S.*)$", kube.helm("get", "notes", "holdfast"))
        kube.run("sh", "-ec", "\n".join([f"cd {files}", *commands]))
        password = (files / "root-password").read_text()
        context = ssl.create_default_context(cafile=files / "ca.crt")

        with kube.e2e.start_process(forward.replace(" 2379", " :2379").split(), stdout=subprocess.PIPE, text=True) as tunnel:
            try:
                origin = "https://localhost:" + re.search(r"127\.0\.0\.1:(\d+)", tunnel.stdout.readline()).group(1)
                self.assertIn("hello", kube.run("sh", "-ec", f"cd {files}\n" + get.replace("https://localhost:2379", origin)))
                browser = {"Origin": origin, "Sec-Fetch-Site": "same-origin", "Sec-Fetch-Mode": "cors", "User-Agent": "Mozilla/5.0",
                           **release.traffic().headers}
                for path, body, expected in (("/ui", None, "<!doctype html>"), ("/kv/greeting", None, "hello"),
                                             ("/v3/cluster/member/list", b"{}", "holdfast-2")):
                    request = urllib.request.Request(origin + path, body, browser)
                    with urllib.request.urlopen(request, timeout=30, context=context) as response:
                        self.assertIn(expected, response.read().decode().lower())
            finally:
                tunnel.kill()

        for scheme in "http", "https":
            answer = kube.run("curl", "-sS", "--cacert", f"{files}/ca.crt", f"{scheme}://{release.host}:2379/kv/greeting", check=False)
            self.assertNotIn("hello", answer)
        self.assertIn("user name is empty", answer)
        self.assertIn("etcd_server_has_leader 1", kube.e2e.http_get(f"{release.addresses()[0]}:2381", "/metrics")[1])

        kube.helm("uninstall", "holdfast", "--wait")
        kube.wait_until(lambda: not release.pods(), "the pods are gone")
        self.assertEqual(release.install().ctl("get", "greeting", "--value-only").strip(), "hello")
        self.assertEqual((release.generated("root", "password"), release.generated("tls", "ca.crt")),
                         (password, (files / "ca.crt").read_text()))

    def test_three_replicas_become_five_and_three_again(self):
        self.create_namespace("scale")
        release = chart.Release().install()
        first_pods = release.uids()
        with release.traffic() as traffic:
            release.upgrade("replicas=5")
            release.wait_for_voters(5)
            self.assertIn("survives 2 failures", release.ctl("status"))
            for pod in 3, 4:  # a lookup before a pod's name exists would hide it from the other new pod for 30 s
                self.assertNotRegex(release.log(pod), "peer unreachable .*Domain name not found")
            self.assertIn("could lose quorum", release.upgrade("replicas=1", check=False))
            self.assertIn("change replicas separately", release.upgrade("replicas=3", "config.log.level=debug", check=False))
            release.ctl("cluster", "move-leader", "holdfast-4")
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
        with release.traffic() as traffic:
            release.upgrade("replicas=4")
            kube.wait_until(lambda: len(release.status()["members"]) == 4, "holdfast-4 is removed")
            kube.kubectl("scale", "statefulset", "holdfast", "--replicas=5")
            release.wait_for_voters(5)
            release.upgrade("replicas=6")  # kubectl now owns that field
            kube.wait_until(lambda: len(release.status()["members"]) == 6, "holdfast-5 has joined")
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))

    def test_one_replica_becomes_three_under_the_ids_that_openshift_assigns(self):
        self.create_namespace("single")
        ids = {"runAsUser": 1000680000, "runAsGroup": 0, "fsGroup": 1000680000}
        release = chart.Release().install({"podSecurityContext": ids}, replicas=1)
        kube.helm("test", "holdfast")
        with release.traffic():
            release.upgrade("replicas=3")
            release.wait_for_rollout()
            release.wait_for_voters(3)


if __name__ == "__main__":
    kube.main()
