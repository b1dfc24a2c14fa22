# SPDX-License-Identifier: Apache-2.0
"""An open release of the chart is secured step by step as docs/helm.md says, and never by surprise."""
import chart
import kube
from test_chart_secrets import NEW_KEY, WithSecrets
from traffic import Traffic


class Securing(WithSecrets):
    def test_the_manual_secures_an_open_release(self):
        self.begin("open")
        release = chart.Release().install({"insecure": True})
        self.assertIn("WARNING: Anyone", kube.helm("get", "notes", "holdfast"))
        self.assertIn("Add `--set insecure=true`", release.upgrade("insecure=false", check=False))
        self.assertEqual(kube.get("secrets", "-l", "app.kubernetes.io/instance=holdfast")["items"], [])
        accept, peers, clients = chart.example("sh migrate").replace("\\\n", "").splitlines()
        with Traffic(release.host) as plain:
            kube.run("sh", "-ec", accept)
            self.assertIn("until all pods accept both", kube.run("sh", "-ec", peers, check=False))
            release.wait_for_rollout()
            kube.run("sh", "-ec", peers)
            release.wait_for_rollout()
        kube.run("sh", "-ec", clients)
        release.wait_for_rollout()
        with release.traffic() as secured:
            kube.helm("test", "holdfast")
        self.ca_file = release.ca_file
        self.assertIn("user name is empty", self.outside(release, "get", "a"))
        self.assertEqual((plain.failures + secured.failures, release.restarts()), ([], 0))

    def test_an_open_release_of_0_5_is_not_secured_by_surprise(self):
        """Such a release differs from one with `insecure` by lacking the variable. Its pods need not run."""
        self.begin("old")
        settings = ["--set", "image.repository=missing,image.pullPolicy=Never"]
        for name, had in (("plain", "replicas=3"), ("tls", "tls.existingSecret=a"), ("login", "auth.existingSecret=b")):
            with self.subTest(had):
                words = [f"holdfast-{name}", chart.CHART, *settings, "--set", had]
                kube.helm("install", *words, "--set", "insecure=true")
                kube.kubectl("set", "env", f"statefulset/holdfast-{name}", "HOLDFAST_INSECURE-")
                self.assertIn("Add `--set insecure=true`", kube.helm("upgrade", *words, check=False))
                self.assertEqual(kube.get("secrets", "-l", f"app.kubernetes.io/instance=holdfast-{name}")["items"], [])
                kube.helm("upgrade", *words, "--set", "insecure=true")

    def test_a_running_release_gets_tls_client_certificates_authentication_and_backups(self):
        self.begin("migrate")
        release = chart.Release().install({"insecure": True})
        self.issue()
        with Traffic(release.host) as plain:
            release.upgrade("tls.existingSecret=holdfast-tls", "config.peer_tls.mode=accept", "config.client_tls.mode=accept")
            release.wait_for_rollout()
        with Traffic(release.host, self.ca_file) as encrypted:
            release.upgrade("config.peer_tls.mode=require")
            release.wait_for_rollout()
        self.assertEqual(plain.failures + encrypted.failures, [])
        release.upgrade("config.client_tls.mode=require", "tls.clientCertificates=true", "insecure=false")
        release.wait_for_rollout()
        kube.helm("test", "holdfast")
        self.assertIn("certificate", self.outside(release, "put", "a", "1"))

        self.start_s3()
        chart.run_example("root")
        root = f"{self.files}/root.crt", f"{self.files}/root.key"
        kube.run(*NEW_KEY, "-out", root[0], "-keyout", root[1], "-subj", "/CN=root", "-CA", self.ca_file, "-CAkey", f"{self.files}/ca.key",
                 "-addext", "basicConstraints=CA:FALSE")
        with Traffic(release.host, self.ca_file, root) as authenticated:
            release.upgrade("auth.existingSecret=holdfast-root", *(f"backup.{k}={v}" for k, v in self.with_s3("backup")["backup"].items()))
            release.wait_for_rollout()
        self.assertEqual(authenticated.failures, [])
        self.put_and_archive(release, "a", "2")


if __name__ == "__main__":
    kube.main()
