# SPDX-License-Identifier: Apache-2.0
"""The backup service writes to MinIO, with the policy and the lifecycle rule of docs/backups.md, with versions and with Object Lock."""
import base64
import datetime
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from harness import archive, cluster as e2e, document

POLICY, LIFECYCLE = document.listings(os.path.join(e2e.ROOT, "docs", "backups.md"), "json")
PROGRAMS = pathlib.Path(os.environ["MINIO"])
KEEP_LITTLE = "full_every_s = 1; keep_hourly = 0; keep_daily = 0; keep_weekly = 0;"


class MinIO(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.address = f"127.0.0.1:{e2e.free_port()}"
        os.environ.update(no_proxy="*", MINIO_ROOT_USER="admin", MINIO_ROOT_PASSWORD="admin-secret", MINIO_BROWSER="off",
                          MINIO_UPDATE="off", MINIO_KMS_SECRET_KEY="the-key:" + base64.b64encode(os.urandom(32)).decode(),
                          MC_CONFIG_DIR=str(self.root / "mc"), MC_HOST_admin=f"http://admin:admin-secret@{self.address}",
                          MC_HOST_node=f"http://node:node-secret@{self.address}")
        with open(self.root / "log", "wb") as log:
            server = e2e.start_process([str(PROGRAMS / "minio"), "server", "--address", self.address, "--certs-dir", f"{self.root}/certs",
                                        f"{self.root}/data"], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        e2e.wait_until(lambda: e2e.http_get(self.address, "/minio/health/cluster")[0] == 200, "MinIO is ready", every_s=0.1)
        self.mc("admin", "user", "add", "admin", "node", "node-secret")
        self.allow(POLICY)
        self.mc("admin", "policy", "attach", "admin", "holdfast", "--user", "node")
        (self.root / "s3").write_text("[default]\naws_access_key_id = node\naws_secret_access_key = node-secret\n")

    def mc(self, *words, input_text=None):
        code, out, said = e2e.run([str(PROGRAMS / "mc"), "--json", *words], input_text)
        self.assertEqual(code, 0, out + said)
        return [json.loads(line) for line in out.splitlines()]

    def allow(self, policy):
        (self.root / "policy").write_text(policy)
        self.mc("admin", "policy", "create", "admin", "holdfast", str(self.root / "policy"))

    def settings(self, more):
        return f'to = "s3://backups/prod"; s3_endpoint = "http://{self.address}"; s3_credentials_file = "{self.root}/s3"; {more}'

    def begin(self, more=""):
        self.cluster = archive.Archived(1, self.settings(more))
        self.addCleanup(self.cluster.close)
        return self.cluster.start_all()["n1"]

    def put(self, value):
        self.cluster.wait_archived(self.cluster["n1"].client.put("a", value).header.revision)

    def versions(self):
        return self.mc("ls", "--recursive", "--versions", "admin/backups")

    def assert_verified(self):
        code, _, said = self.cluster.backup("verify")
        self.assertEqual(code, 0, said)

    def test_a_locked_bucket_takes_files_and_survives_an_intruder(self):
        self.mc("mb", "--with-lock", "admin/backups")
        self.mc("retention", "set", "--default", "compliance", "1d", "admin/backups")
        self.mc("ilm", "import", "admin/backups", input_text=LIFECYCLE)
        node = self.begin(KEEP_LITTLE)

        def has_removed_a_file():
            self.put(os.urandom(8))
            return any(version.get("isDeleteMarker") for version in self.versions())

        e2e.wait_until(has_removed_a_file, "the service has removed an old file")
        self.put("last")
        self.cluster.stop_services()
        self.assert_verified()
        self.assertNotIn("cannot ", node.log_text())
        stored = {(v["key"], v["versionId"]) for v in self.versions() if not v.get("isDeleteMarker")}
        good_time = datetime.datetime.now(datetime.timezone.utc).isoformat()

        # The intruder has the credentials of a node. Not even the administrator can destroy a version.
        self.mc("rm", "--recursive", "--force", "node/backups/prod/")
        key, version_id = min(stored)
        for user in ("node", "admin"):
            self.assertNotEqual(e2e.run([str(PROGRAMS / "mc"), "rm", "--version-id", version_id, f"{user}/backups/{key}"])[0], 0)
        self.assertEqual(self.cluster.backup("list")[0], 2)

        self.mc("cp", "--recursive", "--rewind", good_time, "admin/backups/prod/", f"{self.cluster.archive}/")
        self.cluster.extra = f'backup = {{ to = "{self.cluster.archive}"; }};'
        node.write_config()
        self.assert_verified()

    def test_an_idle_service_tries_its_right_to_write_and_stores_nothing(self):
        self.mc("mb", "--with-lock", "admin/backups")
        node = self.begin()
        self.put("1")
        self.allow(POLICY.replace('"s3:PutObject", ', ""))
        self.cluster.services["active"] = self.cluster.services.pop("n1")
        self.cluster.start_service(node)
        node.wait_log("cannot write to s3://backups/prod")
        self.allow(POLICY)
        node.wait_log('a problem is over was="the service cannot use the archive"', 180)
        self.assertEqual([version["key"] for version in self.versions() if "/." in version["key"]], [])

    def test_a_bucket_that_demands_encryption_by_the_server(self):
        self.mc("mb", "admin/backups")
        policy = json.loads(POLICY)
        policy["Statement"].append({"Effect": "Deny", "Action": ["s3:PutObject"], "Resource": ["arn:aws:s3:::backups/*"],
                                    "Condition": {"Null": {"s3:x-amz-server-side-encryption": ["true"]}}})
        self.allow(json.dumps(policy))
        node = self.begin()
        node.wait_log("AccessDenied")
        for more, header, expected in (('s3_server_side_encryption = "AES256";', "X-Amz-Server-Side-Encryption", "AES256"),
                                       ('s3_server_side_encryption = "aws:kms"; s3_kms_key_id = "the-key";',
                                        "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", "the-key")):
            self.cluster.stop_services()
            self.cluster.extra = f"backup = {{ {self.settings(more)} }};"
            node.write_config()
            self.cluster.start_service(node)
            self.put(more)
            newest = max(self.versions(), key=lambda version: version["lastModified"])
            self.assertIn(expected, self.mc("stat", "admin/backups/" + newest["key"])[0]["metadata"][header])
            self.assert_verified()


if __name__ == "__main__":
    e2e.main()
