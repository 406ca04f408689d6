#!/usr/bin/env python3
"""Checks the harness's verdict on correct logs, and on logs with one known defect each.

  verdict_table_test.py HARNESS [-k PATTERN]
"""

import json
import re
import shlex
import subprocess
import sys
import tarfile
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HARNESS = Path(sys.argv[1]).resolve()
LOG = shlex.join([sys.executable, "-S", str(Path(__file__).resolve().with_name("test_log.py"))])
PARALLEL_ROWS = 8
PASSED, UNPROVEN, SAFETY, LIVENESS = 0, 11, 20, 21
# The short timeout is for the writes, so a restart keeps the long one.
SHORT_RECOVERY = ("check.recovery_timeout=8s", "system.0.settings.start_timeout=60s")
NO_READS = ("load.consumers=0", "system.0.settings.client_timeout=5s")


@dataclass(frozen=True)
class Row:
    variant: str
    code: int
    pattern: str = ": passed"
    nodes: tuple[int, ...] = (1, 3)
    overrides: tuple[str, ...] = ()
    # The rows keep the host busy, which turns a timeout into "inconclusive".
    is_timeout: bool = False
    needs_final_crash: bool = False

    def settings(self) -> tuple[str, ...]:
        """Returns the overrides.  Most defects must be found without the final crash."""
        if self.code == PASSED or self.needs_final_crash:
            return self.overrides
        return (*self.overrides, "check.final_crash=none")


