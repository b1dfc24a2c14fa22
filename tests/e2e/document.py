# SPDX-License-Identifier: Apache-2.0
"""
document.py: parts of the documentation that programs read or write. Tests run the blocks of commands ("```sh"); programs
write the text between two comments of their own.
"""
from __future__ import annotations

import re
import unittest

import isolation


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
    found = re.findall(r"^```sh\b *(.*?)\n(.*?)^```$", text, re.S | re.M)
    assert found, f"{path} has no commands" + (f" in {heading!r}" if heading else "")
    return [(words.split(), block.splitlines()) for words, block in found]


def listings(path: str, language: str) -> list[str]:
    """The blocks that begin with "```language", which are files and not commands."""
    with open(path, encoding="utf-8") as file:
        return re.findall(rf"^```{language}\n(.*?)^```$", file.read(), re.S | re.M)


def with_section(document: str, begin: str, end: str, text: str) -> str:
    """The document with this text between its two comments. SystemExit: it has not both."""
    head, first, rest = document.partition(begin)
    _, last, tail = rest.partition(end)
    if not first or not last:
        raise SystemExit(f"there is no {(end if first else begin).strip()} in the document")
    return head + begin + text + end + tail


def replace_section(path: str, begin: str, end: str, text: str) -> None:
    with open(path, encoding="utf-8") as file:
        document = file.read()
    wanted = with_section(document, begin, end, text)
    with open(path, "w", encoding="utf-8") as file:
        file.write(wanted)
