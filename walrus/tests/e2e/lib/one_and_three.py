"""What clients meet is the same on one node and on three: each test here runs against both.

    @on_one_and_three
    class Ordering:
        def test_something(self) -> None:
            with self.wire() as client: ...

    if __name__ == "__main__":
        run_tests()

A class has its servers to itself, a test a topic of its own (`self.topic()`).
"""

import contextlib
import http.client
import json
import os
import signal
import sys
import unittest
import uuid
from pathlib import Path

from lib.catching_up import await_readable
from lib.cluster import Cluster
from lib.kafka_wire import Wire
from lib.waiting import until
from lib.walrusd_process import Walrusd

SMALL = ("--ring-size-bytes=4194304", "--log-file-bytes=8388608")
# A busy host can starve a broker for longer than the default session timeout.  The broker would
# then lose its partitions and close its clients' connections.  A kill is still detected at once.
TOLERATE_PAUSES = "--broker-session-timeout-ms=10000"
SECRET_FILE = Path(__file__).resolve().with_name("cluster-secret")
CLUSTER_SECRET = f"--cluster-secret-file={SECRET_FILE}"


def await_voters(controller: Walrusd, count: int, timeout_s: float = 3) -> None:
    """Waits until this broker knows of `count` voters.  Older releases are ready before they vote.

    This is not an assertion, because some tests protect the admin API.
    """
    with contextlib.suppress(AssertionError, OSError, ValueError, http.client.HTTPException):
        until(f"{count} voters",
              lambda: len(json.loads(controller.get("/v1/cluster"))["metadata"]["voters"]) >= count,
              timeout_s=timeout_s)


def start_cluster(program: str, nodes: int, *flags: str) -> list[Walrusd]:
    """A lone node without any flag of a cluster, or so many members of one."""
    if nodes == 1:
        return [Walrusd(program, *SMALL, *flags)]
    servers = Cluster(program, *SMALL, *flags).form(nodes)
    if nodes >= 3:
        await_voters(servers[0], 3)
    return servers


class Served(unittest.TestCase):
    """Tests against `self.servers`; `flags` and `nodes` are the class's."""

    nodes = 1
    flags: tuple[str, ...] = ()
    servers: list[Walrusd] = []
    until = staticmethod(until)

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = start_cluster(os.environ["WALRUSD"], cls.nodes, TOLERATE_PAUSES,
                                    CLUSTER_SECRET, *cls.flags)

    def run(self, result: unittest.TestResult | None = None) -> unittest.TestResult | None:
        """Runs the test, and prints the brokers' last warnings if it is the first one to fail."""
        had_passed = result is not None and result.wasSuccessful()
        result = super().run(result)
        if had_passed and result is not None and not result.wasSuccessful():
            for number, server in enumerate(self.servers, start=1):
                warnings = [line for line in server.log().splitlines() if "level=info" not in line]
                print(f"The last warnings of broker {number}:", *warnings[-15:], sep="\n",
                      file=sys.stderr)
        return result

    @classmethod
    def tearDownClass(cls) -> None:
        with contextlib.ExitStack() as stack:  # Closes all of them, even if one close() fails.
            for server in cls.servers:
                stack.callback(server.close)

    @property
    def bootstrap(self) -> str:
        return ",".join(server.kafka for server in self.servers)

    def reload(self, expected: str) -> None:
        """All servers read their settings and files again, and say so."""
        for server in self.servers:
            before = server.log().count(expected)
            server.send_signal(signal.SIGHUP)
            until(expected, lambda: server.log().count(expected) > before)

    def topic(self, partitions: int = 1, **configs: str) -> str:
        """A new topic that can be written; a config's name has _ for the dots in it."""
        name = f"{self.id().rpartition('.')[2]}-{uuid.uuid4().hex[:8]}"
        named = {key.replace("_", "."): value for key, value in configs.items()}
        with Wire(self.servers[0].kafka) as client:
            self.assertEqual(client.create_topic(name, partitions, named), (0, None))
        for partition in range(partitions):
            until("a leader", lambda: self.leader(name, partition))
        self.await_known(name)
        return name

    def await_known(self, topic: str) -> None:
        """Waits until every running broker knows the topic.

        Metadata can name a leader that has not applied the topic's creation yet.
        """
        for server in self.servers:
            if server.process is not None:
                with Wire(server.kafka) as client:
                    until(f"topic {topic} at {server.kafka}", lambda: client.leader(topic))

    def await_readable(self, topic: str, partition: int = 0) -> None:
        """Waits until the partition's leader can serve every acknowledged record."""
        await_readable(self.servers[0].kafka, topic, partition)

    def leader(self, topic: str, partition: int = 0) -> str | None:
        """The address of the node that leads the partition, when there is one."""
        with Wire(self.servers[0].kafka) as client:
            return client.leader(topic, partition)

    def wire(self, topic: str, partition: int = 0) -> Wire:
        """A connection to the leader."""
        return Wire(until("a leader", lambda: self.leader(topic, partition)))


def on_one_and_three(tests: type) -> type:
    """Puts into the module of `tests` one class for each kind of server."""
    module = sys.modules[tests.__module__]
    for suffix, nodes in (("OnOneNode", 1), ("OnThreeNodes", 3)):
        name = tests.__name__ + suffix
        members = {"nodes": nodes, "__module__": tests.__module__}
        setattr(module, name, type(name, (tests, Served), members))
    return tests


def run_tests() -> None:
    unittest.main(verbosity=2)
