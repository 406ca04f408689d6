#!/usr/bin/env python3
"""Which share of a server's instructions it takes to check the records inside of batches.

    check_cost.py WALRUSD

kcat produces records of about 800 B.  callgrind counts, as it does for the gate: nothing of the
kernel, and one instruction for each byte of a large copy.
"""

import random
import re
import shlex
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import e2e_path  # noqa: F401
from lib.kafka_wire import Wire
from lib.walrusd_process import Walrusd

# Name: records in all, records in a batch, and their sizes.
LOADS = {
    "one record per request": (500, 1, [800]),
    "large batches, records of one size": (50_000, 10_000, [800]),
    "large batches, records of any size": (50_000, 10_000, list(range(1600))),
}


def count(program: str, durability: str, records: Path, batch: int) -> tuple[int, int]:
    """Instructions of the check, and all."""
    profile, starter = records.with_name("profile"), records.with_name("walrusd")
    command = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no",
               f"--callgrind-out-file={profile}", program]
    starter.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    starter.chmod(0o755)
    server = Walrusd(str(starter), f"--durability={durability}", "--disable-io-uring")
    try:
        with Wire(server.kafka) as client:
            client.create_topic("t", 1, {})
            while not client.leader("t"):
                time.sleep(0.01)
        kcat = ["kcat", "-P", "-b", server.kafka, "-t", "t", "-Xenable.idempotence=true",
                "-Xlinger.ms=5", f"-Xbatch.num.messages={batch}"]
        subprocess.run(kcat, input=b"the first one makes files\n", check=True)
        switch = ["callgrind_control", str(getattr(server.process, "pid")), "-i"]
        subprocess.run([*switch, "on"], check=True, capture_output=True)
        subprocess.run([*kcat, "-l", str(records)], check=True)
        subprocess.run([*switch, "off"], check=True, capture_output=True)
        server.end()
    finally:
        server.close()
    table = subprocess.run(
        ["callgrind_annotate", "--inclusive=yes", "--threshold=100", "--auto=no", str(profile)],
        check=True, capture_output=True, text=True).stdout.replace(",", "")
    check, total = (max(map(int, re.findall(rf"^ *(\d+) .*{name}", table, re.MULTILINE)))
                    for name in (r"records::scan_records\(", "PROGRAM TOTALS"))
    return check, total


def main(program: str) -> None:
    draw = random.Random(1)
    with tempfile.TemporaryDirectory() as directory:
        records = Path(directory) / "records"
        for name, (number, batch, sizes) in LOADS.items():
            records.write_text("".join("x" * draw.choice(sizes) + "\n" for _ in range(number)))
            for durability in ("process", "disk"):
                check, total = count(program, durability, records, batch)
                print(f"{name}, class {durability}: {check / number:.0f} of {total / number:.0f} "
                      f"instructions a record, {100 * check / total:.1f} %", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(str(Path(sys.argv[1]).resolve()))
