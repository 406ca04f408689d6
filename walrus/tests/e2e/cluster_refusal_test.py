#!/usr/bin/env python3
"""What a cluster of walrusd does not take: clear words on both sides, nothing lost or half done."""

import json
import os
import shutil
import socket
import threading
import unittest
import urllib.error

from lib import peer_bytes
from lib.one_and_three import SMALL
from lib.ports import free_port
from lib.server_case import ClusterCase
from lib.waiting import PATIENCE_S
from lib.walrusd_process import Walrusd


class FakeNode:
    """Listens at a peer port and answers each connection's first frame with the given bytes."""

    def __init__(self, *answers: bytes):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.answers = answers
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self) -> None:
        for answer in self.answers:
            connection, _ = self.listener.accept()
            with connection, connection.makefile("rb") as stream:
                if peer_bytes.receive(stream) is not None:
                    connection.sendall(answer)
                    stream.read()
        self.listener.close()

    def close(self) -> None:
        self.listener.close()
        self.thread.join(PATIENCE_S)


class RefusalTest(ClusterCase):
    def cluster_dir(self, number: int) -> str:
        return os.path.join(self.data_dir, f"node_{number}", "cluster")

    def fake(self, *answers: bytes) -> FakeNode:
        node = FakeNode(*answers)
        self.addCleanup(node.close)
        return node

    def cannot_join(self, code: int, port: int, number: int = 2) -> str:
        text = self.refused(code, f"--node-id={number}", f"--join=127.0.0.1:{port}")
        self.assertIn("cannot join the cluster through", text)
        return text

    def nodes_known(self, number: int) -> list[int]:
        nodes = json.loads(self.nodes[number].get("/v1/nodes"))["nodes"]
        return [node["node_id"] for node in nodes]

    def kill(self, number: int) -> None:
        self.nodes.pop(number).kill()


class AnotherCluster(RefusalTest):
    def test_where_a_member_was_another_cluster_is_now(self) -> None:
        """Neither takes the other in, and the first cluster goes on where it was."""
        self.three()
        with self.nodes[2].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "ours")
        self.assertEqual(self.nodes.pop(1).end(), 0)
        # It was begun elsewhere: with an empty disk it would take itself for what node 1 has lost.
        self.assertEqual(self.other(free_port()).end(), 0)
        other = self.other(self.peer_ports[1])
        self.nodes[2].wait_for_log("belongs to another cluster: correct the address")
        other.wait_for_log("rejected broker 2 from 127.0.0.1:")
        self.assertEqual(json.loads(other.get("/v1/cluster"))["nodes"], 1)
        with other.text_client() as client:
            self.assertEqual(client.ask("GET logs"), "ERR unknown topic logs")
        with self.nodes[3].text_client() as client:
            self.put(client, "logs", "without node 1")
        self.assertEqual(other.end(), 0)
        self.node(1)
        self.assertEqual(self.read_all(1, "logs"), ["ours", "without node 1"])

    def other(self, peer_port: int) -> Walrusd:
        return self.start("--node-id=1", "--bootstrap", f"--raft-port={peer_port}", *SMALL,
                          data_dir=os.path.join(self.directory, "other"))

    def test_a_join_that_another_cluster_began_is_not_finished_here(self) -> None:
        self.node(1)
        other = self.fake(peer_bytes.join_answer(peer_bytes.MAKE_DISK, cluster=77),
                          peer_bytes.refusal(peer_bytes.OTHER_VERSION, version=9))
        self.cannot_join(1, other.port)
        text = self.cannot_join(78, self.peer_ports[1])
        self.assertIn("the data directory of broker 2 belongs to another cluster", text)
        self.assertEqual(self.nodes_known(1), [1])
        shutil.rmtree(self.cluster_dir(2))
        self.node(2)

    def test_a_member_is_not_moved_to_another_cluster_by_join(self) -> None:
        """It says that it goes on where it is, and it does."""
        self.node(1)
        self.node(2)
        self.assertEqual(self.nodes.pop(2).end(), 0)
        other = self.fake()
        again = self.start("--node-id=2", f"--join=127.0.0.1:{other.port}", *SMALL,
                           f"--raft-port={self.peer_ports[2]}")
        again.wait_for_log("belongs to broker 2 of cluster")
        self.assertEqual(json.loads(again.get("/v1/cluster"))["cluster_id"],
                         json.loads(self.nodes[1].get("/v1/cluster"))["cluster_id"])


class AnotherVersion(RefusalTest):
    def test_a_peer_of_another_version_is_told_which_one_this_is(self) -> None:
        one = self.node(1)
        for kind in (peer_bytes.HELLO, peer_bytes.QUESTION):
            answer = peer_bytes.ask(
                self.peer_ports[1], peer_bytes.frame(kind, peer_bytes.preamble(9) + b"whatever"),
                PATIENCE_S)
            self.assertIsNotNone(answer)
            self.assertEqual(answer[0], peer_bytes.REFUSAL)
            self.assertEqual(answer[1][:5],
                             bytes([peer_bytes.OTHER_VERSION, peer_bytes.VERSION, 0, 0, 0]))
        self.assertEqual(one.get("/readyz"), "ok\n")

    def test_nobody_joins_a_cluster_of_another_version(self) -> None:
        other = self.fake(peer_bytes.refusal(peer_bytes.OTHER_VERSION, version=9))
        text = self.cannot_join(1, other.port)
        self.assertIn("uses version 9 of the peer protocol, but this broker uses version "
                      f"{peer_bytes.VERSION}", text)
        self.assertIn("run compatible releases of walrusd on all brokers", text)
        self.assertFalse(os.path.exists(self.cluster_dir(2)))


