# SPDX-License-Identifier: Apache-2.0
"""
The tar file of a release, packed from the programs under test: its two scripts, and bundles that carry it. The machines have no
holdfast before, and no systemd. tests/e2e/service/release.sh does the same with the files of `make dist` on booted machines.
"""
import gzip
import os
import pathlib
import re
import platform
import shutil
import subprocess
import tempfile
import unittest

from harness import cluster as e2e, isolation, machines, netns

OWN, OTHER = ("amd64", "arm64") if platform.machine() == "x86_64" else ("arm64", "amd64")
VERSION = pathlib.Path(e2e.ROOT, "VERSION").read_text().strip()
OWN_FOLDERS = ('mount --bind "$1/local" /usr/local && mount --bind "$1/log" /var/log && '
               'export PATH="$1/bin:/usr/local/bin:/usr/bin" && shift && exec "$@"')
TARS = {}


def setUpModule():
    folder = tempfile.TemporaryDirectory(prefix="holdfast-release-")
    unittest.addModuleCleanup(folder.cleanup)
    parts = pathlib.Path(folder.name)
    built = pathlib.Path(e2e.BIN) if os.path.exists(f"{e2e.BIN}/man") else pathlib.Path(e2e.ROOT, "build/release")
    for program in ("holdfastd", "holdfastctl", "holdfast-etcd"):
        subprocess.run(["strip", "-o", parts / program, f"{e2e.BIN}/{program}"], check=True)
    for texts in ("man", "completions"):
        shutil.copytree(built / texts, parts / texts)
    (parts / "licences").mkdir()
    (parts / "licences/library").write_text("its licence\n")
    for architecture in (OWN, OTHER):
        subprocess.run([f"{e2e.ROOT}/.ci/dist/tar", parts, architecture, parts], check=True, env=dict(os.environ, SOURCE_DATE_EPOCH="0"))
        TARS[architecture] = f"{parts}/holdfast-{VERSION}-linux-{architecture}.tar.gz"
        (parts / "holdfastd").write_bytes(b"\x7fELF\0 of another processor")


