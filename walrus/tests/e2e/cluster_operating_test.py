#!/usr/bin/env python3
"""What an operator sees of a cluster that loses brokers, and which of them may be stopped."""

import json
import os
import socket
import subprocess
import unittest
import urllib.error
from unittest import mock

from lib.one_and_three import SMALL
from lib.server_case import ClusterCase
from lib.waiting import PATIENCE_S, until


class LosingNodes(ClusterCase):
    def page(self, number: int, path: str) -> tuple[int, dict]:
        try:
            return 200, json.loads(self.nodes[number].get(path))
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.loads(error.read())

    def may_stop(self, number: int, node: int) -> bool:
        status, answer = self.page(number, f"/v1/may-stop?node={node}")
        self.assertEqual((status, answer["node_id"]), (200 if answer["may_stop"] else 503, node))
        self.assertEqual(answer["may_stop"], not answer["reasons"])
        return answer["may_stop"]

    def manager(self) -> tuple[str, socket.socket]:
        """A service manager's socket, and where it is."""
        address = os.path.join(self.directory, "notify")
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(manager.close)
        manager.bind(address)
        manager.settimeout(PATIENCE_S)
        return address, manager

    def logged(self, number: int, text: str) -> int:
        return self.nodes[number].log().count(text)

    def test_one_at_a_time_may_be_stopped_and_a_lost_quorum_is_told(self) -> None:
        address, manager = self.manager()
        with mock.patch.dict(os.environ, NOTIFY_SOCKET=address):
            self.node(1)
        self.assertEqual(manager.recv(1000), b"READY=1")
        self.assertTrue(self.may_stop(1, 1), "nobody else could keep anything up")
        self.node(2)
        self.node(3)
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "one")
        for asked in (1, 2, 3):
            for node in (1, 2, 3):
                until("three voters", lambda: self.may_stop(asked, node))
        self.assertEqual(self.page(2, "/v1/may-stop")[1]["node_id"], 2)
        self.assertEqual(self.page(1, "/v1/may-stop?node=9")[0], 404)
        self.assertEqual(self.page(1, "/v1/may-stop?node=x")[0], 400)

        self.nodes[3].end()
        until("no second one", lambda: not self.may_stop(1, 2))
        self.assertFalse(self.may_stop(1, 1))
        self.assertTrue(self.may_stop(1, 3))

        self.nodes[2].kill()
        reason = "the broker is not ready: no controller is known"
        until("the log says so", lambda: self.logged(1, reason))
        self.assertIn(b"STATUS=no controller is known", manager.recv(1000))
        self.assertEqual(self.page(1, "/readyz?verbose")[0], 503)
        self.assertFalse(self.may_stop(1, 1))
        self.node(2)
        until("it is over", lambda: self.logged(1, "the broker is ready again"))
        self.assertEqual(manager.recv(1000), b"STATUS=serving clients")
        self.assertEqual(self.logged(1, reason), 1)
        self.node(3)
        until("all are back", lambda: self.may_stop(1, 2))

    def test_the_manager_is_told_what_a_start_waits_for(self) -> None:
        for number in (1, 2):
            self.node(number)
        for number in (1, 2):  # Before, the first one may go on alone.
            until("two voters", lambda: self.page(number, "/v1/cluster")[1][
                "metadata"]["voters"] == [1, 2])
        for server in self.nodes.values():
            server.kill()
        address, manager = self.manager()
        alone = self.start(*SMALL, f"--raft-port={self.peer_ports[1]}", wait=False,
                           NOTIFY_SOCKET=address)
        while b"STATUS=starting: no controller is known" not in (said := manager.recv(1000)):
            self.assertTrue(said.startswith(b"EXTEND_TIMEOUT_USEC="), said)
        self.node(2)
        alone.wait_until_ready()
        while (said := manager.recv(1000)).startswith(b"EXTEND_TIMEOUT_USEC="):
            pass
        self.assertEqual(said, b"READY=1\nSTATUS=serving clients")

    def test_a_node_that_runs_alone_may_always_be_stopped(self) -> None:
        self.nodes[1] = self.start()
        self.assertTrue(self.may_stop(1, 1))
        self.assertEqual(self.page(1, "/v1/may-stop?node=2")[0], 404)


class ComparingReplicas(ClusterCase):
    def test_walrus_replicas_reads_the_smallest_wal_files(self) -> None:
        for number in (1, 2, 3):
            self.node(number, "--ring-size-bytes=1MiB", "--log-file-bytes=1MiB")
        with self.nodes[1].text_client() as client:
            until("the topic", lambda: client.ask("REGISTER orders") == "OK")
            self.put(client, "orders", "first")
        for broker in self.nodes.values():
            broker.end()
        stores = [f"{self.data_dir}/node_{number}/cluster/replicas" for number in self.nodes]
        done = subprocess.run([os.environ["WALRUS_REPLICAS"], *stores], capture_output=True,
                              text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"agree segment .* records 1 1 same 1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
