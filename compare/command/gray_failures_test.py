#!/usr/bin/env python3
"""Checks that gray failures and named conditions take effect, or that the run says otherwise.

  gray_failures_test.py HARNESS [-k PATTERN]
"""

import contextlib
import json
import os
import re
import select
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from verdict_table_test import HARNESS, LOG, PASSED, UNPROVEN, run_harness, scenario

HAS_DEVICES = os.geteuid() == 0 and all(
    os.access(path, os.W_OK) for path in ("/dev/fuse", "/dev/loop-control", "/dev/net/tun"))
STALLED = r"longest gap between acknowledgements \d+\.\d+ s"


def gray(*faults: str, nodes: int = 1, top: str = "", variant: str = "fsync") -> str:
    """Returns a scenario in which each of the faults hits n1 for two seconds."""
    tables = ", ".join(f'{{ target = "n1", after_acks = 20, duration = "2s", kind = {fault} }}'
                       for fault in faults)
    return re.sub(r"fault = \[.*", f"fault = [{tables}]\n{top}", scenario(variant, nodes))


NETWORK = 'network = "auto"'
SECOND_DISK = gray('"hung-disk", disk = 2', top="disks = 2")
SLOW_DNS = gray('"slow-dns", delay = "200ms", lasts = true', '"kill"', nodes=3, top=NETWORK)
KILL_IN_HANG = gray('"hung-disk", lasts = true').replace("}]", '}, { kind = "kill" }]')
ROWS = {
    "hung disk": (gray('"hung-disk"'), PASSED, f"(?s)(?=.*final crash: power cut).*{STALLED}"),
    "hung disk on FUSE": (gray('"hung-disk"', '"slow-disk"'), PASSED, f"(?s)FUSE.*{STALLED}"),
    "second disk": (SECOND_DISK.replace("{data}", "{data.2}"), PASSED, STALLED),
    "records elsewhere": (gray('"hung-disk"', variant="outside-data"), UNPROVEN, "did not reach"),
    "kill during a hang": (KILL_IN_HANG, UNPROVEN, "not injected"),
    "low disk cap": (gray('"throttle-disk", iops = 20'), PASSED, ": passed"),
    "high disk cap": (gray('"throttle-disk", iops = 1000000'), UNPROVEN, "never reached"),
    "link to clients": (gray('"throttle-link", bytes_per_s = 2000, clients = true', top=NETWORK),
                        PASSED, ": passed"),
    "unused link": (gray('"throttle-link", bytes_per_s = 2000', top=NETWORK),
                    UNPROVEN, "did not use the link"),
    "no peer": (gray('"close-port", peer = "leader"', nodes=2, top=NETWORK),
                UNPROVEN, "no node other than the target"),
    "slow DNS": (SLOW_DNS.replace("{host}", "{hostname}"), PASSED, ": passed"),
    "no lookups": (SLOW_DNS, UNPROVEN, "no node's name was looked up"),
    "encoded records": (gray('"corrupt"', nodes=3), UNPROVEN, "no file holds"),
    "lost node": (gray('"destroy"', nodes=3).replace('client}}"', 'client}} 1"'),
                  PASSED, "destroy of n1"),
    "lost node with a slow disk": (
        gray('"slow-disk", lasts = true', '"destroy"', nodes=3, variant="needs-its-data")
        .replace('client}}"', 'client}} 1"'), PASSED, "destroy of n1"),
}
BENCHMARK = f"""name = "conditions"
    conditions = ["three-zones", "cloud-volume"]
    repetitions = 1
workload = {{ duration = "5s" }}
    row = [{{ name = "appends", durability = "disk", systems = ["log"] }}]
    [[system]]
    name = "log"
    driver = "command"
    [system.settings]
    nodes = 3
    start = {json.dumps(LOG + " node fsync {name} {host}:{port.client} {data}")}
    client = {json.dumps(LOG + " client {all:{host}:{port.client}}")}
    durability.disk = ""
    """


def processes_in(directory: str) -> list[Path]:
    """Returns the processes whose command line names the directory."""
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if directory.encode() in (path / "cmdline").read_bytes():
                found.append(path)
    return found


def disk_sequence(device: Path) -> str:
    """Returns a number that changes when the loop device is detached."""
    return (device / "diskseq").read_text()


class GrayFailures(unittest.TestCase):
    def wait_for(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 120
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            select.select([], [], [], 0.05)

    def test_a_fault_takes_effect_or_the_run_is_invalid(self) -> None:
        with ThreadPoolExecutor(7) as pool:
            results = pool.map(lambda row: run_harness([HARNESS, "run"], [row[0]]), ROWS.values())
        for (name, (_, expected, pattern)), (code, output) in zip(ROWS.items(), results):
            with self.subTest(name):
                if "skipped: log" in output:
                    self.skipTest(output)
                self.assertEqual(code, expected, output)
                self.assertRegex(output, pattern)

    @unittest.skipUnless(HAS_DEVICES, "needs root, FUSE, loop and TUN devices")
    def test_a_harness_that_is_killed_during_a_hang_leaves_nothing(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "hang.toml")
            path.write_text(gray('"hung-disk"').replace('"2s"', '"10m"'))
            history = Path(directory, "out/histories/log.jsonl")
            with subprocess.Popen([HARNESS, "run", "--out", f"{directory}/out", path]) as harness:
                try:
                    self.wait_for(lambda: history.exists() and "hangs" in history.read_text())
                    mounts = "".join((process / "mounts").read_text()
                                     for process in processes_in(directory))
                    device = Path("/sys/block", re.findall(rf"(loop\d+) {directory}", mounts)[0])
                    self.wait_for(lambda: (device / "inflight").read_text().split() != ["0", "0"])
                    attached = disk_sequence(device)
                finally:
                    harness.kill()
            self.wait_for(lambda: disk_sequence(device) != attached)
            self.wait_for(lambda: not processes_in(directory))

    @unittest.skipUnless(HAS_DEVICES, "needs root, FUSE, loop and TUN devices")
    def test_conditions_slow_every_node_and_are_recorded(self) -> None:
        with tempfile.TemporaryDirectory() as out:
            code, output = run_harness([HARNESS, "run", "--no-gate", "--out", out], [BENCHMARK])
            self.assertEqual(code, PASSED, output)
            self.assertRegex(output, "a durable write took .* a round trip between zones took")
            result = json.loads(Path(out, "result.json").read_text())
            self.assertFalse(Path(out, "data").exists())
        self.assertEqual(result["scenario"]["conditions"], ["cloud-volume", "three-zones"])
        # The client writes to the three nodes one after the other.
        write = result["rows"][0]["systems"][0]["repetitions"][0]["write"]
        self.assertGreater(write["window_ns"] / write["records"], 3_000_000)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
