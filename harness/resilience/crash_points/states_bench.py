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

STORE = shlex.join([sys.executable, "-S", str(Path(__file__).resolve().with_name("test_store.py"))])


def open_seconds(library: str) -> float:
    """Returns the time in which the adapter opens an empty store in memory and closes it."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as data:
        begin = time.monotonic()
        subprocess.run([*shlex.split(library), data], stdin=subprocess.DEVNULL, check=True)
        return time.monotonic() - begin


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("harness", help="path of walrus-harness")
    parser.add_argument("--library", default=STORE,
                        help="command of another adapter, without its data directory")
    parser.add_argument("--states", default="400", help="number of states (default: 400)")
    arguments = parser.parse_args()
    open_ms = 1000 * statistics.median(open_seconds(arguments.library) for _ in range(21))
    with tempfile.TemporaryDirectory() as work:
        driver = Path(work, "store.toml")
        command = json.dumps(arguments.library + " {data}")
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
