# SPDX-License-Identifier: Apache-2.0
"""holdfastd without a configuration, and holdfastd --dev. The tests use the usual port and the usual file, so they need isolation."""
import fcntl
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from harness import cluster as e2e, damage, isolation

EXIT_USAGE, EXIT_DATA, EXIT_CONFIG = 64, 65, 78
USUAL = "127.0.0.1:2379"
USER_ID = 65534


class Dev:
    """A running holdfastd --dev, in a process group of its own, as a shell starts it."""

    def __init__(self, words, environment):
        self.process = e2e.start_process([*words, "--dev"], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                         stderr=subprocess.PIPE, start_new_session=True)
        self.said = ""

    def wait_ready(self):
        while not self.said.endswith("removes that directory.\n"):
            assert select.select([self.process.stdout], [], [], e2e.LIMIT_S)[0], "it prints nothing"
            more = os.read(self.process.stdout.fileno(), 4096)
            assert more, self.wait()
            self.said += more.decode()
        self.address = re.search(r"http://(\S+)/ui", self.said).group(1)
        self.directory = pathlib.Path(re.search(r"The data is in (.+)", self.said).group(1))
        return self

    def node_pid(self):
        return int(e2e.run(["pgrep", "-P", str(self.process.pid)])[1])

    def wait(self):
        """The exit code, further output, and the log. The pipes close only when the node has ended, too."""
        out, err = self.process.communicate(timeout=e2e.LIMIT_S)
        return self.process.returncode, out.decode(), err.decode()

    def close(self):
        if not self.process.stdout.closed:
            self.process.terminate()
            self.wait()


@isolation.required
class WithoutConfiguration(unittest.TestCase):
    def test_it_says_how_to_start(self):
        code, out, err = e2e.run([e2e.HOLDFASTD])
        self.assertEqual((code, out), (EXIT_CONFIG, ""))
        for words in ("/etc/holdfast/holdfast.conf", "holdfastd --dev", "holdfastctl config new", "-c FILE", "holdfastd(8)"):
            self.assertIn(words, err)

    def test_in_a_container_it_says_how_to_start_one(self):
        code, out, err = e2e.run([e2e.HOLDFASTD], env={**os.environ, "HOLDFAST_CONTAINER": "1"})
        self.assertEqual((code, out), (EXIT_CONFIG, ""))
        self.assertRegex(err, r"docker run -p .* --dev\n(.*\n)*.*docker run -v \S+:/etc/holdfast/holdfast.conf")

    def test_a_file_that_was_named_is_only_missing(self):
        for option in ("-c", "--check-config"):
            code, _, err = e2e.run([e2e.HOLDFASTD, option, "/etc/holdfast/holdfast.conf"])
            self.assertEqual(code, EXIT_CONFIG)
            self.assertIn("cannot be read: No such file", err)
            self.assertNotIn("--dev", err)


