#!/usr/bin/env python3
"""A cluster of three brokers: serving, crash recovery, rejected starts and admin operations."""

import contextlib
import http.client
import json
import os
import shutil
import socket
import subprocess
import unittest
import urllib.error
import urllib.request

from lib.catching_up import await_current_metadata
from lib.one_and_three import SMALL, TOLERATE_PAUSES
from lib.ports import free_port
from lib.server_case import ClusterCase
from lib.text_client import TextClient
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import ANY_PORTS, run_walrusd


class Serving(ClusterCase):
    node_flags = (TOLERATE_PAUSES,)

    def voters(self, client: TextClient) -> list:
        return json.loads(client.ask("METRICS"))["membership_config"]["membership"]["configs"]

    def knows_log_of_all(self, client: TextClient) -> bool:
        """As upstream's scripts ask before they begin."""
        metrics = json.loads(client.ask("METRICS"))
        replication = metrics["replication"] or {}
        return set(replication) == {"1", "2", "3"} and all(
            at["index"] >= metrics["last_log_index"] for at in replication.values())

    def test_every_node_serves_every_topic(self) -> None:
        self.three()
        with self.nodes[1].text_client() as one, self.nodes[2].text_client() as two, \
                self.nodes[3].text_client() as three:
            self.assertEqual(two.ask("REGISTER logs"), "OK")
            for i, client in enumerate((one, two, three)):
                self.put(client, "logs", f"record {i}")
            self.assertEqual(three.ask("GET logs"), "OK record 0")
            self.assertEqual(one.ask("GET logs"), "OK record 1")
            self.assertEqual(two.ask("GET logs"), "OK record 2")
            for client in (one, two, three):
                self.assertEqual(client.ask("GET logs"), "EMPTY")
            states = [self.state(number, "logs") for number in (1, 2, 3)]
            self.assertEqual(states[0]["leader_node"], states[1]["leader_node"])
            self.assertEqual(states[0]["leader_node"], states[2]["leader_node"])
            # Who joined learns first, and votes once it has caught up.
            until("three voters", lambda: self.voters(three) == [[1, 2, 3]])
            until("a leader that knows all of them to have the log",
                  lambda: any(map(self.knows_log_of_all, (one, two, three))))
        await_current_metadata(self.nodes.values())
        self.check_admin()
        for number in (3, 2, 1):
            self.assertEqual(self.nodes[number].end(), 0)

    def check_admin(self) -> None:
        for server in self.nodes.values():
            self.assertEqual(server.get("/readyz"), "ok\n")
            cluster = json.loads(server.get("/v1/cluster"))
            self.assertEqual(cluster["live_nodes"], 3)
            self.assertEqual(cluster["metadata"]["voters"], [1, 2, 3])
            self.assertIn("walrus_under_replicated_segments 0", server.get("/metrics"))
            nodes = json.loads(server.get("/v1/nodes"))["nodes"]
            self.assertEqual([node["state"] for node in nodes], ["live"] * 3)
            segment = json.loads(server.get("/v1/segments"))["segments"][0]
            self.assertEqual((segment["topic"], segment["state"]), ("logs", "open"))
            self.assertEqual(sorted(segment["replicas"]), [1, 2, 3])
        controllers = [json.loads(s.get("/v1/cluster"))["is_controller"]
                       for s in self.nodes.values()]
        self.assertEqual(controllers.count(True), 1)

    def test_a_cluster_of_one_serves_and_comes_back_without_flags(self) -> None:
        one = self.node(1)
        with one.text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "kept")
        self.assertEqual(one.end(), 0)
        again = self.start(f"--raft-port={self.peer_ports[1]}", *SMALL)
        with again.text_client() as client:
            self.assertEqual(self.get_all(client, "logs"), ["kept"])
        self.assertEqual(again.end(), 0)


