#!/usr/bin/env python3
"""Measures which lines of the broker the random seeds of the simulator execute.

Builds the preset coverage with GCC, and runs no scripted or unit test.
Example: scripts/sim_coverage.py --seeds 600 --jobs 2
"""

import argparse
import json
import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = ROOT / "build" / "coverage"
PROGRAM = BUILD / "walrus/simulator/broker/walrus_sim_broker_test"
MODULES = ("walrus/broker/", "walrus/cluster/", "walrus/node/kafka/")


def run_seeds(seeds: int, jobs: int) -> bool:
    """Runs the seeds from 1 on.  Returns true if all of them pass."""
    for counts in BUILD.rglob("*.gcda"):
        counts.unlink()
    share = -(-seeds // jobs)
    processes = [
        subprocess.Popen(
            [PROGRAM, "--gtest_filter=*.Soak", "--gtest_brief=1"],
            env={**os.environ, "WALRUS_SIM_SOAK": "1", "WALRUS_SEED": str(done + 1),
                 "WALRUS_SIM_SEEDS": str(min(share, seeds - done))},
            stdout=sys.stderr,
        )
        for done in range(0, seeds, share)
    ]
    codes = [process.wait() for process in processes]
    return not any(codes)


def read_lines() -> dict[str, dict[int, bool]]:
    """Returns, by file and number, whether each line that has code was executed."""
    lines: dict[str, dict[int, bool]] = defaultdict(lambda: defaultdict(bool))
    for notes in (each for module in MODULES for each in (BUILD / module).rglob("*.gcno")):
        report = subprocess.run(["gcov", "--json-format", "--stdout", notes], cwd=BUILD,
                                check=True, capture_output=True)
        for source in json.loads(report.stdout)["files"]:
            name = os.path.relpath(ROOT / source["file"], ROOT)
            for line in source["lines"] if name.startswith(MODULES) else ():
                lines[name][line["line_number"]] |= line["count"] > 0
    return lines


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=600, help="number of seeds (default: 600)")
    parser.add_argument("--jobs", type=int, default=2, help="number of processes (default: 2)")
    parser.add_argument("-o", "--output", choices=("text", "json"), default="text",
                        help="json also lists the missed lines of every file")
    arguments = parser.parse_args()
    if min(arguments.seeds, arguments.jobs) < 1:
        parser.error("--seeds and --jobs must be at least 1")
    for step in (["--preset", "coverage"],
                 ["--build", str(BUILD), f"-j{arguments.jobs}", "--target", PROGRAM.name]):
        if subprocess.run(["cmake", *step], cwd=ROOT, stdout=sys.stderr, check=False).returncode:
            return 1
    has_passed = run_seeds(arguments.seeds, arguments.jobs)
    lines = read_lines()
    missed = {name: sorted(n for n, ran in each.items() if not ran) for name, each in lines.items()}
    totals = {}
    for module in MODULES:
        ran = [one for name in lines if name.startswith(module) for one in lines[name].values()]
        totals[module] = {"executed": sum(ran), "lines": len(ran)}
    if arguments.output == "json":
        print(json.dumps({"modules": totals, "missed": missed}))
    else:
        for module, total in totals.items():
            print(f"{total['executed'] / total['lines']:6.1%} of {total['lines']} lines  {module}")
        print("\nThe files with the most missed lines:")
        for name in sorted(missed, key=lambda name: -len(missed[name]))[:25]:
            print(f"{len(missed[name]):5} of {len(lines[name]):4}  {name}")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
