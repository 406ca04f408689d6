#!/usr/bin/env python3
"""Many users and ACLs, and the quotas of client ids, on three secured brokers with three loops."""

import base64
import hashlib
import hmac
import json
import os
import subprocess
import unittest
from collections.abc import Iterable

from lib.kafka_codec import values_of
from lib.kafka_wire import Wire, batch, create_topics, metadata, produce
from lib.one_and_three import TOLERATE_PAUSES
from lib.partition_requests import acl
from lib.server_case import ClusterCase
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd

TOPIC, READ, ALLOW = 2, 3, 3
UNKNOWN_TOPIC, TIMED_OUT, TOPIC_DENIED, QUOTA_EXCEEDED = 3, 7, 29, 89
TOKEN, SALT = "a-token-for-the-admin-listener", b"sixteen bytes..."
SALTED = hashlib.pbkdf2_hmac("sha256", b"secret", SALT, 4096)


def log_in(client: Wire, user: str) -> bool:
    """Authenticates with SCRAM-SHA-256."""
    def step(message: str) -> dict:
        return client.ask("SaslAuthenticate", 0, AuthBytes=message)

    client.ask("SaslHandshake", 1, Mechanism="SCRAM-SHA-256")
    first = f"n={user},r=nonce"
    challenge = step("n,," + first)["AuthBytes"].decode()
    last = "c=biws," + challenge.split(",")[0]
    key = hmac.digest(SALTED, b"Client Key", "sha256")
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{last}".encode(),
                            "sha256")
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))
    return step(f"{last},p={proof.decode()}")["ErrorCode"] == 0


def topic_of(number: int) -> str:
    return f"production.payments.settlement-events.europe-west.{number}.v1"


