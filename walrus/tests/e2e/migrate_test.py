#!/usr/bin/env python3
"""walrus-cli migrate, backup and restore succeed only if the target has and keeps everything.

The source is a Walrus broker.  The tests in walrus/tests/migration use Kafka.
"""

import gzip
import json
import os
import random
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from lib.changing_source import (commit, committed, delete_group, delete_topic,
                                 migrate_changing_source, records)
from lib.kafka_wire import Wire, batch
from lib.one_and_three import SMALL, TOLERATE_PAUSES, start_cluster
from lib.partition_requests import (EARLIEST, LATEST, alter_configs, delete_records,
                                    describe_configs, list_offset, set_quota, topics)
from lib.ports import free_port
from lib.record_batches import GZIP, batch_at, record, seal
from lib.server_case import ServerCase
from lib.share_member import share_member
from lib.waiting import PATIENCE_S, until

HIGH = 5_000_000_000
DAY_MS = 86_400_000
PINNED = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": str(7 * DAY_MS)}


def now_ms():
    return int(time.time() * 1000)


class TwoClusters(ServerCase):
    def start_source(self, *flags):
        self.source = self.start(*SMALL, *flags)
        self.old = self.enterContext(Wire(self.source.kafka))

    def start_target(self, *flags, data_dir=""):
        self.target_dir = data_dir or self.enterContext(tempfile.TemporaryDirectory())
        self.target = self.start(*(flags or SMALL), data_dir=self.target_dir)
        self.new = self.enterContext(Wire(self.target.kafka))
        self.command = [*self.cli(self.target), "migrate", "--from", self.source.kafka,
                        "--quiet-period=50ms"]

    @staticmethod
    def cli(server):
        token = [f"--admin-token-file={path}"
                 for path in Path(server.data_dir).glob("host-token-*")]
        return [os.environ["WALRUS_CLI"], "--kafka", server.kafka, "--admin", server.admin,
                "--addr", server.client, *token, "-o", "json"]

    def run_command(self, *words, code):
        done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertNotRegex(done.stderr, "delete (it|the(?! topic config))|topics delete")
        return json.loads(done.stdout) if code == 0 else done.stdout + done.stderr

    def migrate(self, *flags, code=0):
        return self.run_command(*self.command, *flags, code=code)

    def backup(self, *flags, code=0):
        return self.run_command(*self.cli(self.source), "backup", f"{self.directory}/backup",
                                *flags, code=code)

    def restore(self, *flags, code=0):
        return self.run_command(*self.cli(self.target), "restore", f"{self.directory}/backup",
                                *flags, code=code)

    def fill(self, *batches, topic="t", configs=None):
        self.old.create_topic(topic, 1, configs)
        for each in batches:
            self.assertEqual(self.old.produce(topic, each)[0], 0)

    def assert_same_records(self):
        self.assertEqual(records(self.target.kafka, "t"), records(self.source.kafka, "t"))

    def config(self, name):
        return describe_configs(self.new, "t")[name][0]

    def copy_and_kill(self, topic, end):
        with subprocess.Popen(self.command, stdout=subprocess.DEVNULL) as running:
            try:
                until("the copy has caught up",
                      lambda: list_offset(self.new, topic, LATEST) == (0, end))
            finally:
                running.kill()

    def consumer(self, server):
        consumer = Consumer({"bootstrap.servers": server.kafka, "group.id": "g"})
        self.addCleanup(consumer.close)
        return consumer


