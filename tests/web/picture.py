#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
picture.py: renews docs/images/console.png, the overview of the console. It runs three nodes on loopback for five minutes, with a
light load, and slows down the leader's disk for a while.
"""
import base64
import os
import pathlib
import subprocess
import time

from harness.browser import Browser

from harness import cluster as e2e, odd_machine

PICTURE = pathlib.Path(e2e.ROOT, "docs", "images", "console.png")
WIDTH = 1200
BEFORE_S, SLOW_S, AFTER_S = 110, 20, 160  # together they almost fill the graphs
SLOW_SYNC_MS = 150
LOADS = ("watch --watchers 200 --rate 60", "get --rate 180")


def main() -> None:
    cluster = e2e.Cluster(3, name="shop", election_timeout_ms=1000, heartbeat_ms=100)
    loads: list[subprocess.Popen[bytes]] = []
    try:
        machines = {node: odd_machine.Machine(node) for node in cluster}
        node = cluster.start().leader()
        for words in LOADS:
            loads.append(e2e.start_process([e2e.HOLDFASTCTL, "--endpoints", cluster.endpoints, "bench", *words.split(),
                                            "--key-count", "200", "--duration", "600s"], stdout=subprocess.DEVNULL))
        time.sleep(BEFORE_S)
        machines[node].add(sync_ms=SLOW_SYNC_MS)
        time.sleep(SLOW_S)
        machines[node].add(sync_ms=-SLOW_SYNC_MS)
        time.sleep(AFTER_S)
        with Browser(["--hide-scrollbars"]) as browser:
            browser.look((WIDTH, WIDTH))
            browser.get(f"http://{node.client_address}/ui/")
            browser.wait_text("Healthy")
            browser.wait_text("degraded", "#marks")
            browser.wait_text("%", "#nodes")
            bottom = browser.execute_script("return document.querySelector('#fsync').getBoundingClientRect().bottom")
            browser.look((WIDTH, round(bottom) + 12))
            PICTURE.write_bytes(base64.b64decode(browser.devtools("Page.captureScreenshot", format="png")["data"]))
        e2e.say(f"written: {os.path.relpath(PICTURE)}, {PICTURE.stat().st_size:,} bytes")
    finally:
        for load in loads:
            load.kill()
            load.wait()
        cluster.close()


if __name__ == "__main__":
    main()
