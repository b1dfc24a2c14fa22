# SPDX-License-Identifier: Apache-2.0
"""console.py: what the browser tests of the console share. All tests of a script use one browser."""
from __future__ import annotations

import atexit
import functools
import os
import unittest
import urllib.parse
from collections.abc import Callable
from typing import Any

from selenium.webdriver.support.select import Select

from harness import accessibility
from harness.browser import PHONE, WIDE, Browser

from harness import cluster as e2e, web

SCREENSHOTS = os.environ.get("HOLDFAST_SCREENSHOTS")


@functools.cache
def shared_browser() -> Browser:
    browser = Browser()
    atexit.register(browser.quit)
    return browser


class ConsoleTest(unittest.TestCase):
    maxDiff = None
    node: e2e.Node  # serves the page, and gets the test's own requests
    headers: dict[str, str] = {}  # of the test's own requests

    def setUp(self) -> None:
        self.browser = shared_browser()

    def tearDown(self) -> None:
        self.assertEqual(self.browser.errors(), [])

    def new_cluster(self, count: int, **more: Any) -> e2e.Cluster:
        """Configured, not started. It ends with the test."""
        cluster = e2e.Cluster(count, **more)
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        self.node = cluster["n1"]
        return cluster

    def call(self, path: str, **request: Any) -> Any:
        """A call of the JSON gateway, again while the cluster is unavailable."""
        def answered() -> web.Answer:
            answer = web.post(self.node.client_address, f"/v3/{path}", request, self.headers)
            assert answer.status != 503, answer
            return answer

        answer = e2e.wait_until(answered, f"{path} is answered")
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def put(self, key: str | bytes, value: str | bytes, **more: Any) -> int:
        return int(self.call("kv/put", key=web.b64(key), value=web.b64(value), **more)["header"]["revision"])

    def stored(self, key: str | bytes) -> bytes | None:
        pairs = self.call("kv/range", key=web.b64(key)).get("kvs")
        return web.unb64(pairs[0].get("value", "")) if pairs else None

    def load(self, host: str = "http://127.0.0.1") -> None:
        self.browser.get(f"{host}:{self.node.client_port}/ui")

    def go(self, view: str, **parameters: Any) -> None:
        """Show a view from its start, without loading the page again."""
        self.browser.execute_script("history.pushState(null, '', arguments[0]); dispatchEvent(new Event('hashchange'))",
                                    f"#/{view}?{urllib.parse.urlencode(parameters)}")
        self.browser.wait_text("", "h1")

    def wait_equal(self, look: Callable[[], Any], wanted: Any) -> None:
        def equal() -> bool:
            self.assertEqual(look(), wanted)
            return True

        e2e.wait_until(equal, repr(wanted), every_s=0.15)

    def lines(self, selector: str) -> list[str]:
        return [" ".join(text.split()) for text in self.browser.texts(selector)]

    def wait_lines(self, selector: str, wanted: list[str]) -> None:
        self.wait_equal(lambda: self.lines(selector), wanted)

    def submit(self, verb: str) -> None:
        """Press the dialog's button until the dialog closes. On a busy machine the cluster may refuse a change for a moment."""
        def closed() -> bool:
            self.browser.execute_script("document.querySelector('dialog:has(.problem) .end > :last-child')?.click()")
            return not self.browser.texts("dialog")

        self.browser.press(verb)
        e2e.wait_until(closed, f"{verb} succeeds", every_s=0.2)

    def confirm(self, action: str, verb: str) -> None:
        self.browser.press(action)
        self.browser.wait_text("?", "dialog h2")
        self.submit(verb)

    def choose(self, label: str, text: str) -> None:
        Select(self.browser.named(label, "select")).select_by_visible_text(text)

    def check_looks(self, name: str) -> None:
        """The current view is accessible: wide and light, and phone-sized and dark."""
        others = [(WIDE, True), (PHONE, False)] if SCREENSHOTS else []
        for size, dark in [*others, (PHONE, True), (WIDE, False)]:
            self.browser.look(size, dark)
            if SCREENSHOTS:
                height = self.browser.execute_script("return document.querySelector('dialog') ? 0 : document.body.scrollHeight")
                self.browser.look((size[0], max(size[1], height)), dark)
                self.browser.save_screenshot(os.path.join(SCREENSHOTS, f"{name}-{size[0]}-{'dark' if dark else 'light'}.png"))
            self.wait_equal(lambda: accessibility.problems(self.browser, focus=size == WIDE and not dark), [])
