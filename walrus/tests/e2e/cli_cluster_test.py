#!/usr/bin/env python3
"""`walrus-cli cluster` against three real walrusd: what an operator sees, moves and gives up."""

import json
import os
import signal
import subprocess
import unittest

from lib.catching_up import await_current_metadata
from lib.kafka_wire import Wire
from lib.one_and_three import SMALL, TOLERATE_PAUSES
from lib.partition_requests import alter_configs
from lib.server_case import ServerCase
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd

CLI = os.environ["WALRUS_CLI"]
# What does not get on is told in seconds.
EAGER = ("--monitor-check-ms=200",)


class ClusterCase(ServerCase):
    node_flags: tuple[str, ...] = (TOLERATE_PAUSES,)

    def setUp(self) -> None:
        super().setUp()
        self.nodes: dict[int, Walrusd] = {}
        self.start_node(1, "--bootstrap")
        for number in (2, 3):
            self.start_node(number)
        until("three voters", lambda: self.json(
            "cluster", "status")["metadata"]["voters"] == [1, 2, 3])
        await_current_metadata(self.nodes.values())

    def start_node(self, number: int, *flags: str) -> None:
        """Begins a cluster, or joins by the command that `cluster add` shows."""
        if not flags:
            command = self.json("cluster", "add", str(number))["command"].split()
            self.assertEqual(command[0], "walrusd")
            flags = tuple(command[1:])
        self.nodes[number] = self.start("--raft-port=0", *SMALL, *EAGER, *self.node_flags, *flags)

    def kill(self, number: int) -> None:
        self.nodes.pop(number).kill()

    def run_at(self, number: int, *arguments: str) -> subprocess.CompletedProcess:
        patience = () if "--timeout" in arguments else ("--timeout", "30s")
        return subprocess.run([CLI, *patience, *arguments],
                              capture_output=True, text=True, timeout=PATIENCE_S,
                              env=self.nodes[number].cli_environment())

    def cli(self, *arguments: str, at: int = 0, code: int = 0) -> str:
        """Standard output of a run that ends so; asks the first node that runs."""
        done = self.run_at(at or min(self.nodes), *arguments)
        self.assertEqual(done.returncode, code, f"{arguments}: {done.stdout}{done.stderr}")
        self.last_error = done.stderr
        return done.stdout

    def json(self, *arguments: str, at: int = 0):
        return json.loads(self.cli("-o", "json", *arguments, at=at))

    def leader(self, topic: str, at: int = 0) -> int:
        return next(row["leader"] for row in self.json("cluster", "partitions", at=at)
                    if row["topic"] == topic)

    def segments(self, topic: str) -> list[dict]:
        return [row for row in self.json("cluster", "segments") if row["topic"] == topic]


