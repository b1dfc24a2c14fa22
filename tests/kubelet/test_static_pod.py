# SPDX-License-Identifier: Apache-2.0
"""The cluster's own store is the release image in kubeadm's etcd static pod, with the patch from docs/kubernetes.md."""
import os
import pathlib
import re
import signal
import tempfile

import yaml

import kube

POD = "etcd-node"
PROBE_PATHS = {"Startup": "/readyz", "Liveness": "/livez", "Readiness": "/readyz"}


def pod():
    return kube.get("-n", "kube-system", "pod", POD)


def wait_until_ready(restarts):
    kube.wait_until(lambda: kube.is_ready(found := pod()) and kube.restarts(found) >= restarts, "the static pod is ready")


def server_pid():
    container = pod()["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
    return int(re.search(rf"^{container} +(\d+) +RUNNING", kube.run("ctr", "tasks", "list"), re.MULTILINE)[1])


def successful_probes():
    """The kubelet's counters for this pod, by type of probe."""
    lines = kube.kubectl("get", "--raw", "/api/v1/nodes/node/proxy/metrics/probes")
    pattern = rf'^prober_probe_total{{.*pod="{POD}".*probe_type="(\w+)",result="successful"}} (\d+)$'
    return {kind: int(count) for kind, count in re.findall(pattern, lines, re.MULTILINE)}


class StaticPod(kube.TestCase):
    namespaces = ["kube-system"]

    def test_the_manifest_is_kubeadms_except_for_image_and_user(self):
        config = list(yaml.safe_load_all(pathlib.Path("/etc/cluster/kubeadm.yaml").read_text()))
        del config[0]["patches"]
        scratch = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(scratch, "kubeadm.yaml").write_text(yaml.safe_dump_all(config))
        # kubeadm has no option for the manifests' directory, so it gets a private mount there.
        kube.run("unshare", "--mount", "sh", "-c", f"mount --bind {scratch} /etc/kubernetes/manifests && "
                 f"kubeadm init phase etcd local --config {scratch}/kubeadm.yaml")
        expected = yaml.safe_load(pathlib.Path(scratch, "etcd.yaml").read_text())
        expected["spec"]["containers"][0].update(image=kube.IMAGE, securityContext={"runAsUser": 0})
        self.assertEqual(yaml.safe_load(pathlib.Path("/etc/kubernetes/manifests/etcd.yaml").read_text()), expected)

    def test_it_passes_the_probes_and_keeps_its_data_across_a_crash(self):
        wait_until_ready(restarts=0)
        container, = pod()["spec"]["containers"]
        self.assertEqual({kind: container[f"{kind.lower()}Probe"]["httpGet"]["path"] for kind in PROBE_PATHS}, PROBE_PATHS)
        kube.wait_until(lambda: successful_probes().keys() == PROBE_PATHS.keys(), "every probe has succeeded")
        self.assertEqual(kube.restarts(pod()), 0)
        self.assertIn("holdfast", os.readlink(f"/proc/{server_pid()}/exe"))
        self.assertIn("\nholdfast_", kube.run("curl", "-fsS", "http://127.0.0.1:2381/metrics"))

        self.create_namespace("static-pod")
        kube.kubectl("create", "configmap", "before", "--from-literal=written=before the crash")
        before = kube.get("configmap", "before")
        os.kill(server_pid(), signal.SIGKILL)
        wait_until_ready(restarts=1)
        self.assertEqual(kube.restarts(pod()), 1)
        self.assertEqual(pod()["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"], 128 + signal.SIGKILL)

        # A get without a resource version reads from the store, not from the API server's cache.
        self.assertEqual(kube.get("configmap", "before"), before)
        kube.kubectl("create", "configmap", "after")
        self.assertGreater(int(kube.get("configmap", "after")["metadata"]["resourceVersion"]), int(before["metadata"]["resourceVersion"]))


if __name__ == "__main__":
    kube.main()
