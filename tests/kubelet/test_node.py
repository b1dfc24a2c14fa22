# SPDX-License-Identifier: Apache-2.0
"""The test cluster provides what other tests rely on. Without Pod Security or really empty volumes, they would pass and prove nothing."""
import os
import socket

import kube

RESTRICTED = {"runAsNonRoot": True, "runAsUser": 999, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
              "seccompProfile": {"type": "RuntimeDefault"}}
WEB_SERVER = "trap exit TERM; hostname >/tmp/index.html; httpd -f -p 8080 -h /tmp & wait"


def start_pod():
    kube.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    container = {"name": "web", "image": kube.BUSYBOX_IMAGE, "command": ["sh", "-c", WEB_SERVER], "securityContext": RESTRICTED,
                 "resources": {"limits": {"cpu": "500m", "memory": "64Mi"}}, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    kube.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "labels": {"app": "web"}},
                "spec": {"containers": [container], "securityContext": {"fsGroup": 999},
                         "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}})
    kube.wait_until(lambda: kube.is_ready(kube.get("pod", "web")), "the pod is ready")


def in_pod(*words):
    return kube.kubectl("exec", "web", "--", *words)


class Node(kube.TestCase):
    def test_pod_security_rejects_a_privileged_pod(self):
        self.create_namespace("security")
        self.assertIn("violates PodSecurity", kube.kubectl("run", "root", "--image", kube.BUSYBOX_IMAGE, check=False))

    def test_pods_and_the_node_reach_a_service_by_name(self):
        self.create_namespace("network")
        start_pod()
        kube.kubectl("expose", "pod", "web", "--port=80", "--target-port=8080")
        kube.wait_until(lambda: kube.run("curl", "-fsS", "-m", "2", "web.network.svc.cluster.local") == "web\n", "the node gets a response")
        self.assertEqual(in_pod("wget", "-qO-", "http://web.network"), "web\n")
        with self.assertRaises(socket.gaierror) as raised:
            socket.getaddrinfo("absent.test", 80)
        self.assertEqual(raised.exception.errno, socket.EAI_NONAME)
        self.assertEqual(kube.run("ip", "route", "show", "default"), "")

    def test_a_recreated_claim_is_empty(self):
        self.create_namespace("volumes")
        start_pod()
        in_pod("touch", "/data/file")
        path = kube.get("persistentvolume", kube.get("pvc", "data")["spec"]["volumeName"])["spec"]["local"]["path"]
        self.assertEqual((os.stat(path).st_uid, sorted(os.listdir(path))), (0, ["file", "lost+found"]))
        kube.kubectl("delete", "pod/web", "pvc/data")
        start_pod()
        self.assertEqual(in_pod("ls", "-A", "/data"), "lost+found\n")
        kube.wait_until(lambda: not os.path.exists(path), "the old volume is deleted")


if __name__ == "__main__":
    kube.main()
