"""A broker that runs out of a resource stays up, serves reads and recovers by itself."""

import os
import re
import resource
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.filling import fill_with_segments
from lib.kafka_wire import Wire, batch
from lib.one_and_three import Served, on_one_and_three, run_tests
from lib.walrusd_process import ANY_PORTS, PATIENCE_S, skip_under_ubsan

KAFKA_STORAGE_ERROR = 56
TINY_WAL = ("--ring-size-bytes=1MiB", "--log-file-bytes=1MiB")


def metric(server, name):
    return int(re.search(rf"^{name} (\d+)$", server.get("/metrics"), re.MULTILINE)[1])


@on_one_and_three
class SegmentReplicas:
    # Without its topic catalog, a WAL with this ring would allow only 3,495 replicas.
    flags = (*TINY_WAL, "--max-segment-replicas=5000")

    def append(self, topic):
        with self.wire(topic) as client:
            return client.produce(topic, batch(b"record"))[0]

    def can_read(self, topic):
        with self.wire(topic) as client:
            error, records = client.fetch(topic, 0)
        return error == 0 and b"record" in records

    def test_the_limit_rejects_new_segments_until_a_topic_is_deleted(self):
        other, full = self.topic(), "full"
        self.until("a first record", lambda: self.append(other) == 0)
        fullest = self.servers[0]
        limit = 5000
        self.until("the topic catalogs", lambda: all(
            metric(server, "walrus_segment_replicas_limit") == limit for server in self.servers))
        # After thousands of quick leader changes, librdkafka 2.0 can stay with a former leader.
        fill_with_segments(fullest.kafka, full, lambda: all(
            metric(server, "walrus_segment_replicas") >= limit for server in self.servers),
            {"walrus.leader.rotation": "off"})
        self.until("a rejection", lambda: self.append(full) == KAFKA_STORAGE_ERROR)
        fullest.wait_for_log("level=error", "segment replicas", "delete topics")
        with Wire(fullest.kafka) as client:
            self.assertIn("segment replicas", client.create_topic("one-more")[1])
        self.assertEqual(self.append(other), 0)

        for server in self.servers:
            server.kill()
            server.start()
        for topic in (other, full):
            self.until("records after a restart", lambda: self.can_read(topic))

        subprocess.run([os.environ["WALRUS_CLI"], "--yes", "topics", "delete", full], check=True,
                       env=self.servers[0].cli_environment(), timeout=PATIENCE_S)
        self.until("space for a new segment", lambda: self.append(other) == 0)
        for server in self.servers:
            self.assertEqual(server.end(), 0)


class FileDescriptors(Served):
    flags = TINY_WAL

    def test_writes_are_rejected_while_no_file_can_be_opened(self):
        skip_under_ubsan()
        topic, server = self.topic(), self.servers[0]
        record = batch(b"x" * 50_000)
        with self.wire(topic) as client:
            error, last = client.produce(topic, record)
            self.assertEqual(error, 0)
            limits = resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE)
            resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
            self.until("a rejection",
                       lambda: client.produce(topic, record)[0] == KAFKA_STORAGE_ERROR)
            server.wait_for_log("Too many open files")
            self.assertEqual(client.fetch(topic, last)[0], 0)

            resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, limits)
            self.until("a write", lambda: client.produce(topic, record)[0] == 0)
        self.assertEqual(server.end(), 0)


class Threads(unittest.TestCase):
    def test_a_broker_that_cannot_start_its_threads_names_the_setting(self) -> None:
        program = os.environ["WALRUSD"]
        if re.search(rb"__[at]san_init", Path(program).read_bytes()):
            self.skipTest("a sanitizer cannot start under a memory limit")
        with tempfile.TemporaryDirectory() as data:
            done = subprocess.run(["prlimit", f"--data={512 << 20}", f"--stack={8 << 20}", program,
                                   "--loops=64", f"--data-dir={data}", *ANY_PORTS],
                                  capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("lower the settings loops and shards", done.stderr)


if __name__ == "__main__":
    run_tests()