class WrongAddress(RefusalTest):
    def test_a_door_for_clients_is_not_where_one_joins(self) -> None:
        one = self.node(1)
        for door, reason in (("client", "the address may be a client listener"),
                             ("kafka", "closed by the peer")):
            text = self.cannot_join(75, one.port(door))
            self.assertIn(f"ask 127.0.0.1:{one.port(door)}: ", text)
            self.assertIn(reason, text)
            self.assertIn("is its peer listener (raft_port)", text)
        self.assertEqual(one.get("/readyz"), "ok\n")
        self.assertEqual(self.nodes_known(1), [1])
        self.assertFalse(os.path.exists(self.cluster_dir(2)))

    def test_a_host_that_does_not_exist_is_named(self) -> None:
        text = self.refused(75, "--node-id=2", "--join=no-such-host.invalid:6000")
        self.assertIn("no-such-host.invalid:6000", text)
        self.assertIn("check that the other broker is up", text)


class UsedDirectory(RefusalTest):
    def test_a_store_without_its_owner_does_not_join(self) -> None:
        self.node(1)
        self.node(2)
        self.assertEqual(self.nodes.pop(2).end(), 0)
        os.remove(os.path.join(self.cluster_dir(2), "member"))
        text = self.cannot_join(78, self.peer_ports[1])
        self.assertIn("contains a store, but its member file is missing", text)
        # The records may be wanted: nothing of them was touched.
        self.assertTrue(os.listdir(os.path.join(self.cluster_dir(2), "replicas")))

    def test_an_id_does_not_come_back_with_a_blank_disk(self) -> None:
        self.three()
        self.kill(3)
        shutil.rmtree(self.cluster_dir(3))
        text = self.cannot_join(78, self.peer_ports[1], number=3)
        self.assertIn("node id 3 is taken; node ids cannot be reused", text)
        self.node(4)
        self.assertEqual(self.nodes_known(1), [1, 2, 3, 4])

    def test_a_removed_node_stays_outside(self) -> None:
        self.three()
        self.assertIn("was removed", self.until_done(1, "/v1/nodes/3/remove"))
        removed = self.nodes.pop(3)
        self.assertNotEqual(removed.wait(), 0)
        self.assertIn("removed from the cluster", removed.log())
        # With what it had, and with nothing.
        text = self.refused(78, "--node-id=3")
        self.assertIn("was removed from the cluster: join again with a new node_id", text)
        shutil.rmtree(self.cluster_dir(3))
        text = self.cannot_join(78, self.peer_ports[1], number=3)
        self.assertIn("node id 3 was removed; node ids cannot be reused", text)

    def test_a_broker_that_was_removed_while_down_learns_it_after_a_rolling_restart(self) -> None:
        self.three()
        self.nodes.pop(3).end()
        self.assertIn("was removed", self.until_done(1, "/v1/nodes/3/remove"))
        for number in (1, 2):
            self.nodes[number].end()
            self.node(number)
        self.assertIn("removed from the cluster", self.refused(78, "--node-id=3"))


class TooFewNodes(RefusalTest):
    """A node that cannot serve says so in time, and what it said holds."""

    def test_a_node_without_the_others_refuses_and_serves_again_when_they_are_back(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "before")
        self.kill(2)
        self.kill(3)
        one = self.nodes[1]
        with one.text_client() as client:
            replies = {value: client.ask(f"PUT logs {value}") for value in ("one", "two")}
            self.assertIn("ERR read failed for logs", client.ask("GET logs"))
            self.assertIn("the cluster's metadata cannot be reached", client.ask("GET unknown"))
            self.assertIn("ERR no raft leader known", client.ask("REGISTER later"))
        self.assertEqual(self.not_ready(one), "no controller is known yet; if this lasts, check "
                         "that a majority of the brokers are up and reachable")
        # Down is not gone: what was acknowledged is there, what was refused is not.
        self.node(2)
        self.node(3)
        with self.nodes[3].text_client() as client:
            self.put(client, "logs", "after")
        values = self.read_all(3, "logs")
        self.assertEqual([value for value in values if value not in replies], ["before", "after"])
        for value, reply in replies.items():
            self.assertRegex(reply, "ERR (forward )?append failed")
            self.assertRegex(reply, "nothing was appended|may or may not be there")
            self.assertLessEqual(values.count(value), 0 if "nothing was appended" in reply else 1)

    def not_ready(self, server: Walrusd) -> str:
        with self.assertRaises(urllib.error.HTTPError) as error:
            server.get("/readyz")
        with error.exception as answer:
            return json.loads(answer.read())["checks"]["cluster"]

    def test_a_node_that_starts_alone_refuses_clients_while_it_waits(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "before")
        for number in (1, 2, 3):
            self.kill(number)
        door = free_port()
        one = self.nodes[1] = self.start("--node-id=1", f"--client-port={door}", *SMALL,
                                         f"--raft-port={self.peer_ports[1]}", wait=False)
        one.wait_for_log("the broker is not ready: no controller is known")
        self.assertFalse(self.is_open(door))
        self.node(2)  # It is ready when there are two, and so is the first.
        one.wait_until_ready()
        with one.text_client() as client:
            self.put(client, "logs", "after")
        self.assertEqual(self.read_all(1, "logs"), ["before", "after"])

    def is_open(self, port: int) -> bool:
        try:
            socket.create_connection(("127.0.0.1", port), 1).close()
        except OSError:
            return False
        return True


if __name__ == "__main__":
    unittest.main(verbosity=2)
