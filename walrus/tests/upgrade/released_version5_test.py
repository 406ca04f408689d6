#!/usr/bin/env python3
"""Opens what cluster version 5 stores: a reassignment, a default rotation and a sparse segment.

released_version5_test.py --make ARCHIVE creates such an archive with the current broker.
With --make-recovered, the archive has a broker that was scrubbed and then recovered.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from lib.cluster import Cluster
from lib.kafka_wire import Wire, batch, only
from lib.partition_requests import resources, topics
from lib.waiting import until
from lib.walrusd_process import Walrusd, extract_data

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/version5.txz"))
RECOVERED = sorted(Path(__file__).parents[1].glob("released/*/recovered.txz"))
PEER_PORTS = {1: 27971, 2: 27972, 3: 27973}  # The brokers look for each other at these ports.
CONFIGS = {"walrus.replication.factor": "1", "walrus.accept.gaps": "true", "retention.ms": "-1"}


@contextmanager
def brokers(data: Path, count: int) -> Iterator[list[Walrusd]]:
    with closing(Cluster(os.environ["WALRUSD"], "--ring-size-bytes=1MiB", "--wal-file-bytes=1MiB",
                         data_dir=data, wait=False)) as cluster:
        cluster.peer_ports.update(PEER_PORTS)
        servers = cluster.form(count)
        for server in servers:
            server.wait_until_ready()
        yield servers


def reassign(client: Wire, replicas: list[int] | None) -> None:
    client.ask("AlterPartitionReassignments", 0, TimeoutMs=30_000,
               Topics=topics("t", Replicas=replicas))


def is_moving_from_2_to_3(client: Wire) -> bool:
    listed = client.ask("ListPartitionReassignments", 0, TimeoutMs=30_000)["Topics"]
    return listed == topics("t", Replicas=[3, 2], AddingReplicas=[3], RemovingReplicas=[2])


def make(archive: str) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        with brokers(Path(scratch, "data"), 3) as servers, Wire(servers[1].kafka) as client:
            assert client.create_topic("t", 1, CONFIGS) == (0, None)
            reassign(client, [2])
            until("broker 2 leads", lambda: client.produce("t", batch(b"kept"))[0] == 0)
            servers[2].end()
            reassign(client, [3])
            assert is_moving_from_2_to_3(client)
        pack(archive, scratch, "data/node_1", "data/node_2")


def make_recovered(archive: str) -> None:
    cli = [os.environ["WALRUS_CLI"], "--yes", "cluster"]
    with tempfile.TemporaryDirectory() as scratch:
        data = Path(scratch, "data")
        with brokers(data, 3) as servers, Wire(servers[0].kafka) as client:
            assert client.create_topic("t", 1, {"retention.ms": "-1"}) == (0, None)
            reassign(client, [1, 2, 3])
            until("broker 1 leads", lambda: client.produce("t", batch(b"kept"))[0] == 0)
            subprocess.run([*cli, "scrub"], env=servers[0].cli_environment(), check=True)
            servers[0].end()
        subprocess.run([*cli, "recover", f"--data-dir={data}", "--node-id=1"], check=True)
        pack(archive, scratch, "data/node_1")


def pack(archive: str, parent: str, *directories: str) -> None:
    subprocess.run(["tar", "--owner=0", "--group=0", "--sparse", "-cJf", archive, "-C", parent,
                    *directories], check=True)


class Released(unittest.TestCase):
    def check(self, client: Wire) -> None:
        until("the reassignment is listed", lambda: is_moving_from_2_to_3(client))
        reassign(client, None)
        self.assertFalse(is_moving_from_2_to_3(client))
        until("broker 2 leads", lambda: b"kept" in client.fetch("t", 0)[1])

        def rotation() -> str:
            response = client.ask("DescribeConfigs", 0, **resources(2, "t", ConfigurationKeys=None))
            return next(each["Value"] for each in only(response, "Configs")
                        if each["Name"] == "walrus.leader.rotation")

        # The stored default is "replicas", which the upgrade ends.  Without one, it is "cluster".
        until("the end of the stored default rotation", lambda: rotation() == "off")

    def test_a_reassignment_to_a_dead_broker_is_kept_and_can_be_cancelled(self) -> None:
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with brokers(scratch / "data", 2) as servers, Wire(servers[1].kafka) as client:
                self.check(client)

    def test_a_recovered_broker_serves_alone_and_remembers_its_scrub(self) -> None:
        self.assertTrue(RECOVERED)
        for archive in RECOVERED:
            scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
            extract_data(archive, scratch)
            with brokers(scratch / "data", 1) as [server], Wire(server.kafka) as client:
                status = json.loads(server.get("/v1/nodes/1/scrub"))
                self.assertGreater(status["last_completed_ms"], 0)
                self.check_recovered(client)

    def check_recovered(self, client: Wire) -> None:
        until("the record is read", lambda: b"kept" in client.fetch("t", 0)[1])
        until("a write succeeds", lambda: client.produce("t", batch(b"new"))[0] == 0)


if __name__ == "__main__":
    MAKERS = {"--make": make, "--make-recovered": make_recovered}
    if len(sys.argv) == 3 and sys.argv[1] in MAKERS:
        MAKERS[sys.argv[1]](sys.argv[2])
    else:
        unittest.main()
