#!/usr/bin/env python3
"""Kafka clients that do everything wrong, against walrusd: each is told or closed, nobody else
notices, nothing stays behind.

WALRUSD is the program.
"""

import os
import random
import resource
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

from lib import kafka_wire as wire
from lib.kafka_codec import frame
from lib.kafka_wire import Wire
from lib.walrusd_process import PATIENCE_S, Walrusd, has_ubsan

CORRUPT_MESSAGE, UNKNOWN_TOPIC, TIMED_OUT, INVALID_TOPIC, STORAGE_ERROR = 2, 3, 7, 17, 56
INVALID_RECORD = 87
UNSUPPORTED_VERSION = 35
PRODUCE, METADATA, API_VERSIONS = 0, 3, 18
IDLE_CONNECTIONS = 10_000


class BadClients(unittest.TestCase):
    def start(self, *flags: str) -> Walrusd:
        server = Walrusd(os.environ["WALRUSD"], *flags)
        self.addCleanup(server.close)
        return server

    def setUp(self) -> None:
        self.pause = threading.Event()
        self.offset = 0

    def expect_undisturbed(self, server: Walrusd, good: Wire) -> None:
        """The same connection all along: what it sends is stored, in order, and read back."""
        value = b"value %d" % self.offset
        self.assertEqual(good.produce("good", wire.batch(value)), (0, self.offset))
        error, records = good.fetch("good", self.offset)
        self.assertEqual((error, value in records), (0, True))
        self.offset += 1
        self.assertIsNone(server.process.poll(), server.log())

    def expect_closed(self, server: Walrusd, data: bytes, shut: bool = False) -> None:
        with Wire(server.kafka) as bad:
            try:
                bad.send(data)
                if shut:
                    bad.socket.shutdown(1)
            except ConnectionError:
                pass
            self.assertIsNone(bad.receive(), data[:40])

    def open_sockets(self, server: Walrusd) -> int:
        count = 0
        for file in Path(f"/proc/{server.process.pid}/fd").iterdir():
            try:
                count += os.readlink(file).startswith("socket:")
            except FileNotFoundError:
                pass  # Closed meanwhile.
        return count

    def resident_bytes(self, server: Walrusd) -> int:
        statm = Path(f"/proc/{server.process.pid}/statm").read_text().split()
        return int(statm[1]) * os.sysconf("SC_PAGESIZE")

    def expect_closed_sockets(self, server: Walrusd, before: int) -> None:
        """What was opened for bad clients is closed; the server may take a moment to notice."""
        for _ in range(PATIENCE_S * 20):
            if self.open_sockets(server) <= before:
                return
            self.pause.wait(0.05)
        self.fail(f"{self.open_sockets(server)} open sockets, {before} before")

    def test_each_kind_of_nonsense_is_closed_and_nothing_stays_behind(self) -> None:
        server = self.start()
        with Wire(server.kafka) as good:
            good.topic_error(b"good")
            self.expect_undisturbed(server, good)
            before = self.open_sockets(server)
            whole = wire.request("Metadata", 4, **wire.metadata("good"))
            produce = wire.KAFKA.encode("ProduceRequest", 3, wire.produce("good", b""))
            metadata = wire.KAFKA.encode("MetadataRequest", 4, wire.metadata("good"))
            for bad in (
                struct.pack(">i", -1),                                  # A length below nothing.
                struct.pack(">i", 0x7FFFFFFF) + b"x" * 1000,            # And one beyond the limit.
                struct.pack(">i", 0),                                   # A request without a head.
                frame(99, 0, b""),                                      # An unknown api.
                frame(PRODUCE, 99, produce),
                frame(METADATA, 4, b"\xff\xff\xff\xf0"),                # -16 topics.
                frame(METADATA, 4, b"\x7f\xff\xff\xff"),                # Two thousand million.
                frame(METADATA, 4, metadata + b"more"),
                b"GET / HTTP/1.1\r\nHost: walrus\r\n\r\n",
            ):
                self.expect_closed(server, bad)
                self.expect_undisturbed(server, good)
            for cut in range(1, len(whole)):
                self.expect_closed(server, whole[:cut], shut=True)
            self.expect_undisturbed(server, good)
            self.expect_closed_sockets(server, before)

    def test_random_bytes_and_flipped_bits_disturb_nobody(self) -> None:
        seed = int(os.environ.get("WALRUS_SEED", random.randrange(1 << 32)))
        print(f"WALRUS_SEED={seed}", file=sys.stderr)
        chance = random.Random(seed)
        server = self.start()
        with Wire(server.kafka) as good:
            good.topic_error(b"good")
            good.topic_error(b"bad")
            self.expect_undisturbed(server, good)
            before = self.open_sockets(server)
            resident = self.resident_bytes(server)
            requests = (
                wire.request("Produce", 3, **wire.produce("bad", wire.batch(b"x" * 100))),
                wire.request("Fetch", 4, **wire.fetch("bad", 0)),
                wire.request("Metadata", 4, **wire.metadata("bad", False)),
            )
            for turn in range(600):
                data = bytearray(chance.choice(requests))
                if turn % 3 == 0:
                    data = bytearray(chance.randbytes(chance.randrange(1, 300)))
                for _ in range(chance.randrange(1, 4)):
                    # Behind the length: else most would only wait for bytes that do not come.
                    data[chance.randrange(4, len(data)) if len(data) > 4 else 0] ^= \
                        1 << chance.randrange(8)
                with Wire(server.kafka) as bad:
                    bad.send(bytes(data))
                if turn % 50 == 0:
                    self.expect_undisturbed(server, good)
            self.expect_undisturbed(server, good)
            self.expect_closed_sockets(server, before)
            self.assertLess(self.resident_bytes(server) - resident, 32 << 20)

    def test_a_wrong_checksum_is_named_and_nothing_of_it_is_stored(self) -> None:
        server = self.start()
        with Wire(server.kafka) as client:
            client.topic_error(b"t")
            batch = wire.batch(b"a value")
            for at in (17, 30, len(batch) - 3):  # The checksum, the header, the value.
                broken = bytearray(batch)
                broken[at] ^= 0x10
                self.assertEqual(client.produce("t", bytes(broken))[0], CORRUPT_MESSAGE, at)
            self.assertEqual(client.produce("t", batch[:-1])[0], INVALID_RECORD)
            self.assertEqual(client.produce("t", batch), (0, 0), "the first that is stored")

    def test_an_unknown_topic_and_a_name_that_is_no_text_are_named(self) -> None:
        server = self.start("--auto-create-topics=false")
        with Wire(server.kafka) as client:
            self.assertEqual(client.topic_error(b"nope"), UNKNOWN_TOPIC)
            self.assertEqual(client.produce("nope", wire.batch(b"x"))[0], UNKNOWN_TOPIC)
            self.assertEqual(client.fetch("nope", 0)[0], UNKNOWN_TOPIC)
        server = self.start()
        with Wire(server.kafka) as client:
            for name in (b"\xff\xfe", b"a b", b"x" * 250, b"..", b"a/b"):
                self.assertEqual(client.topic_error(name), INVALID_TOPIC, name)
            self.assertEqual(client.produce(b"\xff\xfe", wire.batch(b"x"))[0], UNKNOWN_TOPIC)

    def test_an_unknown_version_of_api_versions_is_answered_for_who_asks_again(self) -> None:
        server = self.start()
        with Wire(server.kafka) as client:
            client.send(frame(API_VERSIONS, 99, b""))
            self.assertEqual(client.response("ApiVersions", 0)["ErrorCode"], UNSUPPORTED_VERSION)
            self.assertEqual(client.ask("ApiVersions", 0)["ErrorCode"], 0)

    def test_a_client_that_never_reads_costs_little_and_delays_nobody(self) -> None:
        server = self.start("--durability=process")
        with Wire(server.kafka) as good, Wire(server.kafka) as greedy:
            good.topic_error(b"good")
            good.topic_error(b"large")
            for i in range(64):
                self.assertEqual(good.produce("large", wire.batch(b"x" * 500_000)), (0, i))
            for i in range(64):
                good.fetch("large", i)
            resident = self.resident_bytes(server)
            greedy.socket.setblocking(False)
            asked = 0
            try:
                while asked < 20_000:
                    greedy.socket.send(wire.request("Fetch", 4, **wire.fetch("large", asked % 64)))
                    asked += 1
            except BlockingIOError:
                pass  # The server reads no more of it.
            for _ in range(200):
                self.expect_undisturbed(server, good)
            grown = self.resident_bytes(server) - resident
            print(f"{asked} fetches of 500 kB unread: {grown >> 20} MiB", file=sys.stderr)
            self.assertLess(grown, 128 << 20)

    def test_10_000_idle_connections_leave_room_for_work(self) -> None:
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if hard != resource.RLIM_INFINITY and hard < IDLE_CONNECTIONS + 200:
            self.skipTest(f"SKIPPED: {IDLE_CONNECTIONS} connections need more open files")
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        server = self.start(f"--max-connections={IDLE_CONNECTIONS + 10}")
        before, sockets = self.resident_bytes(server), self.open_sockets(server)
        idle = [Wire(server.kafka) for _ in range(IDLE_CONNECTIONS)]
        with Wire(server.kafka) as good:
            good.topic_error(b"good")
            for _ in range(20):
                self.expect_undisturbed(server, good)
            cost = (self.resident_bytes(server) - before) // IDLE_CONNECTIONS
            print(f"{cost} bytes for each idle connection", file=sys.stderr)
            # AddressSanitizer more than doubles the cost, with red zones and size classes.
            self.assertLess(cost, 10_240 if has_ubsan() else 8192)
            for connection in idle:
                connection.close()
            self.expect_closed_sockets(server, sockets + 1)
            self.expect_undisturbed(server, good)

    def run_or_skip(self, *command: str) -> None:
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode != 0:
            self.skipTest(f"SKIPPED: a small disk needs `{command[0]}`: {done.stderr.strip()}")

    def test_a_full_disk_is_named_and_what_is_stored_can_be_read(self) -> None:
        disk = tempfile.mkdtemp(prefix="walrusd-full-")
        self.addCleanup(os.rmdir, disk)
        self.run_or_skip("mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", disk)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        server = self.start("--ring-size-bytes=4194304", "--log-file-bytes=4194304",
                            f"--data-dir={disk}/data")
        ballast = Path(disk, "ballast")
        ballast.write_bytes(bytes(24 << 20))
        with Wire(server.kafka) as client:
            client.topic_error(b"t")
            stored, batch = 0, wire.batch(b"x" * 200_000)
            while (answer := client.produce("t", batch)) == (0, stored):
                stored += 1
                self.assertLess(stored, 1000, "the disk must fill")
            if answer[0] == TIMED_OUT:  # What found the disk full is written when there is room.
                self.pause.wait(0.2)  # As clients do.
                answer = client.produce("t", batch)
            self.assertEqual(answer[0], STORAGE_ERROR)
            error, records = client.fetch("t", stored - 1)
            self.assertEqual((error, len(records)), (0, len(batch)), "reads go on")
            ballast.unlink()
            for _ in range(PATIENCE_S * 10):
                if (answer := client.produce("t", batch))[0] == 0:
                    break
                self.pause.wait(0.1)
            self.assertIn(answer, ((0, stored), (0, stored + 1)), "writing goes on where it was")
            self.assertEqual(client.fetch("t", 0)[0], 0)
        self.assertEqual(server.end(), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
