#!/usr/bin/env python3
"""Opens users, ACLs and quotas that are stored in pages, and a backup and a checkpoint of them.

released_access_test.py --make ARCHIVE creates such an archive with the current programs.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from confluent_kafka.admin import AdminClient

from lib.kafka_wire import Wire
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import extract_data
from released_version5_test import pack
from released_version7_test import take_producer_id
from torn_topics_test import broker

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/*/access.txz"))
TOKEN, PASSWORD = "a-token-for-the-admin-listener", "open sesame"
USERS = ("alice", "bob")
# The ACLs of each user fill more than one page.
TOPICS = 150
LISTS = ("users", "acls", "quotas")


def secured_broker(scratch, data, *flags):
    for name, content in (("acls", "super ANONYMOUS\n"), ("users", ""), ("token", TOKEN)):
        Path(scratch, name).write_text(content)
    return broker(scratch, data, "--client-login=allowed", f"--client-users={scratch}/users",
                  f"--acl-file={scratch}/acls", f"--admin-token-file={scratch}/token", *flags)


def cli(server, *words):
    return subprocess.check_output(
        [os.environ["WALRUS_CLI"], "--yes", f"--timeout={PATIENCE_S}s", *words], input=PASSWORD,
        env={**server.cli_environment(), "WALRUS_ADMIN_TOKEN": TOKEN}, text=True)


def stored(server):
    return {noun: json.loads(cli(server, "-o", "json", noun, "list")) for noun in LISTS}


def topic_of(user, number):
    return f"{user}.settlement-events.{number}"


def add_user(server, user):
    cli(server, "users", "set", user)
    topics = ",".join(topic_of(user, number) for number in range(TOPICS))
    cli(server, "acls", "add", "allow", user, "read", f"topic:{topics}")
    cli(server, "acls", "remove", "allow", user, "read", f"topic:{topic_of(user, 0)}")
    cli(server, "acls", "add", "deny", user, "all", f"topic:{topic_of(user, 2)}*")
    cli(server, "quotas", "set", user, "--produce=10MiB", "--controller-mutation-rate=2.5")
    cli(server, "quotas", "set", user, "--client-id=*", "--request-percentage=12.5")
    cli(server, "quotas", "set", f"--client-id=reports-of-{user}", "--consume=1MiB")


def make(archive):
    """The first user is in the metadata snapshot, and the second one only in the metadata log."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "bucket").mkdir()
        with secured_broker(scratch, "data") as server, Wire(server.kafka) as client:
            for user in USERS:
                add_user(server, user)
                while not list(Path(scratch).glob("data/**/snapshots/*")):
                    for _ in range(500):
                        take_producer_id(client)
            Path(scratch, "manifest.json").write_text(json.dumps(stored(server)))
            cli(server, "backup", f"{scratch}/backup")
            cli(server, "cluster", "checkpoint")
            server.kill()
        pack(archive, scratch, "data", "bucket", "backup", "manifest.json")


class ReleasedAccess(unittest.TestCase):
    def opened(self, data, *flags):
        """Yields a broker for each archive, and the directory into which it was extracted."""
        self.assertTrue(ARCHIVES)
        for archive in ARCHIVES:
            with tempfile.TemporaryDirectory() as scratch:
                extract_data(archive, Path(scratch))
                with secured_broker(scratch, data, *flags) as server:
                    yield server, Path(scratch)

    def new_bucket(self):
        return self.enterContext(tempfile.TemporaryDirectory())

    def check(self, server, scratch):
        for user in USERS:
            client = AdminClient({"bootstrap.servers": server.kafka, "sasl.username": user,
                                  "sasl.password": PASSWORD, "sasl.mechanism": "SCRAM-SHA-512",
                                  "security.protocol": "sasl_plaintext",
                                  "allow.auto.create.topics": False})
            until(f"the login of {user}", lambda: client.list_topics(timeout=PATIENCE_S))
            denied = []
            for number in (0, 1, 25, TOPICS - 1, TOPICS):
                topic = topic_of(user, number)
                error = client.list_topics(topic, timeout=PATIENCE_S).topics[topic].error
                if error and error.name() == "TOPIC_AUTHORIZATION_FAILED":
                    denied.append(number)
            self.assertEqual(denied, [0, 25, TOPICS])
        expected = json.loads((scratch / "manifest.json").read_text())
        self.assertEqual([len(expected[noun]) for noun in LISTS], [2, 2 * TOPICS, 6])
        for noun, items in stored(server).items():
            # A later release may add keys.
            self.assertEqual([{key: item[key] for key in old}
                              for item, old in zip(items, expected[noun], strict=True)],
                             expected[noun])

    def test_the_data_directory_opens(self):
        for server, scratch in self.opened("data"):
            self.check(server, scratch)

    def test_an_empty_broker_restores_the_checkpoint(self):
        for server, scratch in self.opened("empty", "--restore-from-object-store"):
            self.check(server, scratch)

    def test_the_backup_restores(self):
        for server, scratch in self.opened("empty", f"--object-store=file://{self.new_bucket()}"):
            cli(server, "restore", f"{scratch}/backup")
            self.check(server, scratch)


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        unittest.main()
