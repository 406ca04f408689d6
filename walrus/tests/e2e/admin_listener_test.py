#!/usr/bin/env python3
"""The admin listener checks the Host header, survives slow clients and escapes client text."""

import http.client
import json
import os
import re
import resource
import signal
import socket
import tempfile
import unittest
from pathlib import Path

from lib.kafka_wire import Wire, error_code
from lib.one_and_three import SMALL, on_one_and_three, run_tests
from lib.partition_requests import offset_commit
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd


def request(server: Walrusd, path: str, method: str = "GET", **headers: str) -> tuple[int, bytes]:
    connection = http.client.HTTPConnection("127.0.0.1", server.port("admin"), timeout=PATIENCE_S)
    try:
        connection.request(method, path, b"" if method == "POST" else None, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def read_response(connection: socket.socket) -> tuple[int, bytes]:
    response = http.client.HTTPResponse(connection)
    response.begin()
    return response.status, response.read()


class OwnBroker(unittest.TestCase):
    def start(self, *flags: str) -> Walrusd:
        server = Walrusd(os.environ["WALRUSD"], *SMALL, *flags)
        self.addCleanup(server.close)
        return server

    def connect(self, server: Walrusd, sent: bytes = b"") -> socket.socket:
        connection = socket.create_connection(("127.0.0.1", server.port("admin")), PATIENCE_S)
        self.addCleanup(connection.close)
        connection.sendall(sent)
        return connection

    def write(self, name: str, content: str) -> Path:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        path = Path(directory.name, name)
        path.write_text(content)
        return path


class HostHeader(OwnBroker):
    def test_a_foreign_name_gets_only_health_checks(self) -> None:
        server = self.start("--kafka-advertise-host=broker1.example")
        for path in ("/", "/metrics", "/v1/topics", "/v1/topics/t/messages", "/v1/access",
                     "/v1/config", "/readyz?verbose"):
            status, body = request(server, path, Host="rebound.example:9090")
            self.assertEqual(status, 403, path)
            self.assertIn("admin_allowed_hosts", json.loads(body)["error"])
        self.assertEqual(request(server, "/v1/repair", "POST", Host="rebound.example")[0], 403)
        for path in ("/livez", "/readyz", "/healthz"):
            self.assertEqual(request(server, path, Host="rebound.example")[0], 200, path)
        for host in ("10.1.2.3:9090", "[::1]:9090", "localhost", "broker1.example:9090",
                     socket.gethostname()):
            self.assertEqual(request(server, "/metrics", Host=host)[0], 200, host)

    def test_only_the_right_token_lifts_the_check(self) -> None:
        right = "the-right-admin-token"
        server = self.start(f"--admin-token-file={self.write('token', right)}")
        for token, status in ((right, 200), ("wrong", 401)):
            self.assertEqual(request(server, "/v1/topics", Host="proxy.example",
                                     Authorization=f"Bearer {token}")[0], status)

    def test_allowed_hosts_are_reloaded(self) -> None:
        config = self.write("walrus.toml", 'admin_allowed_hosts = ["old.example"]')
        server = self.start(f"--config={config}")
        self.assertEqual(request(server, "/metrics", Host="old.example")[0], 200)
        config.write_text('admin_allowed_hosts = ["*.new.example"]')
        server.send_signal(signal.SIGHUP)
        until("the new name", lambda: request(server, "/metrics", Host="a.new.example")[0] == 200)
        self.assertEqual(request(server, "/metrics", Host="old.example")[0], 403)


class SlowClients(OwnBroker):
    def test_idle_and_stalled_clients_hold_no_thread(self) -> None:
        server = self.start()
        stalled = []
        for _ in range(40):
            self.connect(server)
            self.connect(server, b"\x16")  # Could be the start of a TLS handshake.
            self.connect(server, b"POST /v1/repair HTTP/1.1\r\nContent-Length: 9\r\n\r\nhalf")
            stalled.append(self.connect(server, b"GET /readyz HTTP/1.1\r\n"))
        self.assertEqual(request(server, "/livez"), (200, b"ok\n"))
        # The probe did not wait for their timeouts, because their requests can still be completed.
        for connection in stalled:
            connection.sendall(b"\r\n")
            self.assertEqual(read_response(connection), (200, b"ok\n"))

    def test_many_pollers_keep_their_connections(self) -> None:
        server = self.start()
        pollers = [self.connect(server) for _ in range(100)]
        for _ in range(3):
            for connection in pollers:
                connection.sendall(b"GET /readyz HTTP/1.1\r\n\r\n")
            self.assertEqual(request(server, "/livez")[0], 200)
            self.assertEqual([read_response(each)[0] for each in pollers], [200] * len(pollers))

    def test_clients_that_do_not_read_hold_no_thread_and_lose_no_response(self) -> None:
        server = self.start()
        count = 600  # The responses exceed the socket buffers.
        page = b"GET / HTTP/1.1\r\n\r\n"
        last = b"GET /livez HTTP/1.1\r\nConnection: close\r\n\r\n"
        readers = [self.connect(server, page * count + last) for _ in range(6)]
        self.assertEqual(request(server, "/livez")[0], 200)
        self.assertEqual(request(server, "/v1/node")[0], 200)
        with readers[-1].makefile("rb") as responses:
            self.assertEqual(responses.read().count(b"HTTP/1.1 200 OK"), count + 1)

    def test_at_the_limit_the_oldest_connection_makes_way(self) -> None:
        server = self.start("--admin-max-connections=8")
        idle = [self.connect(server) for _ in range(20)]
        self.assertEqual(request(server, "/livez")[0], 200)
        self.assertEqual(idle[0].recv(1), b"")
        metrics = server.get("/metrics")
        self.assertRegex(metrics, r"\nwalrus_admin_connections [78]\n")
        self.assertRegex(metrics, r"\nwalrus_admin_connections_evicted_total 1[34]\n")
        self.assertEqual(server.end(), 0)

    def test_clients_cannot_take_the_last_file_descriptors(self) -> None:
        server = self.start()
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (200, 200))
        clients = [self.enterContext(server.text_client()) for _ in range(250)]
        self.assertRegex(clients[-1].ask("METRICS"), "too many connections|closed")
        for _ in range(100):
            self.connect(server)
        self.assertEqual(request(server, "/livez")[0], 200)
        self.assertLess(len(os.listdir(f"/proc/{server.process.pid}/fd")), 180)
        self.assertEqual(clients[0].ask("REGISTER logs"), "OK")
        self.assertEqual(clients[0].ask("PUT logs record"), "OK")

    def test_bodies_and_malformed_requests_get_a_response(self) -> None:
        server = self.start()
        post = b"POST /v1/nodes/1/explode HTTP/1.1\r\n"
        for sent, status, word in (
                (post + b"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n", 400, b"explode"),
                (post + b"Content-Length: 2000000\r\n\r\n", 413, b"1 MiB"),
                (b"GET /" + b"a" * 9000 + b" HTTP/1.1\r\n\r\n", 414, b"8 KiB"),
                (b"nonsense\r\n\r\n", 400, b"malformed")):
            answer = read_response(self.connect(server, sent))
            self.assertEqual(answer[0], status, answer)
            self.assertIn(word, answer[1])
        waiting = self.connect(server, post + b"Expect: 100-continue\r\nContent-Length: 1\r\n\r\n")
        self.assertEqual(waiting.recv(100), b"HTTP/1.1 100 Continue\r\n\r\n")
        waiting.sendall(b"a")
        self.assertIn(b"explode", read_response(waiting)[1])