class Bare(machines.Machine):
    """It has its own /usr/local, and neither the user nor the programs."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        for folder in ("local", "log"):
            (self.root / folder).mkdir()
        (self.root / "etc/passwd").write_text("root:x:0:0::/:\ntaken:x:700:700::/:\n")
        (self.root / "etc/holdfast").rmdir()

    def inside(self, *words):
        return super().inside("sh", "-c", OWN_FOLDERS, "sh", str(self.root), *words)

    def files(self):
        return {str(path.relative_to(self.root / "local")) for path in (self.root / "local").rglob("*") if not path.is_dir()}


@unittest.skipIf(netns.why_not(), netns.why_not())
@unittest.skipIf(os.path.exists("/usr/bin/holdfastd") or os.path.exists("/usr/bin/holdfastctl"), "this machine has holdfast in /usr")
@isolation.required
class Release(unittest.TestCase):
    def setUp(self):
        self.site = machines.Site([])
        self.addCleanup(self.site.close)
        self.desk = self.site.desk
        self.folder = pathlib.Path(self.site.directory)

    def add(self, name):
        machine = self.site.add(name, Bare)
        self.site.network.names_follow()
        e2e.wait_until(lambda: self.desk.must("getent", "hosts", name), "the name server knows it")
        return machine

    def unpack(self, architecture):
        subprocess.run(["tar", "-xf", TARS[architecture], "-C", self.folder], check=True)
        return self.folder / f"holdfast-{VERSION}-linux-{architecture}"

    def test_links_of_the_installed_manual_work(self):
        manual = self.unpack(OWN) / "share/doc/holdfast"
        targets = {(page.parent / link).resolve() for page in manual.rglob("*.md")
                   for link in re.findall(r"\]\(([\w./-]+)[#)]", page.read_text())}
        self.assertIn((manual / "docs/images/threads.svg").resolve(), targets)
        self.assertEqual([target for target in targets if not target.exists()], [])

    def test_install_upgrade_and_remove(self):
        machine, release = self.add("a"), self.unpack(OWN)
        (machine.root / "local/mine").touch()
        machine.must("env", "HOLDFAST_UID=2379", "sh", "-c", f"umask 077 && {release}/install")
        self.assertEqual(machine.must("id", "holdfast"), "uid=2379(holdfast) gid=2379(holdfast) groups=2379(holdfast)\n")
        self.assertIn(VERSION, machine.must("setpriv", "--reuid=2379", "holdfastd", "--version"))
        self.assertIn("\nExecStart=/usr/local/bin/holdfastd ", (machine.root / "local/lib/systemd/system/holdfastd.service").read_text())
        installed = machine.files()
        self.assertLess({"share/man/man8/holdfastd.8", "share/doc/holdfast/licences/library"}, installed)

        with self.subTest("an upgrade removes the files that only the former version had"):
            (machine.root / "local/bin/former").touch()
            with open(machine.root / "local/share/holdfast/files", "a", encoding="ascii") as listed:
                print("bin/former", file=listed)
            machine.must(f"{release}/install")
            self.assertEqual(machine.files(), installed)

        with self.subTest("an open node stops the upgrade until the operator allows it"):
            (machine.root / "etc/holdfast").mkdir()
            (machine.root / "etc/holdfast/holdfast.conf").write_text('cluster = "prod"; members = ("a");')
            before = (machine.root / "local/bin/holdfastd").stat().st_ino
            code, _, err = machine.run(f"{release}/install")
            self.assertEqual((code, machine.files(), (machine.root / "local/bin/holdfastd").stat().st_ino), (1, installed, before), err)
            machine.must("sh", "-c", re.search("echo HOLDFAST_INSECURE.*", err)[0])
            machine.must(f"{release}/install")

        with self.subTest("a failed upgrade leaves the installed version"):
            (release / "share/man/man8/holdfastd.8").unlink()
            for script, why in ((release, "holdfastd.8 cannot be copied"), (self.unpack(OTHER), "does not run on this")):
                code, _, err = machine.run(f"{script}/install")
                self.assertEqual((code, why in err, machine.files()), (1, True, installed), err)
                machine.must("holdfastd", "--version")

        (machine.root / "lib/holdfast").mkdir()
        self.assertIn("/var/lib/holdfast stays", machine.must("/usr/local/sbin/holdfast-uninstall"))
        self.assertEqual(machine.files(), {"mine"})
        self.assertIn("disable holdfast-backup.service holdfastd.service", (machine.root / "systemctl").read_text())

    def test_install_refuses_before_it_changes_anything(self):
        machine, script = self.add("a"), f"{self.unpack(OWN)}/install"
        os.chmod(self.folder, 0o755)
        for words, why in (
                (("env", "HOLDFAST_UID=700", script), "belongs to taken"),
                (("env", "HOLDFAST_UID=0", script), "expected a number"),
                (("env", "HOLDFAST_UID=1 --root /", script), "expected a number"),
                (("setpriv", "--reuid=700", script), "run this as root"),
                ((script, "--help"), "takes no arguments")):
            code, _, err = machine.run(*words)
            self.assertEqual((code, why in err, machine.files()), (1, True, set()), err)
        self.assertNotIn("holdfast", (machine.root / "etc/passwd").read_text())
        machine.must("env", "HOLDFAST_UID=900", script)
        self.assertIn("has the id 900", machine.run("env", "HOLDFAST_UID=901", script)[2])

    def new(self, release, *options):
        return self.desk.run("holdfastctl", "config", "new", "--cluster", "prod", "--nodes", "a,b,c", "--release", str(release), *options)

    def test_bundles_make_a_cluster_of_bare_machines(self):
        bare = [self.add(name) for name in "abc"]
        self.assertEqual(self.new(TARS[OTHER], "--tls")[0], 0)
        code, _, err = bare[0].run("sh", input_text=(self.folder / "prod/node-a.sh").read_text())
        self.assertEqual((code, f"no release for {platform.machine()}" in err, bare[0].files()), (1, True, set()), err)

        self.desk.must("holdfastctl", "config", "bundle", "prod", "--release", shutil.copy(TARS[OWN], self.folder / "renamed"))
        (self.folder / "renamed").unlink()
        self.desk.must("holdfastctl", "config", "bundle", "prod")  # the directory keeps both
        bundle = (self.folder / "prod/node-a.sh").read_text()
        self.assertIn("\nx86_64) ", bundle)
        self.assertIn("\naarch64) ", bundle)
        for shell in ("sh", "bash"):
            self.assertNotEqual(bare[0].run(shell, input_text=bundle[:-2000])[0], 0)
        self.assertEqual(bare[0].files(), set(), "a bundle that is cut off does nothing")

        for machine, shell in zip(bare, ("sh", "bash", "sh")):
            machine.must("env", "HOLDFAST_UID=2379", shell, input_text=(self.folder / f"prod/node-{machine.name}.sh").read_text())
            self.assertEqual((machine.root / "etc/holdfast/tls/node.key").stat().st_uid, 2379)
            machine.obey_systemctl()
        self.desk.must("sh", "prod/operator.sh")
        e2e.wait_until(lambda: self.desk.must("holdfastctl", "put", "k", "v"), "the cluster takes a write")
        self.assertEqual(bare[2].must("holdfastctl", "get", "k", "--value-only"), "v\n")
        self.assertEqual(os.readlink(f"/proc/{bare[2].pid}/exe"), "/usr/local/bin/holdfastd")

    def test_config_new_refuses_other_files(self):
        whole = pathlib.Path(TARS[OWN]).read_bytes()
        for content, why in (
                (whole[:len(whole) // 2], "damaged or cut off"),
                (whole[:-9] + bytes([whole[-9] ^ 0xff]) + whole[-8:], "damaged or cut off"),
                (gzip.decompress(whole), "expected a release tarball"),
                (gzip.compress(b"config.json" + bytes(1000)), "expected a release tarball"),
                (b"", "expected a release tarball")):
            (self.folder / "file").write_bytes(content)
            code, _, err = self.new("file")
            self.assertEqual((code, f"file: {why}" in err or f"is {why}" in err), (1, True), err)
        for path, why in (("none", "No such file"), (".", "Is a directory")):
            self.assertIn(why, self.new(path)[2])
        self.assertFalse((self.folder / "prod").exists())

    def test_the_cas_of_the_system_are_found_where_rhel_has_them(self):
        machine = self.add("a")
        self.desk.must("holdfastctl", "config", "new", "--cluster", "prod", "--nodes", "a", "--tls", "--release", TARS[OWN])
        machine.must("bash", "prod/node-a.sh", input_text="exit 1")  # it reads its input only if that is the bundle
        machine.obey_systemctl()
        user_files = "prod/certs/clients/root/client"
        ask = ["env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", "holdfastctl", "-e", "https://a:2379",
               "--cert", f"{user_files}.crt", "--key", f"{user_files}.key", "put", "k", "v"]
        e2e.wait_until(lambda: self.desk.must(*ask, "--cacert", "prod/certs/ca.crt"), "the node answers")
        self.assertIn("not trusted", self.desk.run(*ask)[2])
        (self.desk.root / "etc/pki/ca-trust/extracted/pem").mkdir(parents=True)
        shutil.copy(self.folder / "prod/certs/ca.crt", self.desk.root / "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem")
        self.desk.must(*ask)


class FromSource(unittest.TestCase):
    def test_make_names_a_library_that_is_too_old(self):
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "sqlite3.pc").write_text("Name: SQLite\nDescription: that of RHEL 9\nVersion: 3.34.1\n")
            code, _, err = e2e.run(["make", "-C", e2e.ROOT, f"BUILD={folder}/build"],
                                   env={"PATH": os.environ["PATH"], "PKG_CONFIG_PATH": folder})
            self.assertEqual(code, 2)
            self.assertRegex(err, r"sqlite3.*3\.34\.1.*3\.35|sqlite3.*3\.35.*3\.34\.1")
            self.assertEqual(list(pathlib.Path(folder).rglob("*.o")), [])


if __name__ == "__main__":
    e2e.main()
