#!/usr/bin/env python3
"""Whom a walrusd is: what starts on an empty disk in the place of a cluster's node serves nobody.

Runs in a network namespace of its own, with addresses as if of several machines, where it may make
one; elsewhere it leaves out what needs them.
"""

import json
import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from lib.certificates import Authority
from lib.one_and_three import SMALL
from lib.ports import free_port
from lib.server_case import ClusterCase
from lib.waiting import until
from lib.walrusd_process import ANY_PORTS, Walrusd, run_walrusd

IN_NAMESPACE = "WALRUS_TEST_NAMESPACE"
# Of the machines of this test; all of them are this one.
MACHINES = {number: f"10.55.0.{number}" for number in (1, 2, 3, 4)}
# Longer than a test may take: who waits for so long was told, or the test fails.
LONG_WAIT = "--first-start-wait-ms=3600000"
SHORT_WAIT = "--first-start-wait-ms=300"


def enter_namespace() -> None:
    """Runs this program again in a network of its own, if that is allowed."""
    if IN_NAMESPACE in os.environ or not shutil.which("ip"):
        return
    if subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode == 0:
        os.environ[IN_NAMESPACE] = "1"
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv])


def make_machines() -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in MACHINES.values():
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)


class IdentityTest(ClusterCase):
    def lose_disk(self, number: int) -> None:
        self.nodes.pop(number).kill()
        shutil.rmtree(self.node_dir(number))

    def node_dir(self, number: int) -> str:
        return os.path.join(self.data_dir, f"node_{number}")

    def at(self, number: int, *flags: str) -> tuple[str, ...]:
        """The flags of a service that always starts its node at the same place."""
        return (f"--node-id={number}", f"--raft-port={self.peer_ports[number]}", *flags)

    def start_at(self, data_dir: str, *flags: str) -> Walrusd:
        return self.start(*SMALL, *flags, data_dir=data_dir)

    def members(self, server: Walrusd) -> list[int]:
        with server.text_client() as client:
            metrics = json.loads(client.ask("METRICS"))
        return metrics["membership_config"]["membership"]["configs"][0]

    def cluster_serves(self) -> None:
        number = next(iter(self.nodes))
        with self.nodes[number].text_client() as client:
            self.assertEqual(client.ask("REGISTER after"), "OK")
            self.put(client, "after", "still here")


class LostDisk(IdentityTest):
    def test_what_starts_in_its_place_ends_and_says_what_to_do(self) -> None:
        self.three()
        self.lose_disk(2)
        self.ends(2)
        self.node(4)
        self.assertIn("was removed", self.until_done(1, "/v1/nodes/2/remove"))
        self.lose_disk(1)
        self.ends(1, "--bootstrap")  # As it stands in its file.
        self.cluster_serves()

    def ends(self, number: int, *flags: str) -> None:
        """Started as a service manager starts it each time."""
        text = self.refused(78, *self.at(number, *flags))
        self.assertRegex(text, r"broker \d of cluster [0-9a-f]{16} at 127.0.0.1:\d+ expects the "
                               rf"server at 127.0.0.1:{self.peer_ports[number]} "
                               f"to be its broker {number}")
        self.assertIn(f"cluster remove {number}", text)
        self.assertIn("--join 127.0.0.1:", text)
        self.assertIn("give it another --raft-port", text)
        self.assertFalse(os.path.exists(self.node_dir(number)), "it has created a cluster")

    def test_a_cluster_that_was_created_before_the_claim_does_not_start_again(self) -> None:
        self.three()
        self.lose_disk(2)
        flags = self.at(2, "--first-start-wait-ms=0")
        self.assertIn("to be its broker 2", self.refused(78, *flags))
        self.assertIn("to start anyway, remove " + self.node_dir(2), self.refused(78, *flags))

    def test_with_join_in_its_file_it_is_told_the_same_by_the_cluster(self) -> None:
        self.three()
        self.lose_disk(2)
        text = self.refused(78, *self.at(2, f"--join=127.0.0.1:{self.peer_ports[1]}"))
        self.assertIn("node id 2 is taken", text)
        self.assertFalse(os.path.exists(self.node_dir(2)))

    @unittest.skipUnless(shutil.which("openssl"), "openssl is not installed")
    def test_it_hears_nodes_that_talk_tls(self) -> None:
        authority = Authority(Path(self.directory, "ours"))
        flags = {number: authority.peer_flags(f"node{number}") for number in (1, 2)}
        for number in (1, 2):
            self.node(number, *flags[number])
        self.lose_disk(2)
        self.assertIn("to be its broker 2", self.refused(78, *self.at(2, *flags[2])))


