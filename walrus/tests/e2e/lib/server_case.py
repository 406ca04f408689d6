"""Base classes for tests that start, stop and restart servers themselves."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from lib.catching_up import KCAT_FROM_START
from lib.cluster import Cluster
from lib.one_and_three import SMALL
from lib.text_client import TextClient
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import ANY_PORTS, Walrusd, clean_environment, run_walrusd


class ServerCase(unittest.TestCase):
    """Each test has a temporary directory, and its servers share `self.data_dir`."""

    def setUp(self) -> None:
        self.directory = self.enterContext(tempfile.TemporaryDirectory(prefix="walrusd-e2e-"))
        self.data_dir = os.path.join(self.directory, "data")

    def start(self, *flags: str, data_dir: str = "", wait: bool = True,
              **environment: str) -> Walrusd:
        server = Walrusd(os.environ["WALRUSD"], *flags, data_dir=data_dir or self.data_dir,
                         environment=clean_environment(**environment), wait=wait)
        self.addCleanup(server.close)
        return server

    def write(self, name: str, text: str) -> str:
        """Writes a file into the test's directory and returns its path."""
        path = Path(self.directory, name)
        path.write_text(text)
        return str(path)


class ClusterCase(ServerCase):
    """Each test builds its own cluster.  `self.nodes` maps node ids to servers."""

    node_flags: tuple[str, ...] = ()  # node() passes these flags to every broker.

    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(os.environ["WALRUSD"], *SMALL, add_cleanup=self.addCleanup)
        self.nodes, self.peer_ports = self.cluster.brokers, self.cluster.peer_ports

    def node(self, number: int, *flags: str) -> Walrusd:
        """Starts or restarts a broker.  Node 1 creates the cluster, and the others join it."""
        return self.cluster.add(number, *self.node_flags, *flags, data_dir=self.data_dir,
                                environment=clean_environment())

    def three(self) -> None:
        for number in (1, 2, 3):
            self.node(number)

    def refused(self, code: int, *flags: str) -> str:
        """Runs a broker that must exit with `code`, and returns its standard error."""
        done = run_walrusd(f"--data-dir={self.data_dir}", *ANY_PORTS, "--raft-port=0", *SMALL,
                           *flags)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def put(self, client: TextClient, topic: str, value: str) -> None:
        """Sends a PUT until it is acknowledged."""
        until(f"PUT {topic} {value}", lambda: client.ask(f"PUT {topic} {value}") == "OK")

    def get_all(self, client: TextClient, topic: str) -> list[str]:
        values = []
        while (reply := client.ask(f"GET {topic}")) != "EMPTY":
            if reply.startswith("OK "):
                values.append(reply[3:])
        return values

    def read_all(self, number: int, topic: str) -> list[str]:
        """Like get_all(), but uses kcat if it is installed, so a failed read loses no record."""
        if not shutil.which("kcat"):
            with self.nodes[number].text_client() as client:
                return self.get_all(client, topic)

        def consume() -> subprocess.CompletedProcess[str] | None:
            done = subprocess.run(
                ["kcat", "-C", "-e", "-q", "-b", self.nodes[number].kafka, "-t", topic,
                 *KCAT_FROM_START], capture_output=True, text=True, timeout=PATIENCE_S)
            return done if done.returncode == 0 else None

        return until(f"kcat to read {topic}", consume).stdout.splitlines()

    def state(self, number: int, topic: str) -> Any:
        with self.nodes[number].text_client() as client:
            return json.loads(client.ask(f"STATE {topic}"))

    def post(self, number: int, path: str) -> tuple[int, str]:
        """Calls an admin operation.  Returns the HTTP status and the message or error."""
        url = f"http://{self.nodes[number].admin}{path}"
        request = urllib.request.Request(url, data=b"", headers=self.nodes[number].admin_headers())
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
                return response.status, json.loads(response.read())["message"]
        except urllib.error.HTTPError as error:
            return error.code, json.loads(error.read())["error"]

    def until_done(self, number: int, path: str) -> str:
        """Repeats an admin operation while it times out.  Returns its message."""
        def attempt() -> tuple[int, str] | None:
            response = self.post(number, path)
            return None if response[0] == 504 else response

        status, message = until(path, attempt)
        self.assertEqual(status, 200, message)
        return message
