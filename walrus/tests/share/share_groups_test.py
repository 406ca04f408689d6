"""Share groups (KIP-932) on the wire, on one broker and on three."""

import os
import random
import struct

from confluent_kafka import Producer, TopicPartition

from lib.committed import consumer_of
from lib.kafka_codec import frame
from lib.kafka_wire import KAFKA, Wire
from lib.one_and_three import on_one_and_three, run_tests
from lib.partition_requests import EARLIEST, LATEST, delete_records, list_offset
from lib.share_client import (ACCEPT, INVALID_RECORD_STATE, NON_EMPTY_GROUP, REJECT, RELEASE, RENEW,
                              Group, Member)
from lib.waiting import PATIENCE_S


@on_one_and_three
class ShareGroups:
    flags = ("--group-share-min-record-lock-duration-ms=100", "--retention-check-interval-ms=100")

    def produce(self, topic, count, **settings):
        producer = Producer({"bootstrap.servers": self.bootstrap, "log_level": 0,
                             "enable.idempotence": True, **settings})
        for number in range(count):
            producer.produce(topic, f"job{number}", "key", headers={"trace": str(number)})
        self.assertEqual(producer.flush(PATIENCE_S), 0)

    def queue(self, records, **configs):
        topic = self.topic()
        self.produce(topic, records)
        return Group(self.servers, topic, **configs)

    def join(self, group, partition=0):
        member = Member(group, partition)
        self.addCleanup(member.disconnect)
        return member

    def test_only_released_records_are_delivered_again(self):
        group = self.queue(5)
        first, second = self.join(group), self.join(group)
        self.assertEqual(first.acquire(3), {0: 1, 1: 1, 2: 1})
        self.assertEqual(second.acquire(2), {3: 1, 4: 1})
        self.assertEqual(second.acknowledge(ACCEPT, 0), INVALID_RECORD_STATE)
        for kind, offset in ((RELEASE, 0), (ACCEPT, 1), (REJECT, 2)):
            self.assertEqual(first.acknowledge(kind, offset), 0)
        self.assertEqual(second.acknowledge(RENEW, 3), 0)
        self.assertEqual(first.acquire(1), {0: 2})
        self.until("the lag", lambda: group.progress() == (0, 3))
        second.disconnect()
        self.assertEqual(first.acquire(2), {3: 2, 4: 2})

    def test_latest_skips_old_records_but_not_those_of_an_added_partition(self):
        topic = self.topic(2)

        def append(partition):
            producer = Producer({"bootstrap.servers": self.bootstrap, "log_level": 0})
            self.until("the partition", lambda: partition in producer.list_topics(
                topic, PATIENCE_S).topics[topic].partitions)
            producer.produce(topic, "job", partition=partition)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
        append(0)
        append(1)
        group = Group(self.servers, topic, share_auto_offset_reset="latest")
        first = self.join(group)
        self.until("the start offset", lambda: not first.fetch() and group.progress() == (1, 0))
        with Wire(self.servers[0].kafka) as client:
            client.ask("CreatePartitions", 0, TimeoutMs=30_000,
                       Topics=[dict(Name=topic, Count=3, Assignments=None)])
        append(2)
        self.assertEqual(self.join(group, 2).acquire(1), {0: 1})
        second = self.join(group, 1)
        self.assertNotIn(0, self.until("a new record", lambda: append(1) or second.fetch()))

    def test_an_expired_lock_counts_towards_the_delivery_limit(self):
        group = self.queue(1, share_record_lock_duration_ms="100", share_delivery_count_limit="2")
        member = self.join(group)
        self.assertEqual([member.acquire(1), member.acquire(1)], [{0: 1}, {0: 2}])
        self.until("the record to be archived", lambda: group.progress() == (1, 0))

    def test_confirmed_acknowledgements_survive_the_death_of_every_broker(self):
        group = self.queue(10)
        member = self.join(group)
        member.acquire(10)
        self.assertEqual(member.acknowledge(ACCEPT, 0, 2, 3, 7), 0)
        for server in self.servers:
            server.kill()
        for server in self.servers:
            server.start(wait=False)
        for server in self.servers:
            server.wait_until_ready()
        self.assertEqual(sorted(member.acquire(6)), [1, 4, 5, 6, 8, 9])
        self.assertEqual(member.fetch(), {})

    def test_locks_survive_segment_rolls(self):
        group = Group(self.servers, self.topic(walrus_segment_records="10",
                                               walrus_leader_rotation="replicas"))
        member = self.join(group)
        self.produce(group.topic, 1)
        member.acquire(1)
        self.produce(group.topic, 50, **{"batch.num.messages": 5})
        self.assertEqual(member.acquire(50), dict.fromkeys(range(1, 51), 1))
        self.assertEqual(member.acknowledge(ACCEPT, *range(51)), 0)

    def test_read_committed_skips_aborted_records_and_markers(self):
        group = Group(self.servers, self.topic(), share_isolation_level="read_committed")
        producer = Producer({"bootstrap.servers": self.bootstrap, "log_level": 0,
                             "transactional.id": group.id})
        producer.list_topics(group.topic, PATIENCE_S)
        producer.init_transactions(PATIENCE_S)
        member = self.join(group)
        offsets = []  # A slow abort marker is sent again, and then takes another offset.
        for end in (producer.abort_transaction, producer.commit_transaction):
            producer.begin_transaction()
            producer.produce(group.topic, "job",
                             on_delivery=lambda _, record: offsets.append(record.offset()))
            producer.flush(PATIENCE_S)
            self.assertEqual(member.fetch(), {})
            end(PATIENCE_S)
        self.assertEqual(member.acquire(1), {offsets[1]: 1})

    def test_a_dead_letter_waits_for_its_topic_and_keeps_the_headers(self):
        target = f"dlq.{self.id().split('.')[-2]}"
        group = self.queue(2, errors_deadletterqueue_topic_name=target,
                           errors_deadletterqueue_copy_record_enable="true")
        member = self.join(group)
        member.acquire(2)
        self.assertEqual((member.acknowledge(ACCEPT, 0), member.acknowledge(REJECT, 1)), (0, 0))
        self.until("the warning", lambda: any(
            f"dead letters of share group '{group.id}'" in each.log() for each in self.servers))
        self.until("the lag", lambda: group.progress() == (1, 1))
        with Wire(self.servers[0].kafka) as client:
            client.create_topic(target, 1, {"errors.deadletterqueue.group.enable": "true"})
        self.until("the dead letter", lambda: group.progress() == (2, 0))
        # Unlike a fetch, this request waits until the leader has the acknowledged dead letter.
        with self.wire(target) as client:
            self.until("the latest offset", lambda: list_offset(client, target, LATEST)[0] == 0)
        consumer = consumer_of(self.bootstrap)
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(target, 0, 0)])
        letter = consumer.poll(PATIENCE_S)
        headers = dict(letter.headers())
        self.assertEqual(
            (letter.key(), letter.value(), headers["trace"], headers["__dlq.errors.offset"]),
            (b"key", b"job1", b"1", b"1"))

    def test_a_record_that_fits_only_compressed_gets_its_dead_letter(self):
        target = f"dlq.large.{self.id().split('.')[-2]}"
        group = Group(self.servers, self.topic(), errors_deadletterqueue_topic_name=target,
                      errors_deadletterqueue_copy_record_enable="true")
        with Wire(self.servers[0].kafka) as client:
            client.create_topic(target, 1, {"errors.deadletterqueue.group.enable": "true"})
        producer = Producer({"bootstrap.servers": self.bootstrap, "compression.type": "zstd",
                             "message.max.bytes": 10_000_000})
        producer.produce(group.topic, b"x" * 3_000_000)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        member = self.join(group)
        self.assertEqual(member.acknowledge(REJECT, *member.acquire(1)), 0)
        self.until("the dead letter", lambda: group.progress() == (1, 0))

    def test_only_an_empty_group_is_reset_or_deleted(self):
        group = self.queue(4)
        member = self.join(group)
        self.assertEqual(member.acknowledge(ACCEPT, *member.acquire(4)), 0)
        self.assertEqual((group.reset(1), group.delete()), (NON_EMPTY_GROUP, NON_EMPTY_GROUP))
        member.leave()
        self.assertEqual(group.reset(2), 0)
        member = self.join(group)
        self.assertEqual(member.acquire(2), {2: 1, 3: 1})
        member.leave()
        self.assertEqual(group.delete(), 0)
        self.assertEqual(group.progress(), (-1, -1))

    def test_delivery_continues_at_the_log_start_offset(self):
        group = self.queue(6)
        self.assertEqual(group.reset(1), 0)
        with self.wire(group.topic) as client:
            self.assertEqual(delete_records(client, group.topic, 4), 0)
        self.assertEqual(self.join(group).acquire(2), {4: 1, 5: 1})

    def test_reclaiming_read_records_waits_for_the_share_group(self):
        group = Group(self.servers, self.topic(walrus_segment_records="5",
                                               walrus_reclaim_read="true"))
        self.assertEqual(group.reset(0), 0)
        self.produce(group.topic, 20, **{"batch.num.messages": 5})
        member = self.join(group)
        self.assertEqual(member.acknowledge(ACCEPT, *member.acquire(20).keys() - {12}), 0)

        def log_start():
            with self.wire(group.topic) as client:
                return max(list_offset(client, group.topic, EARLIEST)[1], 0)
        self.assertLessEqual(self.until("the deletion of finished records", log_start), 12)

    def test_mutated_requests_leave_the_broker_working(self):
        seed = int(os.environ.get("WALRUS_SEED", random.randrange(1 << 32)))
        print(f"seed {seed}")
        chance = random.Random(seed)
        group = self.queue(500)
        member = self.join(group)
        extremes = [struct.pack(">q", each) for each in (-1, 0, 1 << 31, (1 << 63) - 1, -1 << 63)]
        for _ in range(int(os.environ.get("WALRUS_MUTATIONS", "300"))):
            held = self.until("a session", lambda: [member.fetch(2)] if member.wire else
                              member.fetch(2) and None)[0] or {0: 1}
            api = chance.choice(("ShareFetch", "ShareAcknowledge"))
            fields = (member.fetch_request(1, 0) if api == "ShareFetch" else
                      member.acknowledge_request(chance.randrange(6), held))
            body = KAFKA.encode(api + "Request", 2, fields)[:-1]  # Without the tagged fields.
            # The mutation spares the ids, and the time for which a fetch waits.
            spared = len(group.id) + len(member.id) + (10 if api == "ShareFetch" else 2)
            at = chance.randrange(spared, len(body))
            patch = chance.choice((chance.randbytes(1), chance.choice(extremes)))
            mutated = b"\0" + body[:at] + patch + body[at + len(patch):] + b"\0"
            member.wire.send(frame(KAFKA.schemas[api + "Request"]["apiKey"], 2, mutated))
            member.wire.receive()
            member.disconnect()
        self.assertEqual(len(self.join(Group(self.servers, group.topic)).acquire(500)), 500)


if __name__ == "__main__":
    run_tests()
