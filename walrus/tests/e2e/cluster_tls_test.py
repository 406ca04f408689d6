#!/usr/bin/env python3
"""walrusd whose nodes talk TLS: a cluster of them serves, and nobody else is let in.

cluster_tls_test.py WALRUSD [unittest arguments]
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import unittest

import walrusd_test
from cluster_test import FAST, ClusterTest
from walrusd_test import ANY_PORTS, Walrusd, run


class Authority:
    """One that signs certificates of nodes, in a directory of its own."""

    def __init__(self, directory: str, name: str):
        self.directory = os.path.join(directory, name)
        os.mkdir(self.directory)
        self.count = 0
        self.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                     "-nodes", "-subj", f"/CN={name}", "-days", "2", "-keyout", "ca.key",
                     "-out", "ca.pem")

    def openssl(self, *arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=self.directory, check=True,
                       capture_output=True)

    def issue(self, name: str, days: int = 2) -> tuple[str, str, str]:
        """The flags of a node with a certificate that ends in so many days."""
        self.count += 1
        key, request, certificate = (f"{self.count}.{kind}" for kind in ("key", "csr", "pem"))
        self.openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                     "-nodes", "-subj", f"/CN={name}", "-keyout", key, "-out", request)
        self.openssl("x509", "-req", "-in", request, "-CA", "ca.pem", "-CAkey", "ca.key",
                     "-CAcreateserial", "-days", str(days), "-out", certificate)
        return self.flags(certificate, key)

    def flags(self, certificate: str, key: str) -> tuple[str, str, str]:
        return (f"--peer-tls-cert={os.path.join(self.directory, certificate)}",
                f"--peer-tls-key={os.path.join(self.directory, key)}",
                f"--peer-tls-ca={os.path.join(self.directory, 'ca.pem')}")


@unittest.skipUnless(shutil.which("openssl"), "openssl is not installed")
class TlsTest(ClusterTest):
    def setUp(self) -> None:
        super().setUp()
        self.ours = Authority(self.directory, "ours")
        self.theirs = Authority(self.directory, "theirs")

    def secured(self, number: int, *more: str) -> Walrusd:
        return self.node(number, *self.ours.issue(f"node{number}"), *more)

    def cannot_join(self, code: int, *flags: str) -> str:
        """What a node says that asks node 1 and is not let in; nobody may notice later."""
        result = run(f"--data-dir={self.data_dir}", *ANY_PORTS, "--raft-port=0", *FAST,
                     "--node-id=2", f"--join=127.0.0.1:{self.peer_ports[1]}", *flags)
        self.assertEqual(result.returncode, code, result.stderr)
        self.assertIn("cannot join", result.stderr)
        # Nothing is left that would be in the way once the certificates are right.
        self.assertFalse(os.path.exists(os.path.join(self.data_dir, "node_2", "cluster")))
        return result.stderr

    def wait_for_line(self, server: Walrusd, *parts: str) -> None:
        self.wait_for(" ".join(parts), lambda: any(
            all(part in line for part in parts) for line in list(server.log)))


class Serving(TlsTest):
    def test_three_nodes_serve_and_survive_kill_9_of_the_leader(self) -> None:
        for number in (1, 2, 3):
            self.secured(number)
        with self.nodes[1].client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
        leader = self.state(1, "logs")["leader_node"]
        other = next(number for number in (1, 2, 3) if number != leader)
        with self.nodes[other].client() as client:
            for i in range(100):
                if i == 50:
                    self.nodes[leader].stop(signal.SIGKILL)
                self.put(client, "logs", f"record {i}")
        self.secured(leader)
        self.assertEqual(self.read_all(leader, "logs"), [f"record {i}" for i in range(100)])
        self.wait_for_line(self.nodes[other], "member of cluster", "with TLS")
        for number in (3, 2, 1):
            self.assertEqual(self.nodes[number].stop(), 0)


    def test_new_certificates_are_taken_over_without_a_restart(self) -> None:
        flags = self.ours.issue("first")
        files = [flag.partition("=")[2] for flag in flags]
        one = self.node(1, *flags)
        self.secured(2)
        self.assertEqual(self.shown_by(1), "first")
        newer = [flag.partition("=")[2] for flag in self.ours.issue("second")]
        shutil.copy(newer[0], files[0])
        one.send_signal(signal.SIGHUP)
        self.wait_for_line(one, "the certificates stay as they were", files[1])
        self.assertEqual(self.shown_by(1), "first")
        shutil.copy(newer[1], files[1])
        one.send_signal(signal.SIGHUP)
        self.wait_for_line(one, "the peers' certificates are read again")
        self.assertEqual(self.shown_by(1), "second")
        self.assertIn("walrus_peer_certificate_expiry_timestamp_seconds", one.get("/metrics"))
        self.secured(3)
        with self.nodes[3].client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")

    def shown_by(self, number: int) -> str:
        """The name in the certificate that a peer gets to see."""
        address = f"127.0.0.1:{self.peer_ports[number]}"
        said = subprocess.run(["openssl", "s_client", "-connect", address], input="",
                              capture_output=True, text=True, timeout=walrusd_test.PATIENCE_S)
        return re.search(r"subject=CN = (\S+)", said.stdout)[1]


class Refusing(TlsTest):
    def test_a_node_of_another_authority_does_not_join(self) -> None:
        one = self.secured(1)
        text = self.cannot_join(78, *self.theirs.issue("intruder"))
        self.assertIn("TLS: its certificate '/CN=node1' is refused", text)
        self.wait_for_line(one, "refuses 127.0.0.1:", "unknown CA")
        # It trusts the cluster, but the cluster does not trust it.
        flags = self.theirs.issue("intruder")
        ours = self.ours.issue("unused")[2]
        text = self.cannot_join(78, *flags[:2], self.bundle(ours))
        self.assertIn("it refuses this node's certificate: unknown CA", text)
        self.wait_for_line(one, "refuses 127.0.0.1:", "'/CN=intruder' is refused")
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
        one = self.secured(1)
        text = self.cannot_join(78, *self.ours.issue("old", days=-1))
        self.assertIn("has expired: peers will refuse this node", text)
        self.assertIn("it refuses this node's certificate: certificate expired", text)
        self.wait_for_line(one, "refuses 127.0.0.1:", "'/CN=old' is refused", "has expired")
        self.secured(2)

    def test_a_node_without_tls_does_not_join(self) -> None:
        one = self.secured(1)
        self.assertIn("it speaks TLS, and this node does not", self.cannot_join(78))
        self.wait_for_line(one, "refuses 127.0.0.1:", "it does not speak TLS")
        self.secured(2)

    def test_a_node_with_tls_does_not_join_one_without(self) -> None:
        one = self.node(1)
        text = self.cannot_join(75, *self.ours.issue("node2"))
        self.assertIn("perhaps it does not use TLS, and this node does", text)
        self.wait_for_line(one, "refuses 127.0.0.1:", "it speaks TLS, and this node does not")
        self.node(2)

    def test_a_member_that_comes_back_without_tls_is_alone(self) -> None:
        """The others go on without it, and it comes back when it has its certificate."""
        for number in (1, 2, 3):
            self.secured(number)
        self.assertEqual(self.nodes[3].stop(), 0)
        plain = subprocess.Popen(
            [walrusd_test.WALRUSD, f"--data-dir={self.data_dir}", *ANY_PORTS, "--node-id=3",
             f"--raft-port={self.peer_ports[3]}", *FAST],
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
            env=walrusd_test.clean_environment())
        for line in plain.stderr:
            if "it speaks TLS, and this node does not" in line:
                break
        plain.kill()
        plain.communicate()
        with self.nodes[1].client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "without it")
        self.secured(3)
        self.assertEqual(self.read_all(3, "logs"), ["without it"])

    def test_files_that_cannot_be_used_are_78_with_the_reason(self) -> None:
        good = self.ours.issue("node1")
        other = self.ours.issue("node2")
        absent = "--peer-tls-key=/no/such.key"
        for flags, reason in (
                (good[:2], "peer_tls_ca: must be set"),
                (good[2:], "peer_tls_cert, peer_tls_key: must be set"),
                ((good[0], absent, good[2]), "key /no/such.key: No such file or directory"),
                ((good[0], other[1], good[2]), "key values mismatch"),
                ((*good[:2], self.theirs.flags("", "")[2]), "would refuse it")):
            text = self.refused(78, "--bootstrap", *flags)
            self.assertIn(reason, text)
        self.assertFalse(os.path.exists(os.path.join(self.data_dir, "node_1", "cluster")))
        self.assertEqual(run("--check-config", *good[:2]).returncode, 78)
        self.assertEqual(run("--check-config", *good).returncode, 0)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    walrusd_test.WALRUSD = sys.argv.pop(1)
    unittest.main(verbosity=2)