class Migration(TwoClusters):
    def setUp(self):
        super().setUp()
        self.start_source()
        self.start_target()

    def test_records_groups_and_configs_survive_a_kill_and_keep_their_offsets(self):
        self.old.create_topic("t", 2, {"walrus.start.offsets": f"{HIGH},7", "segment.ms": "90000"})
        producer = Producer({"bootstrap.servers": self.source.kafka, "transactional.id": "p",
                             "compression.type": "zstd"})
        producer.init_transactions(PATIENCE_S)

        def transaction(end):
            producer.begin_transaction()
            for i in range(200):
                producer.produce("t", f"value {i}", str(i), i % 2, headers={"h": "1"})
            producer.flush(PATIENCE_S)
            end(PATIENCE_S)

        transaction(producer.commit_transaction)
        transaction(producer.abort_transaction)
        delete_records(self.old, "t", HIGH + 10)
        self.copy_and_kill("t", HIGH + 202)
        segments = json.loads(self.target.get("/v1/segments"))["segments"]
        self.assertEqual(sum(not each["topic"].startswith("@") for each in segments), 2)

        transaction(producer.commit_transaction)
        delete_records(self.old, "t", HIGH + 20)
        alter_configs(self.old, "t", {"cleanup.policy": "compact", "segment.ms": "800000"})
        self.old.create_topic("late")
        self.consumer(self.source).commit(offsets=[TopicPartition("t", 0, HIGH + 50)],
                                          asynchronous=False)
        result = self.migrate("--cut-over", "--verify")
        self.assertEqual((result["topics"], result["verified_records"]), (2, 380))
        self.assert_same_records()
        self.assertEqual(list_offset(self.new, "t", EARLIEST), (0, HIGH + 20))
        self.assertEqual(committed(self.new, "g", "t"), HIGH + 50)
        old, new = ({name: value for name, (value, _) in describe_configs(client, "t").items()}
                    for client in (self.old, self.new))
        self.assertEqual(new, old)

    def test_retention_may_overtake_a_stopped_migration(self):
        self.old.create_topic("t")
        self.old.produce("t", batch(b"copied"))
        self.copy_and_kill("t", 1)
        for value in (b"missed", b"kept"):
            self.old.produce("t", batch(value))
        delete_records(self.old, "t", 2)
        self.migrate("--cut-over")
        self.assert_same_records()

    def test_a_record_of_another_producer_fails_the_cut_over(self):
        self.old.create_topic("t")
        self.old.produce("t", batch(b"same"))
        self.copy_and_kill("t", 1)
        self.old.produce("t", batch(b"source"))
        self.new.produce("t", batch(b"target"))
        self.assertIn("differs between the clusters at offset 1",
                      self.migrate("--cut-over", code=1))
        self.migrate("--cut-over", "--recopy=t")
        self.assert_same_records()
        self.migrate("--recopy=t", code=2)

    def test_a_topic_that_the_migration_did_not_create_is_not_touched(self):
        self.old.create_topic("t")
        self.old.produce("t", batch(b"source"))
        self.new.create_topic("t")
        self.assertIn("already exist", self.migrate(code=1))
        self.assertEqual(list_offset(self.new, "t", LATEST), (0, 0))

    def test_an_empty_topic_that_would_keep_less_than_the_source_is_not_filled(self):
        self.fill(batch(b"source"))
        for config in ({"cleanup.policy": "compact"}, {"retention.ms": "60000"}):
            self.new.create_topic("t", 1, {**PINNED, **config})
            self.assertIn("already exist", self.migrate("--cut-over", code=1))
            delete_topic(self.new, "t")

    def test_an_existing_topic_keeps_the_expired_records_that_a_cut_over_adds(self):
        self.fill(*(batch_at([now_ms() - age * DAY_MS]) for age in (9, 3)))
        self.fill(batch(b"new"), topic="other")
        self.new.create_topic("t", 1, PINNED)
        self.migrate("--cut-over")
        self.assert_same_records()
        self.assertEqual(int(self.config("retention.ms")) // DAY_MS, 14)

    def test_a_topic_that_is_recreated_after_its_cut_over_is_noticed_while_it_is_empty(self):
        self.fill(batch(b"first"))
        self.migrate("--cut-over")
        delete_topic(self.old, "t")
        self.fill()
        for step in ("--verify", "--cut-over"):
            self.assertIn("topic t was recreated or truncated", self.migrate(step, code=1))

    def test_the_cut_over_restarts_the_expiry_of_unchanged_offsets(self):
        self.start_target(*SMALL, "--retention-check-interval-ms=100")
        self.fill(batch(b"first"))
        commit(self.old, "idle", "t", 1)
        self.copy_and_kill("t", 1)
        commit(self.new, "idle", "t", 1, retention_ms=4000)
        self.migrate("--cut-over")
        commit(self.new, "later", "t", 1, retention_ms=4000)
        until("the expiry", lambda: committed(self.new, "later", "t") == -1)
        self.assertEqual(committed(self.new, "idle", "t"), 1)

    def test_impossible_start_offsets_are_rejected(self):
        for value in ("x", "-1", "1,2", str(1 << 60)):
            error, message = self.new.create_topic("t", 1, {"walrus.start.offsets": value})
            self.assertNotEqual(error, 0)
            self.assertIn("walrus.start.offsets", message)

    def test_the_source_may_change_at_random(self):
        seed = int(os.environ.get("WALRUS_SEED", random.randrange(1 << 30)))
        migrate_changing_source(self.command[0], self.source.kafka, self.target.kafka, seed, 3)

    def test_a_recreated_topic_is_copied_again_even_if_it_ends_alike(self):
        self.fill(batch(b"old"), batch_at([5] * 200))
        self.copy_and_kill("t", 201)
        self.backup()
        delete_topic(self.old, "t")
        self.fill(batch(b"new"), batch_at([5] * 200))
        self.assertIn("recreated", self.migrate("--verify", code=1))
        self.migrate("--cut-over")
        self.assert_same_records()
        self.assertEqual(self.backup()["new_records"], 201)

    def test_a_copy_that_a_client_wrote_to_is_not_replaced(self):
        self.fill(batch(b"old"))
        self.copy_and_kill("t", 1)
        self.new.produce("t", batch(b"only here"))
        delete_topic(self.old, "t")
        self.fill()
        self.assertIn("a client has written", self.migrate("--cut-over", code=1))
        self.assertEqual(len(records(self.target.kafka, "t")), 2)

    def test_a_cut_over_can_be_verified_and_repeated_until_both_sides_have_grown(self):
        self.fill(batch(b"first"))
        self.migrate("--cut-over")
        self.migrate("--verify")
        alter_configs(self.new, "t", {"retention.ms": "-1"})
        before = describe_configs(self.new, "t")
        self.fill(batch(b"late"))
        commit(self.old, "g", "t", 2)
        self.assertIn("has grown", self.migrate("--verify", code=1))
        self.migrate("--cut-over")
        self.assert_same_records()
        self.assertEqual(committed(self.new, "g", "t"), 2)
        self.new.produce("t", batch(b"target"))
        self.fill(batch(b"source"), batch(b"more"))
        self.assertIn("at offset 2", self.migrate("--cut-over", code=1))
        self.assertEqual(describe_configs(self.new, "t"), before)

    def test_a_completed_migration_is_not_verified_if_only_the_source_has_some_records(self):
        self.fill(batch(b"first"))
        self.migrate("--cut-over")
        self.fill(batch(b"source"))
        self.new.produce("t", batch(b"target"))
        delete_records(self.new, "t", 2)
        for step in ("--verify", "--cut-over"):
            self.assertIn("oldest records of the topics t;", self.migrate(step, code=1))
        self.migrate("--verify", "--allow-incomplete")
        self.fill(batch(b"forgotten"), topic="late")
        for _ in range(2):
            self.assertIn("late exist only in the source", self.migrate("--verify", code=1))
        self.migrate("--cut-over")

    def test_a_later_stage_leaves_completed_topics_alone_and_drops_deleted_groups(self):
        for topic in ("t", "second"):
            self.fill(batch_at([5] * 9), topic=topic)
        for group, topic in (("ahead", "t"), ("rewound", "t"), ("gone", "second")):
            commit(self.old, group, topic, 5)
        self.migrate("--cut-over", "--topics=t")
        commit(self.new, "ahead", "t", 9)
        commit(self.new, "rewound", "t", 1)
        self.copy_and_kill("second", 9)
        self.assertEqual(committed(self.new, "gone", "second"), 5)
        delete_group(self.old, "gone")
        self.migrate("--cut-over")
        self.assertEqual([committed(self.new, "ahead", "t"), committed(self.new, "rewound", "t"),
                          committed(self.new, "gone", "second")], [9, 1, -1])

    def assert_cut_over_waits(self, reason, *flags):
        with subprocess.Popen([*self.command, "--cut-over", *flags], stderr=subprocess.PIPE,
                              text=True) as running:
            try:
                self.assertTrue(any(reason in line for line in running.stderr))
            finally:
                running.kill()

    def test_the_cut_over_waits_for_the_members_that_read_its_topics(self):
        self.fill(batch(b"record"))
        self.fill(topic="other")
        member = self.consumer(self.source)
        member.subscribe(["t"])
        until("an assignment", lambda: member.poll(0.05) or member.assignment())
        self.assert_cut_over_waits("groups g still have members")
        self.assert_cut_over_waits("groups g still have members", "--topics=t")
        self.migrate("--cut-over", "--topics=other")
        self.migrate("--cut-over", "--ignore-groups=g")

    def test_the_cut_over_waits_for_the_offsets_of_an_open_transaction(self):
        self.fill(batch(b"record"))
        commit(self.old, "g", "t", 0)
        producer = Producer({"bootstrap.servers": self.source.kafka, "transactional.id": "p"})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        group = self.consumer(self.source).consumer_group_metadata()
        producer.send_offsets_to_transaction([TopicPartition("t", 0, 1)], group, PATIENCE_S)
        self.assert_cut_over_waits("transaction has offsets of the groups g")
        producer.commit_transaction(PATIENCE_S)
        self.migrate("--cut-over")
        self.assertEqual(committed(self.new, "g", "t"), 1)

    def test_the_cut_over_waits_for_a_slow_regular_producer(self):
        self.fill(*(batch_at([now_ms() - age]) for age in (20_000, 10_000)))
        self.copy_and_kill("t", 2)
        self.fill(batch_at([now_ms()]))
        self.assert_cut_over_waits("regular intervals")

    def test_the_cut_over_waits_for_a_producer_that_writes_to_its_partitions_in_turn(self):
        self.old.create_topic("t", 3)
        producer = Producer({"bootstrap.servers": self.source.kafka})
        for partition, age in enumerate((20_000, 10_000, 0)):
            producer.produce("t", "value", partition=partition, timestamp=now_ms() - age)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.assert_cut_over_waits("regular intervals")

    def test_retention_covers_the_records_that_a_transaction_would_keep_in_kafka(self):
        producer = Producer({"bootstrap.servers": self.source.kafka, "transactional.id": "p"})
        producer.init_transactions(PATIENCE_S)
        for topic, age, end in (("aborted-first", 0, producer.abort_transaction),
                                ("aborted-first", 30, producer.commit_transaction),
                                ("marker-last", 5, producer.commit_transaction)):
            self.fill(topic=topic)
            producer.begin_transaction()
            producer.produce(topic, "value", timestamp=now_ms() - age * DAY_MS)
            producer.flush(PATIENCE_S)
            end(PATIENCE_S)
        self.backup()
        for copy, flag in ((self.migrate, "--cut-over"), (self.restore, "--retention=extend")):
            copy(flag)
            for topic, days in (("aborted-first", 37), ("marker-last", 12)):
                limit = int(describe_configs(self.new, topic)["retention.ms"][0])
                self.assertEqual(limit // DAY_MS, days, (topic, flag))
                delete_topic(self.new, topic)

    def test_a_retention_that_relies_on_short_segments_is_reported(self):
        self.fill(*(batch_at([now_ms() - age * DAY_MS]) for age in (6, 3)),
                  configs={"segment.ms": "3600000"})
        self.assertIn("if you lowered segment.ms", str(self.migrate("--cut-over")))

    def test_records_beyond_their_retention_are_kept_unless_the_user_objects(self):
        self.fill(batch_at([now_ms() - 9 * DAY_MS], b"x" * 500), batch_at([now_ms() - 3 * DAY_MS]),
                  configs={"retention.bytes": "300", "walrus.segment.records": "1"})
        until("a sealed segment", lambda: '"sealed"' in str(self.source.get("/v1/segments")))
        commit(self.old, "billing", "t", 0)
        self.backup()
        for copy, days in ((lambda: self.migrate("--cut-over"), 14),
                           (lambda: self.restore("--retention=extend"), 14),
                           (lambda: self.migrate("--cut-over", "--retention=exact"), 7)):
            self.assertIn("groups billing have not read", str(copy()))
            self.assertEqual(int(self.config("retention.ms")) // DAY_MS, days)
            self.assertEqual(self.config("retention.bytes") == "300", days == 7)
            delete_topic(self.new, "t")

    def test_retention_covers_every_record_that_a_newer_one_would_keep_in_kafka(self):
        # Maps each topic to the ages of its records and to its expected retention, in days.
        topics = {"fresh": ([0.02, 0.01], 7), "burst": ([3, 3], 7), "unexpired": ([6, 1], 13),
                  "expired": ([30], 37), "time-zone": ([2, -0.5], 10), "future": ([2, -400], -1),
                  "future-first": ([-0.5, 400], -1)}
        for topic, (ages, _) in topics.items():
            self.fill(*(batch_at([now_ms() - int(age * DAY_MS)]) for age in ages), topic=topic,
                      configs={"message.timestamp.after.max.ms": str(500 * DAY_MS)})
        self.backup()
        for copy, flag in ((self.migrate, "--cut-over"), (self.restore, "--retention=extend")):
            copy(flag)
            for topic, (_, days) in topics.items():
                limit = int(describe_configs(self.new, topic)["retention.ms"][0])
                self.assertEqual(limit // DAY_MS, days, topic)
                self.assertEqual(limit == 7 * DAY_MS, days == 7, topic)
                delete_topic(self.new, topic)

    def test_a_topic_of_the_text_protocol_keeps_its_leader_rotation(self):
        subprocess.run([*self.cli(self.source), "register", "t"], check=True, capture_output=True)
        self.backup()
        for copy in (self.restore, lambda: self.migrate("--cut-over")):
            copy()
            self.assertEqual(self.config("walrus.leader.rotation"), "cluster")
            delete_topic(self.new, "t")

    def test_the_rate_limit_and_a_quota_slow_the_copy_without_timeouts(self):
        self.fill(*[batch(b"x" * 50_000)] * 4)
        began = time.monotonic()
        self.backup("--max-rate=300kB")
        self.assertGreater(time.monotonic() - began, 0.3)
        self.old.ask("AlterClientQuotas", 0,
                     **set_quota("ANONYMOUS", "consumer_byte_rate", 150_000))
        self.assertIn("the quota of user ANONYMOUS", self.migrate("--cut-over", code=1))
        report = self.migrate("--cut-over", "--max-rate=1MB", "--without-users")
        self.assertEqual(report["verified_records"], 4)


class ShareGroups(TwoClusters):
    RESET = "share.auto.offset.reset"

    def setUp(self):
        super().setUp()
        self.start_source()
        for topic, group in (("t", "workers"), ("other", "others")):
            self.fill(*[batch(b"job")] * 3, topic=topic, configs={"walrus.start.offsets": "7"})
            self.groups(self.source, "reset", group, topic, "--type=share", "--to=8")
        self.groups(self.source, "alter", "workers", "later", "-c", f"{self.RESET}=earliest")

    def groups(self, server, *words):
        return self.run_command(*self.cli(server), "groups", *words, code=0)

    def copied(self):
        """Returns the lag of each share group, and the reset policy of two group ids."""
        lags = {g["group"]: g["lag"] for g in self.groups(self.target, "list")
                if g["type"] == "share"}
        return lags, [each["value"] for each in self.groups(self.target, "config", "workers",
                                                            "later") if each["name"] == self.RESET]

    def test_a_restore_sets_start_offsets_and_keeps_the_configs_of_the_target(self):
        self.start_target()
        self.assertEqual(self.backup()["share_groups"], 2)
        self.restore("--topics=other")
        self.assertEqual(self.copied(), ({"others": 2}, ["latest", "latest"]))
        delete_topic(self.new, "other")
        self.groups(self.target, "alter", "later", "-c", f"{self.RESET}=latest")
        self.assertIn("group later keeps its value", str(self.restore()["notes"]))
        self.assertEqual(self.copied(), ({"others": 2, "workers": 2}, ["earliest", "latest"]))

    def test_a_migration_follows_the_source_until_the_cut_over(self):
        self.start_target()
        with share_member(self.source.kafka, "workers", "t"):
            self.migrate("--cut-over", "--topics=other")
            self.assertEqual(self.copied(), ({"others": 2}, ["latest", "latest"]))
            with subprocess.Popen([*self.command, "--cut-over", "--topics=t"], text=True,
                                  stderr=subprocess.PIPE) as waiting:
                said = next((line for line in waiting.stderr if "waiting" in line), "")
                waiting.kill()
            self.assertIn("groups workers still have members", said)
        self.groups(self.source, "reset", "workers", "t", "--to=7")
        self.groups(self.target, "reset", "others", "other", "--to=end")
        self.assertEqual(self.migrate("--cut-over")["share_groups"], 2)
        self.assertEqual(self.copied(), ({"others": 0, "workers": 3}, ["earliest", "earliest"]))
        self.groups(self.target, "alter", "workers", "--unset", self.RESET)
        self.assertIn("group workers keeps its value", str(self.migrate("--cut-over")["warnings"]))
        self.assertEqual(self.copied()[1], ["latest", "earliest"])


class Omissions(TwoClusters):
    def test_a_backup_without_the_admin_api_needs_flags_and_records_them(self):
        self.start_source()
        self.start_target()
        self.fill(batch(b"record"))
        directory = f"{self.directory}/backup"
        for admin in (f"127.0.0.1:{free_port()}", self.target.admin):
            backup = (os.environ["WALRUS_CLI"], "--kafka", self.source.kafka, "--admin", admin,
                      "-o", "json", "backup", directory)
            self.assertIn("--without-users", self.run_command(*backup, code=1))
            self.assertIn("--without-cursors", self.run_command(*backup, "--without-users", code=1))
        self.run_command(*backup, "--without-users", "--without-cursors", code=0)
        verified = subprocess.run([os.environ["WALRUS_CLI"], "backup", "verify", directory],
                                  capture_output=True, text=True, check=True).stdout
        for shown in (verified, str(self.restore()["notes"])):
            self.assertIn("backup 1 is incomplete: users, ACLs and quotas", shown)
            self.assertIn("backup 1 is incomplete: shared cursors", shown)

    def test_a_migration_fails_without_the_acls_and_users_of_its_source(self):
        self.start_source("--acl-file=" + self.write("acls", "super ANONYMOUS\n"))
        self.start_target()
        self.fill(batch(b"record"))

        def administer(server, *words):
            subprocess.run([*self.cli(server), *words], input=b"password\n", capture_output=True,
                           check=True)

        for flags in ([], ["--topics=t"], ["--allow-incomplete"]):
            self.assertIn("authorization is off", self.migrate("--cut-over", *flags, code=1))
        self.assertEqual(self.run_command(*self.cli(self.target), "topics", "list", code=0), [])
        administer(self.source, "acls", "add", "deny", "alice", "read", "topic:t")
        administer(self.source, "users", "set", "alice")
        self.assertIn("SCRAM user alice", self.migrate("--cut-over", "--without-acls", code=1))
        self.start_target(*SMALL, "--super-users=User:ANONYMOUS")
        administer(self.target, "users", "set", "alice")
        self.migrate("--cut-over", "--without-acls")

    def test_a_replication_factor_is_lowered_only_on_request(self):
        servers = start_cluster(os.environ["WALRUSD"], 2, TOLERATE_PAUSES)
        for server in servers:
            self.addCleanup(server.close)
        self.source = servers[0]
        self.old = self.enterContext(Wire(self.source.kafka))
        self.start_target()
        until("the topic", lambda: self.old.create_topic("t", 1, {"min.insync.replicas": "2"})[0]
              == 0)
        self.backup()
        for copy, flags in ((self.restore, []), (self.migrate, ["--cut-over"])):
            self.assertIn("replication factor 2", copy(*flags, code=1))
            copy(*flags, "--max-replication-factor=1")
            self.assertEqual(self.config("min.insync.replicas"), "1")
            delete_topic(self.new, "t")

    def test_a_restore_keeps_the_highest_replication_factor_of_the_partitions(self):
        servers = start_cluster(os.environ["WALRUSD"], 2, TOLERATE_PAUSES)
        for server in servers:
            self.addCleanup(server.close)
        self.source = servers[0]
        self.start_target()
        self.run_command(*self.cli(self.source), "topics", "create", "t", "-p", "2", "-r", "2",
                         code=0)
        with Wire(self.source.kafka) as client:
            client.ask("AlterPartitionReassignments", 0, TimeoutMs=30_000,
                       Topics=topics("t", Replicas=[1]))
        describe = (*self.cli(self.source), "topics", "describe", "t")
        until("the reassignment", lambda: '"replicas": [1]' in json.dumps(
            self.run_command(*describe, code=0)))
        self.backup()
        self.assertIn("replication factor 2", self.restore(code=1))

    def test_restored_records_outlive_a_retention_that_they_have_passed(self):
        self.start_source()
        self.start_target(*SMALL, "--retention-check-interval-ms=100")
        self.fill(batch_at([now_ms() - 8 * DAY_MS]))
        self.backup()
        self.restore()
        # The deletion of this record shows that retention has run since the restore.
        self.new.create_topic("witness")
        self.new.produce("witness", batch_at([now_ms() - 8 * DAY_MS]))
        until("a retention check", lambda: list_offset(self.new, "witness", EARLIEST) == (0, 1))
        self.assertEqual(list_offset(self.new, "t", EARLIEST), (0, 0))


class DifferentBrokers(TwoClusters):
    def test_the_retention_of_the_source_brokers_is_kept(self):
        self.start_source("--topic-defaults=retention.ms=-1", "--offsets-retention-minutes=99999")
        self.start_target(*SMALL, "--topic-defaults=walrus.retention.records=1")
        self.fill(batch(b"old"), configs={"walrus.start.offsets": str(HIGH)})
        commit(self.old, "g", "t", HIGH)
        self.backup()
        for copy, flags in ((self.restore, []), (self.migrate, ["--cut-over"])):
            self.assertIn("offsets_retention_minutes to 99999", copy(code=1))
            copy("--allow-incomplete", *flags)
            self.assertEqual(self.config("retention.ms"), "-1")
            self.assertEqual(self.config("walrus.retention.records"), "-1")
            self.assert_same_records()
            delete_topic(self.new, "t")

    def test_missing_permissions_fail_the_first_step(self):
        self.start_source()
        self.fill(batch(b"record"))
        self.fill(topic="payroll")
        for denied, message in (("read topic:t", "permissions Read"),
                                ("describe cluster", "permission on the cluster"),
                                ("all topic:pay*", "the topics pay*")):
            self.source.kill()
            acls = self.write("acls", f"allow * all everything\ndeny * {denied}\n")
            self.start_source(f"--acl-file={acls}")
            self.start_target()
            self.assertIn(message, self.migrate(code=1))
            self.assertIn(message, self.backup(code=1))
        report = self.backup("--allow-incomplete")
        self.assertEqual(report["topics"], ["t"])
        self.assertIn("the topics pay*", report["omissions"][0])
        self.migrate("--cut-over", "--topics=t", "--without-acls")

    def test_keys_whose_tombstones_expired_during_a_pause_do_not_come_back(self):
        def write(key, value):
            self.fill(seal(record(0, 0, value, key), 1, 5, 5))

        def is_key_gone():
            write(b"filler", b"value")
            return "erased" not in str(records(self.source.kafka, "t"))

        self.start_source("--retention-check-interval-ms=100")
        self.start_target()
        self.fill(configs={"cleanup.policy": "compact", "delete.retention.ms": "1",
                           "segment.ms": "100", "min.cleanable.dirty.ratio": "0"})
        write(b"erased", b"value")
        self.copy_and_kill("t", 1)
        write(b"erased", None)
        self.fill(seal(b"".join(record(i, 0, b"", b"filler") for i in range(200)), 200, 5, 5))
        until("compaction", is_key_gone)
        self.assertIn("tombstones expired", str(self.migrate("--cut-over")))
        self.assertNotIn("erased", str(records(self.target.kafka, "t")))
        self.assertLess(self.backup()["records"], list_offset(self.old, "t", LATEST)[1] - 100)

    def test_compaction_in_the_target_does_not_hide_a_late_record_of_the_source(self):
        def write(client, key):
            self.assertEqual(client.produce("t", seal(record(0, 0, key, key), 1, 5, 5))[0], 0)

        def is_compacted():
            write(self.new, b"copied")
            return not any(line.startswith(("0 0 ", "0 1 "))
                           for line in records(self.target.kafka, "t"))

        self.start_source()
        self.start_target(*SMALL, "--retention-check-interval-ms=100")
        self.fill(configs={"cleanup.policy": "compact", "segment.ms": "100",
                           "min.cleanable.dirty.ratio": "0"})
        write(self.old, b"copied")
        self.migrate("--cut-over")
        until("compaction", is_compacted)
        self.migrate("--verify")
        write(self.old, b"late")
        self.assertIn("only the source has the key at offset 1", self.migrate("--verify", code=1))

    def test_a_large_batch_is_split_and_the_advice_for_a_large_record_works(self):
        self.start_source()
        self.start_target("--ring-size-bytes=1MiB", "--wal-file-bytes=1MiB")
        many = b"".join(record(i, 0, random.randbytes(50_000).hex().encode()) for i in range(7))
        self.fill(seal(gzip.compress(many), 7, 5, 5, codec=GZIP), batch(b"x" * 400_000),
                  configs={"max.message.bytes": "520100"})
        output = self.migrate(code=1)
        self.assertRegex(output, "max.message.bytes=520100 cannot be applied: .*ring_size_bytes")
        output = self.migrate("--allow-incomplete", code=1)
        self.assertRegex(output, "offset 7: .* ring_size_bytes and wal_file_bytes to 2097152")
        self.fill(*[batch(b"y" * 520_000)] * 4)
        for _ in range(2):  # The second start recovers batches that fill half of a WAL file.
            self.target.kill()
            self.start_target("--ring-size-bytes=2MiB", "--wal-file-bytes=2MiB",
                              data_dir=self.target_dir)
            self.migrate("--cut-over")
        self.assert_same_records()


if __name__ == "__main__":
    unittest.main()
