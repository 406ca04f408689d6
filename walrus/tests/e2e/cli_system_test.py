#!/usr/bin/env python3
"""walrus-cli against a real walrusd: every verb, its forms of output, its exit codes, the REPL."""

import json
import os
import pty
import select
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.one_and_three import SMALL
from lib.share_member import share_member
from lib.waiting import PATIENCE_S
from lib.walrusd_process import Walrusd

CLI = os.environ["WALRUS_CLI"]


class Case(unittest.TestCase):
    FLAGS: tuple[str, ...] = ()

    @classmethod
    def setUpClass(cls):
        cls.scratch = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.server = Walrusd(os.environ["WALRUSD"], *SMALL, *cls.FLAGS, data_dir=cls.scratch)
        cls.addClassCleanup(cls.server.close)
        cls.addClassCleanup(cls.server.end)

    def cli(self, *arguments: str, stdin: str = "", code: int = 0) -> str:
        """Standard output of a run that ends with this exit code."""
        done = subprocess.run(
            [CLI, *arguments],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            env=self.server.cli_environment(),
        )
        self.assertEqual(done.returncode, code, f"{arguments}: {done.stdout}{done.stderr}")
        self.last_error = done.stderr
        return done.stdout

    def json(self, *arguments: str, **more):
        return json.loads(self.cli("-o", "json", *arguments, **more))

    def json_lines(self, *arguments: str, **more) -> list:
        return [json.loads(line) for line in self.cli("-o", "jsonl", *arguments, **more).split("\n")
                if line]


class ClusterVerbs(Case):
    """Of a cluster of one: what can be done there, and why the rest cannot."""
    FLAGS = ("--bootstrap", "--raft-port=0")

    def test_the_only_node_leads_everything(self):
        self.cli("register", "moved")
        self.assertEqual(self.cli("cluster", "transfer", "--topic", "moved", "--to", "1"),
                         "broker 1 leads partition moved\n")
        self.assertEqual(self.json("cluster", "transfer", "--controller", "--to", "1"),
                         {"message": "broker 1 is the controller"})
        self.assertIn("segments are under-replicated", self.json("cluster", "repair")["message"])
        self.assertEqual(self.cli("cluster", "undrain", "1"), "broker 1 is live\n")

    def test_what_cannot_be_says_why(self):
        for verb in (("drain", "1"), ("--yes", "remove", "1")):
            flags = [word for word in verb if word == "--yes"]
            words = [word for word in verb if word != "--yes"]
            self.cli(*flags, "cluster", *words, code=2)
            self.assertIn("is the last live broker", self.last_error)
        self.cli("cluster", "drain", "9", code=3)
        self.assertIn("the cluster's brokers are 1", self.last_error)
        self.cli("cluster", "transfer", "--to", "1", code=2)
        self.assertIn("--topic TOPIC or --controller", self.last_error)
        self.cli("cluster", "remove", "1", code=2)  # Nobody there who could say yes.
        self.cli("--yes", "cluster", "unclean-seal", "no topic", "--reason", "a & b", code=3)
        self.assertIn("there is no topic no topic", self.last_error)

    def test_add_says_how_a_node_is_started(self):
        made = self.json("cluster", "add", "2")
        self.assertEqual(made["node_id"], 2)
        self.assertEqual(made["command"], f"walrusd --node-id 2 --join {made['join']}")
        self.cli("cluster", "add", "1", code=1)
        self.assertIn("broker id 1 is already used", self.last_error)
        self.cli("--timeout", "200ms", "cluster", "add", "2", "--wait", code=4)
        self.assertIn("timed out waiting for broker 2", self.last_error)
        self.assertEqual(self.json("cluster", "add", "1", "--wait")["state"], "live")


