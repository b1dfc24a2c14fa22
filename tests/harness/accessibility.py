# SPDX-License-Identifier: Apache-2.0
"""
accessibility.py: checks the page that a browser shows, or its open dialog.

  labels     every control, image, table and dialog has a name in the tree that the browser gives to screen readers
  contrast   4.5 for text, 3 for the borders of fields
  focus      Tab reaches every control in the order of reading, and the focus is visible
  structure  language, title, levels of headings, unique ids, no scrolling sideways, no text that is cut off or leaves its cell
"""
from __future__ import annotations

import os
from typing import Any

from selenium.webdriver import ActionChains, Keys

from harness.browser import Browser

NEED_A_NAME = {"button", "link", "textbox", "searchbox", "combobox", "checkbox", "radio", "spinbutton", "image", "table", "dialog",
               "heading", "columnheader", "progressbar", "meter"}


def in_page(browser: Browser, function: str) -> Any:
    with open(os.path.join(os.path.dirname(__file__), "accessibility.js"), encoding="utf-8") as file:
        return browser.execute_script(file.read().replace("\nexport ", "\n") + f"return {function}();")


def label_problems(browser: Browser) -> list[str]:
    nodes = [node for node in browser.devtools("Accessibility.getFullAXTree")["nodes"] if not node["ignored"]]
    return [f"label: a {node['role']['value']} has no name" for node in nodes
            if node["role"]["value"] in NEED_A_NAME and not node.get("name", {}).get("value", "").strip()]


def contrast_problems(browser: Browser) -> list[str]:
    return in_page(browser, "contrastProblems")


def focus_problems(browser: Browser) -> list[str]:
    """The page must keep its controls meanwhile."""
    ActionChains(browser).send_keys(Keys.TAB * in_page(browser, "watchFocus")).perform()
    return browser.execute_script("return window.focusProblems")


def problems(browser: Browser, focus: bool = True) -> list[str]:
    """One line for each problem. The check of the focus takes longest."""
    return (label_problems(browser) + contrast_problems(browser) + in_page(browser, "structureProblems") +
            (focus_problems(browser) if focus else []))
