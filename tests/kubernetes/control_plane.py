# SPDX-License-Identifier: Apache-2.0
"""
control_plane.py: three control plane nodes on loopback. kubeadm makes their certificates and static pods, and `run_pods` does the
kubelet's part. Each node has a member of the store. Only cp1 runs the other pods. PATH must have the programs of Kubernetes and etcd.

kubeadm refuses loopback addresses. So it gets those of docs/kubernetes.md, and `Host.local` replaces them before anything runs.
"""
from __future__ import annotations

import collections
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from typing import Any

import yaml

from harness import cluster as e2e

LIMIT_S = 240
# Without leader election a controller outlasts a move of any duration.
CONTROLLER_FLAGS = ["--secure-port=0", "--leader-elect=false"]


def must(*words: str, **more: Any) -> str:
    code, out, err = e2e.run(words, timeout_s=LIMIT_S, **more)
    assert code == 0, f"{words}: {out}{err}"
    return out


class Host:
    def __init__(self, plane: ControlPlane, number: int) -> None:
        self.plane, self.name, self.address = plane, f"cp{number}", f"192.0.2.{number}"
        self.root = plane.folder / self.name
        self.etc = self.root / "etc/kubernetes"
        self.pods: dict[str, subprocess.Popen[bytes]] = {}
        self.store_command: list[str] = []  # if set, it runs in place of the program that the pod for etcd names
        for folder in self.etc / "pki/etcd", self.etc / "manifests", self.root / "var/lib":
            folder.mkdir(parents=True)

    def local(self, text: str) -> str:
        """The text with the test's folders, and with a port of loopback for each address."""
        def loopback(found: re.Match[str]) -> str:
            return f"127.0.0.1:{self.plane.ports[found[0].replace('127.0.0.1', self.name)]}"
        text = re.sub(r"\b(127\.0\.0\.1|192\.0\.2\.\d):\d+", loopback, text).replace(self.address, "127.0.0.1")
        return re.sub(r"(?<!\w)(/etc/kubernetes|/var/lib/etcd)", rf"{self.root}\1", text)

    def run_kubeadm(self, earlier: list[Host]) -> None:
        for name in ("ca.crt", "ca.key") if earlier else ():
            shutil.copy(earlier[0].etc / "pki/etcd" / name, self.etc / "pki/etcd")
        members = ",".join(f"{host.name}=https://{host.address}:2380" for host in [*earlier, self])
        joining = [{"name": "initial-cluster", "value": members}, {"name": "initial-cluster-state", "value": "existing"}]
        config = self.root / "kubeadm.yaml"
        parts: list[dict[str, Any]] = [
            {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": self.address},
             "nodeRegistration": {"name": self.name, "criSocket": f"unix://{self.root}/none"}},
            {"kind": "ClusterConfiguration", "kubernetesVersion": must("kubeadm", "version", "-o", "short").strip(),
             "certificatesDir": f"{self.etc}/pki", "apiServer": {"certSANs": ["127.0.0.1"]},
             "etcd": {"local": {"extraArgs": joining if earlier else []}}}]
        config.write_text(yaml.safe_dump_all({"apiVersion": "kubeadm.k8s.io/v1beta4", **part} for part in parts))
        for phase in (["certs", "all"], ["kubeconfig", "all", f"--kubeconfig-dir={self.etc}"],
                      ["etcd", "local", "--dry-run"], ["control-plane", "all", "--dry-run"]):
            must("kubeadm", "init", "phase", *phase, f"--config={config}",
                 env=dict(os.environ, KUBEADM_INIT_DRYRUN_DIR=f"{self.etc}/manifests"))
        for file in *self.etc.glob("*.conf"), *self.etc.glob("manifests/*.yaml"):
            file.write_text(self.local(file.read_text()))

    def container(self, pod: str) -> Any:
        return yaml.safe_load((self.etc / f"manifests/{pod}.yaml").read_text())["spec"]["containers"][0]

    def start(self, pod: str, *more: str) -> None:
        container = self.container(pod)
        program, *flags = container["command"]
        flags += {"kube-apiserver": ["--bind-address=127.0.0.1", f"--secure-port={self.plane.ports[self.address + ':6443']}",
                                     "--endpoint-reconciler-type=none", "--shutdown-watch-termination-grace-period=1s"],
                  "kube-controller-manager": [*CONTROLLER_FLAGS, f"--flex-volume-plugin-dir={self.root}/plugins"],
                  "kube-scheduler": CONTROLLER_FLAGS}.get(pod, [])
        command = ["holdfast-etcd" if "holdfast" in container["image"] else program]
        if pod == "etcd" and self.store_command:
            command = self.store_command
        with open(self.root / f"{pod}.log", "ab") as log:
            self.pods[pod] = e2e.start_process([*command, *flags, *more], stdout=log, stderr=log, cwd=self.root)

    def run_pods(self) -> None:
        """Stops the pods whose file is gone, and starts new ones. It restarts none."""
        wanted = {file.stem for file in self.etc.glob("manifests/*.yaml") if self.name == "cp1" or file.stem == "etcd"}
        for pod in self.pods.keys() - wanted:
            self.pods[pod].terminate()
            self.pods.pop(pod).wait(LIMIT_S)
        for pod in wanted - self.pods.keys():
            self.start(pod)

    def passes_probes(self) -> bool:
        paths = [self.container("etcd")[probe]["httpGet"]["path"] for probe in ("startupProbe", "livenessProbe", "readinessProbe")]
        return all(e2e.http_get(self.local("127.0.0.1:2381"), path)[0] == 200 for path in paths)


class ControlPlane:
    def __init__(self) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-kubernetes-"))
        self.ports: dict[str, int] = collections.defaultdict(e2e.free_port)
        self.hosts = [Host(self, number) for number in (1, 2, 3)]

    def start(self) -> None:
        """The pods have the flags that `kubeadm join` leaves, but the members of etcd first start together."""
        for i, host in enumerate(self.hosts):
            host.run_kubeadm(self.hosts[:i])
        members, = (flag for flag in self.hosts[-1].container("etcd")["command"] if flag.startswith("--initial-cluster="))
        for host in self.hosts:
            host.start("etcd", members, "--initial-cluster-state=new")
        self.hosts[0].start("kube-apiserver")
        self.wait_ready()
        self.hosts[0].run_pods()

    def kubectl(self, *words: str) -> list[str]:
        return ["kubectl", f"--kubeconfig={self.hosts[0].etc}/super-admin.conf", f"--cache-dir={self.folder}/cache", *words]

    def get(self, *words: str) -> Any:
        return json.loads(must(*self.kubectl("get", "-o", "json", *words)))

    def wait_ready(self) -> None:
        for host in self.hosts:
            e2e.wait_until(host.passes_probes, f"the store of {host.name} passes kubeadm's probes")
        e2e.wait_until(lambda: e2e.run(self.kubectl("get", "--raw", "/readyz"))[0] == 0, "the API server is ready", LIMIT_S, 1)

    def close(self) -> None:
        """Prints the end of each log. tests/run shows that only after a failure."""
        for host in self.hosts:
            for process in host.pods.values():
                process.kill()
                process.wait()
        for log in sorted(self.folder.rglob("*.log")):
            print(f"---- {log}", *log.read_text(errors="replace").splitlines()[-10:], sep="\n")
        shutil.rmtree(self.folder)
