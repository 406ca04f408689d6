"""Brokers that form their cluster from --seeds, with TLS between them."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.certificates import Authority
from lib.one_and_three import SMALL, TOLERATE_PAUSES, run_tests
from lib.ports import free_port
from lib.record_batches import crc32c
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd, run_walrusd


class Seeds(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tls = Authority(self.directory / "ca").peer_flags("broker")
        self.ports = sorted(free_port() for _ in range(5))
        self.brokers = []

    def start(self, index, seeds, *flags):
        addresses = ",".join(f"127.0.0.1:{port}" for port in self.ports[:seeds])
        broker = Walrusd(os.environ["WALRUSD"], *SMALL, TOLERATE_PAUSES, *self.tls,
                         f"--seeds={addresses}", f"--raft-port={self.ports[index]}",
                         "--first-start-wait-ms=0", *flags, wait=False)
        self.addCleanup(broker.close)
        self.brokers.append(broker)
        return broker

    def await_states(self, at, *states):
        def current():
            return sorted(node["state"] for node in json.loads(self.cli(at, "brokers")))

        until(lambda: "\n".join([f"{states}", *(each.log()[-1500:] for each in self.brokers)]),
              lambda: current() == list(states), 2 * PATIENCE_S, interval_s=0.3)

    def cli(self, at, *words):
        return subprocess.check_output([os.environ["WALRUS_CLI"], "--yes", "--timeout=2m", "-o",
                                        "json", "cluster", *words], env=at.cli_environment())

    def test_the_first_broker_creates_no_second_cluster_while_the_others_are_away(self):
        third, second, first = (self.start(index, 3) for index in (2, 1, 0))
        # A client that connects early must not get a topic with one replica.
        first.wait_until_ready()
        self.assertEqual(len(json.loads(first.get("/v1/cluster"))["metadata"]["voters"]), 3)
        second.wait_until_ready()
        third.wait_until_ready()
        # This change is committed after the change of voters.
        self.cli(first, "drain", "1")
        for broker in self.brokers:
            broker.kill()
        shutil.rmtree(first.data_dir)
        first.log_file.write_text("")
        first.start(wait=False)
        first.wait_for_log("requires the consent of every seed")
        second.start(wait=False)
        first.wait_for_log("a cluster exists")
        third.start()
        first.wait_until_ready()
        self.assertIn("joining it as broker 4", first.log())
        self.await_states(third, "live", "live", "live", "removed")
        first.send_signal(signal.SIGHUP)
        first.wait_for_log("node=4", "SIGHUP: reloaded the peer certificates")
        self.assertNotIn("require a restart", first.log())

    def test_a_join_that_cannot_finish_starts_over(self):
        first = self.start(0, 1)
        first.wait_until_ready()
        second = self.start(1, 1)
        second.wait_until_ready()
        # This is the member file of a broker that has begun to join as broker 2.
        member = bytearray((second.data_dir / "node_2/cluster/member").read_bytes()[:-4])
        member[5] = 1
        directory = self.directory / "data/node_2/cluster"
        directory.mkdir(parents=True)
        (directory / "member").write_bytes(member + crc32c(bytes(member)).to_bytes(4, "little"))
        shutil.copytree(self.directory / "data", self.directory / "other")
        third = self.start(2, 1, f"--data-dir={self.directory}/data")
        third.wait_until_ready()
        self.assertIn("is taken; node ids cannot be reused, so choose another; asking",
                      third.log())
        self.assertEqual([path.name for path in self.directory.glob("data/*")], ["node_3"])

        # Now the cluster that the broker has begun to join no longer exists.
        for broker in self.brokers:
            broker.kill()
        for broker in (self.start(0, 2), self.start(1, 2, f"--data-dir={self.directory}/other")):
            broker.wait_until_ready()

    def test_a_decommissioned_broker_returns_only_as_another_instance(self):
        first, second = self.start(0, 1), self.start(1, 1, "--instance-id=a")
        first.wait_until_ready()
        second.wait_until_ready()
        self.cli(first, "decommission", "2")
        self.assertNotEqual(second.wait(), 0)
        second.start(wait=False)
        self.assertEqual(second.wait(), 78)
        self.assertIn("to join again as a new broker", second.log())
        second.flags += ("--instance-id=b",)
        second.start()
        self.await_states(first, "live", "live", "removed")

    def test_a_broker_that_was_down_learns_of_its_removal_after_the_others_have_restarted(self):
        first, second, third = (self.start(index, 3, "--instance-id=a") for index in range(3))
        for broker in self.brokers:
            broker.wait_until_ready()
        third.kill()
        self.cli(first, "decommission", "3")
        self.await_states(second, "live", "live", "removed")
        for broker in (first, second):
            broker.end()
            broker.start()
        third.flags += ("--instance-id=b",)
        third.start(wait=False)
        self.assertEqual(third.wait(), 78)
        third.start()
        self.await_states(first, "live", "live", "live", "removed")

    def test_a_seed_with_another_ca_gives_no_consent_and_a_signal_ends_the_wait(self):
        self.start(1, 2, *Authority(self.directory / "other").peer_flags("broker")).wait_for_log(
            "waiting for the seeds")
        first = self.start(0, 2)
        first.wait_for_log("requires the consent of every seed", "certificate")
        self.assertEqual(first.end(), 0)
        self.assertFalse(first.data_dir.exists())

    def test_wrong_settings_are_rejected(self):
        for flags, text in ((["--seeds=localhost"], "must be HOST:PORT"),
                            (["--seeds=localhost:1,localhost:1"], "listed twice"),
                            (["--seeds=localhost:1", "--bootstrap"], "cannot be combined"),
                            (["--seeds=localhost:1", "--raft-port=0"], "must not be 0"),
                            (["--seeds=localhost:1", "--restore-from-object-store", "--bootstrap"],
                             "only the first")):
            done = run_walrusd("--check-config", *flags)
            self.assertEqual(done.returncode, 78)
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    run_tests()
