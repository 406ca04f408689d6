"""An ACL or a password change either takes effect or is reported, on one broker and on three."""

import json
import os
import signal
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from lib.kafka_wire import Wire, batch, error_code
from lib.one_and_three import CLUSTER_SECRET, SMALL, on_one_and_three, run_tests
from lib.partition_requests import acl
from lib.server_case import ClusterCase
from lib.text_client import ask_text
from lib.waiting import until
from lib.walrusd_process import ANY_PORTS, Walrusd, run_walrusd

TOPIC, WRITE, DENY = 2, 4, 2
TOPIC_AUTHORIZATION_FAILED, INVALID_REQUEST = 29, 42
ALLOW_ALL = "allow * all everything\n"
RELOADED = "reopened the server log"


def warning_ids(server: Walrusd) -> list[str]:
    return [each["id"] for each in json.loads(server.get("/v1/node"))["warnings"]]


def deny_writes(server: Walrusd, topic: str, host: str = "*") -> int:
    """Creates a stored ACL that denies writing, and returns the error code."""
    with Wire(server.kafka) as client:
        return error_code(
            client.ask("CreateAcls", 0, Creations=[acl(TOPIC, topic, WRITE, DENY, host=host)]))


@on_one_and_three
class Enforcement:
    """The brokers have no TLS, authentication or token.  Each test starts without an ACL file."""

    @classmethod
    def setUpClass(cls) -> None:
        directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.settings, cls.acls = directory / "walrus.toml", directory / "acls.txt"
        cls.settings.write_text("")
        cls.flags = (f"--config={cls.settings}",)
        super().setUpClass()

    def setUp(self) -> None:
        self.use_acls(None)
        self.name = self.topic()

    def use_acls(self, content: str | None, expected: str = RELOADED) -> None:
        self.acls.write_text(content or "", encoding="utf-8")
        self.settings.write_text("" if content is None else f'client_rules = "{self.acls}"\n')
        self.reload(expected)

    def is_denied(self) -> bool:
        """Returns whether all listeners of all brokers deny a write.  Fails if they disagree."""
        denied = set()
        for server in self.servers:
            denied.add("not allowed" in ask_text(server.client, f"PUT {self.name} x"))
            with Wire(server.kafka) as client:
                denied.add(client.produce(self.name, batch(b"x"))[0] == TOPIC_AUTHORIZATION_FAILED)
        self.assertEqual(len(denied), 1)
        return denied.pop()

    def delete_denial(self, host: str) -> None:
        denial = acl(TOPIC, self.name, WRITE, DENY, host=host, is_filter=True)
        with Wire(self.servers[0].kafka) as client:
            client.ask("DeleteAcls", 0, Filters=[denial])
        for server in self.servers:
            until("the deletion", lambda: ask_text(server.client, f"PUT {self.name} x") == "OK")

    def until_all_deny(self) -> None:
        for server in self.servers:
            self.until("the denial", lambda: "not allowed" in ask_text(
                server.client, f"PUT {self.name} x"))

    def test_a_reload_adds_changes_and_removes_the_acl_file(self) -> None:
        with self.servers[0].text_client() as connected:
            self.assertEqual(connected.ask(f"PUT {self.name} x"), "OK")
            self.use_acls("allow * describe everything\n")
            self.assertIn("not allowed", connected.ask(f"PUT {self.name} x"))
        self.assertTrue(self.is_denied())
        self.use_acls(ALLOW_ALL)
        self.assertFalse(self.is_denied())
        self.use_acls("")
        self.assertTrue(self.is_denied())
        self.use_acls(None)
        self.assertFalse(self.is_denied())

    def test_a_pasted_denial_takes_effect(self) -> None:
        self.use_acls(f"{ALLOW_ALL}deny bob, \u201cANONYMOUS\u201d write topic:other,{self.name}"
                      "\u00a0from 127.0.0.0/8\r\n")
        self.assertTrue(self.is_denied())

    def test_a_reload_rejects_a_denial_that_can_never_match(self) -> None:
        self.use_acls("allow * describe everything\n")
        self.use_acls(f"{ALLOW_ALL}deny * write topic:*roll\n", "acls.txt:2: '*roll' can match no")
        self.assertTrue(self.is_denied())

    def test_the_host_of_a_stored_acl_matches_or_is_rejected(self) -> None:
        self.use_acls(ALLOW_ALL)
        self.assertEqual(deny_writes(self.servers[0], self.name, "db.example.org"), INVALID_REQUEST)
        self.assertEqual(deny_writes(self.servers[0], "*roll"), INVALID_REQUEST)
        self.assertEqual(deny_writes(self.servers[0], self.name, "127.0.0.0/8"), 0)
        self.addCleanup(self.delete_denial, "127.0.0.0/8")
        self.until_all_deny()
        self.assertTrue(self.is_denied())

    def test_authorization_stays_on_while_the_cluster_stores_acls(self) -> None:
        self.use_acls(ALLOW_ALL)
        self.assertEqual(deny_writes(self.servers[0], self.name), 0)
        self.addCleanup(self.delete_denial, "*")
        self.until_all_deny()
        self.settings.write_text("")
        self.reload("cannot turn authorization off")
        self.assertTrue(self.is_denied())


