#!/usr/bin/env python3
"""Runs a suite of fault scenarios for scripts/check.sh, and counts its results.

A scenario that gets no verdict beside the others is repeated alone.  A violation is never repeated.
"""

import argparse
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

PASSED, NO_VERDICT, LIVENESS_VIOLATION, SKIPPED = "0", "11", "21", "skipped"


def exit_codes(output: str) -> dict[str, str]:
    """Returns the exit code of each scenario in the list that ends the output of a suite."""
    parts = re.split(r"(?m)^ *scenario +exit code$", output)
    return dict(re.findall(r"(?m)^ *(\S+) +(\d+|skipped)$", parts[-1])) if parts[1:] else {}


def is_inconclusive(name: str, output: str) -> bool:
    """Tells a limit that was missed on a busy host from an invalid run, which has the same code."""
    outcomes = re.findall(rf"(?m)^{re.escape(name)} / .*: (inconclusive|invalid)$", output)
    return set(outcomes) == {"inconclusive"}


def run(command: list[str]) -> tuple[dict[str, str], str]:
    """Returns the exit codes and the output.  The empty name stands for the whole command."""
    lines = []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as harness:
        for line in harness.stdout or ():
            print(line, end="", flush=True)
            lines.append(line)
    output = "".join(lines)
    codes = exit_codes(output)
    explained = {NO_VERDICT if code == SKIPPED else code for code in codes.values()}
    if not codes or str(harness.returncode) not in explained | {PASSED}:
        codes[""] = str(harness.returncode)
    return codes, output


@contextmanager
def paused(roots: list[int]) -> Iterator[None]:
    """Stops the processes and their descendants.  Ninja gives each compiler its own group."""
    processes = list(roots)
    try:
        for pid in processes:
            with suppress(OSError):
                os.kill(pid, signal.SIGSTOP)
            children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, check=False)
            processes += map(int, children.stdout.split())
        yield
    finally:
        for pid in processes:
            with suppress(OSError):
                os.kill(pid, signal.SIGCONT)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("harness", help="the program walrus-harness")
    add("suite", help="the file of a suite or of one scenario")
    add("--out", type=Path, required=True, help="directory for the bundles")
    add("--jobs", default="1", help="number of scenarios that run at a time (default: 1)")
    add("--shard", metavar="K/N", help="run only the Kth of N parts")
    add("--set", action="append", default=[], metavar="KEY=VALUE", help="override a value")
    add("--timed", action="store_true",
        help="the limits need a quiet host: count a repeated scenario as skipped if the host is "
             "still busy")
    add("--background", type=int, action="append", default=[], metavar="PID",
        help="pause this process and its descendants while a scenario is repeated")
    add("--limits-may-be-missed", action="store_true",
        help="accept missed limits on any host, for a system that does not promise them")
    return parser.parse_args()


def main() -> int:
    options = parse_arguments()
    # The paused processes must be resumed however this program ends.
    for ending in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, lambda number, _: sys.exit(128 + number))
    command = [options.harness, "run", options.suite, *(f"--set={item}" for item in options.set)]
    codes, first = run([*command, "--quiet", f"--out={options.out}", f"--jobs={options.jobs}",
                        *([f"--shard={options.shard}"] if options.shard else [])])
    accepted = {PASSED, LIVENESS_VIOLATION} if options.limits_may_be_missed else {PASSED}
    passed, skipped, failures = 0, [], []
    for number, (name, code) in enumerate(codes.items()):
        alone = [*command, f"--scenario={name}"] if name else command
        if code == NO_VERDICT and options.limits_may_be_missed and is_inconclusive(name, first):
            code = LIVENESS_VIOLATION
        if code == NO_VERDICT and name:
            print(f"Repeating {name} alone, because it got no verdict", flush=True)
            with paused(options.background):
                again, output = run([*alone, "--quiet", f"--out={options.out}/again-{number}"])
            code = again.get("") or again[name]
            if code == NO_VERDICT and options.timed and is_inconclusive(name, output):
                code = LIVENESS_VIOLATION if options.limits_may_be_missed else SKIPPED
        if code in accepted:
            passed += 1
        elif code == SKIPPED:
            skipped.append(name)
        else:
            failures.append(f"{name or options.suite} ended with exit code {code}. "
                            f"To repeat it: {shlex.join(alone)}")
    for failure in failures:
        print(failure)
    if skipped:
        print(f"No verdict: this host cannot run or was too busy for {', '.join(skipped)}")
    print(f"Scenarios: {passed} passed, {len(failures)} failed, {len(skipped)} skipped")
    return 1 if failures or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