class TextVerbs(Case):
    def test_the_originals_verbs(self):
        self.assertEqual(self.cli("register", "text"), "")
        self.assertEqual(self.last_error, f"→ connected target: {self.server.client}\n")
        self.assertEqual(self.cli("put", "text", " two  spaces "), "")
        self.assertEqual(self.cli("put", "text", ""), "")
        self.assertEqual(self.cli("get", "text"), " two  spaces \n")
        self.assertEqual(self.json("get", "text")["value"], "")
        self.assertEqual(self.cli("get", "text"), "EMPTY\n")
        self.assertIs(self.json("get", "text")["empty"], True)
        self.assertEqual(self.json("state", "text")["leader_node"], 1)
        self.assertEqual(self.json_lines("metrics")[0]["current_leader"], 1)
        self.cli("get", "absent", code=3)
        self.assertIn("unknown topic absent", self.last_error)

    def test_a_record_from_kafka_is_longer_than_a_command(self):
        record = "x" * 300_000
        self.cli("topics", "create", "long")
        self.cli("produce", "long", stdin=record + "\n")
        self.assertEqual(self.cli("get", "long"), record + "\n")

    def test_lines_from_a_pipe(self):
        lines = "REGISTER piped\nPUT piped a\nGET piped\nGET piped\nNONSENSE\n"
        out = self.cli(stdin=lines, code=1)
        self.assertEqual(out, "OK\nOK\nOK a\nEMPTY\nERR unknown command\n")


class Topics(Case):
    def test_a_topics_life(self):
        self.assertEqual(self.cli("topics", "create", "a", "-p", "3"), "created a\n")
        self.assertEqual(
            self.json("topics", "create", "b", "c", "-c", "retention.ms=60000"),
            [{"topic": "b", "created": True}, {"topic": "c", "created": True}],
        )
        self.cli("topics", "create", "a", code=1)
        self.assertIs(self.json("topics", "create", "a", "--if-not-exists")[0]["created"], False)
        self.cli("topics", "create", "no/slash", code=2)
        self.cli("topics", "create", "d", "-c", "retention.ms=soon", code=2)
        self.assertEqual(self.cli("topics", "list", "--names"), "a\nb\nc\n")
        self.assertEqual(self.json_lines("topics", "list")[0],
                         {"topic": "a", "partitions": 3, "replicas": 1})
        described = self.json("topics", "describe", "a")[0]
        self.assertEqual([p["partition"] for p in described["partitions"]], [0, 1, 2])
        settings = {entry["name"]: entry for entry in self.json("topics", "config", "b")}
        self.assertEqual(settings["retention.ms"]["value"], "60000")
        self.assertIs(settings["retention.ms"]["default"], False)
        self.assertIn("retention.ms", self.cli("topics", "config", "b"))
        self.assertEqual(self.cli("topics", "alter", "b", "-c", "max.message.bytes=5000"),
                         "altered b\n")
        settings = {entry["name"]: entry for entry in self.json("topics", "config", "b")}
        self.assertEqual(settings["max.message.bytes"]["value"], "5000")
        self.assertEqual(settings["retention.ms"]["value"], "60000")
        altered = self.json("topics", "alter", "b", "--unset", "max.message.bytes")
        self.assertIs(altered[0]["altered"], True)
        settings = {entry["name"]: entry for entry in self.json("topics", "config", "b")}
        self.assertIs(settings["max.message.bytes"]["default"], True)
        self.cli("topics", "alter", "b", code=2)
        self.cli("topics", "alter", "b", "-c", "no.such=1", code=2)
        self.cli("topics", "alter", "b", "-c", "retention.ms=soon", code=2)
        self.cli("topics", "alter", "absent", "-c", "retention.ms=1", code=3)
        self.assertEqual(self.cli("topics", "add-partitions", "b", "-p", "3"),
                         "b has 3 partitions\n")
        self.assertEqual(len(self.json("topics", "describe", "b")[0]["partitions"]), 3)
        self.cli("topics", "add-partitions", "b", "-p", "3", code=2)
        self.cli("topics", "add-partitions", "absent", "-p", "3", code=3)
        self.cli("topics", "delete", "a", code=2)
        self.assertIn("--yes", self.last_error)
        self.assertEqual(self.cli("topics", "delete", "a", "b", "--yes"), "deleted a\ndeleted b\n")
        self.cli("topics", "delete", "a", "--yes", code=3)
        self.cli("topics", "delete", "a", "--yes", "--if-exists")
        for verb in ("describe", "config"):
            self.cli("topics", verb, "a", code=3)
        self.assertEqual(self.cli("topics", "list", "--names"), "c\n")