KILL_ROWS = [
    Row("dies-in-recovery", SAFETY, "n1 exited during recovery.*cannot replay", overrides=NO_READS),
    Row("dies-in-recovery", PASSED, "not read back", (1,),
        (*NO_READS, "check.may_refuse=true", "check.final_crash=none")),
    Row("hangs-in-recovery", LIVENESS, "n1 did not finish its recovery", nodes=(1,),
        overrides=(*NO_READS, "check.recovery_timeout=4s"), is_timeout=True),
    Row("unreadable", LIVENESS, "could not be read to its end", (1,), NO_READS, is_timeout=True),
    Row("read-only", LIVENESS, "topic 0 acknowledged no append", overrides=SHORT_RECOVERY),
    Row("one-topic-read-only", LIVENESS, "topic 1 acknowledged no append", (1,),
        (*SHORT_RECOVERY, "load.topics=3")),
    Row("mostly-rejects", LIVENESS, "topic 0 rejected most appends", (1,), SHORT_RECOVERY),
    Row("never-writes", UNPROVEN, "nothing was acknowledged", (1,), SHORT_RECOVERY),
    Row("crashes", SAFETY, "exited unexpectedly", (1,), NO_READS),
    Row("aborts-at-shutdown", SAFETY, "n1 died of SIGABRT", (1,), ("fault.0.kind=term",)),
    Row("fsync", PASSED, nodes=(1,), overrides=("fault.0.kind=term",)),
    Row("ignores-sigterm", PASSED, nodes=(1,),
        overrides=("fault.0.kind=term", "system.0.settings.stop_signal=SIGINT")),
    Row("fsync", PASSED, "the nodes were not compared", (3,)),
    Row("recovers-late", PASSED, nodes=(1,)),
    Row("fsync", PASSED, overrides=("check.linearizable_reads=true",)),
    Row("fsync", UNPROVEN, "no node has this role", (1,), ("fault.0.target=follower",)),
    Row("ack-before-sync", PASSED, "only a kill", (1,),
        ("load.durability=process", "system.0.settings.durability.process=unsynced")),
    Row("deletes-recovered", SAFETY, "lost-write: .* after the final crash", (1,),
        needs_final_crash=True),
    Row("reopens-once", SAFETY, "n1 exited during recovery.*invalid database", (1,),
        needs_final_crash=True),
    Row("logs-fatal", PASSED, nodes=(1,)),
    Row("logs-fatal", SAFETY, "n1 logged: FATAL", (1,), ("system.0.settings.crash_log.a=FATAL",)),
    Row("drops", SAFETY, "lost-write: 1 ", nodes=(1,)),
    Row("duplicates", SAFETY, "duplicate: "),
    Row("corrupts", SAFETY, "corrupt: 1 ", nodes=(1,)),
    Row("stores-rejected", SAFETY, "G1a: 1 ", nodes=(1,)),
    Row("forgets-consumed", SAFETY, "lost-write: .*a consumer received"),
    Row("stale", SAFETY, "a read was empty", (1,), ("check.linearizable_reads=true",)),
]
# The fault of these rows is a kill, so that only the final crash cuts the power.
FINAL_CUT_ROWS = [
    Row("ack-before-sync", SAFETY, r"(?s)after the final crash.*records/\d-\d.log held", (1,),
        needs_final_crash=True),
    Row("no-directory-sync", PASSED, "final crash: power cut", (1,)),
    Row("ack-before-sync", SAFETY, "after the final crash", (1,), ("disk=64MiB",),
        needs_final_crash=True),
    Row("outside-data", UNPROVEN, "cannot show a missing sync.*store its records in", (1,),
        needs_final_crash=True),
    Row("outside-data", PASSED, "syncs were not checked", (1,), ("check.final_crash=kill",)),
    Row("uses-attributes", UNPROVEN, "(?s)again with a final kill.*cannot show a missing sync",
        (1,), NO_READS, needs_final_crash=True),
]
POWER_LOSS_ROWS = [
    Row("ack-before-sync", SAFETY, r"records/0-\d.log held 1 of .*discarded 4 KiB"),
    Row("no-directory-sync", SAFETY,
        "records/0-0.log held .* reverted the creation of records/0-0.log, .* "
        "the directory records was never synced"),
    Row("rename-before-sync", SAFETY,
        r"0-record-\d+.log held 1 of .*\(bytes 0 to 4,096\), because the file was never synced",
        (1,)),
    Row("rename-unsynced", SAFETY, r"reverted the rename of records/0-record-\d+.new to ", (1,)),
    *(Row(f"{method}-unsynced", SAFETY, r"records/0-0.log held (\d+) of the \1 lost", (1,))
      for method in ("mmap", "direct")),
    *(Row(f"{method}-unsynced", SAFETY, "lost-write", (1,)) for method in ("link", "symlink")),
    *(Row(method, PASSED)
      for method in ("fsync", "mmap", "direct", "rename", "link", "symlink", "syncfs")),
    *(Row(f"footer-{call}", SAFETY, "lost-write", nodes=(1,)) for call in ("msync", "dsync")),
    Row("uses-attributes", UNPROVEN, "supports neither O_TMPFILE", (1,), NO_READS),
    Row("outside-data", UNPROVEN, ": invalid"),
    Row("outside-data-with-trace", UNPROVEN, "did not reach the records", (1,)),
]


def scenario(variant: str, nodes: int = 1, fault: str = "kill") -> str:
    return f"""name = "{variant}"
        kind = "resilience"
        load = {{ durability = "disk", rate_per_s = 100, outstanding = 5 }}
        phases = {{ warm_up = "0s", steady = "100ms", fault = "0s", healed = "200ms" }}
        fault = [{{ kind = "{fault}", target = "all", after_acks = 20, duration = "100ms" }}]
        [[system]]
        name = "log"
        driver = "command"
        [system.settings]
        nodes = {nodes}
        start = {json.dumps(f"{LOG} node {variant} " + "{name} {host}:{port.client} {data}")}
        client = {json.dumps(LOG + " client {all:{host}:{port.client}}")}
        durability.disk = ""
        """


def run_harness(command: list[str | Path], scenarios: list[str],
                overrides: tuple[str, ...] = ()) -> tuple[int, str]:
    """Runs the command on the scenario texts, and returns its exit code and output."""
    with tempfile.TemporaryDirectory() as directory:
        paths = [Path(directory, f"{i}.toml") for i in range(len(scenarios))]
        for path, text in zip(paths, scenarios):
            path.write_text(text)
        options = [word for override in overrides for word in ("--set", override)]
        done = subprocess.run([*command, *paths, *options], cwd=directory, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600)
    return done.returncode, done.stdout