class Looking(ClusterCase):
    def test_every_node_shows_the_same_cluster(self) -> None:
        self.cli("topics", "create", "logs", "-r", "3")
        self.cli("put", "logs", "one")
        await_current_metadata(self.nodes.values())
        for number in self.nodes:
            status = self.json("cluster", "status", at=number)
            self.assertEqual((status["self"], status["live_nodes"], status["topics"]),
                             (number, 3, 1))
            self.assertEqual(status["under_replicated_segments"], 0)
            nodes = self.json("cluster", "nodes", at=number)
            self.assertEqual([(node["node_id"], node["state"]) for node in nodes],
                             [(1, "live"), (2, "live"), (3, "live")])
            self.assertEqual([node["node_id"] for node in nodes if node["is_controller"]],
                             [status["controller"]])
            (topic,) = self.json("cluster", "partitions", at=number)
            self.assertEqual((topic["topic"], topic["segments"], topic["ack_quorum"]),
                             ("logs", 1, 2))
            (segment,) = self.json("cluster", "segments", at=number)
            self.assertEqual((segment["state"], sorted(segment["replicas"])), ("open", [1, 2, 3]))
            self.assertEqual(segment["leader"], topic["leader"])
            self.assertEqual((segment["topic_id"], topic["topic_id"]), (1, 1))
        self.assertIn("brokers             3 live of 3", self.cli("cluster", "status"))
        heads = {"nodes": "NODE", "partitions": "TOPIC", "segments": "TOPIC"}
        for verb, head in heads.items():
            lines = self.cli("cluster", verb).splitlines()
            self.assertEqual(lines[0].split()[0], head)
            self.assertEqual(len(lines), 4 if verb == "nodes" else 2)
            rows = self.cli("-o", "jsonl", "cluster", verb).splitlines()
            # Asked twice, so what is measured differs: the same rows, with the same fields.
            name = "node_id" if verb == "nodes" else "topic_id"
            self.assertEqual([(row[name], list(row)) for row in map(json.loads, rows)],
                             [(row[name], list(row)) for row in self.json("cluster", verb)])

    def test_offsets_are_read_from_the_successor_of_a_frozen_leader(self) -> None:
        self.cli("topics", "create", "frozen", "-p", "6", "-r", "3")
        self.assertEqual(len(self.json("offsets", "frozen")), 6)
        frozen = self.nodes[3]
        frozen.send_signal(signal.SIGSTOP)
        self.addCleanup(frozen.send_signal, signal.SIGCONT)
        self.assertEqual(len(self.json("--timeout", "50s", "offsets", "frozen")), 6)

    def test_one_node_may_be_stopped_and_then_no_second_one(self) -> None:
        self.cli("topics", "create", "logs", "-r", "3")
        self.assertEqual(self.cli("cluster", "may-stop", "3"), "broker 3 may be stopped now\n")
        self.assertEqual(self.json("cluster", "may-stop", at=2)["node_id"], 2)
        self.nodes.pop(3).end()
        until("no second one", lambda: self.run_at(
            1, "cluster", "may-stop", "2").returncode == 1)
        said = self.cli("cluster", "may-stop", "2", code=1)
        self.assertIn("broker 2 must not be stopped now\n  ", said)
        self.assertIn("logs", said)
        self.cli("--timeout", "300ms", "cluster", "may-stop", "2", "--wait", code=4)
        waiting = subprocess.Popen([CLI, "--timeout", f"{PATIENCE_S}s", "cluster",
                                    "may-stop", "2", "--wait"], stdout=subprocess.PIPE, text=True,
                                   env=self.nodes[1].cli_environment())
        self.start_node(3, "--node-id=3")
        self.assertEqual(waiting.communicate(timeout=PATIENCE_S)[0],
                         "broker 2 may be stopped now\n")
        self.assertEqual(waiting.returncode, 0)
        self.cli("cluster", "may-stop", "9", code=3)

    def test_a_topic_with_more_copies_than_nodes_is_refused(self) -> None:
        for number in self.nodes:
            self.cli("topics", "create", "big", "-r", "4", at=number, code=2)
            self.assertIn("the cluster has 3 brokers", self.last_error)
        self.assertEqual(self.json("topics", "list"), [])
        # What cannot be spread now must be asked for with fewer, or later.
        self.start_node(4)
        self.cli("cluster", "add", "4", "--wait")
        self.cli("topics", "create", "big", "-r", "4")
        self.assertEqual(sorted(self.segments("big")[0]["replicas"]), [1, 2, 3, 4])

    def test_the_way_of_a_batch_is_shown_where_its_topic_is_led(self) -> None:
        self.cli("topics", "create", "slow", "-r", "3")
        leader = self.leader("slow")
        nothing = self.json("trace", "--for", "1ms", at=leader)
        self.assertEqual(nothing["batches"], [])
        self.cli("put", "slow", "one")
        self.assertEqual(self.cli("get", "slow").strip(), "one")
        (batch,) = self.json("trace", at=leader)["batches"]
        self.assertEqual((batch["topic"], batch["partition"], batch["offset"], batch["records"]),
                         ("slow", 0, 0, 1))
        self.assertGreaterEqual(len(batch["durable_us"]), 2)
        enough = sorted(batch["durable_us"].values())[1]
        self.assertLessEqual(batch["staged_us"], batch["durable_us"][str(leader)])
        self.assertLessEqual(enough, batch["committed_us"])
        self.assertLessEqual(batch["committed_us"], batch["answered_us"])
        lines = self.cli("trace", "--slowest", at=leader).splitlines()
        self.assertEqual(lines[0].split()[0], "TOPIC")
        self.assertTrue(lines[1].startswith("slow/0"), lines)
        self.assertIn(" of ", lines[1])
        other = next(node for node in self.nodes if node != leader)
        self.assertEqual(self.cli("trace", "--for", "1ms", at=other), "")
        self.assertIn("cluster partitions", self.last_error)