class Records(Case):
    def test_what_goes_in_comes_out(self):
        self.cli("topics", "create", "records")
        out = self.cli("produce", "records", "-k", ":", "-H", "h=1", stdin="k1:one\nk2:two\n")
        self.assertIn("partition 0: offsets 0 to 1", out)
        self.assertEqual(self.cli("consume", "records", "-e", "-f", "%k=%s[%h] "),
                         "k1=one[h=1] k2=two[h=1] ")
        self.assertEqual(self.cli("consume", "records", "--from", "-1", "-e"), "two\n")
        lines = self.cli("-o", "jsonl", "consume", "records", "-e")
        report = self.json("produce", "records", "-i", "jsonl", "--idempotent", stdin=lines)
        self.assertEqual((report["records"], report["failed"]), (2, 0))
        again = self.json("consume", "records", "--from", "2", "-e")
        first = [json.loads(line) for line in lines.splitlines()]
        for new, old in zip(again, first, strict=True):
            self.assertEqual({**new, "offset": 0}, {**old, "offset": 0})
        self.assertEqual(self.json("offsets", "records")[0]["end_offset"], 4)
        self.cli("consume", "records", "--from", "5", "-e", code=1)
        self.cli("consume", "absent", "-e", code=3)

    def test_the_partition_field_applies_only_with_keep_partition(self):
        lines = "".join(f'{{"key":"k","value":"v","partition":{n}}}\n' for n in (0, 1, 1, 2, 2, 2))
        ends = {}
        for topic, options in (("kept", ["--keep-partition"]), ("hashed", [])):
            self.cli("topics", "create", topic, "--partitions", "3")
            self.cli("produce", topic, "-i", "jsonl", "--linger-ms", "0", *options, stdin=lines)
            ends[topic] = [partition["end_offset"] for partition in self.json("offsets", topic)]
        self.assertEqual(ends["kept"], [1, 2, 3])
        self.assertEqual(sorted(ends["hashed"]), [0, 0, 6])

    def test_json_is_stored_byte_for_byte(self):
        self.cli("topics", "create", "documents")
        documents = ['{"id":98765432109876543210,"amount":100.10,"b":1, "a":2}',
                     "0.12345678901234567890", '{"x":1,"x":2}', "1e3"]
        lines = "".join(f'{{"value":{text},"key":{text},"headers":{{"h":{text}}}}}\n'
                        for text in documents)
        self.cli("produce", "documents", "-i", "jsonl", stdin=lines)
        self.assertEqual(self.cli("consume", "documents", "-e", "-f", "%s|%k|%h\\n").splitlines(),
                         [f"{text}|{text}|h={text}" for text in documents])
        again = self.cli("-o", "jsonl", "consume", "documents", "-e")
        self.cli("produce", "documents", "-i", "jsonl", stdin=again)
        self.assertEqual(self.cli("consume", "documents", "--from", "4", "-e").splitlines(),
                         documents)

    def test_lines_end_as_any_system_ends_them(self):
        self.cli("topics", "create", "lines")
        self.cli("produce", "lines", stdin="\ufeffone\r\ntwo\r\nthr\ree\nlast\r")
        self.assertIn("2 lines ended in \\r\\n", self.last_error)
        self.cli("produce", "lines", "--exact-lines", stdin="\ufeffexact\r\n")
        self.assertNotIn("ended", self.last_error)
        self.assertEqual([record["value"] for record in self.json("consume", "lines", "-e")],
                         ["one", "two", "thr\ree", "last\r", "\ufeffexact\r"])
        wide = Path(self.scratch, "wide.txt")
        wide.write_text("one\n", encoding="utf-16")
        self.cli("produce", "lines", str(wide), code=2)
        self.assertIn("is UTF-16", self.last_error)
        self.assertEqual(self.cli(stdin="\ufeffREGISTER windows\r\n"), "OK\n")

    def test_bytes_that_are_no_text_are_told_as_base64(self):
        self.cli("produce", "bytes", "-i", "jsonl", stdin='{"value_base64":"/wA="}\n')
        self.assertEqual(self.json(stdin="GET bytes\n"),
                         {"command": "GET bytes", "reply_base64": "T0sg/wA=", "ok": True})

    def test_every_compression_and_every_ack(self):
        self.cli("topics", "create", "codecs")
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            for acks in ("0", "1", "all"):
                self.cli("-q", "produce", "codecs", "-z", codec, "--acks", acks,
                         stdin="".join(f"{codec} {i}\n" for i in range(20)))
        self.assertEqual(len(self.cli("consume", "codecs", "-n", "300").splitlines()), 300)

    def test_a_time_is_found(self):
        self.cli("topics", "create", "times")
        times = (1_700_000_000_000, 1_700_000_060_000, 1_700_000_120_000)
        lines = "".join(json.dumps({"value": str(t), "timestamp_ms": t}) + "\n" for t in times)
        for line in lines.splitlines(keepends=True):  # A batch each.
            self.cli("produce", "times", "-i", "jsonl", stdin=line)
        self.assertEqual(self.cli("consume", "times", "--from", "2023-11-14T22:14:20Z", "-e"),
                         "1700000060000\n1700000120000\n")
        at = self.json("offsets", "times", "--at", "ts:1700000060001")[0]
        self.assertEqual((at["start_offset"], at["end_offset"], at["offset_at"]), (0, 3, 2))
        late = self.json("offsets", "times", "--at", "2030-01-01")[0]
        self.assertEqual(late["offset_at"], 3)


