# SPDX-License-Identifier: Apache-2.0
"""
The texts that are installed with the programs: the manual page of the configuration has every key, and the completions offer
in bash and fish what may come next. The program itself knows that (tests/unit/usage); here the shells' own rules for words
must not spoil it.
"""
import os
import re
import shutil
import unittest

from harness import cluster as e2e

ENVIRONMENT = dict(os.environ, PATH=e2e.BIN + ":" + os.environ["PATH"])

CASES = (
    ("holdfastctl stat", {"status"}),
    ("holdfastctl cluster re", {"remove-after", "replace", "resume"}),
    ("holdfastctl get key --ord", {"--order="}),
    ("holdfastctl -o js", {"json"}),
    ("holdfastctl get key --order=", {"--order=none", "--order=ascend", "--order=descend"}),
    ("holdfastctl -e 127.0.0.1:2379 snapshot save /etc/os-releas", {"/etc/os-release"}),
    ("holdfastctl cluster plan --file=/etc/os-releas", {"--file=/etc/os-release"}),
)


def text_file(built, installed):
    """A build has its texts beside the programs, and a release has them in ../share."""
    return f"{e2e.BIN}/{built}" if os.path.exists(f"{e2e.BIN}/man") else f"{e2e.BIN}/../share/{installed}"


class ManualPage(unittest.TestCase):
    def test_every_key(self):
        """Each key of --print-config has its entry, in its group, and a reason from the sample."""
        sample = os.path.join(e2e.ROOT, "etc", "holdfast.conf")
        code, printed, err = e2e.run([e2e.HOLDFASTD, "-c", sample, "--print-config"])
        self.assertEqual(code, 0, err)
        with open(text_file("man/holdfast.conf.5", "man/man5/holdfast.conf.5"), encoding="utf-8") as file:
            page = file.read()
        sections = {part.split("\n", 1)[0]: part for part in page.split("\n.SH ")}
        group, count = "THE NODE AND ITS CLUSTER", 0
        for line in printed.splitlines():
            if opened := re.match(r"(\w+) = \{$", line):
                group = opened.group(1).upper()
            elif key := re.match(r" *(\w+) = .*;$", line):
                entry = re.search(rf'^\.B "{key.group(1)} \([^\n]*\n(.+?)(?=\n\.TP|\Z)', sections[group], re.M | re.S)
                self.assertIsNotNone(entry, f"{group}: {key.group(1)}")
                self.assertGreater(len(entry.group(1)), 40, f"{group}: {key.group(1)}")
                self.assertRegex(entry.group(0), r"^[^\n]*; (reload|restart|restart of holdfast..backup|cluster apply)\)")
                count += 1
        self.assertGreater(count, 40)


class Completion(unittest.TestCase):
    def offered(self, *words):
        code, out, err = e2e.run(list(words), env=ENVIRONMENT)
        self.assertEqual((code, err), (0, ""))
        return out.splitlines()

    def test_bash(self):
        path = text_file("completions/holdfastctl.bash", "bash-completion/completions/holdfastctl")
        script = f"source {path}; compopt() {{ :; }}; _holdfastctl; printf '%s\\n' \"${{COMPREPLY[@]}}\""
        for line, expected in CASES:
            # bash takes words apart at "=" and ":", and puts what is offered in the place of the last piece
            pieces = [piece for word in line.split(" ") for piece in re.split("([=:])", word) if piece]
            before = re.match("(--[a-z]+=)?", line.split(" ")[-1]).group()
            variables = (f"COMP_LINE='{line}' COMP_POINT={len(line)} COMP_CWORD={len(pieces) - 1} "
                         f"COMP_WORDS=({' '.join(pieces)}); ")
            offered = self.offered("bash", "-c", variables + script)
            self.assertEqual({before + word for word in offered}, expected, line)

    @unittest.skipUnless(shutil.which("fish"), "fish is not installed")
    def test_fish(self):
        path = text_file("completions/holdfastctl.fish", "fish/vendor_completions.d/holdfastctl.fish")
        for line, expected in CASES:
            offered = self.offered("fish", "--no-config", "-c", f"source {path}; complete -C '{line}'")
            self.assertEqual({word.split("\t")[0] for word in offered}, expected, line)


if __name__ == "__main__":
    e2e.main()
