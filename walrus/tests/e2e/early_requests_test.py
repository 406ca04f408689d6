#!/usr/bin/env python3
"""A starting broker refuses clients until it can serve them, and admin changes wait."""

import http.client
import json
import os
import select
import socket
import unittest

from lib.kafka_wire import Wire, metadata, request
from lib.one_and_three import SMALL, TOLERATE_PAUSES, run_tests, start_cluster
from lib.ports import free_port
from lib.text_client import TextClient
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class EarlyRequests(unittest.TestCase):
    def setUp(self) -> None:
        self.ports = {name: free_port() for name in ("client", "kafka", "admin")}
        self.flags = tuple(f"--{name}-port={port}" for name, port in self.ports.items())

    def admin(self, method: str, path: str) -> http.client.HTTPConnection:
        """Sends a request without waiting for the response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.ports["admin"],
                                                timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request(method, path, b"" if method == "POST" else None)
        return connection

    def send_admin_change(self) -> None:
        until("the admin listener", lambda: is_listening(self.ports["admin"]))
        self.change = self.admin("POST", "/v1/repair")

    def assert_all_succeed(self) -> None:
        """Sends a request to each client listener as soon as that accepts a connection."""
        until("the text listener", lambda: is_listening(self.ports["client"]))
        self.text = self.enterContext(TextClient(f"127.0.0.1:{self.ports['client']}"))
        self.text.send("REGISTER early")
        until("the Kafka listener", lambda: is_listening(self.ports["kafka"]))
        self.kafka = self.enterContext(Wire(f"127.0.0.1:{self.ports['kafka']}"))
        self.kafka.send(request("Metadata", 4, **metadata("created")))
        self.assertEqual(self.text.receive(), b"OK")
        response = self.kafka.response("Metadata", 4)
        self.assertTrue(response["Brokers"])
        [topic] = response["Topics"]
        # Kafka also reports LEADER_NOT_AVAILABLE for a new topic.
        self.assertIn((topic["Name"], topic["ErrorCode"]), (("created", 0), ("created", 5)))
        changed = self.change.getresponse()
        self.assertEqual(changed.status, 200, changed.read())

    def test_at_the_first_start_of_a_single_broker(self) -> None:
        for _ in range(3):
            server = Walrusd(os.environ["WALRUSD"], *SMALL, *self.flags, wait=False)
            try:
                self.send_admin_change()
                self.assert_all_succeed()
            finally:
                server.close()

    def test_while_a_restarted_cluster_has_no_majority(self) -> None:
        servers = start_cluster(os.environ["WALRUSD"], 3)
        for server in servers:
            self.addCleanup(server.close)
        until("three voters", lambda: '"learners": []' in servers[0].get("/v1/cluster"))
        for server in servers:
            server.kill()
        servers[0].flags += self.flags
        servers[0].start(wait=False)
        self.send_admin_change()
        topics = self.admin("GET", "/v1/topics")
        # Health checks and diagnostics do not wait.
        for path, status in (("/livez", 200), ("/readyz", 503), ("/metrics", 200)):
            self.assertEqual(self.admin("GET", path).getresponse().status, status, path)
        self.assertFalse(is_listening(self.ports["client"]) or is_listening(self.ports["kafka"]))
        waiting = [self.change.sock, topics.sock]
        self.assertEqual(select.select(waiting, [], [], 0)[0], [], "a response came too early")
        for server in servers[1:]:
            server.start(wait=False)
        self.assert_all_succeed()
        self.assertEqual(topics.getresponse().status, 200)

    def test_a_joining_broker_is_ready_once_it_votes_or_needs_no_vote(self) -> None:
        first = free_port()
        for number in range(1, 7):
            server = Walrusd(os.environ["WALRUSD"], *SMALL, TOLERATE_PAUSES, f"--node-id={number}",
                             *([f"--raft-port={first}"] if number == 1 else
                               ["--raft-port=0", f"--join=127.0.0.1:{first}"]))
            self.addCleanup(server.close)
            voters = json.loads(server.get("/v1/cluster"))["metadata"]["voters"]
            self.assertEqual(voters, list(range(1, min(number, 5) + 1)))


if __name__ == "__main__":
    run_tests()
