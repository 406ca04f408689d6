"""An operator sees, holds and releases the cluster version."""

import json
import os
import subprocess

from lib.one_and_three import on_one_and_three, run_tests
from lib.walrusd_process import PATIENCE_S


def version(server, *words):
    command = [os.environ["WALRUS_CLI"], "--yes", "-o", "json", "cluster", "version", *words]
    return json.loads(subprocess.check_output(command, env=server.cli_environment(),
                                              timeout=PATIENCE_S))


@on_one_and_three
class ANewCluster:
    def test_starts_at_the_highest_version(self):
        self.topic()
        found = version(self.servers[0])
        self.assertEqual(found["state"], "current")
        self.assertEqual(found["cluster_version"], found["max_supported_version"])
        self.assertEqual(len(found["brokers"]), self.nodes)


@on_one_and_three
class AHeldCluster:
    flags = ("--hold-cluster-version",)

    def test_rises_when_no_setting_and_no_operator_holds_it(self):
        self.topic()
        self.until("the hold", lambda: version(self.servers[0])["state"] == "held")
        self.assertEqual(version(self.servers[0], "hold")["cluster_version"], 1)
        for server in self.servers:
            self.assertEqual(server.end(), 0)
            server.flags = [flag for flag in server.flags if flag not in self.flags]
            server.start()
            server.wait_for_log("the cluster version is 1")
        self.topic()
        self.until("all announcements", lambda: all(
            broker["max_supported_version"] > 1 and not broker["holds"]
            for broker in version(self.servers[0])["brokers"]))
        self.assertEqual(version(self.servers[0])["cluster_version"], 1)

        self.assertFalse(version(self.servers[0], "release")["held"])
        for server in self.servers:
            server.wait_for_log("the cluster version was raised from 1")
            self.assertEqual(version(server)["state"], "current")


if __name__ == "__main__":
    run_tests()
