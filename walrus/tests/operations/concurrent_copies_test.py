#!/usr/bin/env python3
"""walrus-cli backup, restore and migrate: run twice at once, and against old metadata."""

import contextlib
import os
import subprocess
import threading
import unittest
import urllib.error
import urllib.request

from lib.changing_source import commit, committed
from lib.kafka_wire import KAFKA, Wire
from lib.one_and_three import SMALL
from lib.partition_requests import LATEST, alter_configs, describe_configs, list_offset
from lib.relays import KafkaRelay, Relay
from lib.server_case import ServerCase
from lib.waiting import PATIENCE_S, until

TIMED_OUT = 7
ACL = ("allow", "revoked", "read", "topic:t")


class ConcurrentCopies(ServerCase):
    """The source has the records 0 to 7 in topic t.  The target advertises `self.relay`."""

    def setUp(self):
        super().setUp()
        flags = (*SMALL, "--acl-file=" + self.write("acls", "super ANONYMOUS\n"))
        self.relay = self.enterContext(KafkaRelay())
        self.source = self.start(*flags)
        self.target = self.start(*flags, f"--kafka-advertise-port={self.relay.port}",
                                 data_dir=f"{self.directory}/target")
        self.relay.target_port = self.target.port("kafka")
        self.old, self.new = (self.enterContext(Wire(each.kafka))
                              for each in (self.source, self.target))
        with self.source.text_client() as client:
            self.assertEqual(client.ask("REGISTER t"), "OK")
            for number in range(8):
                self.assertEqual(client.ask(f"PUT t {number}"), "OK")
            self.assertEqual([client.ask("GET t") for _ in range(2)], ["OK 0", "OK 1"])
        commit(self.old, "g", "t", 3)
        self.cli(self.source, "acls", "add", *ACL)
        self.backups = f"{self.directory}/backups"
        self.migrate = ("migrate", "--quiet-period=50ms", "--from", self.source.kafka)

    def begin(self, server, *arguments):
        process = self.enterContext(subprocess.Popen(
            [os.environ["WALRUS_CLI"], f"--timeout={PATIENCE_S}s", *arguments], text=True,
            env=server.cli_environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        return process

    def finish(self, process):
        output, _ = process.communicate(timeout=PATIENCE_S)
        self.assertEqual(process.returncode, 0, output)
        return output

    def cli(self, server, *arguments):
        return self.finish(self.begin(server, *arguments))

    @contextlib.contextmanager
    def paused(self, api, *arguments):
        """Runs a command, whose first request of `api` waits for the end of the block."""
        released = threading.Event()
        self.addCleanup(released.set)

        def wait():
            released.wait()

        self.relay.once[api] = wait
        process = self.begin(self.target, *arguments)
        until("the request", lambda: api not in self.relay.once)
        yield
        released.set()
        self.finish(process)

    def stale_bootstrap(self):
        relay = self.enterContext(KafkaRelay(self.source.port("kafka")))
        relay.frozen.add("Metadata")
        return relay.address

    def test_a_backup_has_a_topic_that_its_bootstrap_broker_does_not_know(self):
        command = ("--kafka", self.stale_bootstrap(), "backup", self.backups)
        self.assertIn(" 1 topics", self.cli(self.source, *command))
        self.old.create_topic("late")
        self.assertIn(" 2 topics", self.cli(self.source, *command))

    def test_a_cut_over_copies_a_topic_that_its_bootstrap_broker_does_not_know(self):
        command = (*self.migrate[:-1], self.stale_bootstrap())
        self.cli(self.target, *command, "--verify")
        self.old.create_topic("late")
        self.assertIn("migrated 2 topics", self.cli(self.target, *command, "--cut-over"))

    def test_an_overtaken_restore_keeps_later_commits_and_revocations(self):
        self.cli(self.source, "backup", self.backups)
        with self.paused("Produce", "restore", self.backups):
            self.cli(self.target, "restore", self.backups)
            commit(self.new, "g", "t", 6)
            self.cli(self.target, "acls", "remove", *ACL)
        self.assertEqual(list_offset(self.new, "t", LATEST), (0, 8))
        self.assertEqual(committed(self.new, "g", "t"), 6)
        self.assertNotIn("revoked", self.cli(self.target, "acls", "list"))

    def test_an_overtaken_restore_keeps_a_later_retention(self):
        self.cli(self.source, "backup", self.backups)
        with self.paused("OffsetCommit", "restore", self.backups):
            self.cli(self.target, "restore", self.backups)
            self.assertEqual(alter_configs(self.new, "t", {"retention.ms": "9000000000"}), 0)
        self.assertEqual(describe_configs(self.new, "t")["retention.ms"][0], "9000000000")

    def test_two_restores_advance_a_shared_cursor_once(self):
        self.cli(self.source, "backup", self.backups)
        with Relay(self.target.port("client")) as reads:
            with reads.held():
                first = self.begin(self.target, "--addr", reads.address, "restore", self.backups)
                until("a GET or the end", lambda: reads.has_held_bytes or first.poll() is not None)
                self.begin(self.target, "restore", self.backups).communicate(timeout=PATIENCE_S)
            self.finish(first)
        with self.target.text_client() as client:
            self.assertEqual(client.ask("GET t"), "OK 2")

    def test_a_shared_cursor_is_only_moved_forward(self):
        def advance(topic, offset):
            url = f"http://{self.source.admin}/v1/topics/{topic}/advance-cursor?to={offset}"
            request = urllib.request.Request(url, b"", self.source.admin_headers())
            urllib.request.urlopen(request, timeout=PATIENCE_S).close()

        for offset in (5, 5, 1):
            advance("t", offset)
        for topic, offset, status in (("t", "x", "400"), ("t", 2**62, "400"), ("u", 1, "404")):
            with self.assertRaisesRegex(urllib.error.HTTPError, status):
                advance(topic, offset)
        with self.source.text_client() as client:
            self.assertEqual(client.ask("GET t"), "OK 5")

    def test_a_migration_that_a_cut_over_has_overtaken_rewinds_no_group(self):
        with self.paused("ListGroups", *self.migrate, "--verify"):
            self.cli(self.target, *self.migrate, "--cut-over")
            commit(self.new, "g", "t", 6)
        self.assertEqual(committed(self.new, "g", "t"), 6)

    def test_a_migration_repeats_a_revocation_that_timed_out(self):
        response = dict(FilterResults=[dict(ErrorCode=TIMED_OUT, ErrorMessage=None)])
        self.relay.once["DeleteAcls"] = lambda: KAFKA.encode("DeleteAclsResponse", 1, response)
        self.begin(self.target, *self.migrate)
        until("the ACL", lambda: "revoked" in self.cli(self.target, "acls", "list"))
        self.cli(self.source, "acls", "remove", *ACL)
        until("the first attempt", lambda: not self.relay.once)
        until("the revocation", lambda: "revoked" not in self.cli(self.target, "acls", "list"),
              interval_s=0.5)


if __name__ == "__main__":
    unittest.main(verbosity=2)
