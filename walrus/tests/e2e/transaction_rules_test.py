"""Kafka's rules for transactions, checked request by request: the order of offsets, invalid
states, the administration of hanging transactions, and the coordinator's settings."""

import json
import os
import socket
import subprocess
import uuid

from lib.committed import committed_offset, read
from lib.kafka_codec import values_of
from lib.kafka_wire import KAFKA, Wire, error_code, only, produce, request
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import offset_commit, resources, topics
from lib.record_batches import batch_at, record, seal
from lib.waiting import PATIENCE_S, until

INVALID_REQUEST, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE = 42, 47, 48
INVALID_PRODUCER_ID_MAPPING, INVALID_TRANSACTION_TIMEOUT = 49, 50
NOT_LEADER = 6
RETRIABLE = {14, 15, 16, 51}
TRANSACTIONAL = 0x10  # A bit of a batch's attributes.
NO_OFFSET = -1001


class Client:
    """Sends single requests to the coordinator, and repeats them after retriable errors."""

    def __init__(self, test):
        self.test = test

    def ask(self, api, version, **fields):
        """Returns the first error code of the response, and the response."""
        group = fields.get("GroupId") or fields.get("GroupsNames", [None])[0]

        def attempt():
            with Wire(self.test.servers[0].kafka) as wire:
                if group and api != "AddOffsetsToTxn":
                    address = wire.coordinator(group)
                else:
                    address = wire.transaction_coordinator(self.name)
            if not address:
                return None
            try:
                with Wire(address) as wire:
                    wire.send(request(api, version, **fields))
                    received = wire.receive()
            except ConnectionError:
                return None
            assert received is not None, f"the broker closed the connection after {api}"
            response = KAFKA.response(api, version, received)
            error = next(values_of(response, "ErrorCode"))
            return None if error in RETRIABLE else (error, response)
        return until("the coordinator", attempt)

    def commit(self, group, topic, offset):
        return self.ask("OffsetCommit", 2, **offset_commit(group, topic, offset))[0]


class Producer(Client):
    """A transactional producer with a new transactional id."""

    def __init__(self, test, timeout_ms=600_000):
        super().__init__(test)
        self.name, self.sequence = uuid.uuid4().hex, 0
        self.error, response = self.ask("InitProducerId", 1, TransactionalId=self.name,
                                        TransactionTimeoutMs=timeout_ms)
        self.id, self.epoch = response["ProducerId"], response["ProducerEpoch"]
        self.identity = dict(ProducerId=self.id, ProducerEpoch=self.epoch)

    def fields(self, **more):
        return dict(self.identity, TransactionalId=self.name, **more)

    def add_partition(self, topic):
        fields = self.fields(Topics=[dict(Name=topic, Partitions=[0])])
        return self.ask("AddPartitionsToTxn", 0,
                        **{"V3AndBelow" + name: value for name, value in fields.items()})[0]

    def add_group(self, group):
        return self.ask("AddOffsetsToTxn", 0, **self.fields(GroupId=group))[0]

    def add_offset(self, group, topic, offset):
        fields = self.fields(**offset_commit(group, topic, offset))
        return self.ask("TxnOffsetCommit", 0, **fields)[0]

    def end(self, commits=True):
        return self.ask("EndTxn", 0, **self.fields(Committed=commits))[0]

    def write(self, topic, time_ms=1_000, attributes=TRANSACTIONAL):
        records = seal(record(0, 0, b"own"), 1, time_ms, time_ms,
                       (self.id, self.epoch, self.sequence), attributes)
        with self.test.wire(topic) as wire:
            response = wire.ask("Produce", 3, **produce(topic, records), TransactionalId=self.name)
        error = error_code(response)
        self.sequence += error == 0
        return error


def metric(servers, name):
    """Returns the sum over all brokers."""
    return sum(float(line.split()[1]) for server in servers
               for line in server.get("/metrics").splitlines() if line.startswith(name + " "))


def last_timestamps(test, topic):
    """Returns the last timestamp of each producer id, or None if there is no leader."""
    with test.wire(topic) as wire:
        response = wire.ask("DescribeProducers", 0, Topics=[dict(Name=topic, PartitionIndexes=[0])])
    if error_code(response) == NOT_LEADER:
        return None
    return {each["ProducerId"]: each["LastTimestamp"] for each in only(response, "ActiveProducers")}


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
        marker = dict(producer.identity, TransactionResult=commits,
                      Topics=[dict(Name=topic, PartitionIndexes=[0])])
        with self.wire(topic) as wire:
            return error_code(wire.ask("WriteTxnMarkers", 0, Markers=[marker]))

    def test_more_ids_than_one_slice_are_described_once_each(self):
        known = Producer(self)
        names = [f"unknown-{i:04}" for i in range(2500)]
        error, response = known.ask("DescribeTransactions", 0,
                                    TransactionalIds=[known.name, *names, names[0]])
        self.assertEqual(error, 0)
        self.assertEqual(list(values_of(response, "TransactionalId")), [known.name, *names])

    def test_list_transactions_filters_by_state(self):
        idle, busy = Producer(self), Producer(self)
        self.assertEqual(busy.add_group("g"), 0)

        def listed(*states):
            return [p.name in values_of(p.ask("ListTransactions", 0, StateFilters=states)[1],
                                        "TransactionalId") for p in (idle, busy)]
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
            self.assertEqual(client.ask("DeleteGroups", 0, GroupsNames=[group])[0], 0)
        error, _ = client.ask("OffsetDelete", 0, GroupId="offset-deleted", Topics=topics(topic))
        self.assertEqual(error, 0)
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

    def test_the_cli_counts_the_records_of_an_open_transaction(self):
        topic, producer = self.topic(), Producer(self)
        self.assertEqual((producer.add_partition(topic), producer.write(topic)), (0, 0))
        command = [os.environ["WALRUS_CLI"], "--timeout=30s", "-o", "json", "offsets", topic,
                   "--at", "1969-01-01"]

        def offsets():
            output = subprocess.check_output(command, env=self.servers[0].cli_environment(),
                                             timeout=PATIENCE_S)
            return [(row["end_offset"], row["offset_at"]) for row in json.loads(output)]
        self.await_readable(topic)
        self.assertEqual(offsets(), [(1, 0)])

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
            old = self.enterContext(Wire(wire.transaction_coordinator(producer.name)))
        self.assertEqual(producer.add_partition(topic), 0)
        self.assertEqual(producer.end(), 0)
        self.assertEqual(producer.add_partition(topic), 0)
        return producer, old, producer.fields(Committed=True)

    def test_a_delayed_commit_on_an_abandoned_connection_does_not_end_the_next_transaction(self):
        producer, old, commit = self.after_a_reconnect()
        old.send(request("EndTxn", 0, **commit))
        old.socket.shutdown(socket.SHUT_WR)
        self.assertIsNone(old.receive())
        self.assertEqual(producer.end(commits=False), 0)

    def test_a_client_with_a_pool_can_commit_on_an_older_connection(self):
        producer, old, commit = self.after_a_reconnect()
        self.assertEqual(error_code(old.ask("EndTxn", 0, **commit)), 0)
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
            response = wire.ask("DescribeConfigs", 0, **resources(4, "1", ConfigurationKeys=None))
        configs = {each["Name"]: each["Value"] for each in only(response, "Configs")}
        for name, value in (("transaction.max.timeout.ms", "3600000"),
                            ("transactional.id.expiration.ms", "3000"),
                            ("producer.id.expiration.ms", "1000")):
            self.assertEqual(configs[name], value)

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
