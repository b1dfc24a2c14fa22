# SPDX-License-Identifier: Apache-2.0
"""
The programs at the beginning of docs/clients.md, as they are written there, against the cluster of the eight commands.
CLIENT_LIBRARIES names the folder that install.sh has filled.
"""
import os
import pathlib
import shutil
import unittest

from harness import cluster as e2e, document, isolation, netns, security_page

PAGE = os.path.join(e2e.ROOT, "docs", "clients.md")
LIBRARIES = pathlib.Path(os.environ["CLIENT_LIBRARIES"])


def program(name):
    """Debian finds some programs through /etc/alternatives, which the machines of the test lack."""
    path = shutil.which(name)
    assert path, f"{name} is not in PATH"
    return os.path.realpath(path)


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Programs(security_page.Page):
    def setUp(self):
        super().setUp()
        self.folder = self.prod / "certs/clients/web"
        self.commands = {"curl": self.curl(), "JavaScript": self.javascript(), "Python": self.python(), "Go": self.go(),
                         "Java": self.java()}

    def save(self, language, name):
        path = self.folder / name
        path.write_text(document.listings(PAGE, language)[0])
        return str(path)

    def curl(self):
        (_, lines), = document.shell_blocks(PAGE, "curl")
        return ["sh", "-ec", "\n".join(lines)]

    def javascript(self):
        (self.folder / "node_modules").symlink_to(LIBRARIES / "node_modules")
        return [program("node"), self.save("js", "hello.mjs")]

    def python(self):
        return [str(LIBRARIES / "python/bin/python3"), self.save("python", "hello.py")]

    def go(self):
        built = str(self.folder / "hello")
        code, _, problem = e2e.run(["go", "build", "-C", str(LIBRARIES), "-o", built, self.save("go", "hello.go")],
                                   timeout_s=10 * e2e.LIMIT_S)
        self.assertEqual(code, 0, problem)
        return [built]

    def java(self):
        for settings in pathlib.Path("/etc").glob("java-*"):
            shutil.copytree(settings, self.app.root / "etc" / settings.name)
        return [program("java"), "-cp", f"{LIBRARIES}/jars/*", self.save("java", "Hello.java")]

    def all_write_and_read(self, situation):
        """Each program writes a text of its own, so none can pass with what the one before has written."""
        for node in ("host2", "host3"):
            e2e.wait_until(lambda: self.site.desk.must("holdfastctl", "-e", f"https://{node}:2379", "put", "shop/greeting", situation),
                           f"{node} can write", every_s=0.2)
        for language, command in self.commands.items():
            with self.subTest(situation, language=language):
                out = self.app.must("env", "-C", str(self.folder), *command)
                self.assertEqual(out.splitlines()[-1], f"hello from {language}")
                stored = self.site.desk.must("holdfastctl", "-e", "https://host2:2379", "get", "shop/greeting", "--value-only")
                self.assertEqual(stored, f"hello from {language}\n")

    def test_with_and_without_the_first_node(self):
        first = self.site["host1"]
        self.all_write_and_read("all nodes run")

        first.pause()
        self.all_write_and_read("host1 accepts connections and hangs")

        first.kill9()
        self.all_write_and_read("host1 refuses connections")

        self.site.network.plug("host1", False)
        self.all_write_and_read("host1 has no network")
        self.site.check_logs()


if __name__ == "__main__":
    e2e.main()
