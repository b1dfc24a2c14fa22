#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
cost.py: measures the console: its size, the time to the first view, lists of a million keys, and what ten open
consoles cost the node that serves them. It starts three nodes on loopback, and takes about five minutes.

  tests/web/cost.py [first-view] [consoles] [million]      default: all
"""
from __future__ import annotations

import glob
import os
import statistics
import sys
import time
from typing import Any

from harness.browser import Browser

from harness import cluster as e2e, rpc, web

CONSOLES = 10
WINDOW_S = 20
PUTS_PER_S = 10
TRIES = 9

# The time from the start of the navigation to the first frame with the table of nodes.
FIRST_VIEW = """window.firstView = new Promise(resolve => new MutationObserver(() =>
    document.querySelector("#nodes td") && requestAnimationFrame(() => resolve(performance.now()))
).observe(document, {childList: true, subtree: true}))"""

SHOW_LIST = """const began = performance.now();
    location.hash = arguments[0];
    await new Promise(resolve => new MutationObserver(() => document.querySelector("#list td") && resolve())
        .observe(document.querySelector("main"), {childList: true, subtree: true}));
    return performance.now() - began;"""


def say_times(what: str, times_ms: list[float]) -> None:
    e2e.say(f"{what}: median {statistics.median(times_ms):.0f} ms, best {min(times_ms):.0f} ms (load average {os.getloadavg()[0]:.1f})")


def first_view(browser: Browser, node: e2e.Node) -> None:
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=FIRST_VIEW)
    for cache in "empty", "full":
        times = []
        for _ in range(TRIES):
            browser.get(f"http://{node.client_address}/version")
            if cache == "empty":
                browser.devtools("Network.clearBrowserCache")
            browser.get(f"http://{node.client_address}/ui/")
            times.append(browser.execute_script("return window.firstView"))
        say_times(f"first view, {cache} cache", times)
    answers = [web.ask(node.client_address, "GET", f"/ui/{name}", headers={"Accept-Encoding": "gzip"})
               for name in glob.glob("**", root_dir=os.path.join(e2e.ROOT, "src", "web"), recursive=True)]
    sizes = [len(answer.body) for answer in answers if answer.status == 200]
    e2e.say(f"{len(sizes)} files, {sum(sizes)} bytes as sent")


def processor_s(node: e2e.Node) -> float:
    total_ns = 0
    for path in glob.glob(f"/proc/{node.pid}/task/*/schedstat"):
        with open(path, encoding="ascii") as file:
            total_ns += int(file.read().split()[0])
    return total_ns / 1e9


def measure_window(what: str, nodes: list[e2e.Node]) -> None:
    began, before = time.monotonic(), [processor_s(node) for node in nodes]
    for i in range(WINDOW_S * PUTS_PER_S):
        nodes[0].client.put(f"app/{i % 20}", "x" * 100)
        time.sleep(max(0, began + (i + 1) / PUTS_PER_S - time.monotonic()))
    for node, earlier in zip(nodes, before):
        share = (processor_s(node) - earlier) / (time.monotonic() - began)
        metrics = dict(line.rsplit(" ", 1) for line in e2e.http_get(node.client_address, "/metrics")[1].splitlines())
        e2e.say(f"{what}, {node.name}: {share:.2%} of a core, {metrics['holdfast_client_connections']} connections, "
                f"{int(metrics['holdfast_client_calls']) - 1} open calls, "
                f"{int(metrics['process_resident_memory_bytes']) / 2**20:.1f} MiB")


def consoles(first: Browser, node: e2e.Node) -> None:
    for i in range(20):
        lease = web.post(node.client_address, "/v3/lease/grant", {"TTL": 3600}).json["ID"]
        node.client.put(f"sessions/{i}", "", lease=int(lease))
    measure_window("no console", list(node.cluster))
    with Browser() as second:
        for one in [first, second] * (CONSOLES // 2 - 1):
            one.switch_to.new_window("window")
        for view in "overview", "keys?prefix=app/", "leases":
            for one in first, second:
                for window in one.window_handles:
                    one.switch_to.window(window)
                    one.get(f"http://{node.client_address}/ui/#/{view}")
                    one.wait_text("", "tbody")
            measure_window(view, list(node.cluster))


def million(browser: Browser, node: e2e.Node) -> None:
    messages = rpc.proto("rpc")
    for first in range(0, 1_000_000, 125):
        puts: Any = [{"request_put": {"key": b"big/%02d/%06d" % (i // 10000, i), "value": b"v"}} for i in range(first, first + 125)]
        node.client.call("/etcdserverpb.KV/Txn", messages.TxnRequest(success=puts), messages.TxnResponse)
    browser.get(f"http://{node.client_address}/ui/#/keys")
    browser.wait_text("1,000,000 keys")
    for what, prefix in ("the top folder", ""), ("50 folders of 10,000 keys", "big/"), ("50 keys by prefix", "big/77/7712"):
        say_times(what, [browser.execute_script(SHOW_LIST, f"#/keys?prefix={prefix}&try={i}") for i in range(TRIES)])


def main() -> None:
    parts = {"first-view": first_view, "consoles": consoles, "million": million}
    if not set(sys.argv[1:]) <= set(parts):
        raise SystemExit(__doc__)
    cluster = e2e.Cluster(3, election_timeout_ms=1000, heartbeat_ms=100)
    try:
        node = cluster.start().leader()
        e2e.say(f"{node.name} leads and serves the page")
        for name in sys.argv[1:] or parts:
            with Browser() as browser:
                parts[name](browser, node)
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