class Tenants(ClusterCase):
    """The operator is ANONYMOUS.  ACL number N lets user number N % USERS read one topic."""

    ACLS, USERS = 12_000, 1_000  # They exceed the limit on the body of an admin request.

    def setUp(self) -> None:
        super().setUp()
        self.flags = ("--acl-file=" + self.write("acls", "super ANONYMOUS\n"), "--loops=3",
                      "--client-login=allowed", "--client-users=" + self.write("users", ""),
                      "--admin-token-file=" + self.write("token", TOKEN), TOLERATE_PAUSES)
        for number in (1, 2, 3):
            self.node(number, *self.flags)

    def cli(self, words: str, server: Walrusd | None = None) -> str:
        environment = {**(server or self.nodes[1]).cli_environment(), "WALRUS_ADMIN_TOKEN": TOKEN}
        command = [os.environ["WALRUS_CLI"], f"--timeout={PATIENCE_S}s", *words.split()]
        return subprocess.check_output(command, env=environment, text=True, timeout=5 * PATIENCE_S)

    def change(self, broker: int, api: str, **fields: object) -> None:
        with Wire(self.nodes[broker].kafka) as operator:
            def attempt() -> bool:
                response = operator.ask(api, 0, **fields)
                error = next(values_of(response, "ErrorCode"))
                self.assertIn(error, (0, TIMED_OUT), response["Results"][0])
                return error == 0
            until(api, attempt)

    def add_users(self, numbers: Iterable[int]) -> None:
        self.change(2, "AlterUserScramCredentials", Upsertions=[
            dict(Name=name, Mechanism=1, Iterations=4096, Salt=SALT, SaltedPassword=SALTED)
            for name in sorted(f"user-{number}" for number in numbers)])

    def add_acls(self, numbers: range) -> None:
        self.change(numbers[0] % 3 + 1, "CreateAcls", Creations=[
            acl(TOPIC, topic_of(number), READ, ALLOW, f"User:user-{number % self.USERS}")
            for number in numbers])

    def connect(self, address: str, user: int) -> Wire:
        def attempt() -> Wire | None:
            client = self.enterContext(Wire(address))
            return client if log_in(client, f"user-{user}") else None
        return until(f"user {user} at {address}", attempt)

    def may_see(self, client: Wire, number: int) -> bool:
        error = client.topic_error(topic_of(number).encode(), may_create=False)
        self.assertIn(error, (UNKNOWN_TOPIC, TOPIC_DENIED))
        return error == UNKNOWN_TOPIC

    def expect_access(self, server: Walrusd) -> None:
        client = self.connect(server.kafka, 0)
        self.assertEqual([self.may_see(client, n * self.USERS) for n in range(3)],
                         [False, False, True])
        client = self.connect(server.kafka, (self.ACLS - 1) % self.USERS)
        self.assertEqual([self.may_see(client, self.ACLS - n) for n in (1, 2)], [True, False])

    def test_many_acls_and_users_survive_a_crash_and_a_backup(self) -> None:
        for first in range(0, self.USERS, 100):
            self.add_users(range(first, first + 100))
        for first in range(0, self.ACLS, 500):
            self.add_acls(range(first, first + 500))
        clients = [self.connect(node.kafka, 0) for node in 3 * list(self.nodes.values())]
        until("the ACLs", lambda: all(self.may_see(client, self.USERS) for client in clients))
        self.cli(f"acls remove allow user-0 read topic:{topic_of(0)}")
        self.cli(f"acls add deny * all topic:{topic_of(self.USERS)[:-1]}*")
        until("the deny", lambda: not any(self.may_see(client, self.USERS) for client in clients))
        self.cli("quotas set user-1 --client-id * --request-percentage 12.5")

        for node in self.nodes.values():
            node.kill()
        for node in self.nodes.values():
            node.start(wait=False)
        for node in self.nodes.values():
            node.wait_until_ready()
            self.expect_access(node)

        self.cli(f"backup {self.directory}/backup")
        restored = self.start(*self.flags, data_dir=f"{self.directory}/restored")
        self.cli(f"restore {self.directory}/backup", restored)
        self.expect_access(restored)
        for noun, count in ("acls", self.ACLS), ("users", self.USERS), ("quotas", 1):
            listed = self.cli(f"{noun} list", restored)
            self.assertEqual(listed.count("\n"), count + 1)
            self.assertTrue(listed == self.cli(f"{noun} list"), noun)

    def test_every_loop_enforces_the_acls_of_produce_and_fetch(self) -> None:
        self.cli("topics create payments")
        self.cli("acls add allow user-1 all topic:payments")
        self.add_users((0, 1))  # A broker that knows these users also knows the topic and the ACL.
        for node in self.nodes.values():
            # The connections stay open, so the broker spreads them over its loops.
            for user in 3 * [0] + 3 * [1]:
                client = self.connect(node.kafka, user)
                errors = client.produce("payments", batch(b"x"))[0], client.fetch("payments", 0)[0]
                self.assertEqual([error == TOPIC_DENIED for error in errors], 2 * [user == 0],
                                 errors)

    def test_quotas_of_a_client_id_hold_on_all_loops(self) -> None:
        self.add_users((0, 1))
        self.cli("acls add allow * all topic:*")
        self.cli("quotas set --client-id wire --produce 1 --controller-mutation-rate 0.0001")
        self.cli("quotas set user-1 --client-id * --produce 1GiB --request-percentage 1e-9")
        self.assertEqual(json.loads(self.cli("-o json quotas list"))[0],
                         {"name": None, "client_id": "wire",
                          "quotas": {"controller_mutation_rate": 0.0001, "producer_byte_rate": 1}})
        self.add_users([2])  # A broker that knows this user also knows the quotas.
        for number, node in self.nodes.items():
            self.connect(node.kafka, 2)
            for turn, user in enumerate((0, 2, 0)):
                topic = create_topics([f"t{number}{turn}"], ReplicationFactor=1)
                response = self.connect(node.kafka, user).ask("CreateTopics", 6, **topic)
                self.assertEqual(response["Topics"][0]["ErrorCode"] == QUOTA_EXCEEDED, turn > 0,
                                 response)
                self.assertEqual(response["ThrottleTimeMs"] > 0, turn > 0)
                # The two users share the quota of the client id, so their debts add up.
                records = produce("missing", batch(b"x" * 10_000))
                response = self.connect(node.kafka, user).ask("Produce", 7, **records)
                self.assertGreater(response["ThrottleTimeMs"], turn * 10_000_000 + 5_000_000)
            client = self.connect(node.kafka, 1)
            self.assertEqual(client.ask("Produce", 7, **records)["ThrottleTimeMs"], 0)
            until("throttling for the time of requests",
                  lambda: client.ask("Metadata", 4, **metadata("missing", False))["ThrottleTimeMs"])
        self.cli("quotas delete --client-id wire")
        self.assertNotIn("wire", self.cli("quotas list"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
