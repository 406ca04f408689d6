#!/usr/bin/env python3
"""Runs the usual linters on scripts: shellcheck; flake8; mypy on Python that is no test.

Files that are older than this are named in lint_older.txt and get no pass.  Who rewrites one takes
it off the list.
"""

import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
OLDER = ROOT / "scripts" / "lint_older.txt"
FOLDERS = ("compare", "harness", "results", "scenarios", "scripts", "walrus")


def is_test(path: str) -> bool:
    name = path.rpartition("/")[2]
    return (name.startswith("test_") or name.endswith("_test.py") or
            path.startswith("walrus/tests/remedies/"))


def commands(paths: list[str]) -> list[list[str]]:
    """What has to be run for these files."""
    shell = [path for path in paths if path.endswith(".sh")]
    python = [path for path in paths if path.endswith(".py")]
    typed = [path for path in python if not is_test(path)]
    wanted = (
        (["shellcheck"], shell),
        (["flake8", "--max-line-length=100"], python),
        (["mypy", "--strict", "--follow-imports=silent", "--no-error-summary"], typed),
    )
    return [[*command, *files] for command, files in wanted if files]


def script_files(root: Path) -> list[str]:
    """Returns the tracked scripts.  In a source tarball, returns those of the source folders."""
    patterns = ("*.py", "*.sh")
    if not (root / ".git").exists():
        return sorted(path.relative_to(root).as_posix() for folder in FOLDERS
                      for pattern in patterns for path in (root / folder).rglob(pattern))
    listed = subprocess.run(
        ["git", "ls-files", *patterns], cwd=root, check=True, capture_output=True, text=True
    )
    return listed.stdout.splitlines()


def main() -> int:
    older = set(OLDER.read_text().splitlines())
    paths = [path for path in script_files(ROOT) if path not in older and (ROOT / path).exists()]
    gone = sorted(path for path in older if not (ROOT / path).exists())
    for path in gone:
        print(f"{OLDER.name}: {path} is gone; take it off the list")
    results = [subprocess.run(command, cwd=ROOT).returncode for command in commands(paths)]
    return 1 if gone or any(results) else 0


if __name__ == "__main__":
    sys.exit(main())
