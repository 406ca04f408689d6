#!/usr/bin/python3
"""Administrative requests to a broker that has missed the latest changes, and two at once."""

import re
import struct
import unittest
import urllib.error

from lib.kafka_wire import CREATE_TOPICS, Answer, Wire, request, text
from lib.partition_requests import (DELETE_RECORDS, DESCRIBE_CONFIGS, INCREMENTAL_ALTER_CONFIGS,
                                    delete_records, partition_zero)
from lib.one_and_three import CLUSTER_SECRET
from lib.relays import Relay
from lib.server_case import ClusterCase
from lib.waiting import until

DELETE_TOPICS, DESCRIBE_ACLS, CREATE_ACLS, DELETE_ACLS, ALTER_CONFIGS = 20, 29, 30, 31, 33
ALTER_LOG_DIRS, DESCRIBE_LOG_DIRS, DESCRIBE_QUOTAS, ALTER_QUOTAS = 34, 35, 48, 49
DESCRIBE_USERS, ALTER_USERS = 50, 51
NOT_LEADER, TIMED_OUT, REPLICA_NOT_AVAILABLE, TOPIC_DENIED, CLUSTER_DENIED = 6, 7, 9, 29, 31
TOPIC, CLUSTER, BROKER, GROUP = 2, 4, 4, 32
DELETE, ALTER = 6, 7
NONE, ONE, TIMEOUT = (struct.pack(">i", number) for number in (0, 1, 30_000))


def deny(operation, resource, name):
    """Returns an ACL for all principals, which is also the filter that matches it."""
    return bytes([resource]) + text(name) + text("User:*") + text("*") + bytes([operation, 2])


def set_config(resource, name, key, value):
    return (INCREMENTAL_ALTER_CONFIGS,
            ONE + bytes([resource]) + text(name) + ONE + text(key) + b"\0" + text(value) + b"\0")


def replace_configs(key):
    return ALTER_CONFIGS, ONE + bytes([BROKER]) + text("") + ONE + text(key) + text("3") + b"\0"


def set_quota(user):
    return ALTER_QUOTAS, (ONE + ONE + text("user") + text(user) + ONE + text("request_rate") +
                          struct.pack(">d??", 5, False, False))


def set_user(user):
    """Sets a SCRAM-SHA-256 credential.  This request has compact lengths and tagged fields."""
    return ALTER_USERS, (bytes([0, 1, 2, len(user) + 1]) + user.encode() +
                         struct.pack(">bi", 1, 4096) + 2 * (bytes([33]) + 32 * b"x") + b"\0\0")


def error_at(response, position):
    return struct.unpack_from(">h", response, position)[0]


