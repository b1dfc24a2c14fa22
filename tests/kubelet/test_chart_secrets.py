# SPDX-License-Identifier: Apache-2.0
"""The chart with TLS, a root password and backups to MinIO, set up as docs/helm.md says: renewal, and a restore into a new release."""
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile

import yaml

import chart
import kube

NEW_KEY = "openssl req -x509 -days 90 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split()
S3_ADDRESS = f"{kube.NODE_ADDRESS}:9000"


class WithSecrets(kube.TestCase):
    def begin(self, namespace):
        self.create_namespace(namespace)
        self.namespace = namespace
        self.files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca_file = str(self.files / "ca.crt")
        kube.run(*NEW_KEY, "-keyout", f"{self.files}/ca.key", "-out", self.ca_file, "-subj", "/CN=ca")

    def write_secret(self, name, *sources):
        manifest = kube.kubectl("create", "secret", "generic", name, *sources, "--dry-run=client", "-o", "json")
        kube.kubectl("apply", "-f", "-", stdin=manifest)

    def issue(self, release="holdfast"):
        """Does what cert-manager would with the manual's Certificate. Returns the certificate."""
        wanted = chart.example_values("certificate")["spec"]
        names = [name.replace("holdfast", release).replace("default", self.namespace) for name in wanted["dnsNames"]]
        kube.run(*NEW_KEY, "-keyout", f"{self.files}/tls.key", "-out", f"{self.files}/tls.crt", "-subj", f"/CN={wanted['commonName']}",
                 "-CA", self.ca_file, "-CAkey", f"{self.files}/ca.key", "-addext", "basicConstraints=CA:FALSE",
                 "-addext", "extendedKeyUsage=serverAuth,clientAuth", "-addext", "subjectAltName=DNS:" + ",DNS:".join(names))
        self.write_secret(f"{release}-tls", *(f"--from-file={self.files}/{name}" for name in ("tls.crt", "tls.key", "ca.crt")))
        return ssl.PEM_cert_to_DER_cert((self.files / "tls.crt").read_text())

    def served_certificate(self, address):
        context = ssl.create_default_context(cafile=self.ca_file)
        with context.wrap_socket(socket.create_connection((address, 2379), 10), server_hostname="localhost") as connection:
            return connection.getpeercert(binary_form=True)

    def outside(self, release, *words):
        """holdfastctl through the Service. Returns its output, also of a failure."""
        return kube.run("holdfastctl", "-e", f"https://{release.host}:2379", "--cacert", self.ca_file, *words, check=False).strip()

    def start_s3(self):
        os.makedirs(self.files / "minio/backups")
        environment = dict(os.environ, MINIO_ROOT_USER="admin", MINIO_ROOT_PASSWORD="admin-secret", MINIO_BROWSER="off", MINIO_UPDATE="off")
        server = kube.e2e.start_process(["minio", "server", "--address", S3_ADDRESS, f"{self.files}/minio"], env=environment,
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        kube.wait_until(lambda: kube.e2e.http_get(S3_ADDRESS, "/minio/health/cluster")[0] == 200, "MinIO is ready")
        (self.files / "s3").write_text("[default]\naws_access_key_id = admin\naws_secret_access_key = admin-secret\n")
        chart.run_example("s3", str(self.files))

    def with_s3(self, example):
        values = chart.example_values(example)
        values["backup"]["endpoint"] = f"http://{S3_ADDRESS}"
        return values

    def put_and_archive(self, release, key, value):
        revision = yaml.safe_load(release.ctl("put", key, value, "-o", "json"))["revision"]
        kube.wait_until(lambda: yaml.safe_load(release.ctl("backup", "verify", "-o", "json"))["revision"] >= revision, f"{key} is archived")


class Secrets(WithSecrets):
    def test_secrets_are_renewed_without_a_restart_and_a_new_release_restores_the_backups(self):
        self.begin("secrets")
        self.start_s3()
        self.issue()
        chart.run_example("root")
        release = chart.Release().install({**chart.example_values("secure"), **self.with_s3("backup")})
        pods = release.uids()
        kube.helm("test", "holdfast")
        self.assertIn("user name is empty", self.outside(release, "get", "a"))
        release.ctl("user", "add", "ann", "--no-password")
        self.put_and_archive(release, "a", "before")

        old_password = kube.kubectl("get", "secret", "holdfast-root", "-o", "go-template={{.data.password | base64decode}}")
        self.assertEqual(self.outside(release, "--user", f"root:{old_password}", "get", "a", "--value-only"), "before")
        certificate = self.issue()
        self.write_secret("holdfast-root", "--from-literal=password=renewed")
        kube.wait_until(lambda: [self.served_certificate(a) for a in release.addresses()] == [certificate] * 3, "all serve the new one")
        kube.wait_until(lambda: all(release.ctl("get", "a", pod=pod) for pod in range(3)), "all pods have the password in use")
        self.assertEqual(self.outside(release, "--user", "root:renewed", "get", "a", "--value-only"), "before")
        self.assertIn("authentication failed", self.outside(release, "--user", f"root:{old_password}", "get", "a"))
        self.put_and_archive(release, "a", "after")
        self.assertEqual((release.uids(), release.restarts()), (pods, 0))
        self.assertNotIn("renewed", "".join(release.log(pod) for pod in range(3)))
        kube.helm("uninstall", "holdfast", "--wait")

        self.issue("holdfast-2")
        self.write_secret("holdfast-2-root", "--from-literal=password=second")
        values = {**self.with_s3("restore"), "tls": {"existingSecret": "holdfast-2-tls"}, "auth": {"existingSecret": "holdfast-2-root"}}
        (self.files / "restore.yaml").write_text(yaml.safe_dump(values))
        chart.run_example("restore", str(self.files))
        restored = chart.Release("holdfast-2")
        restored.wait_for_voters(3)
        self.assertEqual(self.outside(restored, "--user", "root:second", "get", "a", "--value-only"), "after")
        self.assertIn("ann", restored.ctl("user", "list"))
        self.assertEqual(restored.restarts(), 0)

        self.put_and_archive(restored, "a", "newer")
        restored.lose_volume(0)  # restore.from is still set
        restored.wait_for_voters(3)
        self.assertEqual(restored.ctl("get", "a", "--value-only").strip(), "newer")
        self.assertNotIn("restoring", restored.log(0))

        kube.helm("uninstall", "holdfast-2", "--wait")
        kube.kubectl("delete", "pvc", "--all")
        values["restore"]["from"] = values["backup"]["to"]
        self.assertEqual(restored.install(values).ctl("get", "a", "--value-only").strip(), "newer")

    def test_an_upgrade_keeps_a_ca_that_the_running_pods_trust(self):
        self.begin("authority")
        self.issue()
        release = chart.Release().install({"tls": {"existingSecret": "holdfast-tls"}}, replicas=1)
        self.assertIn("no CA in common", release.upgrade("tls.existingSecret=", check=False))
        kube.run(*NEW_KEY, "-keyout", f"{self.files}/other.key", "-out", f"{self.files}/other.crt", "-subj", "/CN=other")
        other = (self.files / "other.crt").read_text()
        self.write_secret("other", f"--from-literal=ca.crt={other}")
        self.assertIn("no CA in common", release.upgrade("tls.existingSecret=other", check=False))
        self.write_secret("both", f"--from-literal=ca.crt={other}{(self.files / 'ca.crt').read_text()}")
        for secret in "both", "not-issued-yet":
            kube.helm("upgrade", "holdfast", chart.CHART, "--reuse-values", "--dry-run=server", "--set", f"tls.existingSecret={secret}")

    def test_generated_credentials_serve_backups_and_are_renewed(self):
        self.begin("generated")
        self.start_s3()
        release = chart.Release().install(self.with_s3("backup"))
        self.put_and_archive(release, "a", "1")
        pods, ca, first = release.uids(), release.generated("ca", "tls.crt"), release.generated("tls", "tls.crt")
        with release.traffic() as traffic:
            self.ca_file = release.ca_file
            release.upgrade("tls.extraHosts={store.example.org,192.0.2.1}")
            second = release.generated("tls", "tls.crt")
            self.assertRegex(kube.run("openssl", "x509", "-text", stdin=second), "DNS:store.example.org, .*IP Address:192.0.2.1")
            kube.kubectl("annotate", "--overwrite", "secret", "holdfast-generated-tls", "holdfast/renew-from=2000-01-01")
            release.upgrade("replicas=3")
            kube.helm("rollback", "holdfast", "1")
            third = release.generated("tls", "tls.crt")
            self.assertEqual((len({first, second, third}), release.generated("tls", "ca.crt")), (3, ca))
            served = [ssl.PEM_cert_to_DER_cert(third)] * 3
            kube.wait_until(lambda: [self.served_certificate(a) for a in release.addresses()] == served, "all serve the new one")
        self.assertEqual((traffic.failures, release.uids(), release.restarts()), ([], pods, 0))
        self.assertIn("first upgrade with config.peer_tls.mode=accept", release.upgrade("insecure=true", check=False))
        kube.kubectl("delete", "secret", "holdfast-generated-ca", "holdfast-generated-tls")
        self.assertIn("holdfast-generated-ca is missing", release.upgrade("replicas=3", check=False))


if __name__ == "__main__":
    kube.main()
