# SPDX-License-Identifier: Apache-2.0
"""
examples/compose.yaml without Docker. Each service runs its command with its environment and mounts in namespaces of its own, and
finds the others by name. tests/e2e/service/image.sh tests the images and the published ports.
"""
import pathlib
import shlex
import subprocess
import tempfile
import unittest

import yaml

from deployment import Visitor, e2e
from harness import netns

EXAMPLES = pathlib.Path(e2e.ROOT, "examples")
ENTRYPOINT = pathlib.Path(e2e.ROOT, "etc", "image", "start")
# Runs a command with the service's own /etc/holdfast and /var/lib, inside the mount namespace of `ip netns exec`.
# The overlay hides the name server that ip has mounted, so that is copied first.
WITH_MOUNTS = """
    [ -e "$TMPDIR/etc/resolv.conf" ] || cp /etc/resolv.conf "$TMPDIR/etc/"
    mount -t overlay -o "lowerdir=$TMPDIR/etc:/etc" overlay /etc
    mount --bind "$TMPDIR/var/lib" /var/lib
    exec "$@"
"""


@unittest.skipIf(netns.why_not(), netns.why_not())
class Compose(unittest.TestCase):
    def start(self, network, name, service):
        """Returns a function that runs a command in the service, like `docker exec`."""
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for directory in ("etc/holdfast", "var/lib/holdfast"):
            (home / directory).mkdir(parents=True)
        for source, inside, *_ in (volume.split(":") for volume in service.get("volumes", ())):
            if source.startswith("./"):  # the longer timeout is for busy machines
                text = (EXAMPLES / source).read_text().replace("election_timeout_ms = 300;", "election_timeout_ms = 1200;")
                (home / inside.lstrip("/")).write_text(text)
        self.assertNotIn("entrypoint", service)
        self.assertTrue((EXAMPLES / service["build"] / "Dockerfile").exists())
        env = {key: value.replace("${GOLINKS_PASSWORD:-}", "sesame") for key, value in service["environment"].items()}
        env.update(PATH=f"{e2e.BIN}:/usr/bin:/usr/sbin:/bin:/sbin", TMPDIR=str(home))
        enter = ["ip", "netns", "exec", network.namespace(name), "sh", "-ec", WITH_MOUNTS, "sh"]
        words = shlex.split(service["command"]) if "command" in service else [ENTRYPOINT]
        process = e2e.start_process([*enter, *words], cwd=EXAMPLES / service["build"], env=env, stdin=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return lambda *command: e2e.run([*enter, *command], env=env)

    def test_the_services_find_each_other(self):
        services = yaml.safe_load((EXAMPLES / "compose.yaml").read_text())["services"]
        network = netns.Network()
        self.addCleanup(network.close)
        for number, name in enumerate(services, 1):
            network.add_host(name, f"10.77.1.{number}")
        network.names_start()
        execute = {name: self.start(network, name, service) for name, service in services.items()}
        for name in ("go", "backend1", "backend2"):
            visitor = Visitor(f"{network.hosts[name]}:8080")
            e2e.wait_until(lambda: any(row["total"] for row in visitor.board().values()), f"{name} shows clicks", 5 * e2e.LIMIT_S, 0.5)
        self.assertEqual(e2e.http_get(f"{network.hosts['n1']}:2379", "/ui")[0], 200)
        for name in ("n1", "n2", "n3", "n4", "n5"):
            e2e.wait_until(lambda: execute[name]("holdfastd", "--check-health")[0] == 0, f"{name} is healthy")
            e2e.wait_until(lambda: "n5" in execute[name]("holdfastctl", "sql", "SELECT name FROM members")[1], f"sql works in {name}")


if __name__ == "__main__":
    e2e.main()
