"""Kafka's rules for transactions, checked request by request: the order of offsets, invalid
states, the administration of hanging transactions, and the coordinator's settings."""

import re
import socket
import struct
import uuid

from lib.committed import committed_offset, read
from lib.kafka_wire import Answer, Wire, produce, request, text
from lib.one_and_three import on_one_and_three, run_tests
from lib.record_batches import batch_at, record, seal
from lib.waiting import until

PRODUCE, OFFSET_COMMIT, FIND_COORDINATOR, INIT_PRODUCER_ID = 0, 8, 10, 22
ADD_PARTITIONS, ADD_OFFSETS, END_TXN, WRITE_TXN_MARKERS, TXN_OFFSET_COMMIT = 24, 25, 26, 27, 28
DELETE_GROUPS, OFFSET_DELETE, DESCRIBE_PRODUCERS = 42, 47, 61
DESCRIBE_CONFIGS, DESCRIBE_TRANSACTIONS, LIST_TRANSACTIONS = 32, 65, 66
INVALID_REQUEST, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE = 42, 47, 48
INVALID_PRODUCER_ID_MAPPING, INVALID_TRANSACTION_TIMEOUT = 49, 50
NOT_LEADER = 6
RETRIABLE = {14, 15, 16, 51}
TRANSACTIONAL = 0x10  # A bit of a batch's attributes.
NO_OFFSET = -1001
ONE = struct.pack(">i", 1)


def partition_0(topic):
    return ONE + text(topic) + ONE + struct.pack(">i", 0)


class Client:
    """Sends single requests to the coordinator, and repeats them after retriable errors."""

    def __init__(self, test):
        self.test = test

    def ask(self, api, version, body, error_at=-2):
        """Returns the error code, which is at `error_at` in the response, and the response."""
        def attempt():
            with Wire(self.test.servers[0].kafka) as wire:
                found = Answer(wire.ask(FIND_COORDINATOR, 0, text("any")))
            if found.take("h") != 0:
                return None
            found.take("i")
            try:
                with Wire(f"{found.text()}:{found.take('i')}") as wire:
                    response = wire.ask(api, version, body)
            except ConnectionError:
                return None
            assert response is not None, f"the broker closed the connection at api key {api}"
            (error,) = struct.unpack_from(">h", response, error_at)
            return None if error in RETRIABLE else (error, response)
        return until("the coordinator", attempt)

    def commit(self, group, topic, offset):
        body = (text(group) + struct.pack(">i", -1) + text("") + struct.pack(">q", -1) +
                partition_0(topic) + struct.pack(">q", offset) + text(""))
        return self.ask(OFFSET_COMMIT, 2, body)[0]


class Producer(Client):
    """A transactional producer with a new transactional id."""

    def __init__(self, test, timeout_ms=600_000):
        super().__init__(test)
        self.name, self.sequence = uuid.uuid4().hex, 0
        body = text(self.name) + struct.pack(">i", timeout_ms)
        self.error, response = self.ask(INIT_PRODUCER_ID, 1, body, error_at=4)
        self.id, self.epoch = struct.unpack_from(">qh", response, 6)
        self.identity = struct.pack(">qh", self.id, self.epoch)

    def add_partition(self, topic):
        return self.ask(ADD_PARTITIONS, 0, text(self.name) + self.identity + partition_0(topic))[0]

    def add_group(self, group):
        return self.ask(ADD_OFFSETS, 0, text(self.name) + self.identity + text(group))[0]

    def add_offset(self, group, topic, offset):
        body = (text(self.name) + text(group) + self.identity + partition_0(topic) +
                struct.pack(">q", offset) + text(""))
        return self.ask(TXN_OFFSET_COMMIT, 0, body)[0]

    def end(self, commits=True):
        return self.ask(END_TXN, 0, text(self.name) + self.identity + struct.pack("?", commits))[0]

    def write(self, topic, time_ms=1_000, attributes=TRANSACTIONAL):
        records = seal(record(0, 0, b"own"), 1, time_ms, time_ms,
                       (self.id, self.epoch, self.sequence), attributes)
        with self.test.wire(topic) as wire:
            response = wire.ask(PRODUCE, 3, text(self.name) + produce(topic, records)[2:])
        (error,) = struct.unpack_from(">h", response, 14 + len(topic))
        self.sequence += error == 0
        return error


def metric(servers, name):
    """Returns the sum over all brokers."""
    return sum(float(line.split()[1]) for server in servers
               for line in server.get("/metrics").splitlines() if line.startswith(name + " "))


def last_timestamps(test, topic):
    """Returns the last timestamp of each producer id, or None if there is no leader."""
    name = bytes([len(topic) + 1]) + topic.encode()
    with test.wire(topic) as wire:
        response = wire.ask(DESCRIBE_PRODUCERS, 0, b"\0\2" + name + b"\2" + bytes(6))
    error, _, count = struct.unpack_from(">hbb", response, 11 + len(name))
    if error == NOT_LEADER:
        return None
    rows = (struct.unpack_from(">qiiq", response, 15 + len(name) + 37 * i)
            for i in range(count - 1))
    return {row[0]: row[3] for row in rows}


