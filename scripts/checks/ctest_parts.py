#!/usr/bin/env python3
"""Selects tests of a build directory for scripts/check.sh.

The GoogleTest programs are divided in the order of their paths, so that a part builds only a few
modules.  The scripts all need the same programs, and are divided one by one.
"""

import argparse
import json
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

Test = dict[str, Any]


def output_of(build: Path, *command: str) -> str:
    return subprocess.run(command, cwd=build, check=True, stdout=subprocess.PIPE, text=True).stdout


def executables(build: Path) -> set[str]:
    return set(re.findall(r"(?m)^(\S+): CXX_EXECUTABLE",
                          output_of(build, "ninja", "-t", "targets", "all")))


def gtest_programs(build: Path) -> dict[str, str]:
    """Returns the label of each GoogleTest program, by its path in the build directory."""
    labels = dict(line.split() for line in (build / "test_programs.txt").read_text().splitlines())
    return {path: labels[Path(path).name] for path in executables(build)
            if Path(path).name in labels}


def contiguous_part(items: list[str], part: int, parts: int) -> list[str]:
    return items[len(items) * (part - 1) // parts:len(items) * part // parts]


def program_of(test: Test) -> str:
    return Path(test.get("command", [test["name"].removesuffix("_NOT_BUILT")])[0]).name


def is_e2e(test: Test) -> bool:
    return any(item["name"] == "LABELS" and "e2e" in item["value"]
               for item in test.get("properties", ()))


def select(options: argparse.Namespace) -> str:
    part, parts = map(int, options.shard.split("/"))
    programs = gtest_programs(options.build)
    if options.scripts:
        targets = sorted(executables(options.build) - set(programs))
    else:
        wanted = sorted(path for path, label in programs.items() if label in options.programs)
        targets = contiguous_part(wanted, part, parts)
    if options.action == "targets":
        return " ".join(targets)
    tests = json.loads(output_of(options.build, "ctest", "--show-only=json-v1"))["tests"]
    names = {Path(path).name for path in (programs if options.scripts else targets)}
    if options.scripts:
        # A test has no command if its program is not built, and then it belongs to a program.
        numbers = [number for number, test in enumerate(tests, 1)
                   if "command" in test and program_of(test) not in names
                   and (not is_e2e(test) or re.search(options.e2e, test["name"]))][part - 1::parts]
    else:
        numbers = [number for number, test in enumerate(tests, 1) if program_of(test) in names]
    if not numbers:
        sys.exit(f"ctest_parts.py: part {options.shard} of {options.build} has no tests")
    return ",".join(map(str, numbers))


def failed_patterns(junit: str) -> list[str]:
    """Returns an argument of `ctest -R` for each failed test, quoted for the shell."""
    names = [case.attrib["name"] for case in ElementTree.fromstring(junit).iter("testcase")
             if case.get("status") == "fail"]
    # CTest appends a comment with the parameter's bytes to some names, and those differ by build.
    return [shlex.quote(f"^{re.escape(name.split()[0])}( |$)") for name in names]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    actions = parser.add_subparsers(dest="action", required=True)
    for name, text in (("targets", "print the targets that a part needs"),
                       ("tests", "print CTest's numbers of the tests of a part")):
        add = actions.add_parser(name, help=text).add_argument
        add("shard", metavar="K/N")
        add("build", type=Path)
        add("--programs", nargs="+", default=[], metavar="LABEL", help="the GoogleTest programs")
        add("--scripts", action="store_true", help="the tests that are no GoogleTest program")
        add("--e2e", default="", metavar="REGEX", help="of the end-to-end scripts, only these")
    actions.add_parser("failed", help="print a pattern for each failed test").add_argument(
        "junit", type=Path)
    options = parser.parse_args()
    if options.action != "failed":
        print(select(options))
    elif options.junit.exists():
        for pattern in failed_patterns(options.junit.read_text(errors="replace"))[:20]:
            print(pattern)


if __name__ == "__main__":
    main()
