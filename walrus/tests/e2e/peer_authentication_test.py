#!/usr/bin/env python3
"""Brokers with client security admit only peers that prove their membership."""

import json
import os
import signal
import unittest
from pathlib import Path

from lib.certificates import Authority
from lib.one_and_three import CLUSTER_SECRET, SMALL, TOLERATE_PAUSES
from lib.server_case import ClusterCase
from lib.waiting import until

SECURED = "--allow-everyone-if-no-acl-found=true"
IN_FORCE = "all peers must prove the cluster secret"
OLD, NEW = "the-old-cluster-secret", "the-new-cluster-secret"


class PeerCase(ClusterCase):
    node_flags = (TOLERATE_PAUSES, "--loops=2", "--file-check-interval-ms=100")

    def rejection(self, *flags):
        """Returns the error of a further broker that tries to join."""
        return self.refused(78, "--node-id=9", f"--join=127.0.0.1:{self.peer_ports[1]}", *flags)

    def secret(self, text, name="secret"):
        os.replace(self.write("next", text), Path(self.directory, name))
        return f"--cluster-secret-file={self.directory}/{name}"

    def restart(self, number, *flags):
        self.assertEqual(self.nodes[number].end(), 0)
        with self.node(number, *flags).text_client() as client:
            self.assertEqual(client.ask("REGISTER t"), "OK")
            self.put(client, "t", "record")

    def transition(self, number):
        return "".join(each["message"]
                       for each in json.loads(self.nodes[number].get("/v1/node"))["warnings"]
                       if each["id"] == "cluster_secret_not_in_force")


class Admission(PeerCase):
    def test_a_single_secured_broker_needs_no_secret_and_admits_nobody(self):
        self.node(1, SECURED)
        self.assertIn("admits only brokers that prove the cluster secret", self.rejection())
        self.assertIn("no cluster secret in common", self.rejection(CLUSTER_SECRET))
        self.assertIn("cluster_secret_file: must be set", self.rejection(SECURED))

    def test_a_member_does_not_start_with_security_and_without_a_secret(self):
        self.node(1), self.node(2)
        self.nodes[1].end()
        for mode in ((), ("--check-config",)):
            self.assertIn("cluster_secret_file: must be set", self.refused(78, SECURED, *mode))

    def test_the_admin_token_is_the_secret_if_there_is_no_other(self):
        token = f"--admin-token-file={self.write('token', OLD)}"
        self.node(1, token), self.node(2, token)
        self.assertIn("no cluster secret in common",
                      self.rejection(f"--admin-token-file={self.write('other', NEW)}"))
        self.node(3, token, self.secret(f"{NEW}\n{OLD}\n"))

    def test_a_file_from_any_editor_has_the_same_secret_and_a_weak_one_is_rejected(self):
        self.node(1, self.secret(OLD))
        self.node(2, self.secret(f"\ufeff {OLD} \r\n\r\n", "windows"))
        for text in ("", "short\n", f"# the secret of production\n{OLD}\n"):
            self.assertIn("openssl rand", self.rejection(self.secret(text, "bad")))

    def test_a_clients_certificate_makes_no_broker(self):
        authority = Authority(Path(self.directory, "ca"))
        certificate, key = authority.issue("server")
        clients = ("--client-tls=allowed", f"--client-tls-cert={certificate}",
                   f"--client-tls-key={key}", f"--client-tls-ca={authority.file}")
        self.node(1, *clients, *authority.peer_flags("one"), CLUSTER_SECRET)
        self.node(2, *clients, *authority.peer_flags("two"), CLUSTER_SECRET)
        self.assertIn("prove the cluster secret", self.rejection(*authority.peer_flags("client")))
        self.assertIn("'CN=ca' of clients", self.rejection(*clients, *authority.peer_flags("nine")))

    def test_peers_can_have_a_separate_client_certificate(self):
        authority = Authority(Path(self.directory, "ca"))
        server = authority.issue("server", usage="serverAuth")
        client = authority.issue("client", usage="clientAuth")
        flags = (f"--peer-tls-cert={server[0]}", f"--peer-tls-key={server[1]}",
                 f"--peer-tls-ca={authority.file}")
        self.assertRegex(self.refused(78, *flags), "lacks clientAuth.*peer_tls_client_cert")
        flags += (f"--peer-tls-client-cert={client[0]}", f"--peer-tls-client-key={client[1]}")
        self.node(1, *flags), self.node(2, *flags)
        self.restart(2, *flags)


class Changes(PeerCase):
    def test_a_rolling_restart_introduces_the_secret_for_good(self):
        self.three()
        self.restart(1, SECURED, CLUSTER_SECRET)
        self.assertIn("prove the cluster secret", self.rejection())
        self.restart(2, SECURED, CLUSTER_SECRET)
        until("the proof of broker 2", lambda: "broker 2 (" not in self.transition(1))
        self.assertIn("broker 3 (", self.transition(1))
        self.restart(3, SECURED, CLUSTER_SECRET)
        for broker in self.nodes.values():
            broker.wait_for_log(IN_FORCE)

        self.nodes[3].end()
        self.nodes[2].end()
        self.node_flags += (SECURED, CLUSTER_SECRET)
        self.node(2)
        self.assertEqual(self.transition(2), "")
        self.start("--node-id=3", f"--raft-port={self.peer_ports[3]}", *SMALL,
                   wait=False).wait_for_log("admits only brokers that prove")

    def test_a_reload_turns_security_on_only_together_with_a_secret(self):
        self.node_flags += (f"--config={self.write('walrus.toml', '')}",)
        self.three()
        settings = "allow_everyone_if_no_acl_found = true\n"
        self.write("walrus.toml", settings)
        self.nodes[1].send_signal(signal.SIGHUP)
        self.nodes[1].wait_for_log("reload failed", "cluster_secret_file: must be set")
        self.write("walrus.toml", f"{settings}cluster_secret_file = '{self.write('secret', OLD)}'")
        for broker in self.nodes.values():
            broker.send_signal(signal.SIGHUP)
        for broker in self.nodes.values():
            broker.wait_for_log(IN_FORCE)
        self.assertIn("prove the cluster secret", self.rejection())
        self.restart(3)

    def test_the_secret_is_rotated_without_a_restart(self):
        self.node(1, self.secret(OLD))
        self.secret(f"{OLD}\n{NEW}\n")
        self.nodes[1].wait_for_log("cluster_secret_file are now in effect")
        self.node(2, self.secret(NEW, "new"))
        self.secret(NEW)
        until("the reload", lambda: self.nodes[1].log().count("secret_file are now in effect") == 2)
        self.assertIn("no cluster secret in common", self.rejection(self.secret(OLD, "old")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
