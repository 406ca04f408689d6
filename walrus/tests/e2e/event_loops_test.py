#!/usr/bin/env python3
"""A broker with several event loops stores and serves what one with a single loop does."""

import gzip
import os
import random
import re
import signal
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Producer

from lib.certificates import Authority
from lib.kafka_codec import values_of
from lib.kafka_wire import Wire, batch, fetch, only, produce, request
from lib.one_and_three import on_one_and_three, run_tests
from lib.record_batches import GZIP, record, seal
from lib.waiting import until
from lib.walrusd_process import PATIENCE_S, Walrusd

CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD = 2, 10, 87
VALUE = random.Random(1).randbytes(300_000)
LARGE = batch(VALUE)


@on_one_and_three
class EventLoops:
    @classmethod
    def setUpClass(cls):
        cls.authority = Authority(Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "ca")
        certificate, key = cls.authority.issue("server")
        cls.flags = ("--loops=3", "--client-tls=allowed", f"--client-tls-cert={certificate}",
                     f"--client-tls-key={key}")
        super().setUpClass()

    def kcat(self, protocol, *arguments, text=""):
        done = subprocess.run(
            ["kcat", "-b", self.bootstrap, "-X", f"security.protocol={protocol}",
             "-X", f"ssl.ca.location={self.authority.file}", *arguments],
            input=text, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_records_keep_their_order_with_every_codec_and_tls(self):
        lines = "".join(f"{n} {VALUE[n * 100:n * 100 + 700].hex()}\n" for n in range(2000))
        for protocol, codec in (("plaintext", "none"), ("plaintext", "gzip"), ("ssl", "none"),
                                ("ssl", "lz4"), ("ssl", "zstd"), ("ssl", "snappy")):
            with self.subTest(protocol=protocol, codec=codec):
                topic = self.topic()
                self.kcat(protocol, "-P", "-t", topic, "-z", codec, "-X", "batch.size=400000",
                          "-X", "enable.idempotence=true", text=lines)
                self.assertTrue(self.kcat(protocol, "-C", "-t", topic, "-c", "2000") == lines)

    def test_each_loop_reports_its_busy_time(self):
        loops = re.findall(r'^walrus_event_loop_busy_seconds_total{.*loop="(\d+)"',
                           self.servers[0].get("/metrics"), re.M)
        self.assertEqual(loops, ["0", "1", "2"])


class OneBroker(unittest.TestCase):
    shards = 1

    def setUp(self):
        self.server = Walrusd(os.environ["WALRUSD"], "--loops=3", f"--shards={self.shards}")
        self.addCleanup(self.server.close)
        self.client = self.enterContext(Wire(self.server.kafka))
        self.assertEqual(self.client.create_topic("t"), (0, None))

    def test_invalid_large_batches_are_rejected(self):
        self.client.create_topic("small", configs={"max.message.bytes": "200000"})
        self.client.create_topic("keyed", configs={"cleanup.policy": "compact"})
        lacks_a_record = seal(gzip.compress(record(0, 0, VALUE)), 2, 1000, 1000, codec=GZIP)
        for topic, records, error in (("t", LARGE[:-1] + b"x", CORRUPT_MESSAGE),
                                      ("t", lacks_a_record, INVALID_RECORD),
                                      ("small", LARGE, MESSAGE_TOO_LARGE),
                                      ("keyed", LARGE, INVALID_RECORD)):
            self.assertEqual(self.client.produce(topic, records)[0], error)
        self.assertEqual(self.client.produce("t", LARGE), (0, 0))

    def test_many_connections_each_get_their_responses_in_order(self):
        clients = [self.enterContext(Wire(self.server.kafka)) for _ in range(100)]
        self.server.send_signal(signal.SIGSTOP)  # All requests then share one flush.
        for client in clients:
            client.send(request("Produce", 3, **produce("t", batch(b"x"))) * 5)
        self.server.send_signal(signal.SIGCONT)
        offsets = [[only(client.response("Produce", 3), "BaseOffset") for _ in range(5)]
                   for client in clients]
        self.assertEqual(offsets, [sorted(each) for each in offsets])
        self.assertEqual(sorted(offset for each in offsets for offset in each), list(range(500)))

    def test_a_fetch_of_many_partitions_keeps_to_its_byte_limit(self):
        self.client.create_topic("wide", 60)
        one = batch(VALUE[:5000])
        for _ in range(3):
            self.client.ask("Produce", 3, **produce("wide", one, partitions=range(60)))
        for batches in (180, 1, 100, 180):
            fields = fetch("wide", 0, partitions=range(60), MaxBytes=batches * len(one))
            records = b"".join(values_of(self.client.ask("Fetch", 4, **fields), "Records"))
            self.assertEqual(records.count(VALUE[:5000]), batches)

    def test_it_stops_during_transfers_and_restarts_with_another_number_of_loops(self):
        self.assertEqual(self.client.produce("t", LARGE), (0, 0))
        for _ in range(20):
            with Wire(self.server.kafka) as client:
                client.send(request("Produce", 3, **produce("t", LARGE)) +
                            request("Fetch", 4, **fetch("t", 0)) * 20)
        self.client.close()
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.server.flags = ("--loops=1",)
        self.server.start()
        with Wire(self.server.kafka) as client:
            until("the stored record", lambda: VALUE in client.fetch("t", 0)[1])

    def test_transactions_end_while_topics_are_created(self):
        """ThreadSanitizer checks how the shards read the main loop's metadata."""
        self.client.create_topic("tx", 4)
        producer = Producer({"bootstrap.servers": self.server.kafka, "transactional.id": "t",
                             "linger.ms": 0})
        producer.init_transactions(PATIENCE_S)

        def commit_transactions():
            for _ in range(300):
                producer.begin_transaction()
                for partition in range(4):
                    producer.produce("tx", "x", partition=partition)
                producer.commit_transaction(PATIENCE_S)

        with ThreadPoolExecutor(1) as pool:
            commits = pool.submit(commit_transactions)
            # The partitions' ids rise, so the new ones displace others from the lookup cache.
            while not commits.done():
                self.assertEqual(self.client.create_topic("new", 4), (0, None))
                for topic in (b"new", b"tx") * 20:
                    self.assertEqual(self.client.topic_error(topic), 0)
                self.client.delete_topic("new")
            commits.result()


class OneShardedBroker(OneBroker):
    shards = 3


if __name__ == "__main__":
    run_tests()
