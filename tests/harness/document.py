# SPDX-License-Identifier: Apache-2.0
"""
document.py: parts of the documentation that programs read or write. Tests run the command blocks ("```sh") and check the
example output ("```text NAME"); programs write the text between two comments of their own.
"""
from __future__ import annotations

import difflib
import re
import unittest

from harness import isolation

# What varies between runs of one command. Everything else in an example must match.
VARYING_TEXT = {
    r"\b[0-9a-f]{16}\b": "ID",
    r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d [\w+:-]+": "TIME",
    r"(revision +|--rev |--seen-rev |jumps to |entry |term |files )\d+": r"\1N",
    r"[\d.]+ (KiB|MiB|days)\b": r"N \1",
    r"(?m)^holdfastctl: .* (so far|N MiB).*\n": "",  # progress reports on a slow machine
    r"(?m)^uncertain .*\n": "",  # `undo --at` names the writes that happen to be within a second of its time
    # `recover --plan`: a leader may append an entry just after it has lost its followers.
    r", including \d+ entr\w+ that may never have been acknowledged": "",
}
VARYING_COLUMNS = {
    **dict.fromkeys(("TERM", "APPLIED", "LAG", "REVISION", "MiB", "WRITES/S", "VERSION", "LEADER"), (r"\d+", "N")),
    "ROLE": (r"^(leader|follower)$|, leader$", ""),
}


def fenced(text: str) -> list[tuple[list[str], str]]:
    """[(words after the opening fence, content)] of all code blocks. A block in a list item loses the item's indentation."""
    found = re.findall(r"^( *)```([^\n]*)\n(.*?)^\1```$", text, re.S | re.M)
    return [(words.split(), re.sub(f"(?m)^{indent}", "", content)) for indent, words, content in found]


def shell_blocks(path: str, heading: str | None = None) -> list[tuple[list[str], list[str]]]:
    """
    [(words, lines)] of the blocks that begin with "```sh words...". heading: only those of this section, without the
    sections below other headings. Only an isolated test gets them.
    """
    if not isolation.inside():
        raise unittest.SkipTest("commands of the manual run only in isolation; mark the test with @isolation.required")
    with open(path, encoding="utf-8") as file:
        text = file.read()
    if heading is not None:
        section = re.search(rf"^(#+) {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", text, re.S | re.M)
        assert section, f"{path} has no section {heading!r}"
        text = section.group(2)
    found = [(words[1:], block.splitlines()) for words, block in fenced(text) if words[:1] == ["sh"]]
    assert found, f"{path} has no commands" + (f" in {heading!r}" if heading else "")
    return found


def listings(path: str, language: str) -> list[str]:
    """The blocks that begin with "```language", which are files or output and not commands."""
    with open(path, encoding="utf-8") as file:
        return [block for words, block in fenced(file.read()) if words == language.split()]


def masked(output: str) -> list[str]:
    """The output's lines without what varies between runs, which includes the width of table columns."""
    for pattern, mask in VARYING_TEXT.items():
        output = re.sub(pattern, mask, output)
    lines: list[str] = []
    titles: list[str] = []
    for line in output.splitlines():
        if line.startswith("+-"):
            line = re.sub("-+", "-", line)
        elif line.startswith("|"):
            cells = [cell.strip() for cell in line.split("|")]
            titles = titles or cells
            for i, title in enumerate(titles[:len(cells)]):
                if title in VARYING_COLUMNS:
                    cells[i] = re.sub(*VARYING_COLUMNS[title], cells[i])
            line = "|".join(cells)
        lines.append(line)
    # Any member may lead, but the roles must still be there.
    return lines + sorted(re.findall(r"\b(?:leader|follower)\b", output))


def check_output(path: str, name: str, printed: str) -> bool:
    """Asserts that the page's block "```text name" shows what a command has printed. Returns True, for wait_until."""
    shown, = listings(path, f"text {name}")
    difference = "\n".join(difflib.unified_diff(masked(shown), masked(printed), path, name, lineterm=""))
    assert not difference, f"the example output is out of date:\n{difference}\nThe command printed:\n{printed}"
    return True


def with_section(document: str, begin: str, end: str, text: str) -> str:
    """The document with this text between its two comments. SystemExit: it has not both."""
    head, first, rest = document.partition(begin)
    _, last, tail = rest.partition(end)
    if not first or not last:
        raise SystemExit(f"there is no {(end if first else begin).strip()} in the document")
    return head + begin + text + end + tail
