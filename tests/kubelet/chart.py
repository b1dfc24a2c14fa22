# SPDX-License-Identifier: Apache-2.0
"""chart.py: releases of the packaged Helm chart, and the examples of docs/helm.md."""
from __future__ import annotations

import base64
import glob
import json
import os
import pathlib
import shlex
import tempfile
from typing import Any

import yaml

import kube
from harness import document
from traffic import Traffic

REPOSITORY, VERSION = kube.IMAGE.split(":")
CHART, = glob.glob("/opt/release/holdfast-*.tgz")
MANUAL = os.path.join(kube.e2e.ROOT, "docs", "helm.md")


def example(opening: str) -> str:
    """The block of the manual that begins with ```OPENING, with its placeholders filled in."""
    text, = document.listings(MANUAL, opening)
    for placeholder, value in ("holdfast-VERSION.tgz", CHART), ("IMAGE", REPOSITORY), ("VERSION", VERSION):
        text = text.replace(placeholder, value)
    return text


def example_values(name: str) -> Any:
    return yaml.safe_load(example(f"yaml {name}"))


def run_example(name: str, directory: str = "/tmp") -> str:
    return kube.run("sh", "-ec", f"cd {shlex.quote(directory)}\n" + example(f"sh {name}"), limit_s=2 * kube.LIMIT_S)


class Release:
    """A release in the current namespace. Its name contains "holdfast", so it is also that of its resources."""

    def __init__(self, name: str = "holdfast") -> None:
        self.name = name
        self.namespace = namespace = kube.kubectl("config", "view", "--minify", "-o", "jsonpath={..namespace}")
        self.host = f"{name}.{namespace}.svc.cluster.local"
        self.ca_file = f"/tmp/{name}.{namespace}.crt"
        self.selector = f"app.kubernetes.io/instance={name},app.kubernetes.io/component=server"

    def install(self, values: Any = None, replicas: int = 3) -> Release:
        with tempfile.TemporaryDirectory() as directory:
            path = pathlib.Path(directory, "values.json")
            path.write_text(json.dumps({"image": {"repository": REPOSITORY}, "replicas": replicas, **(values or {})}))
            kube.helm("install", self.name, CHART, "-f", str(path))
        self.wait_for_voters(replicas)
        return self

    def upgrade(self, *settings: str, check: bool = True) -> str:
        return kube.helm("upgrade", self.name, CHART, "--reuse-values", "--force-conflicts", "--set", ",".join(settings), check=check)

    def generated(self, kind: str, key: str) -> str:
        """A value of the generated Secret "ca", "tls" or "root"."""
        return base64.b64decode(kube.get("secret", f"{self.name}-generated-{kind}")["data"][key]).decode()

    def traffic(self) -> Traffic:
        """Load with the generated credentials."""
        pathlib.Path(self.ca_file).write_text(self.generated("tls", "ca.crt"))
        return Traffic(self.host, self.ca_file, password=self.generated("root", "password"))

    def wait_for_rollout(self) -> None:
        kube.kubectl("rollout", "status", f"statefulset/{self.name}", "--timeout=10m", limit_s=2 * kube.LIMIT_S)

    def wait_for_controller(self) -> None:
        """Until the controller has acted on the StatefulSet's latest change."""
        def observed() -> bool:
            stateful_set = kube.get("statefulset", self.name)
            return stateful_set["status"]["observedGeneration"] == stateful_set["metadata"]["generation"]

        kube.wait_until(observed, "the controller has seen the change")

    def evict(self, pod: int, check: bool = True) -> str:
        """As `kubectl drain` does."""
        name = f"{self.name}-{pod}"
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/{self.namespace}/pods/{name}/eviction"
        return kube.kubectl("create", "--raw", path, "-f", "-", stdin=json.dumps(eviction), check=check)

    def pods(self) -> list[Any]:
        return kube.get("pods", "-l", self.selector)["items"]

    def uids(self) -> list[str]:
        return [pod["metadata"]["uid"] for pod in self.pods()]

    def addresses(self) -> list[str]:
        return [pod["status"]["podIP"] for pod in self.pods()]

    def restarts(self) -> int:
        return sum(kube.restarts(pod) for pod in self.pods())

    def ctl(self, *words: str, pod: int = 0, **options: Any) -> str:
        return kube.kubectl("exec", "-i", f"{self.name}-{pod}", "--", "holdfastctl", *words, **options)

    def status(self, pod: int = 0) -> Any:
        return json.loads(self.ctl("cluster", "status", "-o", "json", pod=pod))

    def cluster_id(self) -> int:
        with self.traffic().client() as client:
            return kube.wait_until(client.members, "the Service answers").header.cluster_id

    def log(self, pod: int) -> str:
        return kube.kubectl("logs", f"{self.name}-{pod}")

    def wait_for_voters(self, count: int) -> None:
        """Until the members are exactly this many ready pods, and all of them vote."""
        def settled() -> bool:
            assert [kube.is_ready(pod) for pod in self.pods()] == [True] * count, "not all pods are ready"
            members = sorted((m["name"], m["role"], m["alive"]) for m in self.status()["members"])
            assert members == [(f"{self.name}-{i}", "voter", True) for i in range(count)], members
            return True

        kube.wait_until(settled, f"{count} pods are the voters")

    def lose_volume(self, pod: int) -> None:
        kube.kubectl("delete", f"pvc/data-{self.name}-{pod}", "--wait=false")
        self.delete_pods(f"{self.name}-{pod}")

    def delete_pods(self, *which: str) -> None:
        """Returns when those pods are gone. `kubectl delete` would also wait for their successors of the same name."""
        old = {pod["metadata"]["uid"] for pod in self.pods() if not which or pod["metadata"]["name"] in which}
        kube.kubectl("delete", "pod", *(which or ("-l", self.selector)), "--wait=false")
        kube.wait_until(lambda: not old & set(self.uids()), "the pods are gone")