class ShareGroups(Case):
    def positions(self, group: str) -> list:
        return [(at["topic"], at["share_start_offset"], at["lag"])
                for at in self.json("groups", "describe", group)[0]["partitions"]]

    def test_groups_of_both_types_are_listed_reset_and_deleted(self):
        self.cli("topics", "create", "jobs", "mails", "-p", "2")
        self.cli("produce", "jobs", "-p", "0", stdin="a\nb\nc\n")
        reset = ("groups", "reset", "workers", "jobs", "--partition", "0", "--to")
        self.cli(*reset, "2", "--type", "share")
        self.assertEqual(self.cli(*reset, "1"),
                         "share group workers reset to offset 1 of topic jobs, partition 0\n")
        self.assertEqual(self.positions("workers"), [("jobs", 1, 2), ("jobs", None, None)])
        self.cli("groups", "reset", "audit", "jobs", "--to", "beginning")
        self.assertEqual([(g["group"], g["type"], g["lag"]) for g in self.json("groups", "list")],
                         [("audit", "consumer", 3), ("workers", "share", 2)])
        self.cli(*reset, "0", "--type", "consumer", code=1)
        self.cli("groups", "reset", "audit", "jobs", "--to", "end", "--type", "share", code=1)

        with share_member(self.server.kafka, "workers", "jobs"):
            self.assertRegex(self.cli("groups", "describe", "workers"),
                             r"(?s)^share group workers: Stable, members 1, lag 2\n.* jobs:0,1\n")
            for words in ((*reset, "0"), ("groups", "delete", "workers"),
                          ("groups", "delete-offsets", "workers", "jobs")):
                self.cli("--yes", *words, code=1)
        for group in ("audit", "workers"):
            self.cli("groups", "reset", group, "mails", "--to", "end")
            self.cli("groups", "delete-offsets", group, "jobs", code=2)
            self.cli("--yes", "groups", "delete-offsets", group, "jobs")
            self.cli("--yes", "groups", "delete-offsets", group, "jobs", code=3)
            left = self.json("groups", "describe", group)[0]["partitions"]
            self.assertEqual({at["topic"] for at in left}, {"mails"})
            self.cli("--yes", "groups", "delete", group)
            self.cli("groups", "describe", group, code=3)

    def test_configs_are_changed_before_the_group_exists(self):
        def changed() -> dict:
            return {each["name"]: each["value"] for each in self.json("groups", "config", "later")
                    if not each["default"]}

        self.cli("groups", "alter", "later", "-c", "share.auto.offset.reset=earliest",
                 "-c", "share.record.lock.duration.ms=45s")
        self.cli("groups", "alter", "later", "-c", "share.delivery.count.limit=0", code=2)
        self.cli("groups", "alter", "later", "--unset", "share.auto.offset.reset")
        self.assertEqual(changed(), {"share.record.lock.duration.ms": "45000"})
        self.cli("groups", "describe", "later", code=3)


