#!/usr/bin/env python3
"""Runs clang-tidy on every C++ file, tests included, that is not in clang_tidy_older.txt.

    clang_tidy.py BUILD_DIR [--jobs N] [FILE...]

The files on that list predate this check and are exempt.  Take a file off the list when you rewrite
it.  A clean file is not checked again until it, a project header that it includes, .clang-tidy or
clang-tidy itself changes.
"""

import argparse
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

from cxx_text import source_files
from tidy_batches import Flags, batches, compile_flags, join_sources, restore_locations

ROOT = Path(__file__).resolve().parent.parent
OLDER = ROOT / "scripts" / "clang_tidy_older.txt"
# Version 14, Debian 12's default, cannot parse the ranges of GCC 12's standard library.
CLANG_TIDY = "clang-tidy-16" if shutil.which("clang-tidy-16") else "clang-tidy"
COMPILE_ERROR = "[clang-diagnostic-error]"
PROJECT_INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*"([^"\n]+)"', re.MULTILINE)


@cache
def closure(root: Path, path: str) -> frozenset[str]:
    """Returns `path` and every project file that it includes, directly or not."""
    found: set[str] = set()
    todo = [path]
    while todo:
        at = todo.pop()
        if at not in found and (root / at).exists():
            found.add(at)
            todo += PROJECT_INCLUDE.findall((root / at).read_text())
    return frozenset(found)


def translation_units(root: Path, files: list[str]) -> list[str]:
    """Returns the sources among `files`, and the headers that none of those sources includes."""
    sources = [path for path in files if not path.endswith(".h")]
    covered = {included for source in sources for included in closure(root, source)}
    return sources + [path for path in files if path not in covered]


def header_filter(files: list[str]) -> str:
    """Returns a pattern that matches only the headers among `files`."""
    headers = "|".join(path.replace(".", r"\.") for path in files if path.endswith(".h"))
    return f"(^|/)({headers})$" if headers else "^$"


def fingerprint(path: str, tool: str, checked: list[str]) -> str:
    digest = hashlib.sha256(f"{tool}\0{path}".encode())
    for included in sorted(closure(ROOT, path)):
        digest.update(f"\0{included}\0{included in checked}\0".encode())
        digest.update((ROOT / included).read_bytes())
    return digest.hexdigest()


def run_tidy(headers: str, *arguments: str) -> tuple[bool, str]:
    command = [CLANG_TIDY, "--quiet", f"--config-file={ROOT / '.clang-tidy'}",
               f"--header-filter={headers}", "--extra-arg=-w", *arguments]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    return result.returncode == 0, result.stdout or result.stderr


def check(paths: list[str], flags: Flags, build: Path, headers: str) -> tuple[list[str], str]:
    """Checks the files together.  Returns those that are clean, and the findings."""
    if len(paths) == 1:
        ok, output = run_tidy(headers, "-p", str(build), paths[0])
        return (paths, "") if ok else ([], output)
    text, origins = join_sources({path: (ROOT / path).read_text() for path in paths})
    with tempfile.NamedTemporaryFile("w", suffix=".cc", dir=build) as joined:
        joined.write(text)
        joined.flush()
        ok, output = run_tidy(headers, joined.name, "--", *flags)
    if ok:
        return paths, ""
    output = restore_locations(output, joined.name, origins)
    # Only a finding in a file by itself counts, because the names of two files can collide.
    named = set(re.findall(r"(?m)^(\S+):\d+:\d+: error", output))
    rest = [path for path in paths if path not in named]
    parts = [[path] for path in paths if path in named]
    passed: list[str] = []
    if not parts:
        parts = [paths[:len(paths) // 2], paths[len(paths) // 2:]]
    elif COMPILE_ERROR in output or not named <= set(paths):
        parts += [rest] if rest else []
    else:
        passed = rest
    results = [check(part, flags, build, headers) for part in parts]
    return (passed + [path for clean, _ in results for path in clean],
            "".join(findings for _, findings in results))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build", type=Path)
    parser.add_argument("files", type=Path, nargs="*")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_intermixed_args()
    build = options.build.resolve()

    older = set(OLDER.read_text().splitlines())
    existing = [path.as_posix() for path in source_files(ROOT)]
    gone = sorted(older - set(existing))
    for path in gone:
        print(f"{OLDER.name}: {path} does not exist; remove or correct its line")
    wanted = [path.resolve().relative_to(ROOT).as_posix() for path in options.files]
    files = wanted or [path for path in existing if path not in older]

    version = subprocess.run([CLANG_TIDY, "--version"], capture_output=True, check=True).stdout
    tool = version.decode() + (ROOT / ".clang-tidy").read_text()
    memory = build / "clang_tidy.clean"
    clean = set(memory.read_text().split()) if memory.exists() else set()
    units = {fingerprint(path, tool, files): path for path in translation_units(ROOT, files)}
    todo = {path: key for key, path in units.items() if key not in clean}
    headers, flags = header_filter(files), compile_flags(build, ROOT)
    failed = len(todo)
    with ThreadPoolExecutor(options.jobs) as pool:
        for passed, findings in pool.map(
                lambda paths: check(paths, flags.get(paths[0], ()), build, headers),
                batches(list(todo), flags)):
            clean |= {todo[path] for path in passed}
            failed -= len(passed)
            print(findings, end="", flush=True)
    memory.write_text("\n".join(sorted(clean if wanted else clean & units.keys())) + "\n")
    print(f"clang-tidy: {len(files)} files, {len(todo)} checked now, {failed} not clean")
    return 1 if failed or gone else 0


if __name__ == "__main__":
    sys.exit(main())
