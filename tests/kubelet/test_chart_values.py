# SPDX-License-Identifier: Apache-2.0
"""What the chart renders from good and bad values. No pod runs here."""
import json
import os
import pathlib
import shutil
import tempfile

import yaml

import chart
import kube

SECRETS = {"insecure": False, "tls": {"existingSecret": "tls"}, "auth": {"existingSecret": "root"}}
CERTIFICATES = {**SECRETS, "auth": {}, "tls": {"existingSecret": "tls", "clientCertificates": True}}


def template(values, name="holdfast", namespace="default", flags=(), **options):
    """Renders an open release, unless the values say otherwise."""
    values = {"image": {"repository": chart.REPOSITORY}, "insecure": True, **values}
    return kube.helm("template", name, chart.CHART, "-n", namespace, *flags, "-f", "-", stdin=json.dumps(values), **options)


def rendered(values, **names):
    """The resources by kind. Of the two Services it has one."""
    return {resource["kind"]: resource for resource in yaml.safe_load_all(template(values, **names)) if resource}


def print_config(resources):
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(resources["ConfigMap"]["data"]["holdfast.conf"])
        file.flush()
        return kube.run("env", "HOLDFAST_INSECURE=1", "holdfastd", "-c", file.name, "--print-config")


class Values(kube.TestCase):
    def test_helm_lint(self):
        self.assertIn("0 chart(s) failed", kube.helm("lint", "--strict", chart.CHART, "--set", "image.repository=holdfast"))

    def test_mistakes_are_named(self):
        for values, said in (({"image": {}}, "image.repository is required"),
                             ({"replicaCount": 3}, "replicaCount"),
                             ({"replicas": 2}, "expected 1, or at least 3"),
                             ({"backup": {"to": "bucket"}}, "/backup/to"),
                             ({"restore": {"from": "s3://a/b"}}, "expected backup.existingSecret"),
                             ({"restore": {"at": "14:05"}}, "without restore.from"),
                             ({"backup": {"to": "s3://a/b", "existingSecret": "s3"}, "config": {"backup": {"identity_file": "/key"}}},
                              "would be unencrypted"),
                             ({"tls": {"clientCertificates": True}}, "needs TLS for clients"),
                             ({"insecure": False}, "a new CA and root password each time"),
                             ({**SECRETS, "auth": {}}, "a new CA and root password each time"),
                             ({**SECRETS, "config": {"peer_tls": {"mode": "accept"}}}, "peers need no verified TLS.*insecure=true"),
                             ({**SECRETS, "config": {"peer_tls": {"verify": False}}}, "peers need no verified TLS"),
                             ({**SECRETS, "config": {"auth": {"root_password_file": ""}}}, "clients need neither"),
                             ({**SECRETS, "auth": {}, "config": {"auth": {"required": True}}}, "a new CA and root password each time"),
                             ({"config": {"auth": {"required": True}}}, "would lock out root"),
                             ({**CERTIFICATES, "config": {"auth": {"required": True}, "client_tls": {"name_is_user": False}}},
                              "would lock out root"),
                             ({**CERTIFICATES, "config": {"listen_client": "[::]:2379,http://[::]:2390"}}, "clients need neither"),
                             ({"config": {"peer_tls": {"mode": True}}}, "expected off, accept or require")):
            with self.subTest(said):
                self.assertRegex(template(values, check=False), f"(?s)^Error: .*{said}")

    def test_settings_keep_their_values(self):
        bound = 'a "b" \\ <&>\n{{ c }}'
        printed = print_config(rendered({"config": {
            "raft": {"log_keep_bytes": 10 ** 10}, "membership": {"heal_after_s": 0}, "web": {"console": False},
            "partitions": [{"name": "low", "to": bound}, {"name": "high", "from": bound}]}}))
        for setting in ("log_keep_bytes = 10000000000", "heal_after_s = 0;", 'voters = "auto";', "console = false;",
                        bound.encode().hex()):
            self.assertIn(setting, printed)

    def test_null_and_off(self):
        """YAML reads an unquoted off as false."""
        printed = print_config(rendered({"config": {
            "peer_tls": {"mode": False}, "client_tls": {"client_certificates": False}, "log": None, "membership": {"voters": None},
            "partitions": [{"name": "all", "to": None}, None]}}))
        self.assertIn('voters = "auto";', printed)
        print_config(rendered({"config": None}))

    def test_only_an_open_release_says_insecure(self):
        self.assertIn("HOLDFAST_INSECURE", template({}))
        self.assertNotIn("insecure", rendered({})["ConfigMap"]["data"]["holdfast.conf"])
        for values in SECRETS, CERTIFICATES, {**CERTIFICATES, "config": {"auth": {"required": True}}}:
            self.assertNotRegex(template(values), "HOLDFAST_INSECURE|generated|kind: Secret")

    def test_other_platforms(self):
        def pod(values, *flags):
            return rendered(values, flags=flags)["StatefulSet"]["spec"]["template"]["spec"]

        openshift = "--api-versions=security.openshift.io/v1"
        self.assertFalse({"runAsUser", "runAsGroup", "fsGroup"} & set(pod({}, openshift)["securityContext"]))
        self.assertEqual(pod({"podSecurityContext": {"runAsUser": 1000680000}}, openshift)["securityContext"]["runAsUser"], 1000680000)
        self.assertNotIn("ValidatingAdmissionPolicy", template({"installQuorumGuard": False}))
        self.assertEqual(pod({}, "--kube-version=1.33.0")["containers"][0]["readinessProbe"]["initialDelaySeconds"], 30)

    def test_a_user_without_cluster_wide_permissions_is_told_what_to_set(self):
        self.create_namespace("tenant")
        kube.kubectl("create", "rolebinding", "tenant", "--clusterrole=admin", "--user=tenant")
        install = ["install", "holdfast", chart.CHART, "--kube-as-user=tenant", "--dry-run=server", "--set", "image.repository=holdfast"]
        kube.wait_until(lambda: kube.helm(*install, "--set", "installQuorumGuard=false"), "the tenant may install")
        self.assertIn("set installQuorumGuard=false", kube.helm(*install, check=False))
        self.assertEqual(chart.run_example("guard").count("/holdfast-quorum-"), 8)

    def test_long_names_give_distinct_valid_clusters(self):
        printed = {print_config(rendered({}, name="r" * 53, namespace="n" * 62 + last)).split("cluster = ")[1].split(";")[0]
                   for last in "ab"}
        self.assertEqual(len(printed), 2)

    def test_the_optional_resources(self):
        self.assertFalse({"NetworkPolicy", "ServiceMonitor", "PrometheusRule"} & set(rendered({})))
        values = {name: {"enabled": True} for name in ("networkPolicy", "serviceMonitor", "prometheusRule")}
        resources = rendered({**values, "podAntiAffinity": "required"})
        for kind in "NetworkPolicy", "StatefulSet":
            kube.apply(resources[kind], "--dry-run=server", "--validate=strict")
        rules = pathlib.Path(os.path.join(kube.e2e.ROOT, "etc/monitoring/alerts.yml")).read_text()
        self.assertEqual(resources["PrometheusRule"]["spec"], yaml.safe_load(rules))
        wanted = resources["ServiceMonitor"]["spec"]
        scraped, = (r for r in yaml.safe_load_all(template({})) if r and r["kind"] == "Service"
                    and wanted["selector"]["matchLabels"].items() <= r["metadata"]["labels"].items())
        self.assertIn(wanted["endpoints"][0]["port"], [port["name"] for port in scraped["spec"]["ports"]])

    def test_rules_that_a_checkout_without_links_has_lost(self):
        """Such a checkout has a file that contains the link's target."""
        with tempfile.TemporaryDirectory() as directory:
            copy = shutil.copytree(os.path.join(kube.e2e.ROOT, "examples/helm"), f"{directory}/chart")
            pathlib.Path(copy, "files/alerts.yml").write_text("../../../etc/monitoring/alerts.yml")
            said = kube.helm("template", copy, "--set", "image.repository=holdfast,insecure=true,prometheusRule.enabled=true",
                             check=False)
        self.assertRegex(said, "(?s)^Error: .*files/alerts.yml has no rules")

    def test_an_empty_client_list_does_not_admit_everyone(self):
        policy = rendered({"networkPolicy": {"enabled": True, "clients": []}})["NetworkPolicy"]["spec"]
        rule, = (rule for rule in policy["ingress"] if rule["ports"] == [{"port": "client"}])
        self.assertEqual([peer["podSelector"]["matchLabels"]["app.kubernetes.io/instance"] for peer in rule["from"]], ["holdfast"])


if __name__ == "__main__":
    kube.main()
