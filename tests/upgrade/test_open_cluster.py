# SPDX-License-Identifier: Apache-2.0
"""An open cluster of 0.5.0: the packages' check stops its upgrade, and with one line it is upgraded and rolled back under load."""
import os
import pathlib
import shutil
import unittest

from harness import released
import rolling

from harness import cluster as e2e, exposures, isolation, secured

SCRIPT = f"{e2e.ROOT}/.ci/dist/upgrade-check.sh"
ETC = pathlib.Path("/etc/holdfast")


@isolation.required
class Check(unittest.TestCase):
    def setUp(self):
        self.old = released.programs(released.V0_5, names=("holdfastd", "holdfastctl")) / "holdfastd"
        self.cluster = secured.Cluster(1)
        self.addCleanup(self.cluster.close)
        ETC.mkdir()
        self.addCleanup(shutil.rmtree, ETC)
        self.systemctl = pathlib.Path(self.cluster.directory, "systemctl")
        self.answer_as_systemd("exit 1")

    def answer_as_systemd(self, script):
        self.systemctl.write_text(f"#!/bin/sh\n{script}\n")
        self.systemctl.chmod(0o755)

    def verdicts(self, reason="echo HOLDFAST_INSECURE=1 >>/etc/holdfast/environment"):
        """Whether the upgrade may go on, as a package decides and as the tarball's installer does."""
        found = []
        for new in ("", e2e.HOLDFASTD):
            code, _, err = e2e.run(["sh", "-euc", '. "$0"; check_upgrade "$@"', SCRIPT, str(self.old), new],
                                   env={"PATH": f"{self.cluster.directory}:{os.environ['PATH']}", "HOLDFAST_INSECURE": "1"})
            self.assertEqual(reason in err, code != 0, err)
            found.append(code == 0)
        return found

    def test_it_follows_the_rule_of_the_node(self):
        self.assertEqual(self.verdicts(), [True, True], "there is no configuration")
        for text, ports in exposures.cases(self.cluster):
            with self.subTest(text):
                (ETC / "holdfast.conf").write_text(text)
                self.assertEqual(self.verdicts(), [not ports] * 2)

    def test_it_reads_the_variables_of_each_unit(self):
        node = self.cluster["n1"]
        node.write_config()
        exposures.listen_everywhere(node)
        shutil.copy(node.config_path, ETC / "n1.conf")
        self.assertEqual(self.verdicts(), [True, True], "no unit uses the file")
        self.answer_as_systemd('[ "$*" = "--quiet is-active holdfastd@n1.service" ]')
        for text, allowed in (("", False), ("#HOLDFAST_INSECURE=1\n", False), ("HOLDFAST_INSECURE=1\nHOLDFAST_INSECURE=0\n", False),
                              ("HOLDFAST_INSECURE=1\n", True), ('HOLDFAST_ZONE=a\r\nHOLDFAST_INSECURE = "1"', True)):
            (ETC / "environment").write_text(text)
            self.assertEqual(self.verdicts(), [allowed] * 2, text)
        (ETC / "environment").unlink()
        self.answer_as_systemd('[ "$3" != Environment ] || echo A=b HOLDFAST_INSECURE=1')
        self.assertEqual(self.verdicts(), [True, True], "a drop-in sets the variable")

    def test_a_file_or_a_variable_that_only_the_new_version_reads(self):
        node = self.cluster["n1"]
        self.answer_as_systemd('[ "$*" = "--quiet is-active holdfastd.service" ]')
        for extra, allowed in (("auth = { required = true; };", False), ("insecure = true;", True)):
            node.write_config(extra=extra)
            exposures.listen_everywhere(node)
            shutil.copy(node.config_path, ETC / "holdfast.conf")
            self.assertEqual(self.verdicts("holdfast.conf"), [allowed] * 2, extra)
        node.write_config()
        shutil.copy(node.config_path, ETC / "holdfast.conf")
        (ETC / "environment").write_text("HOLDFAST_INSECURE=yes\n")
        self.assertEqual(self.verdicts("HOLDFAST_INSECURE is malformed"), [False, False])

    def test_a_public_key_as_the_secret_of_tokens(self):
        node = self.cluster["n1"]
        os.chmod(self.cluster.ca.cert, 0o600)
        node.write_config(extra=f'auth = {{ token = "HS256"; jwt_key = "{self.cluster.ca.cert}"; }};')
        shutil.copy(node.config_path, ETC / "holdfast.conf")
        self.assertEqual(self.verdicts("auth.jwt_key"), [False, False])

    def test_enabled_authentication_protects_the_client_port(self):
        node = self.cluster["n1"]
        self.cluster.configure(node, client_certificates="accept")
        exposures.listen_everywhere(node)
        shutil.copy(node.config_path, ETC / "holdfast.conf")
        node.program = str(self.old)
        self.cluster.start()
        self.assertEqual(self.verdicts(), [False, False])
        for words in ("user add root:secret", "auth enable"):
            self.assertEqual(self.cluster.ctl(*words.split())[0], 0)
        e2e.wait_until(lambda: self.verdicts() == [True, True], "both checks see that authentication is on")
        node.kill9()
        node.program = e2e.HOLDFASTD
        self.cluster.start()


@isolation.required
class Open(rolling.Rolling):
    release = released.V0_5

    def upgrade(self, load):
        for node in self.cluster:
            exposures.listen_everywhere(node)
            self.exchange(node, self.old)
            self.assertEqual(e2e.run([e2e.HOLDFASTD, "--check-config", node.config_path])[0], e2e.EXIT_CONFIG)
            node.launcher = ["env", "HOLDFAST_INSECURE=1"]
        for program in (e2e.HOLDFASTD, self.old, e2e.HOLDFASTD):
            for node in self.cluster:
                self.exchange(node, program)
                self.progress(load, f"{node.name} runs {program}")

    def test_upgrade_and_rollback_under_load(self):
        self.run_under_load(self.upgrade)


if __name__ == "__main__":
    e2e.main()