class MixedUp(IdentityTest):
    """A server of its own at an address where a cluster looks for a node of it."""

    def other_at(self, number: int, *flags: str) -> Walrusd:
        """It has served elsewhere, and comes to where node `number` was."""
        directory = os.path.join(self.directory, "other")
        other = self.start_at(directory, f"--raft-port={free_port()}", *flags)
        with other.text_client() as client:
            self.assertEqual(client.ask("REGISTER own"), "OK")
            self.put(client, "own", "record")
        self.assertEqual(other.end(), 0)
        self.nodes.pop(number).kill()
        return self.start_at(directory, f"--raft-port={self.peer_ports[number]}", *flags)

    def goes_on(self, other: Walrusd) -> None:
        other.wait_for_log("to be its broker 2, but this broker belongs to another cluster")
        with other.text_client() as client:
            self.assertEqual(client.ask("GET own"), "OK record")
            self.put(client, "own", "another")
        self.assertEqual(other.end(), 0)

    def test_who_has_data_goes_on_and_tells(self) -> None:
        self.node(1)
        for flags in ((), ("--bootstrap",)):
            with self.subTest(flags=flags):
                self.node(2)
                self.goes_on(self.other_at(2, *flags))
                shutil.rmtree(os.path.join(self.directory, "other"))

    def test_who_was_new_starts_elsewhere_with_what_it_had(self) -> None:
        self.node(1)
        self.node(2)
        self.nodes.pop(2).kill()
        other = os.path.join(self.directory, "other")
        result = run_walrusd(f"--data-dir={other}", *ANY_PORTS, *SMALL,
                             "--first-start-wait-ms=0", f"--raft-port={self.peer_ports[2]}")
        self.assertEqual(result.returncode, 78, result.stderr)
        server = self.start_at(other, f"--raft-port={free_port()}")
        self.assertEqual(server.get("/readyz"), "ok\n")


class UpstreamsWay(IdentityTest):
    """The first node without flags, others with --join."""

    def lone(self, *flags: str) -> Walrusd:
        self.nodes[1] = self.start_at(self.data_dir, f"--raft-port={self.peer_ports[1]}", *flags)
        return self.nodes[1]

    def test_the_first_node_needs_no_flag(self) -> None:
        first = self.lone()
        self.node(2)
        self.node(3)
        until("three members", lambda: self.members(self.nodes[3]) == [1, 2, 3])
        # Its doors are where they were.
        with first.text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "record")
        self.assertEqual(self.members(first), [1, 2, 3])
        self.assertEqual(first.end(), 0)
        self.nodes[1] = self.start_at(self.data_dir, f"--raft-port={self.peer_ports[1]}")
        self.assertEqual(self.read_all(1, "logs"), ["record"])

    def test_who_runs_alone_and_has_topics_brings_them_along(self) -> None:
        first = self.lone()
        with first.text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            for value in ("first", "second"):
                self.put(client, "logs", value)
            self.assertEqual(client.ask("GET logs"), "OK first")
        self.node(2)
        with self.nodes[2].text_client() as client:
            self.assertEqual(client.ask("GET logs"), "OK second")

    def test_an_id_that_the_first_has_is_refused(self) -> None:
        first = self.lone()
        other = os.path.join(self.directory, "other")
        result = run_walrusd(f"--data-dir={other}", *ANY_PORTS, *SMALL, "--raft-port=0",
                             f"--join=127.0.0.1:{self.peer_ports[1]}")
        self.assertEqual(result.returncode, 78, result.stderr)
        self.assertIn("node id 1 is taken", result.stderr)
        self.assertEqual(first.get("/readyz"), "ok\n")

    def test_servers_on_one_machine_need_no_peer_port_of_their_own(self) -> None:
        first = self.lone()
        second = self.start_at(os.path.join(self.directory, "second"),
                               f"--raft-port={self.peer_ports[1]}")
        second.wait_for_log("other brokers must join at")
        self.assertEqual(second.get("/readyz"), "ok\n")
        self.assertEqual(first.get("/readyz"), "ok\n")


