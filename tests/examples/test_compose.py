# SPDX-License-Identifier: Apache-2.0
"""
examples/compose.yaml without Docker. Each service runs its command with its environment in a network namespace, and finds the
others by name. This does not test the images, the published ports, or the separation of the networks.
"""
import os
import pathlib
import shlex
import subprocess
import tempfile
import unittest

import yaml

from deployment import Visitor, e2e
import netns

EXAMPLES = pathlib.Path(e2e.ROOT, "examples")


@unittest.skipIf(netns.why_not(), netns.why_not())
class Compose(unittest.TestCase):
    def start(self, network, name, service):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        mounts = [volume.split(":")[:2] for volume in service.get("volumes", ())]

        def moved(text):
            """Each mount has a place in the service's directory."""
            for _, inside in mounts:
                text = text.replace(inside, str(home / os.path.basename(inside)))
            return text.replace("election_timeout_ms = 300;", "election_timeout_ms = 1200;")  # for busy machines

        for source, inside in mounts:
            if source.startswith("./"):
                pathlib.Path(moved(inside)).write_text(moved((EXAMPLES / source).read_text()))
        words = [moved(word).replace("$$", "$") for word in service.get("entrypoint") or shlex.split(service["command"])]
        env = {key: value.replace("${GOLINKS_PASSWORD:-}", "sesame") for key, value in service["environment"].items()}
        self.assertTrue((EXAMPLES / service["build"] / "Dockerfile").exists())
        process = e2e.start_process(["ip", "netns", "exec", network.namespace(name), *words], cwd=EXAMPLES / service["build"],
                                    env={**env, "PATH": f"{e2e.BIN}:/usr/bin:/usr/sbin:/bin:/sbin", "TMPDIR": str(home)},
                                    stdin=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def test_the_services_find_each_other(self):
        services = yaml.safe_load((EXAMPLES / "compose.yaml").read_text())["services"]
        network = netns.Network()
        self.addCleanup(network.close)
        for number, name in enumerate(services, 1):
            network.add_host(name, f"10.77.1.{number}")
        network.names_start()
        for name, service in services.items():
            self.start(network, name, service)
        for name in ("go", "backend1", "backend2"):
            visitor = Visitor(f"{network.hosts[name]}:8080")
            e2e.wait_until(lambda: any(row["total"] for row in visitor.board().values()), f"{name} shows clicks", 5 * e2e.LIMIT_S, 0.5)
        self.assertEqual(e2e.http_get(f"{network.hosts['n1']}:2379", "/ui")[0], 200)


if __name__ == "__main__":
    e2e.main()