class BrokerWithoutAuthorization(ClusterCase):
    def test_it_serves_no_client_while_the_cluster_stores_acls(self) -> None:
        first = self.node(1, CLUSTER_SECRET, "--super-users=User:ANONYMOUS")
        second = self.node(2, CLUSTER_SECRET, f"--config={self.write('walrus.toml', '')}")
        with second.text_client() as connected:
            self.assertEqual(connected.ask("REGISTER t"), "OK")
            self.assertEqual(deny_writes(first, "t"), 0)
            second.wait_for_log("closing all client connections", "authorization is off")
            self.assertIsNone(connected.receive())
        for path, status in (("/v1/topics", 401), ("/v1/access", 401), ("/readyz", 503)):
            with self.assertRaises(urllib.error.HTTPError) as refusal:
                urllib.request.urlopen(f"http://{second.admin}{path}")
            self.assertEqual(refusal.exception.code, status)
        self.assertEqual(warning_ids(second), ["stored_acls_not_enforced"])

        self.assertEqual(second.end(), 0)
        second.start(wait=False)
        until("the restart", lambda: "serves no client" in second.log().rpartition("starting")[2])
        with self.assertRaises(ConnectionError):
            Wire(second.kafka)
        self.write("walrus.toml", 'super_users = "User:ANONYMOUS"')
        second.send_signal(signal.SIGHUP)
        second.wait_until_ready()


class Startup(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check_config(self, *flags: str):
        return run_walrusd("--check-config", f"--data-dir={self.directory}", *ANY_PORTS, *flags)

    def start(self, *flags: str) -> Walrusd:
        server = Walrusd(os.environ["WALRUSD"], *SMALL, *flags)
        self.addCleanup(server.close)
        return server

    def test_a_denial_that_can_never_match_fails_the_check_and_the_start(self) -> None:
        acls = self.directory / "acls.txt"
        acls.write_text(f"{ALLOW_ALL}deny * write topic:*roll\n")
        flags = (f"--client-rules={acls}", f"--data-dir={self.directory}", *ANY_PORTS)
        for done in (run_walrusd("--check-config", *flags), run_walrusd(*flags)):
            self.assertEqual(done.returncode, 78)
            self.assertIn("acls.txt:2: ", done.stderr)

    def test_a_reachable_peer_listener_without_tls_causes_a_warning(self) -> None:
        flags = ("--raft-host=0.0.0.0", "--raft-advertise-host=127.0.0.1", "--raft-port=0",
                 "--first-start-wait-ms=0")
        checked = self.check_config(*flags)
        self.assertEqual(checked.returncode, 0, checked.stderr)
        self.assertIn("warning: the peer listener on 0.0.0.0", checked.stderr)
        self.assertEqual(self.check_config().stderr, "")
        server = self.start(*flags)
        server.wait_for_log("level=warn", "the peer listener on 0.0.0.0")
        self.assertEqual(warning_ids(server), ["peer_listener_without_tls"])


if __name__ == "__main__":
    run_tests()