class Changing(ClusterCase):
    def test_leaders_move_and_a_node_is_drained_removed_and_replaced(self) -> None:
        self.cli("topics", "create", "logs", "-r", "3")
        self.cli("put", "logs", "one")
        for to in (2, 3, 1):
            self.assertEqual(self.cli("cluster", "transfer", "--topic", "logs", "--to", str(to)),
                             f"broker {to} leads partition logs\n")
            self.assertEqual(self.leader("logs"), to)
            self.cli("put", "logs", f"led by {to}")
            self.assertEqual(
                self.json("cluster", "transfer", "--controller", "--to", str(to)),
                {"message": f"broker {to} is the controller"})
            self.assertEqual(self.json("cluster", "status")["controller"], to)
        self.assertIn("broker 1 is drained", self.cli("cluster", "drain", "1"))
        self.assertNotEqual(self.leader("logs"), 1)
        self.assertEqual(self.cli("cluster", "undrain", "1"), "broker 1 is live\n")
        self.start_node(4)
        self.cli("cluster", "add", "4", "--wait")
        self.cli("cluster", "add", "4", code=1)
        self.assertIn("broker id 4 is already used", self.last_error)
        self.assertIn("broker 1 was removed",
                      self.json("--yes", "cluster", "remove", "1", at=2)["message"])
        self.assertNotEqual(self.nodes[1].wait(), 0)
        self.nodes.pop(1).end()
        self.assertNotIn(1, [node["node_id"] for node in self.json("cluster", "nodes")
                             if node["state"] != "removed"])
        # What was begun while only two could lead gets its third copy, too.
        until("three copies of all", lambda: all(
            sorted(segment["replicas"]) == [2, 3, 4] for segment in self.segments("logs")))
        self.assertEqual(self.cli("cluster", "repair"),
                         f"0 of {len(self.segments('logs'))} segments are under-replicated; "
                         "0 new replicas were requested\n")
        values = [self.cli("get", "logs").strip() for _ in range(4)]
        self.assertEqual(values, ["one", "led by 2", "led by 3", "led by 1"])
        self.cli("cluster", "add", "1", code=1)
        self.assertIn("cannot be reused", self.last_error)

    def alter_config(self, kind: int, resource: str, name: str, value: str) -> int:
        """Sets a config with IncrementalAlterConfigs, and returns the error code."""
        with Wire(self.nodes[1].kafka) as client:
            return alter_configs(client, resource, {name: value}, kind)

    def test_a_replication_throttle_holds_a_repair_until_it_is_raised(self) -> None:
        topic, broker, rate = 2, 4, "follower.replication.throttled.rate"
        self.cli("topics", "create", "logs", "-r", "3")
        self.cli("put", "logs", "one")
        # This list is too long to be stored, so it stands for all replicas.
        replicas = ",".join(f"{partition}:4" for partition in range(1000))
        name = "follower.replication.throttled.replicas"
        self.assertEqual(self.alter_config(topic, "logs", name, replicas), 0)
        self.assertNotEqual(self.alter_config(broker, "", rate, "fast"), 0)
        self.assertEqual(self.alter_config(broker, "", rate, "0"), 0)
        self.kill(3)
        until("broker 3 is down", lambda: self.json("cluster", "nodes")[2]["state"] == "down")
        self.start_node(4)
        until("a copy that waits",
              lambda: "walrus_repair_running_copies 1\n" in self.nodes[4].get("/metrics"))
        until("one replica left",
              lambda: self.json("cluster", "repair-status")["remaining_replicas"] == 1)
        self.assertGreater(self.json("cluster", "repair-status")["remaining_bytes"], 0)
        self.assertIn("walrus_repair_received_bytes_total 0\n", self.nodes[4].get("/metrics"))
        self.assertEqual(self.alter_config(broker, "4", rate, "1000000"), 0)
        until("the repair", lambda: "under-replicated    0 segments\nleft to copy        0 replicas"
              in self.cli("cluster", "repair-status"))
        self.assertNotIn("has no effect", self.nodes[1].log())

    def test_leaders_are_spread_again(self) -> None:
        self.cli("topics", "create", "even", "-p", "6", "-r", "3")
        for partition in range(6):
            self.cli("cluster", "transfer", "--topic", "even", "--partition", str(partition),
                     "--to", "2")
        moves = self.json("cluster", "balance")
        self.assertEqual(sorted(move["to"] for move in moves), [1, 1, 3, 3])
        leaders = [row["leader"] for row in self.json("cluster", "partitions")]
        self.assertEqual(sorted(leaders), [1, 1, 2, 2, 3, 3])
        self.assertEqual(self.cli("cluster", "balance"), "partition leaders are already balanced\n")

    def test_any_broker_shows_the_controllers_plan_for_the_load(self) -> None:
        for node in self.nodes.values():
            plan = json.loads(node.get("/v1/balance"))
            self.assertEqual((plan["enabled"], plan["plan"], plan["moved"]), (True, [], []))
        loads = self.json("cluster", "balance", "--plan")["loads"]
        self.assertEqual([(each["node_id"], each["load"], each["state"]) for each in loads],
                         [(node, load, "light") for node in (1, 2, 3)
                          for load in ("bytes_in", "bytes_out", "disk")])
        text = self.cli("cluster", "balance", "--plan")
        self.assertIn("too light to balance", text)
        self.assertIn("no moves are planned", text)


