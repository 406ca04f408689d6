"""Joins C++ sources into one text, so that clang-tidy analyses their headers only once.

Most of clang-tidy's time goes into reading the same headers again.  The sources are
concatenated and not included, because some checks look only at the main file.
"""

import json
import re
import shlex
from collections import defaultdict
from pathlib import Path

BATCH_SIZE = 32
INCLUDE = re.compile(r"[ \t]*#[ \t]*include\b")

Flags = tuple[str, ...]


def compile_flags(build: Path, root: Path) -> dict[str, Flags]:
    """Returns the compiler options of each source in the build's compilation database."""
    flags: dict[str, Flags] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        source, words = Path(entry["file"]), shlex.split(entry["command"])
        if source.is_relative_to(root):
            flags[source.relative_to(root).as_posix()] = tuple(words[1:words.index("-o")])
    return flags


def batches(paths: list[str], flags: dict[str, Flags]) -> list[list[str]]:
    """Groups the sources of one module that have the same options.  Other files stay alone."""
    groups: dict[tuple[Flags, str], list[str]] = defaultdict(list)
    for path in sorted(paths):
        module = "/".join(path.split("/")[:2]) if path in flags else path
        groups[flags.get(path, ()), module].append(path)
    return [group[first:first + BATCH_SIZE]
            for group in groups.values() for first in range(0, len(group), BATCH_SIZE)]


def join_sources(texts: dict[str, str]) -> tuple[str, list[tuple[str, int]]]:
    """Returns the joined text, and the file and line number from which each of its lines came."""
    lines: list[str] = []
    origins: list[tuple[str, int]] = []
    included: set[str] = set()
    for path, text in texts.items():
        own = text.splitlines()
        # An include that one file repeats is a finding, but one that two files share is not.
        lines += ["" if line in included else line for line in own]
        origins += [(path, number) for number in range(1, len(own) + 1)]
        included |= {line for line in own if INCLUDE.match(line)}
    return "\n".join(lines) + "\n", origins


def restore_locations(output: str, joined: str, origins: list[tuple[str, int]]) -> str:
    """Replaces each location in the file `joined` by the location in the original source."""
    def original(match: re.Match[str]) -> str:
        path, number = origins[min(int(match[1]), len(origins)) - 1]
        return f"{path}:{number}:"
    return re.sub(re.escape(joined) + r":(\d+):", original, output)
