#!/usr/bin/env python3
"""Writes the generated files of the manual, or checks that they are current.

WALRUSD and WALRUS_CLI name the programs.  The output depends only on their help texts, metrics and
topic configs, and not on the machine, the commit or timing.
"""

import argparse
import difflib
import re
import sys
from pathlib import Path

import references
from programs import DocsError, Programs

ROOT = Path(__file__).resolve().parents[2]
REFERENCE = ROOT / "walrus/docs/reference"


def generated_files() -> dict[Path, str]:
    with Programs() as programs:
        broker = programs.start_cluster()
        return {
            REFERENCE / "configuration.md": references.settings_page(programs),
            REFERENCE / "cli.md": references.cli_page(programs),
            REFERENCE / "metrics.md": references.metrics_page(programs, broker),
            REFERENCE / "topic-configs.md": references.topic_configs_page(broker),
        }


def without_layout(help_text: str) -> str:
    """Removes what differs between versions of CLI11: `TEXT=a` or `TEXT [a]`, and the wrapping."""
    return re.sub(r"[\s=\[\]]", "", help_text)


def is_current(path: Path, text: str) -> bool:
    """Prints the difference if the file does not have this text."""
    old = path.read_text() if path.exists() else ""
    if path.name == "cli.md" and without_layout(old) == without_layout(text):
        return True
    name = str(path.relative_to(ROOT))
    lines = (old.splitlines(keepends=True), text.splitlines(keepends=True))
    sys.stdout.writelines(difflib.unified_diff(*lines, name, f"{name} (generated)"))
    return old == text


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true",
                        help="change nothing, and exit with 1 if a file is out of date")
    check = parser.parse_args().check
    try:
        files = generated_files()
    except DocsError as error:
        print(f"generate.py: {error}", file=sys.stderr)
        return 1
    if not check:
        for path, text in files.items():
            path.write_text(text)
        return 0
    stale = [path.name for path, text in files.items() if not is_current(path, text)]
    if stale:
        print(f"out of date: {', '.join(stale)}; run scripts/docs.sh", file=sys.stderr)
    return 1 if stale else 0


if __name__ == "__main__":
    sys.exit(main())
