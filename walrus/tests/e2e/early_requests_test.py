#!/usr/bin/env python3
"""A request that reaches a starting broker waits until the broker can serve it."""

import http.client
import os
import select
import socket
import struct
import unittest

from lib.kafka_wire import METADATA, Answer, Wire, metadata, request
from lib.one_and_three import SMALL, run_tests, start_cluster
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

    def send_at_every_listener(self) -> None:
        # The admin listener is the last to open.
        until("the listeners", lambda: is_listening(self.ports["admin"]))
        self.text = self.enterContext(TextClient(f"127.0.0.1:{self.ports['client']}"))
        self.text.send("REGISTER early")
        self.kafka = self.enterContext(Wire(f"127.0.0.1:{self.ports['kafka']}"))
        self.kafka.send(request(METADATA, 4, metadata("created")))
        self.change = self.admin("POST", "/v1/repair")

    def assert_all_succeed(self) -> None:
        self.assertEqual(self.text.receive(), b"OK")
        response = self.kafka.receive()
        brokers = Answer(response[4:]).take("i")
        self.assertGreater(brokers, 0)
        error = struct.unpack_from(">h", response, response.rindex(b"created") - 4)[0]
        self.assertIn(error, (0, 5))  # Kafka also reports LEADER_NOT_AVAILABLE for a new topic.
        changed = self.change.getresponse()
        self.assertEqual(changed.status, 200, changed.read())

    def test_at_the_first_start_of_a_single_broker(self) -> None:
        for _ in range(3):
            server = Walrusd(os.environ["WALRUSD"], *SMALL, *self.flags, wait=False)
            try:
                self.send_at_every_listener()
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
        self.send_at_every_listener()
        topics = self.admin("GET", "/v1/topics")
        # Health checks and diagnostics do not wait.
        for path, status in (("/livez", 200), ("/readyz", 503), ("/metrics", 200)):
            self.assertEqual(self.admin("GET", path).getresponse().status, status, path)
        waiting = [self.text.socket, self.kafka.socket, self.change.sock, topics.sock]
        self.assertEqual(select.select(waiting, [], [], 0)[0], [], "a response came too early")
        for server in servers[1:]:
            server.start(wait=False)
        self.assert_all_succeed()
        self.assertEqual(topics.getresponse().status, 200)


if __name__ == "__main__":
    run_tests()