class ToldOfPeers(IdentityTest):
    def test_any_of_them_shows_the_way(self) -> None:
        self.node(1)
        server = self.start_at(self.data_dir, "--node-id=2", "--raft-port=0",
                               f"--initial-peer=127.0.0.1:{free_port()}",
                               f"--initial-peer=127.0.0.1:{self.peer_ports[1]}")
        until("two members", lambda: self.members(server) == [1, 2])

    def test_nothing_begins_while_they_are_silent(self) -> None:
        text = self.refused(75, f"--initial-peer=127.0.0.1:{free_port()}",
                            f"--initial-peer=127.0.0.1:{free_port()}")
        self.assertIn("cannot join the cluster through 127.0.0.1:", text)
        self.assertFalse(os.path.exists(self.node_dir(1)))


@unittest.skipUnless(IN_NAMESPACE in os.environ, "needs root, for a network namespace")
class OnMachinesOfTheirOwn(IdentityTest):
    """Who can be reached from other machines and has an empty disk listens before it begins."""

    def machine(self, number: int, *flags: str) -> tuple[str, ...]:
        return (f"--node-id={number}", f"--raft-host={MACHINES[number]}",
                f"--kafka-host={MACHINES[number]}", *flags)

    def up(self, number: int, *flags: str) -> Walrusd:
        self.nodes[number] = self.start_at(self.data_dir, *self.machine(number, *flags))
        return self.nodes[number]

    def refused_at(self, number: int, *flags: str) -> str:
        result = run_walrusd(f"--data-dir={self.data_dir}", *ANY_PORTS, *SMALL,
                             *self.machine(number, *flags))
        self.assertEqual(result.returncode, 78, result.stderr)
        return result.stderr

    def test_a_lost_disk_begins_nothing_while_one_member_lives(self) -> None:
        self.up(1, "--bootstrap", SHORT_WAIT)
        for number in (2, 3):
            self.up(number, f"--join={MACHINES[1]}:6000")
        until("three members", lambda: self.members(self.nodes[3]) == [1, 2, 3])
        self.lose_disk(1)
        self.lose_disk(2)
        for number, flag in ((1, "--bootstrap"), (2, LONG_WAIT)):
            text = self.refused_at(number, flag, LONG_WAIT)
            self.assertIn("broker 3 of cluster", text)
            self.assertIn(f"expects the server at {MACHINES[number]}:6000 "
                          f"to be its broker {number}", text)
            self.assertFalse(os.path.exists(self.node_dir(number)))

    def test_nobody_misses_the_first_one_and_it_waits_once(self) -> None:
        first = self.up(1, SHORT_WAIT)
        first.wait_for_log("the data directory is empty; listening at 10.55.0.1:6000 for 300 ms")
        self.assertEqual(first.end(), 0)
        again = self.up(1, LONG_WAIT)  # It would not be ready.
        self.assertEqual(again.get("/readyz"), "ok\n")

    def test_who_is_asked_while_it_listens_begins_the_cluster(self) -> None:
        """As upstream's containers start: all at once, at every address."""
        first = self.start(*SMALL, "--raft-host=0.0.0.0", f"--raft-advertise-host={MACHINES[1]}",
                           SHORT_WAIT, wait=False)
        second = self.up(2, f"--join={MACHINES[1]}:6000", "--raft-port=6002")
        first.wait_until_ready()
        until("two members", lambda: self.members(second) == [1, 2])

    def test_a_member_that_others_cannot_reach_is_told_of_on_both_sides(self) -> None:
        first = self.up(1, "--bootstrap", SHORT_WAIT)
        joined = self.start_at(self.data_dir, "--node-id=2", "--raft-port=6002",
                               f"--join={MACHINES[1]}:6000")
        first.wait_for_log("advertises 127.0.0.1:6002, which other brokers cannot reach")
        joined.wait_for_log("the loopback peer address 127.0.0.1:6002")
        self.assertEqual(joined.end(), 0)
        deaf = self.start_at(os.path.join(self.directory, "deaf"), "--bootstrap",
                             "--raft-port=6003", f"--raft-advertise-host={MACHINES[3]}")
        deaf.wait_for_log("but listens only on 127.0.0.1; set raft_host")


if __name__ == "__main__":
    enter_namespace()
    if IN_NAMESPACE in os.environ:
        make_machines()
    unittest.main(verbosity=2)