@on_one_and_three
class Metrics:
    def commit(self, group: bytes, topic: str) -> bool:
        """Commits offset 0 from outside the group, at whichever broker is the coordinator."""
        for server in self.servers:
            with Wire(server.kafka) as client:
                if error_code(client.ask("OffsetCommit", 2, **offset_commit(group, topic, 0))) == 0:
                    return True
        return False

    def test_no_group_name_breaks_a_scrape_or_json(self) -> None:
        groups = (b"g\xff", b"g\xfe", b"g\\xff", "g\ufffd".encode(), b"g\x01\r\n\"}",
                  b"g\xed\xa0\x80", b"<script>")
        topic, server = self.topic(), self.servers[-1]
        for group in groups:
            until("the commit", lambda name=group: self.commit(name, topic))
        until("all groups", lambda: len(json.loads(server.get("/v1/groups"))["groups"]) == 7)
        scrape = server.get("/metrics")  # Fails unless the text is UTF-8.
        series = [line.rpartition(" ")[0] for line in scrape.splitlines() if line[0] != "#"]
        self.assertEqual(len(series), len(set(series)))
        for each in series:
            self.assertRegex(each, r'^\w+(\{(\w+="([^"\\\x00-\x1f]|\\["\\n])*",?)+\})?$')
        self.assertEqual(sum(each.startswith("walrus_consumer_lag_sum") for each in series), 7)

    def test_standard_and_released_names_have_the_same_values(self) -> None:
        with self.servers[0].text_client() as client:
            client.ask("METRICS")
        values = dict(re.findall(r"(?m)^(\w\S*) (\S+)$", self.servers[0].get("/metrics")))
        for standard, released in (
                ("walrus_offline_partitions", "walrus_topics_without_leader"),
                ("walrus_corrupt_replicas", "walrus_damaged_copies"),
                ('walrus_listener_sent_bytes_total{listener="text"}',
                 'walrus_sent_bytes_total{door="client"}')):
            self.assertEqual(values[standard], values[released])


if __name__ == "__main__":
    run_tests()
