#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""demo_web.py: `make demo-web`. Runs examples/golinks with made-up visitors until Ctrl-C, and restarts processes that the user kills."""
from __future__ import annotations

import contextlib
import os
import signal
import sys
import time

from deployment import GOLINKS, Deployment, Server, e2e

RESTART_S = 10
ENDINGS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def supervise(site: Deployment) -> None:
    parts: dict[str, e2e.Node | Server] = {**site.cluster.nodes, "backend1": site.backends[0], "backend2": site.backends[1]}
    e2e.say(f"\n  application  http://{site.address}/\n  console      http://{site.cluster['n1'].client_address}/ui\n\n"
            f"Kill a backend and up to two nodes, and watch both pages. They come back after {RESTART_S} seconds.\n")
    for name, part in parts.items():
        e2e.say(f"  kill -9 {part.process.pid:<8} # {name}")
    e2e.say("\nCtrl-C stops everything and removes the data.")
    due: dict[str, float] = {}
    while True:
        time.sleep(0.5)
        for name, part in parts.items():
            if part.process.poll() is not None and name not in due:
                e2e.say(f"{name} has ended")
                due[name] = time.monotonic() + RESTART_S
            elif name in due and time.monotonic() >= due[name]:
                del due[name]
                part.start()
                e2e.say(f"{name} runs again: kill -9 {part.process.pid}")


def main() -> None:
    for number in ENDINGS:
        signal.signal(number, signal.default_int_handler)
    e2e.say("Starting five nodes with four partitions, two backends and a balancer.")
    with contextlib.suppress(KeyboardInterrupt), contextlib.closing(Deployment()) as site:
        site.start()
        visitors = e2e.start_process([sys.executable, os.path.join(GOLINKS, "visitors.py"), f"http://{site.address}"], env={})
        try:
            supervise(site)
        finally:
            for number in ENDINGS:
                signal.signal(number, signal.SIG_IGN)  # a second Ctrl-C must not leave files behind
            visitors.kill()
            visitors.wait()
    e2e.say("\nStopped.")


if __name__ == "__main__":
    main()
