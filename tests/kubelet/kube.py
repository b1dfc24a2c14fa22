# SPDX-License-Identifier: Apache-2.0
"""
kube.py: kubectl and Helm for the tests that node.sh runs on a Kubernetes node.

All tests share one cluster, so each works in a namespace of its own (`TestCase.create_namespace`).
"""
from __future__ import annotations

import json
import os
import subprocess
import sys
import unittest
from collections.abc import Callable
from typing import Any, TypeVar

from harness import cluster as e2e

if "HOLDFAST_IMAGE" not in os.environ or not os.path.exists("/enter"):  # elsewhere, kubectl might reach a real cluster
    sys.exit("run this test with `make test-kubelet` or tests/kubelet/node.sh")

T = TypeVar("T")
IMAGE = os.environ["HOLDFAST_IMAGE"]
BUSYBOX_IMAGE = "localhost/busybox:1"
NODE_ADDRESS = os.environ["NODE_ADDRESS"]
LIMIT_S = 300
LOG_LINES_SHOWN = 40

main = e2e.main


def run(*words: str, stdin: str = "", check: bool = True, limit_s: float = LIMIT_S) -> str:
    """Returns the command's stdout. A failure raises AssertionError; without `check`, it returns stdout and stderr instead."""
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, errors="replace", timeout=limit_s, check=False)
    if done.returncode == 0:
        return done.stdout
    assert not check, f"`{' '.join(words)}` exited with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def kubectl(*words: str, **options: Any) -> str:
    return run("kubectl", *words, **options)


def helm(*words: str, **options: Any) -> str:
    return run("helm", *words, **options)


def get(*words: str) -> Any:
    """`kubectl get`, parsed."""
    return json.loads(kubectl("get", *words, "-o", "json"))


def apply(manifest: dict[str, Any], *words: str) -> None:
    kubectl("apply", "-f", "-", *words, stdin=json.dumps(manifest))


def is_ready(pod: Any) -> bool:
    conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def restarts(pod: Any) -> int:
    return sum(container["restartCount"] for container in pod["status"].get("containerStatuses", []))


def wait_until(condition: Callable[[], T], what: str, limit_s: float = LIMIT_S) -> T:
    """Returns the first true value of condition(). A failed command or assertion counts as false."""
    return e2e.wait_until(condition, what, limit_s, every_s=1)


def dump(namespace: str) -> None:
    """Prints the namespace's pods, claims and events, and the end of each container's log."""
    def show(*words: str) -> None:
        output = kubectl("-n", namespace, "--request-timeout=10s", *words, check=False)
        print(f"---- kubectl -n {namespace} {' '.join(words)}\n{output}", file=sys.stderr, flush=True)

    show("get", "pods,persistentvolumeclaims", "-o", "wide")
    show("events")
    # The files include the previous run of a restarted container, and remain readable when the API server is down.
    logs = run("sh", "-c", f"tail -v -n {LOG_LINES_SHOWN} /var/log/pods/{namespace}_*/*/*.log", check=False)
    print(logs, file=sys.stderr, flush=True)


class TestCase(unittest.TestCase):
    """Dumps `namespaces` when setUp or the test fails, before any cleanup runs. A subclass or setUpClass may add to that list."""

    namespaces: list[str] = []

    def run(self, result: Any = None) -> Any:
        self._result = result or self.defaultTestResult()
        self._earlier_problems = self._problems()
        return super().run(self._result)

    def _problems(self) -> int:
        return len(self._result.failures) + len(self._result.errors)

    def doCleanups(self) -> Any:
        if self._problems() > self._earlier_problems:
            for namespace in self.namespaces:
                dump(namespace)
        return super().doCleanups()

    def create_namespace(self, name: str, pod_security: str = "restricted") -> None:
        """Creates a namespace with this Pod Security level as kubectl's and Helm's default, and deletes it after the test."""
        kubectl("create", "namespace", name)
        self.addCleanup(kubectl, "delete", "namespace", name)
        self.namespaces = [*self.namespaces, name]
        kubectl("label", "namespace", name, f"pod-security.kubernetes.io/enforce={pod_security}")
        kubectl("config", "set-context", "--current", "--namespace", name)
        self.addCleanup(kubectl, "config", "set-context", "--current", "--namespace", "default")
        wait_until(lambda: get("serviceaccount", "default"), "the namespace has its service account")
