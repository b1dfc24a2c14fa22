# SPDX-License-Identifier: Apache-2.0
"""
examples/golinks in Chromium, also while nodes and backends are killed. The test sets no limit on how long an error is shown,
because no page may show one at all.

HOLDFAST_SCREENSHOTS names a directory for pictures of the pages.
"""
import json
import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from deployment import Deployment, Visitor, e2e

from harness import accessibility
from harness.browser import PHONE, WIDE, Browser

BURST = 12

# A second window keeps the board open. This script counts how often its warning appears.
COUNT_WARNINGS = """
    window.warnings = 0;
    new MutationObserver(changes => window.warnings += changes.filter(c => c.oldValue === null || !c.target.hidden).length)
        .observe(document.querySelector("#offline"), {attributeOldValue: true});
"""


class InBrowser(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = Deployment(slower=4)
        cls.addClassCleanup(cls.site.close)
        cls.site.start("--timeout", str(e2e.LIMIT_S))
        cls.home = f"http://{cls.site.address}/"
        cls.browser = cls.enterClassContext(Browser())
        cls.browser.get(cls.home)
        cls.browser.fill("Your name", "Amara")
        cls.submit("Sign in")

    def tearDown(self):
        self.assertEqual(self.browser.errors(), [])
        self.site.check_logs()

    @classmethod
    def submit(cls, name):
        """Press a control that loads another page, and wait for that page."""
        cls.browser.execute_script("window.old = true")
        cls.browser.press(name)
        e2e.wait_until(lambda: cls.browser.execute_script("return !window.old && document.readyState === 'complete'"), "the next page")

    def create(self, name, url, note=""):
        self.browser.get(self.home)
        for label, text in (("Name", name), ("Address", url), ("Note (optional)", note)):
            self.browser.fill(label, text)
        self.submit("Save")

    def wait_texts(self, selector, texts):
        e2e.wait_until(lambda: self.assertEqual(self.browser.texts(selector), texts) is None, f"{selector} shows {texts}", every_s=0.1)

    def check_looks(self, name):
        for size, dark in ((PHONE, True), (WIDE, False)):
            self.browser.look(size, dark)
            self.assertEqual(accessibility.problems(self.browser), [])
            if directory := os.environ.get("HOLDFAST_SCREENSHOTS"):
                self.browser.save_screenshot(os.path.join(directory, f"golinks-{name}-{size[0]}-{'dark' if dark else 'light'}.png"))

    def test_the_life_of_a_link(self):
        browser, first, second = self.browser, "https://example.com/" + "long" * 15, "https://example.com/new"
        self.create("wiki", first, "<b>stays text</b>")
        browser.wait_text("<b>stays text</b>")
        self.create("wiki", second)
        browser.wait_text("go/wiki is taken", "#error")
        self.wait_texts("#link-wiki .note", ["<b>stays text</b>"])
        self.check_looks("board")
        browser.fill("Search", "zz")
        self.wait_texts("#found", ["No links"])
        browser.fill("Search", "STAYS")
        self.wait_texts("#rows .name", ["go/wiki"])
        self.submit("Details of go/wiki")
        browser.fill("Address", second)
        self.submit("Save")
        self.submit("Delete")
        browser.wait_text("This name is free")
        self.submit(f"Restore {first}")
        self.assertEqual(browser.texts(".address"), [first, "Deleted", second, first])
        self.check_looks("link")

    def leader_of(self, partition):
        def look():
            asked = self.site.cluster.running()[0].client_address
            code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", asked, "-o", "json", "partition", "list"])
            assert code == 0, err
            names = [row.get("leader") for row in json.loads(out)["partitions"] if row["name"] == partition]
            return next((node for node in self.site.cluster.running() if node.name in names), None)
        return e2e.wait_until(look, f"{partition} has a leader")

    def test_no_click_is_lost_and_no_error_shown_while_nodes_and_backends_die(self):
        browser, site = self.browser, self.site
        target = self.home + "-/links/hot"  # so each click in the browser also reads session and history
        self.create("hot", target)
        work = browser.current_window_handle
        browser.switch_to.new_window("window")
        board = browser.current_window_handle
        browser.get(self.home)
        self.wait_texts("#link-hot .total", ["0"])
        browser.execute_script(COUNT_WARNINGS)

        # A burst of clicks is under way at each kill. Its size is fixed, so a slow machine does no more work.
        rounds = 0
        answered = threading.Event()

        def click(_):
            reply = Visitor(site.address).send("GET", "/hot")
            answered.set()
            return reply.status

        def survive(victim):
            nonlocal rounds
            browser.switch_to.window(work)
            answered.clear()
            with ThreadPoolExecutor(4) as pool:
                statuses = pool.map(click, range(BURST))
                self.assertTrue(answered.wait(e2e.LIMIT_S))
                victim.kill9()
                rounds += 1
                for control in (target, "Save"):
                    self.submit(control)
                    self.assertEqual(browser.texts("#error, h1, #user"), ["Amara", "go/hot"])
                self.assertEqual(len(browser.texts("#history li")), 1 + rounds)
                self.assertEqual(set(statuses), {303})
            browser.switch_to.window(board)
            self.wait_texts("#link-hot .total", [str(rounds * (BURST + 1))])
            self.assertEqual(browser.execute_script("return window.warnings"), 0)
            return victim

        for partitions, backend in zip((("clicks", "links"), ("versions",)), site.backends):
            dead = [survive(self.leader_of(partition)) for partition in partitions] + [survive(backend)]
            for victim in dead:
                victim.start()
            site.cluster.wait_healthy()

        # Without any backend the board does warn, and then recovers by itself.
        for backend in site.backends:
            backend.kill9()
        browser.wait_text("No backend answers")
        self.assertGreater(browser.execute_script("return window.warnings"), 0)
        for backend in site.backends:
            backend.start()
        self.wait_texts("#offline, #link-hot .total", [str(rounds * (BURST + 1))])
        browser.close()
        browser.switch_to.window(work)


if __name__ == "__main__":
    e2e.main()
