# SPDX-License-Identifier: Apache-2.0
"""The chart with its default values keeps its quorum in upgrades, rollbacks, restarts and drains, under load through the Service."""
import chart
import kube


class Rollouts(kube.TestCase):
    def test_a_rolling_upgrade_fails_no_request(self):
        self.create_namespace("upgrade")
        release = chart.Release().install()
        loaded, = (name for name in kube.run("ctr", "images", "list", "-q").split() if name.endswith("/" + kube.IMAGE))
        kube.run("ctr", "images", "tag", "--force", loaded, loaded + "-next")
        with release.traffic() as traffic:
            release.upgrade(f"image.tag={chart.VERSION}-next")
            release.wait_for_rollout()
        self.assertEqual([pod["spec"]["containers"][0]["image"] for pod in release.pods()], [kube.IMAGE + "-next"] * 3)
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))

    def test_no_rollout_or_drain_stops_a_pod_while_another_is_down(self):
        self.create_namespace("guard")
        release = chart.Release().install()
        credentials = kube.get("secrets", "-l", "app.kubernetes.io/instance=holdfast")
        with release.traffic() as traffic:
            kube.kubectl("cordon", "node")
            try:
                release.delete_pods("holdfast-0")
                others = kube.wait_until(lambda: len(release.uids()) == 3 and release.uids()[1:], "holdfast-0 is pending")
                for change in (lambda: release.upgrade("config.compaction.keep_s=600"),
                               lambda: kube.kubectl("rollout", "restart", "statefulset/holdfast"),
                               lambda: kube.helm("rollback", "holdfast", "1", "--force-conflicts")):
                    change()
                    release.wait_for_controller()
                    self.assertEqual([pod["metadata"]["uid"] for pod in release.pods() if kube.is_ready(pod)], others)
                self.assertIn("could cost holdfast its quorum", kube.kubectl("events"))
                self.assertIn("disruption budget", release.evict(2, check=False))
                self.assertIn("holdfast-0 is not ready", release.upgrade("installQuorumGuard=false", "podLabels.a=b", check=False))
            finally:
                kube.kubectl("uncordon", "node")
            release.wait_for_rollout()
            self.assertFalse(set(others) & set(release.uids()))

            # A drain is under way when a rollout begins, and each eviction follows as soon as the budget allows it.
            kube.wait_until(lambda: kube.get("statefulset", "holdfast")["status"]["availableReplicas"] == 3, "all are available")
            release.evict(0)
            kube.kubectl("rollout", "restart", "statefulset/holdfast")
            release.wait_for_controller()
            self.assertTrue(all(kube.is_ready(pod) for pod in release.pods()[-2:]))
            release.wait_for_rollout()
            for pod in range(3):
                kube.wait_until(lambda: release.evict(pod), f"holdfast-{pod} is evicted")
            release.wait_for_voters(3)
        self.assertEqual((traffic.failures, release.restarts()), ([], 0))
        self.assertEqual(kube.get("secrets", "-l", "app.kubernetes.io/instance=holdfast"), credentials)

    def test_a_rollback_replaces_a_broken_pod_but_does_not_scale_in_carelessly(self):
        self.create_namespace("rollback")
        release = chart.Release().install(replicas=1)
        release.upgrade("replicas=3")
        release.wait_for_rollout()
        release.wait_for_voters(3)
        with release.traffic() as traffic:
            release.upgrade("image.tag=missing", "image.pullPolicy=Never")
            kube.wait_until(lambda: "ErrImageNeverPull" in kube.kubectl("get", "pod", "holdfast-2"), "holdfast-2 is broken")
            configuration = kube.get("configmap", "holdfast")["data"]
            self.assertIn("keep at least 3", kube.helm("rollback", "holdfast", "1", check=False))
            self.assertEqual(kube.get("configmap", "holdfast")["data"], configuration)
            kube.helm("rollback", "holdfast", "2")
            release.wait_for_voters(3)
        self.assertEqual(traffic.failures, [])


if __name__ == "__main__":
    kube.main()
