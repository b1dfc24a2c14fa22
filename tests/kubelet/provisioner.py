# SPDX-License-Identifier: Apache-2.0
"""
provisioner.py: provisions the `local` volumes of the cluster's default StorageClass. cluster.sh runs it on the node.

A claim gets a new directory once its pod is scheduled. Like a new ext4 volume, it belongs to root and contains only lost+found.
Deleting the claim deletes the directory.
"""
from __future__ import annotations

import base64
import json
import os
import pathlib
import shutil
import ssl
import tempfile
import time
import urllib.request
from typing import Any

import yaml

CLASS = "local"
PROVISIONER = "holdfast.test/local"
VOLUMES = pathlib.Path("/var/lib/volumes")
POLL_INTERVAL_S = 0.5
REQUEST_LIMIT_S = 10


class Api:
    """A client of the API server. Polling with kubectl would take much of a small machine's CPU time."""

    def __init__(self) -> None:
        config = yaml.safe_load(pathlib.Path(os.environ["KUBECONFIG"]).read_text())
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        self.server = cluster["server"]
        self.tls = ssl.create_default_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(base64.b64decode(user["client-certificate-data"]) + base64.b64decode(user["client-key-data"]))
            self.tls.load_cert_chain(file.name)

    def request(self, method: str, path: str, body: Any = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.server + path, data, {"Content-Type": "application/json"}, method=method)
        with urllib.request.urlopen(request, timeout=REQUEST_LIMIT_S, context=self.tls) as response:
            return json.load(response)


def create_volume(api: Api, name: str, claim: Any, node: str) -> None:
    (VOLUMES / name).mkdir(mode=0o755, parents=True, exist_ok=True)
    (VOLUMES / name / "lost+found").mkdir(mode=0o700, exist_ok=True)
    on_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    api.request("POST", "/api/v1/persistentvolumes", {
        "metadata": {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": PROVISIONER}},
        "spec": {
            "storageClassName": CLASS,
            "claimRef": {field: claim["metadata"][field] for field in ("namespace", "name", "uid")},
            "capacity": claim["spec"]["resources"]["requests"],
            "accessModes": claim["spec"]["accessModes"],
            "persistentVolumeReclaimPolicy": "Delete",
            "local": {"path": str(VOLUMES / name)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}},
        },
    })


def delete_volume(api: Api, name: str) -> None:
    if (VOLUMES / name).exists():
        shutil.rmtree(VOLUMES / name)
    api.request("DELETE", f"/api/v1/persistentvolumes/{name}")


def reconcile(api: Api) -> None:
    volumes = {volume["metadata"]["name"]: volume for volume in api.request("GET", "/api/v1/persistentvolumes")["items"]}
    for name, volume in volumes.items():
        spec = volume["spec"]
        released = volume["status"]["phase"] == "Released"
        if released and spec.get("storageClassName") == CLASS and spec["persistentVolumeReclaimPolicy"] == "Delete":
            delete_volume(api, name)
    for claim in api.request("GET", "/api/v1/persistentvolumeclaims")["items"]:
        name = f"pvc-{claim['metadata']['uid']}"
        node = claim["metadata"].get("annotations", {}).get("volume.kubernetes.io/selected-node")
        if node and name not in volumes and claim["spec"].get("storageClassName") == CLASS and claim["status"]["phase"] == "Pending":
            create_volume(api, name, claim, node)


def main() -> None:
    api = Api()
    api.request("POST", "/apis/storage.k8s.io/v1/storageclasses", {
        "metadata": {"name": CLASS, "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": PROVISIONER,
        "volumeBindingMode": "WaitForFirstConsumer",
    })
    while True:
        try:
            reconcile(api)
        except OSError as problem:  # a test may have stopped the API server's store
            print(f"retrying after: {problem}", flush=True)
        time.sleep(POLL_INTERVAL_S)


if __name__ == "__main__":
    main()
