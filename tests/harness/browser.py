# SPDX-License-Identifier: Apache-2.0
"""
browser.py: a headless Chromium for tests of web pages. It is Selenium's driver, with waits for conditions.

    with Browser() as browser:
        browser.get("http://127.0.0.1:2379/ui/")
        browser.fill("Prefix", "jobs/")
        browser.press("Go")
        browser.wait_text("jobs/1")

chromium and chromedriver are found on PATH. Both end with this process. The browser resolves no host name but localhost.
"""
from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import unittest
from collections.abc import Iterable
from typing import Any

from selenium import webdriver
from selenium.common import exceptions
from selenium.webdriver.chromium.remote_connection import ChromiumRemoteConnection
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.remote.file_detector import UselessFileDetector

from harness.cluster import LIMIT_S, NOT_YET, free_port, http_get, run, start_process, wait_until
from harness.secured import Files, must

WIDE = (1280, 900)
PHONE = (390, 844)

FLAGS = [
    "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", "--disable-extensions", "--disable-dev-shm-usage", "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.*", "--lang=en-US",
    "--remote-debugging-pipe",  # the browser ends when chromedriver's end of the pipe closes
]

# A live page may replace or cover an element between two steps of a test.
PAGE_CHANGED: list[Any] = [exceptions.StaleElementReferenceException, exceptions.NoSuchElementException,
                           exceptions.ElementNotInteractableException, exceptions.ElementClickInterceptedException]
NOT_YET.extend(PAGE_CHANGED)

# The first usable element of a selector that has this name. An open modal dialog hides the rest of the page.
FIND_NAMED = """
    const [selector, name] = arguments;
    const names = e => [e.getAttribute("aria-label"), e.innerText, ...[...e.labels ?? []].map(l => l.innerText)];
    return [...([...document.querySelectorAll("dialog:modal")].at(-1) ?? document).querySelectorAll(selector)]
        .find(e => e.checkVisibility() && !e.disabled && names(e).some(text => text?.trim() === name)) ?? null;
"""


def program(name: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise SystemExit(f"{name} is missing; install it with: .ci/deps browser")
    return path


def install(identity: Files, home: str) -> None:
    """Create Chromium's database of certificates in a home directory."""
    os.makedirs(f"{home}/.pki/nssdb")
    database, bundle = f"sql:{home}/.pki/nssdb", f"{home}/identity.p12"
    must(program("certutil"), "-d", database, "-N", "--empty-password")
    must(program("certutil"), "-d", database, "-A", "-n", "ca", "-t", "C,,", "-i", identity.ca)
    must("openssl", "pkcs12", "-export", "-in", identity.cert, "-inkey", identity.key, "-out", bundle, "-passout", "pass:")
    must(program("pk12util"), "-d", database, "-i", bundle, "-W", "")


class Browser(webdriver.Remote):
    def __init__(self, flags: Iterable[str] = (), identity: Files | None = None) -> None:
        """identity: the browser trusts its CA, and shows its certificate to servers on 127.0.0.1."""
        options = webdriver.ChromeOptions()
        options.binary_location = program("chromium")
        self.directory = tempfile.mkdtemp(prefix="holdfast-web-")
        for flag in [*FLAGS, *flags, f"--user-data-dir={self.directory}/profile"]:
            options.add_argument(flag)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")  # Chromium refuses to start as root otherwise
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        if identity:
            install(identity, self.directory)
            options.add_experimental_option("prefs", {"profile.content_settings.exceptions.auto_select_certificate": {
                "https://127.0.0.1:*,*": {"setting": {"filters": [{}]}}}})
        homes = dict.fromkeys(["HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"], self.directory)
        port = free_port()
        self.process = start_process([program("chromedriver"), f"--port={port}"], stdout=subprocess.DEVNULL,
                                     stderr=subprocess.DEVNULL, env={**os.environ, **homes})
        wait_until(lambda: http_get(f"127.0.0.1:{port}", "/status")[0] == 200, "chromedriver answers")
        try:
            super().__init__(ChromiumRemoteConnection(f"http://127.0.0.1:{port}", "goog", "chrome", ignore_proxy=True), options=options)
        except exceptions.WebDriverException as problem:
            self._stop_driver()
            if os.geteuid() != 0 and run(["unshare", "--map-root-user", "--net", "true"])[0] != 0:
                raise unittest.SkipTest("Chromium's sandbox needs user namespaces, or root") from problem
            raise
        self.file_detector = UselessFileDetector()  # the browser reads files itself: it runs on this machine
        self.set_script_timeout(LIMIT_S)
        self.look(WIDE)

    def quit(self) -> None:
        try:
            super().quit()
        finally:
            self._stop_driver()

    def _stop_driver(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def devtools(self, command: str, **parameters: Any) -> Any:
        """A command of the Chrome DevTools Protocol."""
        return self.execute("executeCdpCommand", {"cmd": command, "params": parameters})["value"]

    def look(self, size: tuple[int, int], dark: bool = False) -> None:
        """Set the size and the colour scheme of the current tab."""
        self.devtools("Emulation.setDeviceMetricsOverride", width=size[0], height=size[1], deviceScaleFactor=1, mobile=False)
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def texts(self, selector: str) -> list[str]:
        """The text of each visible element of a CSS selector, all read at one moment."""
        return self.execute_script(
            "return [...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility()).map(e => e.innerText)", selector)

    def wait_text(self, text: str, selector: str = "body") -> None:
        def shown() -> bool:
            texts = self.texts(selector)
            assert any(text in one for one in texts), texts
            return True

        wait_until(shown, f"{selector} shows {text!r}", every_s=0.1)

    def named(self, name: str, selector: str = "a, button, input, select, summary, textarea") -> Any:
        """Wait for a visible, enabled control with this text or label."""
        return wait_until(lambda: self.execute_script(FIND_NAMED, selector, name), f"the page has {name!r}", every_s=0.1)

    def press(self, name: str) -> None:
        """Click the link, button or check box with this text or label."""
        wait_until(lambda: self.named(name).click() is None, f"{name!r} takes a click", every_s=0.1)

    def fill(self, label: str, text: str) -> None:
        """Replace the text of the field with this label, by typing."""
        self.named(label, "input, textarea").send_keys(Keys.CONTROL, "a", Keys.NULL, Keys.DELETE, text)

    def errors(self) -> list[str]:
        """Errors of scripts and of the content security policy since the last call. Failed requests do not count."""
        return [line["message"] for line in self.get_log("browser") if line["level"] == "SEVERE" and line["source"] != "network"]
