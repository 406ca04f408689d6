#!/usr/bin/env python3
"""A running broker that cannot work sends its clients away, and the operator is told."""

import contextlib
import json
import os
import select
import signal
import socket
import socketserver
import subprocess
import threading
import unittest
import urllib.error
from typing import Any

from lib.server_case import ClusterCase
from lib.waiting import PATIENCE_S, until


class Firewall(socketserver.ThreadingTCPServer):
    """Forwards connections to a port, but only while `is_open` is set."""

    daemon_threads = True

    def __init__(self, target: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.target = target
        self.is_open = threading.Event()
        self.is_open.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        with (contextlib.suppress(OSError),
              socket.create_connection(("127.0.0.1", self.target)) as server):
            while True:
                source = select.select([request, server], [], [])[0][0]
                self.is_open.wait()
                if not (data := source.recv(65536)):
                    return
                (server if source is request else request).sendall(data)


class SickBroker(ClusterCase):
    def start_three(self, *flags_of_third: str) -> None:
        self.node(1)
        self.node(2)
        self.node(3, *flags_of_third)
        until("all brokers vote",
              lambda: len(json.loads(self.nodes[3].get("/v1/cluster"))["metadata"]["voters"]) == 3)

    def connect(self) -> socket.socket:
        address = ("127.0.0.1", self.nodes[3].port("kafka"))
        return self.enterContext(socket.create_connection(address, PATIENCE_S))

    def complaint(self, number: int, path: str) -> str:
        """Returns the body of an error response, or "" after success."""
        try:
            self.nodes[number].get(path)
        except urllib.error.HTTPError as error:
            return error.read().decode()
        return ""

    def test_a_broker_with_a_blocked_peer_port_is_marked_down_until_the_port_opens(self) -> None:
        firewall = self.enterContext(Firewall(self.peer_ports[3]))
        self.addCleanup(firewall.shutdown)
        self.start_three(f"--raft-advertise-port={firewall.server_address[1]}")
        client = self.connect()
        firewall.is_open.clear()
        self.assertEqual(client.recv(1), b"")
        until("it is unready", lambda: "peer port" in self.complaint(3, "/readyz"))
        self.nodes[1].wait_for_log("broker 3 is marked down")
        until("may-stop objects", lambda: "broker 3 is sick" in self.complaint(1, "/v1/may-stop"))
        metrics = self.nodes[1].get("/metrics")
        self.assertRegex(metrics, r"\nwalrus_sick_brokers [1-9]")
        self.assertRegex(metrics, r"\nwalrus_brokers_marked_down_total [1-9]")
        doctor = subprocess.run([os.environ["WALRUS_CLI"], "doctor"], capture_output=True,
                                text=True, env=self.nodes[1].cli_environment())
        self.assertIn("broker 3 is sick", doctor.stdout)
        self.assertNotEqual(doctor.returncode, 0)

        firewall.is_open.set()
        self.nodes[3].wait_for_log("broker 3 is marked live again")
        until("it is ready", lambda: not self.complaint(3, "/readyz"))
        with self.nodes[3].text_client() as text:
            until("the topic exists", lambda: text.ask("REGISTER t") == "OK")
            self.put(text, "t", "served again")

    def test_clients_are_disconnected_while_the_event_loop_is_blocked(self) -> None:
        log_file = self.write("third.log", "")
        self.start_three(f"--log-file={log_file}")
        client = self.connect()
        # Reopening the log blocks on a pipe without a reader, as it would on a hung disk.
        os.remove(log_file)
        os.mkfifo(log_file)
        self.nodes[3].send_signal(signal.SIGHUP)
        self.addCleanup(self.nodes[3].kill)
        self.assertEqual(client.recv(1), b"")
        self.assertEqual(self.connect().recv(1), b"")


if __name__ == "__main__":
    unittest.main()
