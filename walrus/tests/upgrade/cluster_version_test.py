"""An operator sees, holds and releases the cluster version."""

import json
import os
import subprocess
import tarfile
import unittest
from pathlib import Path

from lib.one_and_three import on_one_and_three, run_tests
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd


def version(server, *words):
    command = [os.environ["WALRUS_CLI"], "--yes", "-o", "json", "cluster", "version", *words]
    return json.loads(subprocess.check_output(command, env=server.cli_environment(),
                                              timeout=PATIENCE_S))


@on_one_and_three
class ANewCluster:
    flags = ("--hold-cluster-version",)

    def test_starts_at_the_highest_version_despite_a_hold(self):
        self.topic()
        found = version(self.servers[0])
        self.assertEqual(found["cluster_version"], found["max_supported_version"])
        self.assertEqual(len(found["brokers"]), self.nodes)


class AHeldBroker(unittest.TestCase):
    def start(self, release):
        archive = Path(__file__).resolve().parents[1] / "released" / release / "node-stopped.tar.xz"
        with tarfile.open(archive) as opened:
            settings = json.load(opened.extractfile("./manifest.json"))["settings"]
        server = Walrusd(os.environ["WALRUSD"], *settings, "--hold-cluster-version", found=archive)
        self.addCleanup(server.close)
        return server

    def test_of_the_previous_release_rises_when_no_setting_and_no_operator_holds_it(self):
        server = self.start("94b09a5")
        until("the hold", lambda: version(server)["state"] == "held")
        self.assertEqual(version(server, "hold")["cluster_version"], 8)
        self.assertEqual(server.end(), 0)
        server.flags = server.flags[:-1]
        server.start()
        until("the announcement", lambda: all(
            broker["max_supported_version"] > 8 and not broker["holds"]
            for broker in version(server)["brokers"]))
        self.assertEqual(version(server)["cluster_version"], 8)

        self.assertFalse(version(server, "release")["held"])
        server.wait_for_log("the cluster version was raised from 8")
        self.assertEqual(version(server)["state"], "current")

    def test_of_an_older_release_is_converted_before_it_is_ready(self):
        found = version(self.start("3a9baba"))
        self.assertEqual(found["cluster_version"], found["max_supported_version"])


if __name__ == "__main__":
    run_tests()
