# SPDX-License-Identifier: Apache-2.0
"""
A careless operator of a partitioned cluster recovers too early, twice at once or halfway, and starts the lost nodes again
with their old disks. Meanwhile clients move money between the partitions (bank.py).

 1. The balances always add up, and no revision is used twice.
 2. An acknowledged write is lost only if a plan has said so, so no old node has served as a second store.

A seed chooses the actions, but not their timing. CARELESS_SEEDS=1-200 runs others.
"""
import json
import os
import random
import subprocess
import time
import unittest

from harness import bank, cluster as e2e, ctl, groups

ROUNDS = 3


class Operator:
    def __init__(self, cluster, seed):
        self.cluster = cluster
        self.random = random.Random(seed)
        self.plans = []
        self.diary = []

    def begin(self, *words):
        node = self.random.choice(self.cluster.running())
        return e2e.start_process([e2e.HOLDFASTCTL, "-e", node.client_address, "-o", "json", *words], text=True,
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def finish(self, process):
        out, err = process.communicate(timeout=2 * e2e.LIMIT_S)
        self.diary.append(f"  exit code {process.returncode}: {err.strip()}")
        facts = json.loads(out) if out.endswith("}\n") else {}
        if "groups" in facts:
            self.plans.append(facts)
        return facts

    # ---- the ways to recover. The last command of each is repeated until the cluster needs nothing more.

    def recover_once(self):
        self.finish(self.begin("recover", "--force"))

    def recover_twice_at_once(self):
        for process in [self.begin("recover", "--force") for _ in range(2)]:
            self.finish(process)

    def interrupt_the_recovery_and_restart_a_survivor(self):
        self.finish(self.begin("recover", "--plan"))
        node = self.random.choice(self.cluster.running())
        lines = sum(other.log_text().count("recovery") for other in self.cluster)
        process = self.begin("recover", "--force")
        e2e.wait_until(lambda: process.poll() is not None or sum(other.log_text().count("recovery") for other in self.cluster) > lines,
                       "the recovery has begun", every_s=0.002)
        process.kill()
        node.kill9()
        node.start()
        self.finish(process)

    def split_during_the_recovery(self):
        key = f"{self.random.choice(bank.LETTERS)}/j"
        processes = [self.begin("recover", "--force"), self.begin("partition", "split", key, "--timeout", "2s")]
        self.finish(processes[0])
        processes[1].kill()
        processes[1].communicate()

    # ---- one disaster

    def has_recovered(self, lost):
        """A survivor that is still starting would be given up too, and the operator does look at that."""
        plan = self.finish(self.begin("recover", "--plan"))
        if plan.get("needed") and {member["name"] for member in plan["unreachable"]} <= {node.name for node in lost}:
            self.recover_once()
        return plan.get("needed") is False and "refusal" not in plan

    def is_whole(self):
        code, out, _ = ctl.ctl(self.cluster.endpoints, "cluster", "status", "-o", "json")
        members = json.loads(out)["members"] if code == 0 else []
        return len(members) == len(self.cluster.nodes) and all(len(p.voting) == 3 for p in groups.at_rest(self.cluster["n1"]).partitions)

    def survive(self, clients):
        partition = self.random.choice(groups.ask(self.cluster["n1"]).partitions)
        lost = [self.cluster[name] for name in self.random.sample(list(partition.voting), 2)]
        way = self.random.choice([self.recover_once, self.recover_twice_at_once, self.split_during_the_recovery,
                                  self.interrupt_the_recovery_and_restart_a_survivor])
        self.diary.append(f"{way.__name__}, without {lost[0].name} and {lost[1].name}")
        lost[0].kill9()
        assert not self.finish(self.begin("recover", "--force"))["done"], "one lost node needs no recovery"
        lost[1].kill9()
        way()
        e2e.wait_until(lambda: self.has_recovered(lost), "the cluster has recovered", every_s=0.2)
        for plan in self.plans:
            plan.setdefault("ended", time.monotonic())
        clients.wait_for(20)
        for node in lost:
            node.start()
        clients.wait_for(50)
        for node in lost:
            node.kill9()
            node.wipe()
            node.start()
            node.wait_healthy()
        e2e.wait_until(self.is_whole, "the cluster has all its replicas", 3 * e2e.LIMIT_S, 0.2)


class Careless(unittest.TestCase):
    def test_seeds(self):
        first, _, last = os.environ.get("CARELESS_SEEDS", "1-2").partition("-")
        for seed in range(int(first), int(last or first) + 1):
            cluster = e2e.Cluster(5, extra=bank.PARTITIONS + "membership = { voters = 3; };")
            self.addCleanup(cluster.close)
            operator = Operator(cluster.start(), seed)
            try:
                with bank.Bank(list(cluster)) as clients:
                    for _ in range(ROUNDS):
                        e2e.wait_until(operator.is_whole, "the cluster has all its replicas", every_s=0.2)
                        clients.wait_for(20)
                        operator.survive(clients)
                clients.check(*[plan for plan in operator.plans if plan["needed"] and "ended" in plan])
                cluster.check_logs()
            except Exception as failure:
                raise AssertionError(f"seed {seed}, after:\n" + "\n".join(operator.diary)) from failure
            cluster.close()


if __name__ == "__main__":
    e2e.main()