class Groups(Case):
    def test_a_group_goes_on_where_it_stopped(self):
        self.cli("topics", "create", "orders", "-p", "2")
        self.cli("produce", "orders", "-p", "0", stdin="a\nb\nc\n")
        self.cli("produce", "orders", "-p", "1", stdin="d\n")
        got = self.cli("consume", "orders", "-g", "billing", "-n", "3").split()
        left = self.json("groups", "describe", "billing")[0]
        self.assertEqual((left["state"], left["lag"], left["members"]), ("Empty", 1, []))
        self.assertEqual(self.json_lines("groups", "list")[0]["lag"], 1)
        got += self.cli("consume", "orders", "-g", "billing", "-e").split()
        self.assertEqual(sorted(got), ["a", "b", "c", "d"])
        self.assertIn("lag 0", self.cli("groups", "describe", "billing"))
        self.cli("groups", "describe", "absent", code=3)
        self.assertIn("billing", self.cli("groups", "list"))

    def test_each_protocol_reads_to_the_end_and_each_group_has_its_own_lag(self):
        self.cli("topics", "create", "wide", "-p", "20")
        strategies = ("cooperative-sticky", "range")
        for lag, strategy in enumerate(strategies):
            self.cli("produce", "wide", "-p", "7", stdin="a\n")
            read = self.cli("-X", f"partition.assignment.strategy={strategy}",
                            "consume", "wide", "-g", f"wide-{strategy}", "-e")
            self.assertEqual(read, "a\n" * (lag + 1))
        listed = [(each["partitions"], each["lag"]) for each in self.json("groups", "list")
                  if each["group"].startswith("wide-")]
        self.assertEqual(listed, [(20, 1), (20, 0)])

    def test_a_group_is_sent_back_or_ahead(self):
        self.cli("topics", "create", "again", "-p", "2")
        for partition in ("0", "1"):
            self.cli("produce", "again", "-p", partition, stdin="a\nb\nc\n")
        self.assertEqual(len(self.cli("consume", "again", "-g", "readers", "-e").split()), 6)
        moved = self.json("groups", "reset", "readers", "again", "--to", "beginning")
        self.assertEqual([(at["partition"], at["offset"]) for at in moved], [(0, 0), (1, 0)])
        self.assertEqual(self.json("groups", "describe", "readers")[0]["lag"], 6)
        self.assertEqual(
            self.cli("groups", "reset", "readers", "again", "--partition", "1", "--to", "end"),
            "group readers reset to offset 3 of topic again, partition 1\n")
        self.assertEqual(self.cli("consume", "again", "-g", "readers", "-e"), "a\nb\nc\n")
        self.cli("groups", "reset", "readers", "again", "--partition", "7", "--to", "end", code=3)
        self.cli("groups", "reset", "readers", "absent", "--to", "end", code=3)
        self.cli("groups", "reset", "readers", "again", "--to", "yesterday", code=2)

    def test_members_show_up_and_leave_in_order(self):
        self.cli("topics", "create", "watched")
        self.cli("produce", "watched", stdin="seen\n")
        member = subprocess.Popen(
            [CLI, "consume", "watched", "-g", "watchers"],
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
            env=self.server.cli_environment(),
        )
        self.assertEqual(member.stdout.readline(), "seen\n")
        group = self.json("groups", "describe", "watchers")[0]
        self.assertEqual((group["state"], len(group["members"])), ("Stable", 1))
        self.assertEqual(group["partitions"][0]["member"], group["members"][0]["id"])
        self.cli("groups", "delete", "watchers", "--yes", code=1)
        self.cli("groups", "reset", "watchers", "watched", "--to", "beginning", code=1)
        self.assertIn("it has members", self.last_error)
        member.send_signal(signal.SIGINT)
        self.assertEqual(member.wait(PATIENCE_S), 130)
        member.stdout.close()
        group = self.json("groups", "describe", "watchers")[0]
        self.assertEqual((group["state"], group["lag"]), ("Empty", 0))
        self.assertEqual(self.cli("groups", "delete", "watchers", "--yes"), "deleted watchers\n")
        self.cli("groups", "describe", "watchers", code=3)
        self.cli("groups", "delete", "watchers", "--yes", code=3)

    def test_a_topic_comes_back_from_a_backup(self):
        backups = f"{self.scratch}/backups"
        self.cli("topics", "create", "saved", "-c", "retention.ms=-1")
        self.cli("produce", "saved", stdin="a\nb\n")
        self.cli("consume", "saved", "-g", "savers", "-n", "1")
        self.assertIn("backup 1 of 2", self.cli("backup", backups))
        self.assertEqual(self.json("backup", backups)["new_records"], 0)
        self.assertEqual([made["number"] for made in self.json_lines("backup", "list", backups)],
                         [1, 2])
        self.assertIn("intact: backups 2, ", self.cli("backup", "verify", backups))
        self.cli("restore", backups, code=1)
        self.assertIn("nothing was changed: ", self.last_error)
        self.cli("topics", "delete", "saved", "--yes")
        self.assertEqual(self.json("restore", "--topics", "saved", backups)["records"], 2)
        self.assertEqual(self.cli("consume", "saved", "-g", "savers", "-e"), "b\n")

    def test_what_is_no_backup_is_told(self):
        self.cli("backup", code=2)
        self.cli("restore", f"{self.scratch}/nowhere", code=3)
        self.cli("restore", self.scratch, code=3)
        self.cli("backup", self.scratch, code=2)  # The server's.
        self.assertIn("specify a new or empty directory", self.last_error)


