# SPDX-License-Identifier: Apache-2.0
"""
The commands of README.md, docs/http.md and docs/clients.md, run as they are written there. test_recovery_document.py does so for
docs/recovery.md, test_inspect.py for docs/inspect.md.

Addresses and folders of the documents are replaced by those of the test. Where a document names revision 41, the key was written
at that revision before. While a command waits for a change, the test changes the keys.
"""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from harness import cluster as e2e, document, isolation

# curl reports the status of each answer.
CURL_RC = 'silent\nnoproxy = "*"\nwrite-out = "%{stderr}HTTP %{http_code}\\n"\n'
NAMED_REVISION = 41


@isolation.required
class Shell(unittest.TestCase):
    """A folder in which the commands run, and the programs that they call."""

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="holdfast-documents-")
        self.addCleanup(shutil.rmtree, self.folder)
        with open(os.path.join(self.folder, ".curlrc"), "w", encoding="utf-8") as file:
            file.write(CURL_RC)

    def environment(self, address):
        return dict(os.environ, PATH=f"{e2e.BIN}:{os.environ['PATH']}", CURL_HOME=self.folder,
                    HOLDFASTCTL_ENDPOINTS=address, ETCDCTL_API="3", ETCDCTL_ENDPOINTS=address)

    def run_script(self, text, address):
        """Standard output and standard error of a script in which no command may fail."""
        done = subprocess.run(["bash", "-c", "set -e\n" + text], cwd=self.folder, env=self.environment(address),
                              capture_output=True, text=True, timeout=e2e.LIMIT_S, check=False)
        self.assertEqual(done.returncode, 0, f"{text}\n{done.stdout}{done.stderr}")
        return done.stdout, done.stderr


class Portability(unittest.TestCase):
    def test_install_never_reads_a_pipe(self):
        """uutils' install, the default on Ubuntu 26.04, fails if the source is a pipe and the target exists."""
        top = pathlib.Path(e2e.ROOT)
        for page in (top / "README.md", *top.glob("docs/*.md")):
            self.assertEqual(re.findall(r"\binstall .*(?:/dev/stdin|/dev/fd/|<\().*", page.read_text(encoding="utf-8")), [], page)


class Readme(Shell):
    def test_one_node(self):
        """
        The first commands of a new user start a node, write a key, and read it in three ways. The last one reads kv.db, which
        gets the key a moment later: it is repeated until then.
        """
        _, lines = document.shell_blocks(os.path.join(e2e.ROOT, "README.md"), "Install and try")[0]
        self.assertTrue(lines[-1].startswith("sqlite3 "))
        text = "\n".join(lines[:-1]) + f"\nuntil {lines[-1].partition('  #')[0]} | grep hello; do :; done"
        text = text.replace("/tmp/", f"{self.folder}/")
        out, _ = self.run_script(f"export TMPDIR={self.folder}\ntrap 'kill %1 && wait %1' EXIT\n" + text, "127.0.0.1:2379")
        self.assertEqual(out.replace("-d hello", "").count("hello"), 3, out)  # the node prints a curl with that word


@isolation.required
class Recipes(unittest.TestCase):
    def test_make_knows_each_target(self):
        """The programs that docs/changing.md builds still have sources."""
        blocks = document.shell_blocks(os.path.join(e2e.ROOT, "docs", "changing.md"))
        commands = {line for _, lines in blocks for line in lines if line.startswith("make MODE=")}
        self.assertTrue(commands)
        for command in commands:
            code, _, err = e2e.run([*command.split(), "--dry-run", "-C", e2e.ROOT], env={"PATH": os.environ["PATH"]})
            self.assertEqual(code, 0, f"{command}: {err}")


class OneNode(Shell):
    def setUp(self):
        super().setUp()
        self.cluster = e2e.Cluster(1)
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.node = self.cluster["n1"]
        for name in ("report.pdf", "new.json"):
            with open(os.path.join(self.folder, name), "w", encoding="utf-8") as file:
                file.write("{}\n")

    def write_at_named_revision(self, key):
        while (revision := self.node.client.put("earlier", "x").header.revision) < NAMED_REVISION - 1:
            pass
        self.assertEqual(revision, NAMED_REVISION - 1)
        self.node.client.put(key, "{}")

    def run_while_keys_change(self, line):
        """A command that waits for changes. One that would go on for ever ends after its first line."""
        with subprocess.Popen(["bash", "-c", line + (" | head -n 1" if " -N " in line else "")], cwd=self.folder,
                              env=self.environment(self.node.client_address), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True) as process:
            def ended():
                for key in ("job", "jobs/1", "foo"):
                    self.node.client.put(key, "changed")
                return process.poll() is not None
            try:
                e2e.wait_until(ended, f"it ends: {line}")
            finally:
                process.kill()
            out, err = process.communicate()
        self.assertTrue(out, f"{line}: {err}")
        return out, err

    def statuses(self, page, heading):
        """Of the answers to the commands of a section."""
        found = []
        for _, lines in document.shell_blocks(os.path.join(e2e.ROOT, "docs", page), heading):
            for line in lines:
                self.assertIn("node:2379", line)
                line = line.partition("  #")[0].replace("node:2379", self.node.client_address)
                waits = " -N " in line or "wait" in line
                _, err = self.run_while_keys_change(line) if waits else self.run_script(line, self.node.client_address)
                found += [int(word.split()[1]) for word in err.splitlines() if word.startswith("HTTP ")]
        return found

    def test_keys_as_files(self):
        self.assertEqual(self.statuses("http.md", "Keys as files: `/kv/KEY`"), [200] * 5)

    def test_counters(self):
        self.assertEqual(self.statuses("http.md", "Counters"), [200] * 3)

    def test_the_rate_limiter_admits_a_client_below_its_limit(self):
        """The client sends 8 requests in each second of its clock, which the test sets. So no count exceeds 8."""
        (_, (line,)), = document.shell_blocks(os.path.join(e2e.ROOT, "docs", "http.md"), "Rate limiting")
        request = line.replace("node:2379", self.node.client_address)
        out, _ = self.run_script(f"date() {{ echo $((1800000000 + i / 8)); }}\nfor i in {{0..23}}; do {request}\ndone", "")
        self.assertEqual(len(out.split()), 24)
        self.assertIn(max(map(int, out.split())), range(2, 9))

    def test_conditions(self):
        """The key is at revision 41, as the document says; the second command changes it."""
        self.write_at_named_revision("config")
        self.assertEqual(self.statuses("http.md", "Compare-and-swap"), [200, 200, 412, 412])

    def test_waiting(self):
        self.write_at_named_revision("job")
        self.assertEqual(self.statuses("http.md", "Long polling: `?wait`"), [200] * 3)

    def test_gateway(self):
        self.assertEqual(set(self.statuses("http.md", "etcd's JSON gateway: `/v3/...`")), {200})

    def test_fencing_token(self):
        """No client holds the lock of the example, so its transaction writes nothing."""
        (_, lines), = document.shell_blocks(os.path.join(e2e.ROOT, "docs", "clients.md"), "Fencing tokens")
        out, _ = self.run_script("\n".join(["set +e", *lines, "test $? = 2"]), self.node.client_address)
        self.assertTrue(out.startswith("FAILURE"), out)
        self.assertEqual(len(self.node.client.prefix("report").kvs), 0)


if __name__ == "__main__":
    e2e.main()