def compact_strings(words):
    """Encodes an array of fewer than 16,383 short strings as flexible versions do."""
    size = len(words) + 1
    head = bytes([size] if size < 128 else [size & 127 | 128, size >> 7])
    return head + b"".join(bytes([len(word) + 1]) + word.encode() for word in words)


@on_one_and_three
class Rules:
    def pending(self, group, topic, offset):
        producer = Producer(self)
        self.assertEqual(producer.add_group(group), 0)
        self.assertEqual(producer.add_offset(group, topic, offset), 0)
        return producer

    def restart_all(self):
        for server in self.servers:
            server.kill()
            server.start()

    def write_marker(self, producer, topic, commits=False):
        body = ONE + producer.identity + struct.pack("?", commits) + partition_0(topic) + bytes(4)
        with self.wire(topic) as wire:
            return struct.unpack(">h", wire.ask(WRITE_TXN_MARKERS, 0, body)[-2:])[0]

    def test_more_ids_than_one_slice_are_described_once_each(self):
        known = Producer(self)
        names = [f"unknown-{i:04}" for i in range(2500)]
        body = b"\0" + compact_strings([known.name, *names, names[0]]) + b"\0"
        error, response = known.ask(DESCRIBE_TRANSACTIONS, 0, body, error_at=7)
        self.assertEqual(error, 0)
        self.assertEqual(response[5:7], compact_strings([""] * 2501)[:2])
        self.assertEqual(re.findall(rb"unknown-\d{4}", response), [n.encode() for n in names])

    def test_list_transactions_filters_by_state(self):
        idle, busy = Producer(self), Producer(self)
        self.assertEqual(busy.add_group("g"), 0)

        def listed(*states):
            body = b"\0" + compact_strings(states) + b"\1\0"
            response = idle.ask(LIST_TRANSACTIONS, 0, body, error_at=5)[1]
            return [p.name.encode() in response for p in (idle, busy)]
        self.assertEqual(listed(), [True, True])
        self.assertEqual(listed("Ongoing"), [False, True])
        self.assertEqual(listed("Empty", "PrepareCommit"), [True, False])

    def test_a_pending_offset_does_not_undo_later_changes_even_after_restarts(self):
        topic, client = self.topic(), Client(self)
        for group in ("plain", "deleted", "offset-deleted"):
            self.assertEqual(client.commit(group, topic, 1), 0)
        expected = {"plain": 3, "transactional": 4, "deleted": NO_OFFSET, "only-pending": NO_OFFSET,
                    "offset-deleted": NO_OFFSET, "after-restart": 2, "untouched": 5}
        producers = [self.pending(group, topic, 5) for group in expected]
        later = self.pending("transactional", topic, 4)
        self.assertEqual(client.commit("plain", topic, 3), 0)
        for group in ("deleted", "only-pending"):
            self.assertEqual(client.ask(DELETE_GROUPS, 0, ONE + text(group))[0], 0)
        body = text("offset-deleted") + partition_0(topic)
        self.assertEqual(client.ask(OFFSET_DELETE, 0, body, error_at=0)[0], 0)
        self.restart_all()
        self.assertEqual(client.commit("after-restart", topic, 2), 0)
        for producer in (later, *producers):
            self.assertEqual(producer.end(), 0)
        found = {group: committed_offset(self.bootstrap, group, topic) for group in expected}
        self.assertEqual(found, expected)

    def test_an_offset_of_a_group_that_was_not_added_is_rejected(self):
        topic = self.topic()
        producer = self.pending("added", topic, 1)
        self.assertEqual(producer.add_offset("not-added", topic, 1), INVALID_TXN_STATE)

    def test_a_plain_batch_is_rejected_during_its_producers_transaction(self):
        topic, producer = self.topic(walrus_durability="process"), Producer(self)
        self.assertEqual((producer.add_partition(topic), producer.write(topic)), (0, 0))
        self.assertEqual(producer.write(topic, attributes=0), INVALID_TXN_STATE)
        self.assertEqual(producer.end(), 0)
        until("the marker", lambda: read(self.bootstrap, topic))
        self.assertEqual(producer.write(topic, attributes=0), 0)

    def test_describe_producers_reports_the_last_timestamp_even_after_restarts(self):
        topic, first, second = self.topic(), Producer(self), Producer(self)
        for producer, time_ms in ((first, 1_000), (second, 2_000), (first, 3_000)):
            self.assertEqual(producer.add_partition(topic), 0)
            self.assertEqual(producer.write(topic, time_ms), 0)
        self.await_readable(topic)
        expected = {first.id: 3_000, second.id: 2_000}
        self.assertEqual(last_timestamps(self, topic), expected)
        self.restart_all()
        until("the timestamps", lambda: last_timestamps(self, topic) == expected)

    def after_a_reconnect(self):
        """Returns a producer in its second transaction, its first connection and its commit."""
        topic, producer = self.topic(), Producer(self)
        with Wire(self.servers[0].kafka) as wire:
            found = Answer(wire.ask(FIND_COORDINATOR, 0, text("any"))[6:])
        old = self.enterContext(Wire(f"{found.text()}:{found.take('i')}"))
        self.assertEqual(producer.add_partition(topic), 0)
        self.assertEqual(producer.end(), 0)
        self.assertEqual(producer.add_partition(topic), 0)
        return producer, old, text(producer.name) + producer.identity + b"\1"

    def test_a_delayed_commit_on_an_abandoned_connection_does_not_end_the_next_transaction(self):
        producer, old, commit = self.after_a_reconnect()
        old.send(request(END_TXN, 0, commit))
        old.socket.shutdown(socket.SHUT_WR)
        self.assertIsNone(old.receive())
        self.assertEqual(producer.end(commits=False), 0)

    def test_a_client_with_a_pool_can_commit_on_an_older_connection(self):
        producer, old, commit = self.after_a_reconnect()
        self.assertEqual(old.ask(END_TXN, 0, commit)[-2:], b"\0\0")
        self.assertEqual(producer.end(commits=False), INVALID_TXN_STATE)

    def test_an_admin_client_aborts_a_hanging_transaction(self):
        topics, producer = (self.topic(), self.topic()), Producer(self)
        for topic in topics:
            producer.sequence = 0
            self.assertEqual((producer.add_partition(topic), producer.write(topic)), (0, 0))
            with self.wire(topic) as wire:
                self.assertEqual(wire.produce(topic, batch_at([1_000], b"other"))[0], 0)
        self.assertEqual(self.write_marker(producer, topics[0], commits=True), INVALID_REQUEST)
        self.assertEqual(read(self.bootstrap, topics[0]), [])
        self.assertEqual(self.write_marker(producer, topics[0]), 0)
        for topic in topics:
            found = until("the abort", lambda name=topic: read(self.bootstrap, name))
            self.assertEqual(found, [(1, None, b"other")])
        self.assertEqual(producer.end(), INVALID_PRODUCER_EPOCH)


