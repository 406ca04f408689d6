#!/usr/bin/env python3
"""Measures how many crash states the harness checks per second, on a small correct log."""

import argparse
import json
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

OPEN_SECONDS = 0.010


def open_seconds(library: str) -> float:
    """Returns the time in which the adapter opens an empty store in memory and closes it."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as data:
        begin = time.monotonic()
        subprocess.run([*shlex.split(library), data], stdin=subprocess.DEVNULL, check=True)
        return time.monotonic() - begin


def build_store(work: str) -> str:
    """Compiles bench_store.c, and returns a command with which it opens in OPEN_SECONDS."""
    program = f"{work}/bench_store"
    subprocess.run(["cc", "-O2", "-o", program, Path(__file__).with_name("bench_store.c")],
                   check=True)
    fastest = min(open_seconds(shlex.join([program, "0"])) for _ in range(21))
    return shlex.join([program, str(round(1e6 * max(0, OPEN_SECONDS - fastest)))])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("harness", help="path of walrus-harness")
    parser.add_argument("--library",
                        help="command of another adapter, without its data directory")
    parser.add_argument("--states", default="400", help="number of states (default: 400)")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        library = arguments.library or build_store(work)
        open_ms = 1000 * statistics.median(open_seconds(library) for _ in range(21))
        driver = Path(work, "store.toml")
        command = json.dumps(library + " {data}")
        driver.write_text(f'kind = "driver"\nlibrary = {command}\ndurability.disk = ""\n')
        done = subprocess.run(
            [arguments.harness, "-o", "json", "explore", "--driver-file", str(driver), "--quiet",
             "--only", "crash-points", "--disk-model", "ext4", "--seed", "1",
             "--states", arguments.states, "--out", f"{work}/out"], stdout=subprocess.PIPE)
    if done.returncode not in (0, 11):
        sys.exit(f"the search exited with code {done.returncode}")
    result = json.loads(done.stdout)["crash_points"]
    states, seconds = result["states"]["checked"], result["checking_ns"] / 1e9
    print(f"The store opens in {open_ms:.1f} ms. "
          f"{states} states took {seconds:.1f} s: {states / seconds:.1f} states/s.")


if __name__ == "__main__":
    main()
