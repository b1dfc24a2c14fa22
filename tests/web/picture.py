#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""picture.py: renews docs/images/console.png, the overview of the console. It starts three nodes on loopback, with a light load."""
import base64
import os
import pathlib
import subprocess
import time

from browser import Browser

import cluster as e2e

PICTURE = pathlib.Path(e2e.ROOT, "docs", "images", "console.png")
SIZE = (1200, 834)
GRAPH_S = 19  # the graphs begin with a width of 20 s
LOADS = ("watch --watchers 200 --rate 60", "get --rate 180")


def main() -> None:
    cluster = e2e.Cluster(3, name="shop", election_timeout_ms=1000, heartbeat_ms=100)
    loads: list[subprocess.Popen[bytes]] = []
    try:
        node = cluster.start().leader()
        for words in LOADS:
            loads.append(e2e.start_process([e2e.HOLDFASTCTL, "--endpoints", cluster.endpoints, "bench", *words.split(),
                                            "--key-count", "200", "--duration", "120s"], stdout=subprocess.DEVNULL))
        with Browser(["--hide-scrollbars"]) as browser:
            browser.look(SIZE)
            browser.get(f"http://{node.client_address}/ui/")
            browser.wait_text("Healthy")
            time.sleep(GRAPH_S)
            PICTURE.write_bytes(base64.b64decode(browser.devtools("Page.captureScreenshot", format="png")["data"]))
        e2e.say(f"written: {os.path.relpath(PICTURE)}, {PICTURE.stat().st_size:,} bytes")
    finally:
        for load in loads:
            load.kill()
            load.wait()
        cluster.close()


if __name__ == "__main__":
    main()
