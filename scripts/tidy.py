#!/usr/bin/env python3
"""Checks line width, file length, links in documents and the contents of the top directory.

Each finding is one line, `file:line: rule: hint`.  tidy_test.py has a test for each rule.
Function length is checked by clang-tidy (readability-function-size).
"""

import argparse
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from cxx_text import SOURCE_ROOTS, source_files

LINE_COLUMNS = 100
FILE_LINES = 600
TEST_LINES = 1000

# The entries allowed in the top directory, besides dot files.  This catches stray test output.
TOP_LEVEL = {
    *("CMakeLists.txt", "CMakePresets.json", "LICENSE", "README.md"),
    *("compare", "harness", "results", "scenarios", "scripts", "walrus"),
}

SCRIPT_GLOBS = ("scripts/**/*.py", "scripts/**/*.sh", "scripts/**/*.cmake")
DOCUMENT_GLOBS = ("*.md", *(f"{top}/**/*.md" for top in (*SOURCE_ROOTS, "results")))
MARKDOWN_LINK = re.compile(r"\]\((?!\w+:|#)([^)#\s]+)[^)\n]*\)")  # Not to other sites.


class Finding(NamedTuple):
    path: str
    line: int
    rule: str
    hint: str

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.rule}: {self.hint}"


def check_lines(path: str, text: str) -> Iterator[Finding]:
    for number, line in enumerate(text.split("\n"), 1):
        if len(line) > LINE_COLUMNS:
            yield Finding(path, number, "line", f"{len(line)} columns, at most {LINE_COLUMNS}")


def check_length(path: str, text: str) -> Iterator[Finding]:
    limit = TEST_LINES if path.endswith("_test.cc") else FILE_LINES
    lines = text.count("\n")
    if lines > limit:
        yield Finding(path, limit + 1, "file", f"{lines} lines, at most {limit}: split by idea")


def check_markdown(path: Path, root: Path) -> Iterator[Finding]:
    text = path.read_text()
    for match in MARKDOWN_LINK.finditer(text):
        if not (path.parent / match[1]).exists():
            line = text.count("\n", 0, match.start()) + 1
            hint = f"{match[1]} does not exist"
            yield Finding(path.relative_to(root).as_posix(), line, "link", hint)


def tracked_at_top(root: Path) -> Iterator[str]:
    """Yields the tracked entries of the top directory, or nothing outside a git repository."""
    command = ["git", "-C", str(root), "ls-tree", "--name-only", "HEAD"]
    listed = subprocess.run(command, capture_output=True, text=True, check=False)
    yield from listed.stdout.splitlines()


def check_top_level(names: Iterable[str]) -> Iterator[Finding]:
    for name in names:
        if name not in TOP_LEVEL and not name.startswith("."):
            yield Finding(name, 1, "top level", "nothing else belongs here: move or remove it")


def check(root: Path) -> list[Finding]:
    findings = [*check_top_level(tracked_at_top(root))]
    for path in source_files(root):
        text = (root / path).read_text()
        name = path.as_posix()
        findings += [*check_lines(name, text), *check_length(name, text)]

    others = [path for glob in SCRIPT_GLOBS for path in root.glob(glob)]
    others += [path for top in SOURCE_ROOTS for path in (root / top).rglob("CMakeLists.txt")]
    for path in others:
        if path.parent.name == "measure":
            continue  # These scripts predate the rule; flake8 checks the new ones.
        findings += check_lines(path.relative_to(root).as_posix(), path.read_text())
    for path in (path for glob in DOCUMENT_GLOBS for path in root.glob(glob)):
        findings += check_markdown(path, root)
    return sorted(findings)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parent.parent)
    findings = check(parser.parse_args().root)
    for finding in findings:
        print(finding)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
