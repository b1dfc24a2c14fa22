# SPDX-License-Identifier: Apache-2.0
"""Kubernetes moves from etcd to holdfast and back, by the commands of docs/kubernetes.md. Its controllers go on without a restart."""
import json
import os
import pathlib
import shutil
import unittest

from harness import cluster as e2e, document, isolation
from control_plane import LIMIT_S, ControlPlane, must

PAGE = os.path.join(e2e.ROOT, "docs", "kubernetes.md")
NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "worker"}, "status": {"capacity": {"pods": "100"}}}
# The node has no kubelet, so the pods must tolerate that it is not ready.
DEPLOYMENT = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {
    "selector": {"matchLabels": {"app": "web"}},
    "template": {"metadata": {"labels": {"app": "web"}},
                 "spec": {"containers": [{"name": "web", "image": "web"}], "tolerations": [{"operator": "Exists"}]}}}}


@isolation.required
class Move(unittest.TestCase):
    def setUp(self):
        self.plane = ControlPlane()
        self.addCleanup(self.plane.close)
        self.first = self.plane.hosts[0]

    def shell(self, host, lines):
        (_, preamble), = document.shell_blocks(PAGE, "Prerequisites")
        return must("bash", "-ec", host.local("\n".join(["trap 'jobs -p | xargs -r kill' EXIT", *preamble, *lines])))

    def follow(self, blocks):
        """What the commands have printed."""
        printed = ""
        for names, lines in blocks:
            for host in self.plane.hosts:
                if host.name in names:
                    printed += self.shell(host, lines)
                    host.run_pods()
        print(printed)
        return printed

    def scale(self, replicas, store):
        """Only the controller manager makes pods, and only the scheduler gives them a node. Returns the ids of the pods."""
        def scheduled():
            pods = {pod["metadata"]["uid"] for pod in self.plane.get("pods")["items"] if "nodeName" in pod["spec"]}
            return len(pods) == replicas and pods
        self.plane.wait_ready()
        for host in self.plane.hosts:
            self.assertEqual(os.path.basename(os.readlink(f"/proc/{host.pods['etcd'].pid}/exe")), store)
        must(*self.plane.kubectl("scale", "deployment/web", f"--replicas={replicas}"))
        return e2e.wait_until(scheduled, f"{replicas} pods are scheduled on {store}", LIMIT_S, 1)

    def test_to_holdfast_and_back(self):
        self.plane.start()
        for item in NODE, DEPLOYMENT:
            must(*self.plane.kubectl("create", "-f", "-"), input_text=json.dumps(item))
        before = self.scale(2, "etcd")
        controllers = {pod: self.first.pods[pod] for pod in ("kube-controller-manager", "kube-scheduler")}

        self.assertIn("\nno differences\n", self.follow(document.shell_blocks(PAGE, "Migrating a running cluster")))
        moved = self.scale(5, "holdfastd")
        self.assertLess(before, moved)
        self.follow(document.shell_blocks(PAGE, "Backups"))

        stop, export, *rest = document.shell_blocks(PAGE, "Rollback to etcd")
        self.assertIn("\nno differences\n", self.follow([stop, export]))
        for host in self.plane.hosts[1:]:
            shutil.copy(self.first.root / "var/lib/etcd-back.db", host.root / "var/lib")
        self.follow(rest)
        self.assertLess(moved, self.scale(8, "etcd"))

        for pod, process in controllers.items():
            self.assertIs(self.first.pods[pod], process)
            self.assertIsNone(process.poll(), f"{pod} has ended")

    def test_the_settings_of_an_external_store(self):
        cluster = e2e.Cluster(1, extra=self.first.local(pathlib.Path(PAGE).read_text().partition("```conf\n")[2].partition("```")[0]))
        self.addCleanup(cluster.close)
        self.plane.ports["cp1:2379"] = cluster["n1"].client_port
        self.first.run_kubeadm([])
        cluster["n1"].start()
        self.first.start("kube-apiserver")
        del self.plane.hosts[1:]
        self.plane.wait_ready()
        read = "holdfastctl -e 127.0.0.1:2379 get /registry/namespaces/kube-system --keys-only "
        self.assertIn("kube-system", self.shell(self.first, [read + "$tls"]))
        for without_certificate in "", "--cacert pki/etcd/ca.crt":
            self.assertEqual(self.shell(self.first, [read + without_certificate + " || echo refused"]), "refused\n")


if __name__ == "__main__":
    os.environ.update(PATH=os.pathsep.join([e2e.BIN, os.environ["PROGRAMS"], os.environ["PATH"]]), no_proxy="*")
    e2e.main()
