# SPDX-License-Identifier: Apache-2.0
"""The chart heals lost pods and volumes by itself, under load through the Service, and its probes leave a slow catch-up alone."""
import calendar
import os
import time

import chart
import kube

MIB = 1 << 20


class Failures(kube.TestCase):
    def test_a_pod_without_its_volume_rejoins(self):
        self.create_namespace("volume")
        release = chart.Release().install()
        cluster_id, before = release.cluster_id(), release.status()
        with release.traffic() as traffic:
            for pod in 2, 0:
                release.lose_volume(pod)
                release.wait_for_voters(3)
                self.assertIn("joining the cluster", release.log(pod))
        after = release.status()
        self.assertEqual(release.cluster_id(), cluster_id)
        kept = {m["id"] for m in before["members"]} & {m["id"] for m in after["members"]}
        self.assertEqual((len(kept), traffic.failures, release.restarts()), (1, [], 0))

    def test_an_empty_pod_0_founds_no_cluster_while_the_others_are_gone(self):
        self.create_namespace("founder")
        release = chart.Release().install()
        cluster_id = release.cluster_id()
        with release.traffic():
            kube.kubectl("scale", "statefulset", "holdfast", "--replicas=1")
            kube.wait_until(lambda: len(release.pods()) == 1, "the others are gone")
            release.lose_volume(0)
            kube.wait_until(lambda: "named=1 expect=3" in release.log(0), "pod 0 finds only itself")
            kube.wait_until(lambda: age_s(release.pods()[0]) > 20, "pod 0 has had the time to bootstrap")
            self.assertNotIn("creating the cluster", release.log(0))
            kube.kubectl("scale", "statefulset", "holdfast", "--replicas=3")
            release.wait_for_voters(3)
        self.assertEqual(release.cluster_id(), cluster_id)

    def test_all_pods_return_at_other_addresses(self):
        self.create_namespace("addresses")
        release = chart.Release().install()
        with release.traffic() as traffic:
            for stop in release.delete_pods, lambda: kill_pods(release):
                before = release.addresses()
                stop()
                release.wait_for_voters(3)
                self.assertFalse(set(before) & set(release.addresses()))
                traffic.wait_for_progress()

    def test_no_probe_kills_a_pod_that_receives_a_snapshot(self):
        """The transfer takes longer than the liveness probe tolerates failures. With partitions, that probe once failed."""
        self.create_namespace("snapshot")
        partitions = [{"name": "a", "to": "m"}, {"name": "b", "from": "m"}]
        release = chart.Release().install({"config": {"partitions": partitions, "raft": {
            "log_keep_bytes": 8 * MIB, "snapshot_bytes_per_second": 4 * MIB}}})
        probe = release.pods()[0]["spec"]["containers"][0]["livenessProbe"]
        traffic = release.traffic()
        with traffic.client() as client:
            for i in range(512):
                client.put(f"large/{i}", os.urandom(MIB), timeout_s=60)
        with traffic:
            release.lose_volume(0)
            kube.wait_until(lambda: "phase=snapshot" in release.log(0), "the snapshot transfer has begun")
            began_s = time.monotonic()
            kube.wait_until(lambda: kube.is_ready(release.pods()[0]), "pod 0 has caught up", 2 * kube.LIMIT_S)
            took_s = time.monotonic() - began_s
        self.assertGreater(took_s, probe["periodSeconds"] * (probe["failureThreshold"] + 1))
        self.assertNotIn("Liveness probe failed", kube.kubectl("events"))
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))

    def test_the_manual_recovers_from_the_loss_of_two_volumes(self):
        self.create_namespace("recover")
        release = chart.Release().install()
        release.ctl("put", "kept", "yes", pod=1)
        chart.run_example("stop")
        kube.apply(chart.example_values("recover"))
        kube.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/recover", "--timeout=2m")
        kube.kubectl("delete", "pod", "recover")
        kube.kubectl("scale", "statefulset", "holdfast", "--replicas=3")
        release.wait_for_voters(3)
        self.assertEqual(release.ctl("get", "kept", "--value-only").strip(), "yes")
        kube.wait_until(lambda: all(m["peer"].startswith(m["name"] + ".") for m in release.status()["members"]), "members have their names")


def age_s(pod):
    started = pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
    return time.time() - calendar.timegm(time.strptime(started, "%Y-%m-%dT%H:%M:%SZ"))


def kill_pods(release):
    """Crashes all nodes at once, and then replaces their pods."""
    for pod in release.pods():
        container = pod["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
        kube.run("ctr", "tasks", "kill", "--signal", "SIGKILL", container)
    release.delete_pods()


if __name__ == "__main__":
    kube.main()