@isolation.required
class OneNode(unittest.TestCase):
    def setUp(self):
        self.temporary = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.environment = {**os.environ, "TMPDIR": str(self.temporary), "no_proxy": "127.0.0.1"}

    def start(self, *launcher, program=e2e.HOLDFASTD, **variables):
        dev = Dev([*launcher, program], {**self.environment, **variables})
        self.addCleanup(dev.close)
        return dev

    def assert_commands_work(self, dev):
        commands = re.findall(r"^  (.+)", dev.said, re.M)
        results = [e2e.run(["sh", "-c", command], env=self.environment)[:2] for command in commands]
        self.assertEqual(results, [(0, '{"revision":2}\n'), (0, "hello\n"), (0, "greeting\nhello\n")])

    def assert_nothing_is_left(self):
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_what_it_prints_works_at_once(self):
        dev = self.start().wait_ready()
        self.assert_commands_work(dev)
        self.assertEqual(dev.address, USUAL)
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "get", "greeting"])[:2], (0, "greeting\nhello\n"))
        self.assertIn("<html", e2e.http_get(dev.address, "/ui")[1])
        self.assertEqual(dev.directory.parent, self.temporary)
        self.assertEqual(dev.directory.stat().st_mode & 0o777, 0o700)
        listening = [line.split()[3] for line in e2e.run(["ss", "-Hltn"])[1].splitlines()]
        self.assertEqual([address.split(":")[0] for address in listening], ["127.0.0.1"] * 2)

    def test_in_a_container_only_the_client_port_is_on_all_interfaces(self):
        dev = self.start(HOLDFAST_CONTAINER="1").wait_ready()
        self.assert_commands_work(dev)
        self.assertNotIn("this machine only", dev.said)
        self.assertIn("-p 127.0.0.1:2379:2379", dev.said)
        self.assertIn("<html", e2e.http_get("127.0.0.2:2379", "/ui")[1])
        listening = [line.split()[3] for line in e2e.run(["ss", "-Hltn", "sport != 2379"])[1].splitlines()]
        self.assertEqual([address.split(":")[0] for address in listening], ["127.0.0.1"])

    def test_in_a_container_the_port_must_be_free_on_all_interfaces(self):
        self.enterContext(socket.create_server(("127.0.0.2", 2379)))
        self.assertNotEqual(self.start(HOLDFAST_CONTAINER="1").wait_ready().address, USUAL)

    def inspect(self):
        """The results of the two commands that look for the local node."""
        commands = [e2e.HOLDFASTD, "--check-health"], [e2e.HOLDFASTCTL, "sql", "--csv", "SELECT key FROM keys"]
        return [e2e.run(command, env=self.environment) for command in commands]

    def assert_inspection_fails(self, words):
        for code, _, err in self.inspect():
            self.assertNotEqual(code, 0)
            self.assertIn(words, err)

    def test_the_health_check_and_sql_find_it_beside_the_directory_of_a_killed_node(self):
        killed = self.start().wait_ready()
        killed.process.kill()
        killed.wait()
        self.assert_inspection_fails("/etc/holdfast/holdfast.conf")
        self.assert_commands_work(self.start().wait_ready())
        e2e.wait_until(lambda: "greeting" in self.inspect()[1][1], "sql shows the key")
        self.assertEqual([code for code, _, _ in self.inspect()], [0, 0])

    def test_the_health_check_and_sql_do_not_choose_between_two(self):
        for _ in range(2):
            self.start().wait_ready()
        self.assert_inspection_fails("2 nodes run with --dev")

    def test_the_health_check_and_sql_prefer_an_installed_node(self):
        self.start().wait_ready()
        installed = pathlib.Path("/etc/holdfast")
        installed.mkdir()
        self.addCleanup(shutil.rmtree, installed)
        (installed / "holdfast.conf").write_text("broken\n")
        self.assert_inspection_fails("/etc/holdfast/holdfast.conf")

    @unittest.skipUnless(os.geteuid() == 0, "only root can give a directory away")
    def test_the_health_check_and_sql_ignore_links_and_the_directories_of_others(self):
        dev = self.start().wait_ready()
        (self.temporary / "holdfast-dev-link").symlink_to(dev.directory)
        for name, owner, mode in (("foreign", USER_ID, 0o700), ("open", 0, 0o777)):
            other = self.temporary / f"holdfast-dev-{name}"
            other.mkdir()
            other.chmod(mode)
            os.chown(other, owner, owner)
            handle = os.open(other, os.O_RDONLY)
            self.addCleanup(os.close, handle)
            fcntl.flock(handle, fcntl.LOCK_EX)
        self.assertEqual([code for code, _, _ in self.inspect()], [0, 0])

    def test_signals_end_it_quietly_and_the_next_start_has_the_same_port(self):
        for send in (os.kill, os.killpg):  # a terminal signals the whole group
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
                dev = self.start().wait_ready()
                self.assertEqual(dev.address, USUAL)
                send(dev.process.pid, number)
                self.assertEqual(dev.wait(), (0, "", ""))
                self.assert_nothing_is_left()

    def test_under_nohup_it_outlives_the_terminal(self):
        dev = self.start("nohup").wait_ready()
        os.killpg(dev.process.pid, signal.SIGHUP)
        self.assert_commands_work(dev)

    def test_the_node_does_not_outlive_a_killed_parent(self):
        dev = self.start().wait_ready()
        dev.process.kill()
        self.assertEqual(dev.wait()[0], -signal.SIGKILL)

    def test_the_directory_does_not_outlive_a_killed_node(self):
        dev = self.start().wait_ready()
        os.kill(dev.node_pid(), signal.SIGKILL)
        self.assertEqual(dev.wait(), (1, "", "holdfastd: the node has ended by a signal: Killed\n"))
        self.assert_nothing_is_left()

    def test_a_node_that_starts_itself_again_keeps_its_directory(self):
        """The only member has no copy of a damaged table, so its second start fails. With a new directory it would run."""
        dev = self.start().wait_ready()
        self.assert_commands_work(dev)
        group = dev.directory / "group-0"
        e2e.wait_until(lambda: any(b"hello" in path.read_bytes() for path in group.glob("kv-*")), "the value is in the table")
        for path in group.glob("kv-*"):
            if b"hello" in path.read_bytes():
                damage.flip(path, b"hello")
        check = e2e.start_process([e2e.HOLDFASTCTL, "check"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(check.wait)
        self.addCleanup(check.kill)  # it would wait for the node to come back
        code, out, err = dev.wait()
        self.assertEqual((code, out), (EXIT_DATA, ""))
        self.assertIn("starts_again", err)
        self.assertIn(f"{group}/kv.db is damaged", err)
        self.assert_nothing_is_left()

    def test_taken_ports_do_not_matter(self):
        for port in (2379, 2380):
            self.enterContext(socket.create_server(("127.0.0.1", port)))
        dev = self.start().wait_ready()
        self.assertNotEqual(dev.address, USUAL)
        self.assert_commands_work(dev)

    def test_several_start_at_the_same_time(self):
        started = [self.start() for _ in range(4)]
        for dev in started:
            self.assert_commands_work(dev.wait_ready())
        self.assertEqual([dev.address for dev in started].count(USUAL), 1)

    def test_the_settings_of_a_real_node_do_not_matter(self):
        installed = pathlib.Path("/etc/holdfast")
        installed.mkdir()
        self.addCleanup(shutil.rmtree, installed)
        (installed / "holdfast.conf").write_text('cluster = "real"; members = ("127.0.0.2");\n')
        dev = self.start(HOLDFAST_NODE="n7", HOLDFAST_ZONE="not a zone", HOLDFAST_LEADER_PRIORITY="high").wait_ready()
        self.assert_commands_work(dev)

    def test_tmpdir_may_be_relative_and_have_any_name(self):
        odd = self.temporary / 'a "b" \\c'
        odd.mkdir()
        dev = self.start(TMPDIR=os.path.relpath(odd)).wait_ready()
        self.assertEqual(dev.directory.parent, odd)
        self.assertTrue((dev.directory / "raft.db").exists())

    def test_a_start_that_fails_leaves_nothing(self):
        code, out, err = self.start(TMPDIR=f"{self.temporary}/missing").wait()
        self.assertEqual((code, out), (1, ""))
        self.assertIn(f"cannot make a directory in {self.temporary}/missing", err)
        too_long = self.temporary.joinpath(*["x" * 200] * 6)
        too_long.mkdir(parents=True)
        code, out, err = self.start(TMPDIR=str(too_long)).wait()
        self.assertEqual((code, out), (1, ""))
        self.assertIn("data_dir", err)
        self.assertEqual(list(too_long.iterdir()), [])

    def test_it_takes_no_other_option(self):
        for words in (["-c", "x.conf"], ["--print-config"], ["--check-health"], ["--as-etcd"]):
            code, _, err = e2e.run([e2e.HOLDFASTD, *words, "--dev"], env=self.environment)
            self.assertEqual(code, EXIT_USAGE)
            self.assertIn("takes no other option", err)
        self.assert_nothing_is_left()

    @unittest.skipUnless(os.geteuid() == 0, "only root can change the root directory")
    def test_an_ordinary_user_in_a_root_with_nothing_but_tmp(self):
        for library in re.findall(r"(/\S+) \(0x", e2e.run(["ldd", e2e.HOLDFASTD])[1]):
            copy = self.temporary / library.lstrip("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, copy)
        shutil.copy(e2e.HOLDFASTD, self.temporary)
        self.temporary.chmod(0o755)
        (self.temporary / "tmp").mkdir()
        (self.temporary / "tmp").chmod(0o1777)
        dev = self.start("chroot", f"--userspec={USER_ID}:{USER_ID}", self.temporary, program="/holdfastd", TMPDIR="").wait_ready()
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "put", "a", "1"])[0], 0)
        dev.process.terminate()
        self.assertEqual(dev.wait(), (0, "", ""))
        self.assertEqual(list((self.temporary / "tmp").iterdir()), [])


if __name__ == "__main__":
    e2e.main()
