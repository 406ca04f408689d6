#!/usr/bin/env python3
"""Racks: placement, voters, the loss of a rack, and reads from followers (KIP-392)."""

import json
import os
import re
import signal
import subprocess
import unittest

from confluent_kafka import Consumer, Producer, TopicPartition
from kafka import KafkaAdminClient

from lib.kafka_wire import Wire, batch
from lib.one_and_three import TOLERATE_PAUSES
from lib.server_case import ClusterCase
from lib.session_fetch import Session
from lib.waiting import PATIENCE_S, until


class RackCase(ClusterCase):
    node_flags = (TOLERATE_PAUSES,)

    def start_in(self, racks):
        self.racks = dict(enumerate(racks, 1))
        for number, rack in self.racks.items():
            self.node(number, f"--rack={rack}")
        until("all racks are known", lambda: self.racks == {
            node["node_id"]: node["rack"] for node in self.page("nodes")["nodes"]})

    def page(self, name):
        return json.loads(self.nodes[1].get(f"/v1/{name}"))

    def cli(self, *arguments):
        done = subprocess.run([os.environ["WALRUS_CLI"], *arguments], capture_output=True,
                              text=True, env=self.nodes[1].cli_environment())
        return done.stdout + done.stderr

    def producer(self, **settings):
        return Producer({"bootstrap.servers": self.nodes[1].kafka, "enable.idempotence": True,
                         "log_level": 0, **settings})


class Placement(RackCase):
    def test_every_partition_survives_the_loss_of_a_rack(self):
        self.start_in("aabbcc")
        self.cli("topics", "create", "t", "--partitions=12")
        for segment in self.page("segments")["segments"]:
            self.assertEqual(sorted(self.racks[each] for each in segment["replicas"]), [*"abc"])
        admin = KafkaAdminClient(bootstrap_servers=self.nodes[1].kafka)
        self.addCleanup(admin.close)
        brokers = admin.describe_cluster()["brokers"]
        self.assertEqual({each["broker_id"]: each["rack"] for each in brokers}, self.racks)
        until("five brokers vote", lambda: len(self.page("cluster")["metadata"]["voters"]) == 5)
        until("doctor is content", lambda: "any one of the 3 racks" in self.cli("doctor"))
        self.assertIn("losing rack b would", self.cli("cluster", "may-stop", "1"))

        producer = self.producer()
        for value in ("before", "after"):
            for partition in range(12):
                producer.produce("t", value, partition=partition)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
            for number in (3, 4) if value == "before" else ():
                self.nodes[number].kill()
        self.assertEqual(sorted(self.read_all(1, "t")), ["after"] * 12 + ["before"] * 12)
        risk = "losing rack a would leave the metadata without a quorum"
        until("doctor to report the risk", lambda: risk in self.cli("doctor"))


class FollowerReads(RackCase):
    def setUp(self):
        super().setUp()
        self.start_in("abc")
        self.cli("topics", "create", "t")
        self.leader = self.page("segments")["segments"][0]["leader"]
        self.follower = self.leader % 3 + 1
        self.client = self.enterContext(Wire(self.nodes[self.leader].kafka))
        until("the leader accepts records", lambda: self.client.produce("t", batch(b"1"))[0] == 0)

    def session(self, broker, rack):
        return self.enterContext(Session(self.nodes[broker].kafka, "t", rack))

    def fetched_bytes(self, broker):
        metrics = self.nodes[broker].get("/metrics")
        return int(re.search(r"(?m)^walrus_fetch_bytes_total (\d+)", metrics)[1])

    def test_a_read_committed_consumer_gets_only_committed_records_from_its_rack(self):
        producer = self.producer(**{"transactional.id": "p"})
        producer.init_transactions(PATIENCE_S)
        for value, end in (("aborted", producer.abort_transaction),
                           ("2", producer.commit_transaction), ("open", producer.flush)):
            producer.begin_transaction()
            producer.produce("t", value)
            producer.flush(PATIENCE_S)
            end(PATIENCE_S)
        direct = self.session(self.follower, self.racks[self.follower])
        until("the follower has the commit", lambda: any(
            each.records for each in direct.poll({0: 4}).values()))
        self.assertEqual(direct.poll({0: 5}, wait_ms=200).get(0, [b""])[-1], b"")

        consumer = Consumer({"bootstrap.servers": self.nodes[1].kafka, "group.id": "g",
                             "client.rack": self.racks[self.follower], "log_level": 0})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("t", 0, 0)])
        self.assertEqual([each.value() for each in consumer.consume(2, PATIENCE_S)], [b"1", b"2"])
        before = self.fetched_bytes(self.follower)
        producer.commit_transaction(PATIENCE_S)
        self.assertEqual(consumer.poll(PATIENCE_S).value(), b"open")
        self.assertGreater(self.fetched_bytes(self.follower), before)

    def test_the_leader_serves_a_consumer_that_comes_back_without_progress(self):
        # Both followers can acknowledge a record before the leader's own replica can serve it.
        until("the leader serves", lambda: self.session(self.leader, "").poll({0: 0})[0].records)
        session = self.session(self.leader, self.racks[self.follower])
        self.assertEqual(session.poll({0: 0})[0].preferred_replica, self.follower)
        self.assertTrue(session.poll({0: 0})[0].records)

    def test_only_the_leader_judges_offsets_and_serves_consumers_without_a_rack(self):
        rack = self.racks[self.follower]
        until("the follower knows the topic",
              lambda: self.session(self.follower, "").poll({0: 0})[0].error == 6)
        sent_back = self.session(self.follower, rack).poll({0: 99})[0]
        self.assertEqual((sent_back.error, sent_back.preferred_replica), (0, self.leader))
        self.assertEqual(self.session(self.leader, rack).poll({0: 99})[0].error, 1)

    def test_a_follower_that_is_cut_off_sends_an_idle_consumer_away(self):
        session = self.session(self.follower, self.racks[self.follower])
        until("the follower serves", lambda: any(x.records for x in session.poll({0: 0}).values()))
        self.assertEqual(session.poll({0: 1}), {})
        for number in self.nodes.keys() - {self.follower}:
            self.nodes[number].send_signal(signal.SIGSTOP)
            self.addCleanup(self.nodes[number].send_signal, signal.SIGCONT)
        response = until("the follower gives up", lambda: session.poll({}, wait_ms=100))
        self.assertEqual(response[0].preferred_replica, self.leader)


if __name__ == "__main__":
    unittest.main()