class Verdicts(unittest.TestCase):
    def expect(self, result: tuple[int, str], code: int, pattern: str) -> None:
        self.assertEqual(result[0], code, result[1])
        self.assertRegex(result[1], pattern)

    def test_each_log_gets_its_verdict(self) -> None:
        explore: list[str | Path] = [HARNESS, "explore", "--faults", "kill", "--seed", "1",
                                     "--only", "schedules"]
        with ThreadPoolExecutor(PARALLEL_ROWS) as pool:
            # An exploration is many runs in a row, so these start first.
            explorations = {
                code: pool.submit(run_harness, explore, [scenario(variant)],
                                  (*SHORT_RECOVERY, "load.consumers=0", "check.final_crash=none"))
                for variant, code in (("read-only", LIVENESS), ("dies-in-recovery", SAFETY))}
            runs = [(row, nodes, fault,
                     pool.submit(run_harness, [HARNESS, "run"],
                                 [scenario(row.variant, nodes, fault)], row.settings()))
                    for fault, rows in (("kill", KILL_ROWS + FINAL_CUT_ROWS),
                                        ("power-loss", POWER_LOSS_ROWS))
                    for row in rows for nodes in row.nodes]
        for code, run in explorations.items():
            with self.subTest("explore", code=code):
                self.expect(run.result(), code, r"(to 1|all its) faults \([\w-]+\)")
        for row, nodes, fault, run in runs:
            with self.subTest(row.variant, nodes=nodes, fault=fault):
                output = run.result()[1]
                if fault == "power-loss" and "skipped: log" in output:
                    self.skipTest(output)
                if row in FINAL_CUT_ROWS and "this host cannot inject" in output:
                    self.skipTest(output)
                is_excused = row.is_timeout and ": inconclusive" in output
                self.expect(run.result(), UNPROVEN if is_excused else row.code, row.pattern)

    def test_only_a_loss_keeps_the_disk_states(self) -> None:
        work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a:b")))
        for name, variant, limit in (("kept", "direct-unsynced", "1GiB"), ("none", "fsync", "1GiB"),
                                     ("large", "direct-unsynced", "1KiB")):
            output = run_harness([HARNESS, "run", "--out", work / name],
                                 [scenario(variant, 1, "power-loss")],
                                 (f"disk_state_limit={limit}",))[1]
            if "skipped: log" in output:
                self.skipTest(output)
            self.assertEqual((work / name / "disks").exists(), name == "kept", output)
            self.assertEqual("disk_state_limit of 1 KiB" in output, name == "large", output)
            subprocess.run([HARNESS, "verify", work / name], check=True, capture_output=True)
        sizes = []
        for state in ("before", "after"):
            with tarfile.open(work / f"kept/disks/log/fault-0-n1/{state}.tar") as archive:
                sizes.append(archive.getmember("./records/0-0.log").size)
        self.assertGreaterEqual(sizes[0], 20 * 4096)
        self.assertEqual(sizes[1], 0)

    def test_only_the_node_that_lost_power_gets_a_new_boot_id(self) -> None:
        host = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        bundle = Path(self.enterContext(tempfile.TemporaryDirectory()), "bundle")
        code, output = run_harness([HARNESS, "run", "--out", bundle],
                                   [scenario("logs-boot-id", 3, "power-loss")],
                                   ("fault.0.target=n2", "check.final_crash=kill"))
        if "skipped: log" in output:
            self.skipTest(output)
        self.assertEqual(code, PASSED, output)
        n1, n2, n3 = (re.findall(r"boot id (\S+)", (bundle / f"logs/log-n{i}.log").read_text())
                      for i in (1, 2, 3))
        self.assertEqual(n1 + n3, [host] * 4)
        first, after_cut, after_kill = n2
        self.assertEqual(first, host)
        self.assertNotEqual(after_cut, host)
        self.assertEqual(after_kill, after_cut)

    def test_a_skipped_scenario_is_no_success(self) -> None:
        missing = scenario("missing").replace(sys.executable, "no-such-program")
        result = run_harness([HARNESS, "run"], [scenario("fsync"), missing])
        self.expect(result, UNPROVEN, r"fsync +0\s+missing +skipped")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
