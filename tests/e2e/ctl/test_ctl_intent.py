# SPDX-License-Identifier: Apache-2.0
"""holdfastctl changes nothing in a cluster that the user did not mean. Two clusters run side by side: prod and staging."""
import functools
import json
import os
import pathlib
import unittest

import grpc

from harness import cluster as e2e, ctl

CHANGES = ["put p/a 2", "del p/a", "del p/ --prefix", "add n", "txn", "import p/ -", "undo p/ --rev 1", "compact 2", "lease grant 60",
           "lease revoke 7", "lock l -- true", "elect e v", "user add ann --no-password", "role delete r", "auth disable",
           "member remove n1", "member add n2 --peer-urls=http://127.0.0.1:1", "cluster scale 3", "cluster pause", "partition split p/",
           "bench put --requests 1", "export p/"]


class Intent(unittest.TestCase):
    def setUp(self):
        self.prod, self.staging = self.start("prod"), self.start("staging")
        self.folder = pathlib.Path(self.prod.cluster.directory)
        (self.folder / "holdfast").mkdir()
        self.prod_config, self.staging_config = self.folder / "holdfast" / "holdfastctl.conf", self.folder / "staging.conf"
        self.prod_config.write_text(f'endpoints = "{self.prod.client_address}";\n', encoding="utf-8")
        self.staging_config.write_text(f'endpoints = "{self.staging.client_address}";\n', encoding="utf-8")

    def start(self, name):
        cluster = e2e.Cluster(1, name=name)
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        node = cluster.start()["n1"]
        node.client.put("p/a", name)
        return node

    def run_ctl(self, line, code=ctl.OK, text="", **variables):
        """The user's configuration names prod."""
        environment = {name: value for name, value in os.environ.items() if "CTL_" not in name}
        got, out, err = e2e.run([e2e.HOLDFASTCTL, "--timeout=50s", *line.split()], input_text=text,
                                env=dict(environment, XDG_CONFIG_HOME=str(self.folder), **variables))
        self.assertEqual(got, code, f"{line}: {out} {err}")
        return out + err

    def assert_untouched(self, *nodes):
        for node in nodes:
            self.assertEqual([(kv.key, kv.version) for kv in node.client.range("\0", range_end="\0").kvs], [(b"p/a", 1)])

    def test_a_variable_of_etcdctl_that_names_another_cluster(self):
        other = {"ETCDCTL_ENDPOINTS": self.staging.client_address}
        for line in CHANGES:
            self.assertIn("unclear which cluster you mean", self.run_ctl(line, ctl.USAGE, **other))
        self.run_ctl("del p/a", ctl.USAGE, HOLDFASTCTL_ENDPOINTS=self.prod.client_address, **other)
        self.run_ctl("del p/a", ctl.USAGE, HOLDFASTCTL_CONFIG=str(self.prod_config), **other)
        self.run_ctl("del p/ --prefix", ctl.USAGE, HOLDFASTCTL_ENDPOINTS="")
        self.run_ctl("del p/a", ctl.USAGE, ETCDCTL_DISCOVERY_SRV="staging.invalid")
        self.assert_untouched(self.prod, self.staging)
        self.assertIn("prod", self.run_ctl("get p/a", **other))
        for option in f"-e {self.prod.client_address}", f"--config {self.prod_config}", f"--node-config {self.prod.config_path}":
            self.run_ctl(f"put p/b 1 {option}", **other)
        self.run_ctl("put p/b 1", ETCDCTL_ENDPOINTS=f"http://{self.prod.client_address}")
        self.assert_untouched(self.staging)

    def test_a_variable_that_overrules_a_named_file(self):
        endpoints, config = {"HOLDFASTCTL_ENDPOINTS": self.prod.client_address}, {"HOLDFASTCTL_CONFIG": str(self.prod_config)}
        for options, variables in [(f"--config {self.staging_config}", endpoints), (f"--node-config {self.staging.config_path}", endpoints),
                                   (f"--node-config {self.staging.config_path}", config),
                                   ("", {**endpoints, "HOLDFASTCTL_CONFIG": str(self.staging_config)})]:
            self.assertIn("does not list it", self.run_ctl(f"del p/ --prefix {options}", ctl.USAGE, **variables))
        self.assert_untouched(self.prod, self.staging)
        self.run_ctl(f"put p/b 1 --config {self.prod_config}", **endpoints)
        self.run_ctl(f"put p/b 1 --node-config {self.prod.config_path}", **endpoints)

    def test_endpoints_of_two_clusters(self):
        """The first endpoint has no leader. The second one is down at first, so only the failover can notice its cluster."""
        def no_leader(_requests, context):
            yield from ()
            proxy.mend()
            context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")

        proxy = ctl.Proxy(self.prod.client_address)
        self.addCleanup(proxy.close)
        members = self.staging.client.channel.stream_stream("/etcdserverpb.Cluster/MemberList")
        first = ctl.Fake({"/etcdserverpb.Cluster/MemberList": lambda requests, _: members(requests),
                          **{f"/etcdserverpb.KV/{name}": no_leader for name in ("Put", "DeleteRange", "Range")}})
        self.addCleanup(first.close)
        for line in "put p/a 2", "del p/ --prefix", "undo p/ --rev 1":
            proxy.cut()
            self.assertIn("belong to different clusters", self.run_ctl(f"{line} -e {first.address},{proxy.address}", ctl.REFUSED))
        self.assert_untouched(self.prod)

    def test_a_delete_does_not_fail_over_to_another_cluster(self):
        both = f"-e {self.staging.client_address},{self.prod.client_address}"
        ctl.ctl(both[3:], "del", "p/", "--prefix")
        self.assert_untouched(self.prod)
        self.staging.terminate()
        for line in "del p/ --prefix", "undo p/ --rev 1", "compact 2", "member remove n1":
            self.assertIn("is not a member of the cluster", self.run_ctl(f"{line} {both}", ctl.REFUSED))
        self.assert_untouched(self.prod)

    def test_an_address_that_leads_to_another_cluster_during_a_command(self):
        """undo reconnects between finding its revision and comparing the keys."""
        def relay(path, requests, _context):
            asked.append(path)
            node = self.staging if asked.count("/etcdserverpb.Cluster/MemberList") < 2 else self.prod
            return node.client.channel.stream_stream(path)(requests)

        asked = []
        paths = ["/etcdserverpb.Cluster/MemberList", "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn"]
        balancer = ctl.Fake({path: functools.partial(relay, path) for path in paths})
        self.addCleanup(balancer.close)
        self.assertIn("belong to different clusters", self.run_ctl(f"undo p/ --rev 1 -e {balancer.address}", ctl.REFUSED))
        self.assert_untouched(self.prod, self.staging)

    def test_the_configuration_of_another_cluster(self):
        file = self.folder / "declared.conf"
        partitions = 'partitions = ( { name = "low"; to = "p/"; }, { name = "high"; from = "p/"; } );\n'
        file.write_text(pathlib.Path(self.staging.config_path).read_text(encoding="utf-8") + partitions, encoding="utf-8")
        for line in "undo p/ --rev 1", "undo p/ --rev 1 --plan", "undo p/ --rev 1 --cluster-id 1", "partition apply", "cluster apply":
            self.assertIn('declares cluster "staging", this is "prod"', self.run_ctl(f"{line} -f {file}", ctl.REFUSED))
        self.assert_untouched(self.prod)

    def test_the_snapshot_of_another_cluster_needs_a_plan(self):
        file = self.folder / "staging.db"
        self.run_ctl(f"snapshot save {file} --config {self.staging_config}")
        restore = f"snapshot restore {file} --prefix p/"
        self.assertIn("is from another cluster", self.run_ctl(restore, ctl.REFUSED))
        self.assertIn("the backup is from another cluster", self.run_ctl(f"{restore} --plan"))
        self.assert_untouched(self.prod)
        revision = json.loads(self.run_ctl(f"{restore} --plan -o json"))["revision"]
        self.run_ctl(f"{restore} --rev {revision}")
        self.assertEqual(self.prod.client.range("p/a").kvs[0].value, b"staging")

    def test_a_snapshot_without_the_prefix_deletes_nothing(self):
        file = self.folder / "prod.db"
        self.run_ctl(f"snapshot save {file}")
        self.prod.client.put("q/a", "1")
        self.assertIn("has no keys under this prefix", self.run_ctl(f"snapshot restore {file} --prefix q/ --exact", ctl.REFUSED))
        self.assertEqual(self.prod.client.range("q/a").count, 1)

    def test_a_snapshot_does_not_replace_that_of_another_cluster(self):
        file = self.folder / "nightly.db"
        for _ in range(2):
            self.run_ctl(f"snapshot save {file}")
        of_prod = file.read_bytes()
        self.assertIn("so it is kept as", self.run_ctl(f"snapshot save {file} --config {self.staging_config}"))
        self.assertEqual([path.read_bytes() for path in self.folder.glob("nightly.db.*")], [of_prod])

    def test_an_empty_prefix_deletes_nothing(self):
        self.assertEqual(ctl.ctl(self.prod.client_address, "del", "", "--prefix")[0], ctl.USAGE)
        self.assertIn("the prefix is empty", self.run_ctl("txn", ctl.USAGE, '\ndel "" --prefix\n\n\n'))
        self.assert_untouched(self.prod)
        self.assertEqual(ctl.ctl(self.prod.client_address, "del", "", "--from-key")[:2], (ctl.OK, "1\n"))


if __name__ == "__main__":
    e2e.main()
