# SPDX-License-Identifier: Apache-2.0
"""How commands and the backup service get at the archive: options for secrets, pipes, credential_process, and user ids."""
import os
import pathlib
import shutil
import tempfile
import unittest

from harness import archive, cluster as e2e, isolation, s3_server

EXIT_USAGE = 64


class Secrets(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.server = s3_server.S3Server(str(self.root / "s3"))
        self.addCleanup(self.server.start().kill)
        self.key, self.credentials, self.runs = self.root / "key", self.root / "credentials", self.root / "runs"
        e2e.run(["age-keygen", "-o", str(self.key)])
        self.credentials.write_text(f"credential_process = echo >>{self.runs}; echo se/cr+et >&2; cat {self.root}/answer\n")
        (self.root / "answer").write_text('{"Version": 1, "AccessKeyId": "KEY", "SecretAccessKey": "se/cr+et", "SessionToken": "to/ken=="}')
        settings = self.server.settings().replace(self.server.credentials_file, str(self.credentials))
        self.cluster = archive.Archived(1, f'{settings} encrypt_to = "{e2e.run(["age-keygen", "-y", str(self.key)])[1].strip()}";')
        self.addCleanup(self.cluster.close)

    def put(self, value):
        revision = self.cluster["n1"].client.put("a", value).header.revision
        self.cluster.wait_archived(revision)
        return revision

    def shell(self, words):
        node = self.cluster["n1"]
        return e2e.run(["bash", "-c", f"cd {self.root} && {e2e.HOLDFASTCTL} -e {node.client_address} -f {node.config_path} {words}"])

    def test_a_service_with_a_process_and_commands_with_options(self):
        node = self.cluster.start_all()["n1"]
        first = self.put("1")
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "-e", node.client_address, "compact", str(self.put("2"))])[0], 0)
        self.assertEqual(len(self.runs.read_text()), 2)  # for the node's first start, and for the service
        self.assertNotIn("se/cr+et", node.log_text())

        self.credentials.unlink()
        self.assertRegex(self.shell("backup list")[2], "credentials cannot be read.*--s3-credentials-file")
        self.assertIn("encrypted", self.shell("backup verify --s3-credentials-file s3/.credentials")[2])
        for words in ("backup list --s3-credentials-file - <s3/.credentials",
                      "backup verify --s3-credentials-file <(cat s3/.credentials) --identity-file <(cat key)",
                      f"undo a --rev {first} --s3-credentials-file s3/.credentials --identity-file - <key"):
            code, _, said = self.shell(words)
            self.assertEqual(code, 0, said)
        self.assertEqual(node.client.range("a").kvs[0].value, b"1")

    @unittest.skipIf(isolation.why_not(), "it hides /bin/sh in a mount namespace")
    def test_a_process_runs_without_a_shell(self):
        shutil.copy(self.root / "answer", self.root / "an answer")
        words = ["unshare", "--map-root-user", "--mount", "bash", "-c", 'mount --bind /dev/null /bin/sh && exec "$@"', "bash",
                 e2e.HOLDFASTCTL, "backup", "list", "-f", self.cluster["n1"].config_path]
        self.cluster.start_all()
        self.put("1")
        for command, problem in ((f"cat {self.root}/answer", ""), ('/bin/cat "$KEYS/an answer"', ""),
                                 ("echo se/cr+et | cat", "needs /bin/sh, which is missing"),
                                 ("echo $(echo se/cr+et)", "needs /bin/sh, which is missing"),
                                 ("$UNSET", "expected only a program"),
                                 ("/no/se/cr+et", "its program is missing")):
            self.credentials.write_text(f"credential_process = {command}\n")
            code, _, said = e2e.run(words, env={**os.environ, "KEYS": str(self.root)})
            self.assertEqual(code != 0, bool(problem), said)
            self.assertIn(problem, said)
            self.assertNotIn("se/cr+et", said)

    def test_mistakes_in_the_options_are_named(self):
        for words, expected in (("--identity-file none", "--identity-file: none cannot be read"),
                                ("--identity-file s3", "Is a directory"),
                                ("--identity-file - < <(iconv -t UTF-16 key)", "standard input is saved as UTF-16"),
                                ("--identity-file - --s3-credentials-file - <key", "only one of")):
            code, _, said = self.shell("backup verify " + words)
            self.assertEqual(code, EXIT_USAGE, said)
            self.assertIn(expected, said)


class Directory(unittest.TestCase):
    def setUp(self):
        self.cluster = archive.Archived(1)
        self.addCleanup(self.cluster.close)

    def test_a_share_that_is_mounted_late_needs_no_restart(self):
        node = self.cluster["n1"]
        self.cluster.archive.rmdir()
        node.start()
        self.cluster.start_service(node)
        node.wait_log("the directory of the archive does not exist")
        self.cluster.archive.mkdir()
        node.wait_healthy()
        self.cluster.wait_archived(node.client.put("a", "1").header.revision)

    @unittest.skipIf(os.geteuid() != 0, "only root can become other users")
    def test_a_refusal_names_the_user_ids(self):
        """Root without its capabilities is what NFS makes of it."""
        os.chmod(self.cluster.directory, 0o755)
        os.chown(self.cluster.archive, 64001, 64001)
        self.cluster.archive.chmod(0o750)
        program = shutil.copy(e2e.HOLDFASTCTL, self.cluster.directory)
        for become, expected in (("--reuid=64002", "user id 64002, and the archive belongs to 64001.*one id on all machines"),
                                 ("--bounding-set=-all", "user id 0, and the archive belongs to 64001.*runuser -u holdfast"),
                                 ("--reuid=64001", "has no backup")):
            _, out, said = e2e.run(["setpriv", become, "--inh-caps=-all", program, "backup", "list", "-f", self.cluster["n1"].config_path])
            self.assertRegex(out + said, expected)


if __name__ == "__main__":
    e2e.main()
