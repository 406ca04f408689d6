#!/usr/bin/env python3
"""walrusd whose nodes talk TLS: a cluster of them serves, and nobody else is let in."""

import os
import re
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

from lib.certificates import Authority
from lib.one_and_three import SMALL
from lib.server_case import ClusterCase
from lib.waiting import PATIENCE_S
from lib.walrusd_process import ANY_PORTS, Walrusd, run_walrusd


@unittest.skipUnless(shutil.which("openssl"), "openssl is not installed")
class TlsTest(ClusterCase):
    def setUp(self) -> None:
        super().setUp()
        self.ours = Authority(Path(self.directory, "ours"))
        self.theirs = Authority(Path(self.directory, "theirs"))

    def secured(self, number: int, *more: str) -> Walrusd:
        return self.node(number, *self.ours.peer_flags(f"node{number}"), *more)

    def cannot_join(self, code: int, *flags: str) -> str:
        """What a node says that asks node 1 and is not let in; nobody may notice later."""
        result = run_walrusd(f"--data-dir={self.data_dir}", *ANY_PORTS, "--raft-port=0", *SMALL,
                             "--node-id=2", f"--join=127.0.0.1:{self.peer_ports[1]}", *flags)
        self.assertEqual(result.returncode, code, result.stderr)
        self.assertIn("cannot join", result.stderr)
        # Nothing is left that would be in the way once the certificates are right.
        self.assertFalse(os.path.exists(os.path.join(self.data_dir, "node_2", "cluster")))
        return result.stderr


class Serving(TlsTest):
    def test_three_nodes_serve_and_survive_kill_9_of_the_leader(self) -> None:
        for number in (1, 2, 3):
            self.secured(number)
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
        leader = self.state(1, "logs")["leader_node"]
        other = next(number for number in (1, 2, 3) if number != leader)
        with self.nodes[other].text_client() as client:
            for i in range(100):
                if i == 50:
                    self.nodes[leader].kill()
                self.put(client, "logs", f"record {i}")
        self.secured(leader)
        self.assertEqual(self.read_all(leader, "logs"), [f"record {i}" for i in range(100)])
        self.nodes[other].wait_for_log("member of cluster", "with TLS")
        for number in (3, 2, 1):
            self.assertEqual(self.nodes[number].end(), 0)

    def test_new_certificates_are_taken_over_without_a_restart(self) -> None:
        flags = self.ours.peer_flags("first")
        files = [flag.partition("=")[2] for flag in flags]
        one = self.node(1, *flags)
        self.secured(2)
        self.assertEqual(self.shown_by(1), "first")
        newer = [flag.partition("=")[2] for flag in self.ours.peer_flags("second")]
        shutil.copy(newer[0], files[0])
        one.send_signal(signal.SIGHUP)
        one.wait_for_log("keeping the previous peer certificates", files[1])
        self.assertEqual(self.shown_by(1), "first")
        shutil.copy(newer[1], files[1])
        one.send_signal(signal.SIGHUP)
        one.wait_for_log("reloaded the peer certificates")
        self.assertEqual(self.shown_by(1), "second")
        self.assertIn("walrus_peer_certificate_expiry_timestamp_seconds", one.get("/metrics"))
        self.secured(3)
        with self.nodes[3].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")

    def shown_by(self, number: int) -> str:
        """The name in the certificate that a peer gets to see."""
        address = f"127.0.0.1:{self.peer_ports[number]}"
        said = subprocess.run(["openssl", "s_client", "-connect", address], input="",
                              capture_output=True, text=True, timeout=PATIENCE_S)
        return re.search(r"subject=CN ?= ?(\S+)", said.stdout)[1]


class Refusing(TlsTest):
    def test_a_node_of_another_authority_does_not_join(self) -> None:
        one = self.secured(1)
        text = self.cannot_join(78, *self.theirs.peer_flags("intruder"))
        self.assertIn("TLS: certificate '/CN=node1' was rejected", text)
        one.wait_for_log("rejected 127.0.0.1:", "unknown CA")
        # It trusts the cluster, but the cluster does not trust it.
        flags = self.theirs.peer_flags("intruder")
        ours = self.ours.peer_flags("unused")[2]
        text = self.cannot_join(78, *flags[:2], self.bundle(ours))
        self.assertIn("rejected this broker's certificate: unknown CA", text)
        one.wait_for_log("rejected 127.0.0.1:", "'/CN=intruder' was rejected")
        self.secured(2)

    def bundle(self, flag: str) -> str:
        """The flag of both authorities."""
        path = os.path.join(self.directory, "both.pem")
        with open(path, "wb") as both:
            for authority in (self.ours, self.theirs):
                with open(os.path.join(authority.directory, "ca.pem"), "rb") as one:
                    both.write(one.read())
        return flag.split("=")[0] + "=" + path

    def test_an_expired_certificate_is_refused(self) -> None:
        text = self.refused(78, "--bootstrap", *self.ours.peer_flags("old", days=0))
        self.assertIn("has expired; replace it", text)

    def test_a_node_without_tls_does_not_join(self) -> None:
        one = self.secured(1)
        self.assertIn("the peer uses TLS, but this broker does not", self.cannot_join(78))
        one.wait_for_log("rejected 127.0.0.1:", "does not use TLS")
        self.secured(2)

    def test_a_node_with_tls_does_not_join_one_without(self) -> None:
        one = self.node(1)
        text = self.cannot_join(75, *self.ours.peer_flags("node2"))
        self.assertIn("this broker uses TLS, and the peer may not", text)
        one.wait_for_log("rejected 127.0.0.1:", "the peer uses TLS, but this broker does not")
        self.node(2)

    def test_a_member_that_comes_back_without_tls_is_alone(self) -> None:
        """The others go on without it, and it comes back when it has its certificate."""
        for number in (1, 2, 3):
            self.secured(number)
        self.assertEqual(self.nodes[3].end(), 0)
        plain = self.start("--node-id=3", f"--raft-port={self.peer_ports[3]}", *SMALL, wait=False)
        plain.wait_for_log("the peer uses TLS, but this broker does not")
        plain.kill()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "without it")
        self.secured(3)
        self.assertEqual(self.read_all(3, "logs"), ["without it"])

    def test_files_that_cannot_be_used_are_78_with_the_reason(self) -> None:
        good = self.ours.peer_flags("node1")
        other = self.ours.peer_flags("node2")
        absent = "--peer-tls-key=/no/such.key"
        for flags, reason in (
                (good[:2], "peer_tls_ca: must be set"),
                (good[2:], "peer_tls_cert, peer_tls_key: must be set"),
                ((good[0], absent, good[2]), "/no/such.key cannot be read: No such file"),
                ((good[0], other[1], good[2]), "key values mismatch"),
                ((*good[:2], f"--peer-tls-ca={self.theirs.file}"), "would reject it")):
            text = self.refused(78, "--bootstrap", *flags)
            self.assertIn(reason, text)
        self.assertFalse(os.path.exists(os.path.join(self.data_dir, "node_1", "cluster")))
        self.assertEqual(run_walrusd("--check-config", *good[:2]).returncode, 78)
        self.assertEqual(run_walrusd("--check-config", *good).returncode, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