class GivingUp(ClusterCase):
    node_flags = ()  # A failover is reported as stuck only after the session timeout.

    def setUp(self) -> None:
        super().setUp()
        self.cli("topics", "create", "single", "-r", "1")
        self.cli("topics", "create", "safe", "-r", "3")
        for topic in ("single", "safe"):
            self.cli("put", topic, "one")
        self.holder = self.leader("single")
        self.other = next(number for number in self.nodes if number != self.holder)

    def is_down(self, number: int) -> bool:
        return any(node["node_id"] == number and node["state"] == "down"
                   for node in self.json("cluster", "nodes", at=self.other))

    def test_the_last_copy_leaves_only_by_an_explicit_word(self) -> None:
        self.kill(self.holder)
        until("it is down", lambda: self.is_down(self.holder))
        # The node cannot be removed, for nobody else has these records.
        self.cli("--yes", "cluster", "remove", str(self.holder), at=self.other, code=2)
        self.assertIn("of partition single is waiting for offline replicas", self.last_error)
        self.cli("put", "safe", "two", at=self.other)
        # Nor are they given up without a yes, without a reason, or where nothing is missing.
        words = ("cluster", "unclean-seal", "single", "--reason", "node burnt down")
        self.cli(*words, at=self.other, code=2)
        self.cli("--yes", *words[:3], at=self.other, code=2)
        self.cli("--yes", "cluster", "unclean-seal", "safe", "--reason", "why", at=self.other,
                 code=2)
        self.assertIn("needs no unclean seal", self.last_error)
        preview = self.json(*words[:3], "--dry-run", at=self.other)
        self.assertEqual(preview["brokers"], [self.holder])
        self.assertEqual(self.json(*words[:2], "single/0", "--dry-run", at=self.other), preview)
        self.cli(*words[:2], "@coordinator", "--dry-run", at=self.other, code=2)
        self.assertEqual([(each["brokers"], each["start_offset"], each["outcome"])
                          for each in preview["ranges"]], [([self.holder], 0, "lost_if_written")])
        self.assertEqual([s["state"] for s in self.segments("single")], ["sealing"])

        message = self.json("--yes", *words, at=self.other)["message"]
        self.assertIn("sealed with 0 records; offsets 0 to", message)
        # The loss is on record, and its offsets are never used again.
        lost = self.segments("single")[0]
        self.assertEqual((lost["state"], lost["records"]), ("sealed", 0))
        self.assertGreater(lost["lost_records"], 0)
        self.assertTrue(any("node burnt down" in server.log() for server in self.nodes.values()))
        until("a segment behind it", lambda: self.segments("single")[-1]["state"] == "open")
        self.assertEqual(self.segments("single")[-1]["base_offset"], lost["lost_records"])
        self.cli("put", "single", "anew", at=self.other)
        self.assertEqual(self.cli("get", "single", at=self.other), "anew\n")
        self.assertIn("was removed", self.cli("--yes", "cluster", "remove", str(self.holder),
                                              at=self.other))

    def test_a_node_that_comes_back_brings_what_was_waited_for(self) -> None:
        self.kill(self.holder)
        until("it is down", lambda: self.is_down(self.holder))
        self.start_node(self.holder, f"--node-id={self.holder}")
        self.cli("put", "single", "two")
        self.assertEqual([self.cli("get", "single") for _ in range(2)], ["one\n", "two\n"])
        self.assertEqual(self.segments("single")[0]["lost_records"], 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