class StaleBroker(ClusterCase):
    """Broker 3 receives nothing from its peers while `self.relay` is held."""

    def setUp(self):
        super().setUp()
        # After the session timeout, broker 3 would close the connections of its clients.
        flags = ("--acl-file=" + self.write("acls", "allow * all everything\n"),
                 "--broker-session-timeout-ms=60000", CLUSTER_SECRET)
        self.relay = self.enterContext(Relay(self.peer_ports[3]))
        self.node(1, *flags)
        self.node(2, *flags)
        self.stale = self.node(3, *flags, f"--raft-advertise-port={self.relay.port}")
        self.current = self.enterContext(Wire(self.nodes[1].kafka))

    def ask(self, api, body):
        return self.current.ask(api, 0, body)

    def change(self, api, body, position=8):
        until(f"request {api}", lambda: error_at(self.ask(api, body), position) == 0)

    def create_topic(self, broker):
        assignment = struct.pack(">ihiiii", -1, -1, 1, 0, 1, broker)
        self.change(CREATE_TOPICS, ONE + text("t") + assignment + NONE + TIMEOUT, -2)

    def send_to_stale(self, *requests):
        """Returns a connection for each request, after broker 3 has received them all."""
        def received():
            return int(re.search(r'walrus_listener_requests_total{listener="kafka"} (\d+)',
                                 self.stale.get("/metrics"))[1])

        goal = received() + len(requests)
        clients = [self.enterContext(Wire(self.stale.kafka)) for _ in requests]
        for client, (api, body) in zip(clients, requests):
            client.send(request(api, 0, body))
        until("the requests to arrive", lambda: received() >= goal)
        return clients

    def create_topic_on_stale(self):
        self.create_topic(3)
        with Wire(self.stale.kafka) as client:
            until("broker 3 to lead", lambda: delete_records(client, "t", -1) == 0)

    def test_a_revoked_permission_cannot_be_used(self):
        self.create_topic_on_stale()
        revocation = ONE + deny(ALTER, CLUSTER, "kafka-cluster")
        with self.relay.held():
            self.change(CREATE_ACLS, ONE + deny(DELETE, TOPIC, "t"))
            self.change(CREATE_ACLS, revocation)
            user, topic = self.send_to_stale(set_user("late"),
                                             (DELETE_TOPICS, ONE + text("t") + TIMEOUT))
        self.assertEqual((error_at(user.receive(), 11), error_at(topic.receive(), -2)),
                         (CLUSTER_DENIED, TOPIC_DENIED))

    def test_no_success_is_reported_for_the_former_topic_of_a_name(self):
        self.create_topic_on_stale()
        (directories,) = self.send_to_stale((DESCRIBE_LOG_DIRS, NONE))
        path = Answer(directories.receive()[10:]).text()
        with self.relay.held():
            self.change(DELETE_TOPICS, ONE + text("t") + TIMEOUT, -2)
            self.create_topic(1)
            clients = self.send_to_stale(
                (DELETE_RECORDS, partition_zero("t", struct.pack(">q", -1)) + TIMEOUT),
                (ALTER_LOG_DIRS, ONE + text(path) + partition_zero("t", b"")))
        self.assertEqual([error_at(each.receive(), -2) for each in clients],
                         [NOT_LEADER, REPLICA_NOT_AVAILABLE])

    def test_a_listing_has_the_missed_users_acls_and_quotas(self):
        with self.relay.held():
            self.change(*set_user("missed"), 13)
            self.change(*set_quota("missed"))
            self.change(CREATE_ACLS, ONE + deny(DELETE, TOPIC, "missed"))
            clients = self.send_to_stale((DESCRIBE_USERS, b"\0\0\0"),
                                         (DESCRIBE_QUOTAS, NONE + b"\0"),
                                         (DESCRIBE_ACLS, deny(DELETE, TOPIC, "missed")))
        self.assertEqual([b"missed" in each.receive() for each in clients], [True] * 3)

    def test_changes_of_users_acls_and_quotas_keep_the_missed_ones(self):
        acl = deny(DELETE, TOPIC, "missed")
        with self.relay.held():
            self.change(*set_user("missed"), 13)
            self.change(*set_quota("missed"))
            self.change(CREATE_ACLS, ONE + acl)
            clients = self.send_to_stale(set_user("second"), set_quota("second"),
                                         (DELETE_ACLS, ONE + acl), (DELETE_ACLS, ONE + acl))
        self.assertEqual(sum(b"missed" in each.receive() for each in clients), 1)
        self.assertNotIn(b"missed", self.ask(DESCRIBE_ACLS, acl))
        self.assertRegex(self.ask(DESCRIBE_USERS, b"\0\0\0"), b"(?s)missed.*second")
        self.assertRegex(self.ask(DESCRIBE_QUOTAS, NONE + b"\0"), b"(?s)missed.*second")

    def test_a_group_config_is_validated_against_the_missed_one(self):
        with self.relay.held():
            self.change(*set_config(GROUP, "g", "consumer.heartbeat.interval.ms", "500"))
            (client,) = self.send_to_stale(
                set_config(GROUP, "g", "consumer.session.timeout.ms", "600"))
        self.assertEqual(error_at(client.receive(), 8), 0)

    def test_concurrent_replacements_of_broker_configs_are_not_merged(self):
        keys = ("num.io.threads", "num.network.threads", "background.threads")
        with self.relay.held():
            self.change(*replace_configs(keys[0]))
            clients = self.send_to_stale(*map(replace_configs, keys[1:]))
        self.assertEqual([error_at(each.receive(), 8) for each in clients], [0, 0])
        configs = clients[0].ask(DESCRIBE_CONFIGS, 0, ONE + bytes([BROKER]) + text("") + NONE)
        self.assertEqual(sum(text(key) + text("3") + b"\0" in configs for key in keys), 1)

    def test_a_broker_that_cannot_catch_up_rejects_requests_and_changes_nothing(self):
        acl = deny(DELETE, TOPIC, "rejected")
        with self.relay.held():
            creation, listing = self.send_to_stale((CREATE_ACLS, ONE + acl), (DESCRIBE_ACLS, acl))
            with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
                self.stale.get("/v1/access")
            self.assertEqual(error_at(creation.receive(), 8), TIMED_OUT)
            self.assertEqual(error_at(listing.receive(), 4), TIMED_OUT)
        self.assertNotIn(b"rejected", self.ask(DESCRIBE_ACLS, acl))


if __name__ == "__main__":
    unittest.main(verbosity=2)