class Looking(Case):
    def test_doctor_finds_everything_well(self):
        findings = {finding["check"]: finding for finding in self.json("doctor", "--round-trip")}
        for check in ("client", "text", "kafka", "broker 1", "round trip", "admin", "versions"):
            self.assertEqual(findings[check]["verdict"], "ok", findings[check])
        self.assertNotIn("walrus-doctor", self.cli("topics", "list", "--names"))
        self.assertIn("librdkafka", self.cli("doctor"))

    def test_doctor_accepts_a_text_listener_that_is_turned_off(self):
        server = Walrusd(os.environ["WALRUSD"], "--text-port=off")
        self.addCleanup(server.close)
        others = ("--addr", "127.0.0.1:1", "--kafka", server.kafka, "--admin", server.admin)
        self.assertIn("text listener is turned off", self.cli(*others, "doctor"))
        self.cli("--addr", "127.0.0.1:1", "doctor", code=4)

    def test_the_admin_port_may_be_a_url_and_a_forgotten_value_is_told(self):
        url = f"http://{self.server.admin}/"
        self.assertEqual(self.cli("--admin", url, "health"), "ready\n")
        for arguments in (("--admin", "--quiet", "health"), ("topics", "list", "--admin"),
                          ("produce", "t", "--key", "--partition", "1")):
            self.cli(*arguments, code=2)
            self.assertIn("needs a value", self.last_error)

    def test_doctor_and_health_tell_what_is_away(self):
        self.assertIn("cannot connect to http://127.0.0.1:1: the port is closed",
                      self.cli("--admin", "127.0.0.1:1", "doctor", code=4))
        self.cli("--admin", "127.0.0.1:1", "health", code=4)
        self.assertEqual(self.cli("health"), "ready\n")
        self.assertEqual(self.cli("health", "--live"), "live\n")
        self.assertIs(self.json("health")["healthy"], True)

    def test_a_log_is_verified_when_the_server_is_gone(self):
        with tempfile.TemporaryDirectory() as data:
            server = Walrusd(os.environ["WALRUSD"], *SMALL, data_dir=data)
            self.addCleanup(server.close)
            environment = server.cli_environment()
            subprocess.run([CLI, "produce", "t"], input="x\n" * 10, text=True, check=True,
                           env=environment, capture_output=True)
            logs = sorted(path.parent for path in Path(data).rglob("FORMAT"))
            self.assertTrue(logs)
            for log in logs:
                self.cli("wal", "verify", str(log), code=1)  # The server has it open.
            server.end()
            records = 0
            for log in logs:
                report = self.json("wal", "verify", str(log))
                self.assertIs(report["ok"], True)
                records += report["records"]
                self.cli("wal", "dump", str(log), "--limit", "5")
                self.cli("wal", "repair", str(log), "--yes")
            self.assertGreaterEqual(records, 10)
            # From the directory that the server was given.
            self.cli("wal", "verify", data, code=3)
            for log in logs:
                self.assertIn(str(log), self.last_error)
            self.cli("wal", "dump", str(logs[0]), "--topic", "absent")
            self.assertIn("no frames of topic absent", self.last_error)


