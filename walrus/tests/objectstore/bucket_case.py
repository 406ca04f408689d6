"""The base class of the tests that run brokers with a bucket."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from buckets import KEYS, MinioBucket
from lib.cluster import Cluster
from lib.committed import read
from lib.kafka_wire import Wire, error_code, only
from lib.one_and_three import SMALL, TOLERATE_PAUSES
from lib.partition_requests import list_offsets
from lib.server_case import ServerCase
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd, clean_environment

TIERED = {"remote.storage.enable": "true", "segment.bytes": str(1 << 20),
          "local.retention.bytes": "1", "retention.ms": "-1"}
RECORDS_PER_SEGMENT = 105
LATEST, EARLIEST, EARLIEST_LOCAL = -1, -2, -4
FIRST_TIMESTAMP_MS = 1_700_000_000_000


def value_at(offset: int) -> bytes:
    return b"%09d|" % offset * 1000


class BucketCase(ServerCase):
    bucket_kind: Any = MinioBucket

    def setUp(self) -> None:
        super().setUp()
        self.bucket = self.bucket_kind(Path(self.directory))
        self.addCleanup(self.bucket.close)
        self.cluster = Cluster(os.environ["WALRUSD"], *SMALL, add_cleanup=self.addCleanup)
        self.nodes = self.cluster.brokers
        self.topics_with_small_segments: set[str] = set()

    def broker(self, number: int, *flags: str, first: int = 1) -> Walrusd:
        """Starts a broker.  Broker `first` creates the cluster, and the others join it."""
        return self.cluster.add(number, *self.bucket.flags, "--retention-check-interval-ms=200",
                                TOLERATE_PAUSES, *flags, first=first, data_dir=self.data_dir,
                                environment=clean_environment(**KEYS))

    def destroy(self, *numbers: int) -> None:
        """Kills brokers and deletes their disks."""
        for number in numbers:
            self.nodes.pop(number).kill()
            shutil.rmtree(Path(self.data_dir, f"node_{number}"))

    def kill_leader(self, topic: str) -> int:
        """Kills the leader of the topic's partition 0, and returns the id of another broker."""
        with self.leader_of(1, topic) as client:
            address = client.leader(topic)
        [leader] = [number for number, node in self.nodes.items() if node.kafka == address]
        self.nodes.pop(leader).kill()
        return min(self.nodes)

    def try_cli(self, number: int, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([os.environ["WALRUS_CLI"], "--timeout", f"{PATIENCE_S}s", *words],
                              env=self.nodes[number].cli_environment(), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def cli(self, number: int, *words: str, code: int = 0) -> str:
        done = self.try_cli(number, *words)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def checkpoint(self, number: int) -> str:
        return str(json.loads(self.cli(number, "-o", "json", "cluster", "checkpoint"))["name"])

    def status(self, number: int) -> Any:
        return json.loads(self.nodes[number].get("/v1/object-store"))

    def metric(self, number: int, name: str) -> float:
        samples = re.findall(rf"^{name}\S* (\S+)$", self.nodes[number].get("/metrics"), re.M)
        return sum(map(float, samples))

    def create(self, number: int, topic: str, configs: dict[str, str], partitions: int = 1) -> None:
        with Wire(self.nodes[number].kafka) as client:
            self.assertEqual(client.create_topic(topic, partitions, configs), (0, None))
        if configs.get("segment.bytes") == TIERED["segment.bytes"]:
            self.topics_with_small_segments.add(topic)

    def fill(self, number: int, topic: str, offsets: range) -> None:
        """Produces a record of 10 kB for each offset, with timestamps one millisecond apart.

        A full segment takes more records until it has rolled.  Waiting for the rolls keeps every
        segment within 140 records, so the two that stay local have at most the last 245.
        """
        errors: list[Any] = []
        producer = Producer({"bootstrap.servers": self.nodes[number].kafka, "log_level": 0,
                             "enable.idempotence": True, "batch.size": 100_000})
        for offset in offsets:
            producer.produce(topic, value_at(offset), partition=0,
                             timestamp=FIRST_TIMESTAMP_MS + offset,
                             on_delivery=lambda error, _: errors.append(error))
            if offset % 35 == 0 or offset == offsets[-1]:
                self.assertEqual((producer.flush(PATIENCE_S), set(errors)), (0, {None}))
                self.await_roll(number, topic, offset - RECORDS_PER_SEGMENT)

    def await_roll(self, number: int, topic: str, offset: int) -> None:
        def open_base() -> int:
            segments = json.loads(self.nodes[number].get("/v1/segments"))["segments"]
            return max((each["base_offset"] for each in segments if each["topic"] == topic),
                       default=0)

        if topic in self.topics_with_small_segments:
            until(f"a segment after offset {offset}", lambda: open_base() > offset)

    def assert_holds(self, number: int, topic: str, offsets: range) -> None:
        # Unlike a fetch, this request waits until the leader has the acknowledged records.
        until("the latest offset", lambda: self.list_offset(number, topic, LATEST) >= 0)
        records = read(self.nodes[number].kafka, topic)
        self.assertEqual([offset for offset, _, _ in records], list(offsets))
        self.assertTrue(all(value == value_at(offset) for offset, _, value in records))

    def leader_of(self, number: int, topic: str) -> Wire:
        with Wire(self.nodes[number].kafka) as client:
            return Wire(until("a leader", lambda: client.leader(topic)))

    def list_offset(self, number: int, topic: str, timestamp: int, timeout_ms: int = 0) -> int:
        """Asks with ListOffsets version 10.  Returns an offset, or a negated error code."""
        with self.leader_of(number, topic) as client:
            response = client.ask("ListOffsets", 10, **list_offsets(topic, timestamp),
                                  TimeoutMs=timeout_ms)
        return -error_code(response) or int(only(response, "Offset"))

    def fetch_error(self, client: Wire, topic: str, offset: int, epoch: int) -> int:
        """Fetches as a consumer that knows this leader epoch, and returns the error code."""
        position = dict(CurrentLeaderEpoch=epoch, FetchOffset=offset, PartitionMaxBytes=1)
        response = client.ask("Fetch", 9, MaxBytes=1,
                              Topics=[dict(Topic=topic, Partitions=[position])])
        return error_code(response["Responses"][0])

    def await_offload(self, number: int, topic: str, offset: int) -> None:
        until(lambda: f"offset {offset} to leave the disks: {self.status(number)}",
              lambda: self.list_offset(number, topic, EARLIEST_LOCAL) > offset, interval_s=0.1)