@on_one_and_three
class Settings:
    flags = ("--transaction-max-timeout-ms=3600000", "--transactional-id-expiration-ms=3000",
             "--producer-id-expiration-ms=1000")

    def test_describe_configs_reports_the_settings_under_kafkas_names(self):
        with Wire(self.servers[0].kafka) as wire:
            response = wire.ask(DESCRIBE_CONFIGS, 0, ONE + b"\4" + text("") + struct.pack(">i", -1))
        for name, value in (("transaction.max.timeout.ms", "3600000"),
                            ("transactional.id.expiration.ms", "3000"),
                            ("producer.id.expiration.ms", "1000")):
            self.assertIn(text(name) + text(value), response)

    def test_a_producer_id_expires_after_its_transaction_whatever_its_timestamps_are(self):
        topic = self.topic()

        def begin():
            producer = Producer(self)  # On a stalled machine it can expire before it begins.
            return producer if producer.add_partition(topic) == 0 else None
        busy, idle = until("a transaction", begin), until("a transaction", begin)
        self.assertEqual((busy.write(topic), idle.write(topic)), (0, 0))
        self.assertEqual(idle.end(), 0)
        until("the expiration", lambda: list(last_timestamps(self, topic) or ()) == [busy.id])
        self.assertEqual(busy.write(topic), 0)
        self.assertEqual(busy.end(), 0)
        until("the expiration", lambda: last_timestamps(self, topic) == {})

    def test_the_maximum_timeout_can_be_raised_to_an_hour(self):
        self.assertEqual(Producer(self, 3_600_000).error, 0)
        self.assertEqual(Producer(self, 3_600_001).error, INVALID_TRANSACTION_TIMEOUT)

    def test_idle_ids_expire_and_ids_with_an_open_transaction_stay(self):
        def begin():
            producer = Producer(self)  # On a stalled machine it can expire before it begins.
            return producer if producer.add_group("g") == 0 else None
        busy, idle = until("an open transaction", begin), Producer(self)
        until("the expiration", lambda: metric(self.servers, "walrus_transactional_ids") == 1)
        self.assertEqual(metric(self.servers, "walrus_open_transactions"), 1)
        self.assertGreater(metric(self.servers, "walrus_transactional_id_expirations_total"), 0)
        self.assertEqual(idle.add_group("g"), INVALID_PRODUCER_ID_MAPPING)
        self.assertEqual(busy.end(), 0)


if __name__ == "__main__":
    run_tests()
