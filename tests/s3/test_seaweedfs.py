# SPDX-License-Identifier: Apache-2.0
"""The backup service writes to a real S3 server. Another S3 client copies the archive to a directory, and that copy is whole."""
import json
import os
import pathlib
import subprocess
import unittest

from harness import cluster as e2e
from harness import rpc  # noqa: F401  (lets wait_until know gRPC's errors)

PORTS = "master.port master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc s3.port s3.port.grpc".split()
IDENTITY = {"name": "test", "credentials": [{"accessKey": "KEY", "secretKey": "SECRET"}], "actions": ["Admin", "Read", "Write", "List"]}


class SeaweedFS(unittest.TestCase):
    def setUp(self):
        os.environ["no_proxy"] = "*"
        self.cluster = e2e.Cluster(1)
        self.addCleanup(self.cluster.close)
        root = self.root = pathlib.Path(self.cluster.directory)
        ports = {name: e2e.free_port() for name in PORTS}
        address = f"127.0.0.1:{ports['s3.port']}"
        (root / "weed").mkdir()
        (root / "s3.json").write_text(json.dumps({"identities": [IDENTITY]}))
        (root / "credentials").write_text("[default]\naws_access_key_id = KEY\naws_secret_access_key = SECRET\n")
        (root / "s3cmd").write_text(f"[default]\naccess_key = KEY\nsecret_key = SECRET\nhost_base = {address}\nhost_bucket = {address}\n"
                                    "use_https = False\nbucket_location = us-east-1\n")
        self.settings = f'to = "s3://bucket/archive"; s3_endpoint = "http://{address}"; s3_credentials_file = "{root}/credentials";'
        self.start("weed", os.environ["WEED"], "server", f"-dir={root}/weed", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                   "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=20", "-s3", f"-s3.config={root}/s3.json",
                   "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0",
                   f"-s3.localSocket={root}/s3.sock", f"-filer.localSocket={root}/filer.sock",
                   *(f"-{name}={port}" for name, port in ports.items()))
        e2e.wait_until(lambda: e2e.http_get(address, "/"), "SeaweedFS listens", every_s=0.2)
        e2e.wait_until(lambda: self.succeed("s3cmd", "-c", f"{root}/s3cmd", "mb", "s3://bucket"), "the bucket is made", every_s=1)

    def start(self, name, *words):
        with open(self.root / f"{name}.log", "wb") as log:
            process = e2e.start_process(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def succeed(self, *words):
        code, output, errors = e2e.run(words)
        self.assertEqual(code, 0, output + errors)
        return True

    def test_another_client_reads_the_archive(self):
        node = self.cluster["n1"]
        node.write_config(extra=f"backup = {{ {self.settings} }};")
        self.cluster.start()
        for i in range(40):
            node.client.put(f"large/{i}", os.urandom(500000))
        service = self.start("backup", e2e.HOLDFASTCTL, "backup", "run", "-f", node.config_path)
        e2e.wait_until(lambda: self.succeed(e2e.HOLDFASTCTL, "backup", "list", "-f", node.config_path), "a full copy", every_s=0.5)

        def files():
            return e2e.run(["s3cmd", "-c", f"{self.root}/s3cmd", "ls", "-r", "s3://bucket/archive/"])[1].count("\n")

        before = files()
        node.client.put("later", "1")
        e2e.wait_until(lambda: files() > before, "a file with changes", every_s=0.5)
        service.kill()
        service.wait()
        self.succeed(e2e.HOLDFASTCTL, "backup", "verify", "-f", node.config_path)

        (self.root / "copy").mkdir()
        self.succeed("s3cmd", "-c", f"{self.root}/s3cmd", "get", "-r", "s3://bucket/archive/", f"{self.root}/copy/")
        node.write_config(extra=f'backup = {{ to = "{self.root}/copy"; }};')
        self.succeed(e2e.HOLDFASTCTL, "backup", "verify", "-f", node.config_path)


if __name__ == "__main__":
    e2e.main()
