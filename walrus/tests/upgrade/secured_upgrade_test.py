"""A secured cluster of the previous release gets a cluster secret during its rolling upgrade.

WALRUSD_PREVIOUS names the previous release's walrusd (scripts/build_release.sh builds it).
"""

import os
import sys
import unittest

from lib import peer_bytes
from lib.cluster import Cluster
from lib.one_and_three import CLUSTER_SECRET, SMALL, TOLERATE_PAUSES, await_voters
from lib.text_client import ask_text
from lib.waiting import PATIENCE_S, until
from rolling_upgrade_test import PREVIOUS, SKIPPED, cli, read_all


class SecuredUpgrade(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(PREVIOUS, *SMALL, TOLERATE_PAUSES, "--super-users=User:ANONYMOUS",
                          "--loops=2", add_cleanup=self.addCleanup)
        cluster.form(3)
        self.servers, self.ports = cluster.brokers, cluster.peer_ports
        await_voters(self.servers[1], 3, PATIENCE_S)
        self.flags = {node: server.flags for node, server in self.servers.items()}
        self.assertEqual(ask_text(self.servers[1].client, "REGISTER t"), "OK")
        self.written = []

    def restart(self, node, program, *flags):
        server = self.servers[node]
        cli(server, f"--timeout={PATIENCE_S}s", "cluster", "may-stop", str(node), "--wait")
        self.assertEqual(server.end(), 0)
        server.program, server.flags = program, (*self.flags[node], *flags)
        server.start()
        for each in self.servers.values():
            value = str(len(self.written))
            until("a write", lambda: ask_text(each.client, f"PUT t {value}") == "OK")
            self.written.append(value.encode())

    def test_brokers_are_upgraded_and_rolled_back_one_at_a_time(self):
        current = os.environ["WALRUSD"]
        self.restart(3, current, CLUSTER_SECRET)
        self.restart(2, current, CLUSTER_SECRET)
        self.restart(3, PREVIOUS)
        self.restart(1, current, CLUSTER_SECRET)
        self.restart(3, current, CLUSTER_SECRET)
        for node, server in self.servers.items():
            server.wait_for_log("all peers must prove the cluster secret")
            self.assertTrue(peer_bytes.demands_secret(self.ports[node], node % 3 + 1, PATIENCE_S))
        self.restart(2, current, CLUSTER_SECRET)
        self.assertEqual(read_all(self.servers[1].kafka, "t", 1), self.written)


if __name__ == "__main__":
    if not PREVIOUS:
        print("skipped: WALRUSD_PREVIOUS is not set; scripts/check.sh --only upgrade sets it")
        sys.exit(SKIPPED)
    unittest.main(verbosity=2)