class Crashing(ClusterCase):
    def test_what_was_acknowledged_survives_kill_9_of_the_leader(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
        leader = self.state(1, "logs")["leader_node"]
        others = [number for number in (1, 2, 3) if number != leader]
        acked = []
        with self.nodes[others[0]].text_client() as client:
            for i in range(300):
                if i == 150:
                    self.nodes[leader].kill()
                self.put(client, "logs", f"record {i}")
                acked.append(f"record {i}")
        self.assertNotEqual(self.state(others[0], "logs")["leader_node"], leader)
        self.node(leader)  # Comes back and serves all of it, too.
        until("three live nodes", lambda: json.loads(
            self.nodes[others[1]].get("/v1/cluster"))["live_nodes"] == 3)
        with self.nodes[leader].text_client() as client:
            got = self.get_all(client, "logs")
        self.assertEqual(set(acked) - set(got), set())
        self.assertEqual([record for record in got if got.count(record) > 1], [])
        self.assertEqual(got, sorted(got, key=lambda record: int(record.split()[1])))

    @unittest.skipUnless(shutil.which("kcat"), "kcat is not installed")
    def test_kcat_goes_on_when_its_leader_is_killed(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER clicks"), "OK")
        leader = self.state(1, "clicks")["leader_node"]
        other = next(number for number in (1, 2, 3) if number != leader)
        brokers = ",".join(f"127.0.0.1:{s.port('kafka')}" for s in self.nodes.values())
        kcat = subprocess.Popen(
            ["kcat", "-P", "-b", brokers, "-t", "clicks", "-X", "acks=all",
             "-X", "enable.idempotence=true", "-X", "linger.ms=1"],
            stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        for i in range(2000):
            kcat.stdin.write(f"click {i}\n")
            kcat.stdin.flush()
            if i == 1000:
                self.nodes[leader].kill()
        _, errors = kcat.communicate(timeout=PATIENCE_S)
        self.assertEqual(kcat.returncode, 0, errors)
        consumed = subprocess.run(
            ["kcat", "-C", "-e", "-q", "-b", f"127.0.0.1:{self.nodes[other].port('kafka')}",
             "-t", "clicks", "-o", "beginning"],
            capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(consumed.stdout.split("\n")[:-1], [f"click {i}" for i in range(2000)])

    def test_the_whole_cluster_comes_back_after_kill_9_of_all(self) -> None:
        self.three()
        with self.nodes[2].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            for i in range(50):
                self.put(client, "logs", f"record {i}")
        for server in self.nodes.values():
            server.kill()
        self.restart_all()
        with self.nodes[3].text_client() as client:
            self.assertEqual(self.get_all(client, "logs"), [f"record {i}" for i in range(50)])

    def restart_all(self) -> None:
        """At once: one alone does not become ready, so its ready line is not waited for first."""
        for number in (1, 2, 3):
            self.nodes[number] = self.start(
                f"--node-id={number}", f"--raft-port={self.peer_ports[number]}", *SMALL, wait=False)
        for server in self.nodes.values():
            server.wait_until_ready()


class Refusing(ClusterCase):
    def test_a_node_id_that_is_taken_is_78(self) -> None:
        self.three()
        other = os.path.join(self.directory, "other")
        result = run_walrusd(f"--data-dir={other}", *ANY_PORTS, "--raft-port=0", *SMALL,
                             "--node-id=2", f"--join=127.0.0.1:{self.peer_ports[1]}")
        self.assertEqual(result.returncode, 78, result.stderr)
        self.assertIn("cannot join", result.stderr)

    def test_nobody_to_join_is_75(self) -> None:
        self.assertIn("cannot join", self.refused(
            75, "--node-id=2", f"--join=127.0.0.1:{free_port()}"))

    def test_who_has_a_cluster_joins_no_other(self) -> None:
        alone = self.start()
        self.assertEqual(alone.end(), 0)
        again = self.start("--join=127.0.0.1:1", "--raft-port=0")
        again.wait_for_log("ignoring join=127.0.0.1:1")
        self.assertEqual(json.loads(again.get("/v1/cluster"))["nodes"], 1)
        self.assertEqual(again.end(), 0)

    def test_a_peer_port_in_use_is_75(self) -> None:
        with socket.socket() as listener:
            listener.bind(("127.0.0.1", 0))
            listener.listen()
            port = listener.getsockname()[1]
            result = run_walrusd(f"--data-dir={self.data_dir}", *ANY_PORTS,
                                 f"--raft-port={port}", *SMALL, "--bootstrap")
        self.assertEqual(result.returncode, 75, result.stderr)

    def test_a_copied_data_directory_is_78(self) -> None:
        self.three()
        self.nodes[3].end()
        copy = os.path.join(self.directory, "copy")
        # The running brokers can rename or delete their files during a copy.
        shutil.copytree(os.path.join(self.data_dir, "node_3"), os.path.join(copy, "node_3"))
        self.node(3)
        port = free_port()
        result = run_walrusd(f"--data-dir={copy}", *ANY_PORTS, f"--raft-port={port}", *SMALL,
                             "--node-id=3")
        self.assertEqual(result.returncode, 78, result.stderr)
        self.assertIn("another running process", result.stderr)
        self.assertEqual(self.nodes[3].get("/readyz"), "ok\n")


class Operating(ClusterCase):
    """The verbs of operators, over HTTP, from any node."""

    node_flags = (TOLERATE_PAUSES,)

    def other(self, number: int) -> int:
        return next(n for n in self.nodes if n != number)

    def test_a_node_is_drained_removed_and_replaced_under_a_writer(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "before")
        leader = self.state(1, "logs")["leader_node"]
        other = self.other(leader)
        self.assertIn("is drained", self.until_done(other, f"/v1/nodes/{leader}/drain"))
        self.assertNotEqual(self.state(other, "logs")["leader_node"], leader)
        with self.nodes[leader].text_client() as client:
            self.put(client, "logs", "while it is drained")
        self.node(4)
        until("four voters", lambda: json.loads(
            self.nodes[other].get("/v1/cluster"))["metadata"]["voters"] == [1, 2, 3, 4])
        self.assertIn("was removed", self.until_done(other, f"/v1/nodes/{leader}/remove"))
        # Its process ends by itself: it could only do harm.
        self.assertNotEqual(self.nodes.pop(leader).wait(), 0)
        with self.nodes[4].text_client() as client:
            self.put(client, "logs", "after")
            self.assertEqual(self.get_all(client, "logs"),
                             ["before", "while it is drained", "after"])
        for segment in json.loads(self.nodes[4].get("/v1/segments"))["segments"]:
            self.assertNotIn(leader, segment["replicas"])

    def test_a_web_page_cannot_change_anything(self) -> None:
        one = self.node(1)
        request = urllib.request.Request(
            f"http://127.0.0.1:{one.port('admin')}/v1/repair", data=b"", method="POST",
            headers={"Origin": "http://somewhere.test"})
        with self.assertRaises(urllib.error.HTTPError) as error:
            urllib.request.urlopen(request, timeout=PATIENCE_S)
        self.assertEqual(error.exception.code, 403)
        error.exception.close()

    def test_leaders_move_where_they_are_wanted(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
            self.put(client, "logs", "one")
        for to in (3, 1, 2):
            self.assertEqual(self.post(1, f"/v1/topics/logs/transfer?to={to}"),
                             (200, f"broker {to} leads partition logs"))
            self.assertEqual(self.post(2, f"/v1/controller/transfer?to={to}"),
                             (200, f"broker {to} is the controller"))
        status, text = self.post(3, "/v1/repair")
        self.assertEqual(status, 200)
        self.assertIn("segments are under-replicated", text)

    def test_what_cannot_be_is_refused_with_the_reason(self) -> None:
        self.three()
        with self.nodes[1].text_client() as client:
            self.assertEqual(client.ask("REGISTER logs"), "OK")
        known = "the cluster's brokers are 1, 2, 3"
        for path, status, reason in (
                ("/v1/nodes/9/drain", 404, known),
                ("/v1/nodes/9/remove", 404, known),
                ("/v1/nodes/none/drain", 400, "is not a broker ID"),
                ("/v1/nodes/1/explode", 400, "unknown broker operation"),
                ("/v1/topics/logs/transfer", 400, "?to=2"),
                ("/v1/topics/logs/transfer?to=9", 404, known),
                ("/v1/topics/gone/transfer?to=1", 404, "no topic gone"),
                ("/v1/controller/transfer?to=9", 404, known),
                ("/v1/topics/logs/unclean-seal", 400, "reason"),
                ("/v1/topics/logs/unclean-seal?reason=why", 400, "needs no unclean seal")):
            for number in (1, 2, 3):
                answer = self.post(number, path)
                self.assertEqual(answer[0], status, (path, answer))
                self.assertIn(reason, answer[1])
        self.assertEqual(self.post(1, "/v1/nodes/2/drain")[0], 200)
        for verb in ("drain", "remove"):
            status, reason = self.post(2, f"/v1/nodes/3/{verb}")
            self.assertEqual(status, 400)
            self.assertIn("partition logs needs 2", reason)
        self.assertEqual(self.post(3, "/v1/nodes/2/undrain"), (200, "broker 2 is live"))

    def test_the_only_node_cannot_be_drained(self) -> None:
        self.nodes[1] = self.start()
        status, text = self.post(1, "/v1/nodes/1/drain")
        self.assertEqual(status, 400)
        self.assertIn("broker 1 is the last live broker", text)

    def test_a_post_without_a_length_is_told_what_it_lacks(self) -> None:
        self.nodes[1] = self.start()
        admin = http.client.HTTPConnection("127.0.0.1", self.nodes[1].port("admin"),
                                           timeout=PATIENCE_S)
        with contextlib.closing(admin):
            admin.putrequest("POST", "/v1/nodes/1/drain")  # As `curl -X POST` does.
            admin.endheaders()
            answer = admin.getresponse()
            self.assertEqual(answer.status, 400)
            self.assertIn("Content-Length", json.loads(answer.read())["error"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