class Repl(Case):
    """The REPL on a terminal."""

    def start(self, home: str) -> tuple[subprocess.Popen, int]:
        ours, theirs = pty.openpty()
        repl = subprocess.Popen(
            [CLI], stdin=theirs, stdout=theirs, stderr=theirs, close_fds=True,
            start_new_session=True,
            # The terminal becomes the session's own, so that Ctrl-C is a signal.
            preexec_fn=lambda: os.close(os.open(os.ttyname(0), os.O_RDWR)),
            env={**self.server.cli_environment(), "HOME": home, "TERM": "xterm",
                 "XDG_STATE_HOME": home + "/state", "LC_ALL": "C.UTF-8"},
        )
        os.close(theirs)
        self.addCleanup(os.close, ours)
        self.addCleanup(repl.kill)
        self.seen = b""  # Printed and not yet expected.
        return repl, ours

    def expect(self, terminal: int, *texts: str) -> None:
        """Waits for the texts in this order."""
        for text in texts:
            while text.encode() not in self.seen:
                ready, _, _ = select.select([terminal], [], [], PATIENCE_S)
                self.assertTrue(ready, f"no {text!r} in {self.seen!r}")
                try:
                    piece = os.read(terminal, 4096)
                except OSError:  # The other end is gone.
                    piece = b""
                self.assertTrue(piece, f"no {text!r} in {self.seen!r}")
                self.seen += piece
            self.seen = self.seen.split(text.encode(), 1)[1]

    def answer(self, terminal: int, keys: bytes, *texts: str) -> None:
        """Types, and waits for the reply and for the prompt: between them the terminal is not ours
        and would take Ctrl-C and Ctrl-D for itself."""
        os.write(terminal, keys)
        self.expect(terminal, "\n", *texts, self.PROMPT)

    PROMPT = "🦭 > "

    def test_lines_history_completion_and_the_ways_out(self):
        with tempfile.TemporaryDirectory() as home:
            repl, terminal = self.start(home)
            self.expect(terminal, self.PROMPT)
            self.answer(terminal, b"help\r", "REGISTER topic", "METRICS")
            self.answer(terminal, b"REGI\tlions\r", "OK")
            self.answer(terminal, b"PUT li\troar\r", "OK")
            self.answer(terminal, b"get lions\r", "OK roar")
            self.answer(terminal, b"\x1b[A\r", "EMPTY")  # The last line again.
            os.write(terminal, b"quit\r")
            self.assertEqual(repl.wait(PATIENCE_S), 0)
            self.assertIn("lions", Path(home, "state/walrus/cli_history").read_text())

            repl, terminal = self.start(home)
            self.expect(terminal, self.PROMPT)
            self.answer(terminal, b"\x1b[A\x1b[A\r", "EMPTY")  # From the last session.
            os.write(terminal, b"\x04")
            self.assertEqual(repl.wait(PATIENCE_S), 0)

            repl, terminal = self.start(home)
            self.expect(terminal, self.PROMPT)
            os.write(terminal, b"GET li")
            self.expect(terminal, "GET li")  # A signal takes along what was not read yet.
            os.write(terminal, b"\x03")
            self.expect(terminal, "^C", self.PROMPT)
            self.answer(terminal, b"GET lions\r", "EMPTY")
            os.write(terminal, b"\x03")
            self.assertEqual(repl.wait(PATIENCE_S), 130)


if __name__ == "__main__":
    unittest.main(verbosity=2)
