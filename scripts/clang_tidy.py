#!/usr/bin/env python3
"""Runs clang-tidy on every C++ file, tests included, that is not in clang_tidy_older.txt.

    clang_tidy.py BUILD_DIR [--jobs N] [FILE...]

The files on that list predate this check and are exempt.  Take a file off the list when you rewrite
it.  A clean file is not checked again until it, a project header that it includes, its compiler
options, .clang-tidy or clang-tidy itself changes.  All clones share these results, which are kept
in $XDG_CACHE_HOME/walrus/clang-tidy for 30 days after their last use.
"""

import argparse
import hashlib
import os
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

from cxx_text import source_files
from tidy_batches import Flags, batches, compile_flags, join_sources, restore_locations

ROOT = Path(__file__).resolve().parent.parent
OLDER = ROOT / "scripts" / "clang_tidy_older.txt"
CLANG_TIDY = "clang-tidy-22"
COMPILE_ERROR = "[clang-diagnostic-error]"
# Version 22 does not see that SnapshotMap::emplace() moves its parameter.
FALSE_FINDING = re.compile(r"/snapshot_map\.h:.*parameter 'value'.*unnecessary-value-param")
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


class CleanResults:
    """The fingerprints of the files that had no finding, as one empty file each."""

    KEPT_S = 30 * 86400

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)
        for entry in directory.iterdir():
            if entry.stat().st_mtime < time.time() - self.KEPT_S:
                entry.unlink(missing_ok=True)

    def add(self, key: str) -> None:
        (self.directory / key).touch()

    def use(self, key: str) -> bool:
        """Returns whether the fingerprint is known, and postpones its expiry."""
        is_known = (self.directory / key).exists()
        if is_known:
            self.add(key)
        return is_known


def fingerprint(path: str, tool: str, flags: Flags, checked: list[str]) -> str:
    options = " ".join(flags).replace(str(ROOT), "")
    digest = hashlib.sha256(f"{tool}\0{options}\0{path}".encode())
    for included in sorted(closure(ROOT, path)):
        digest.update(f"\0{included}\0{included in checked}\0".encode())
        digest.update((ROOT / included).read_bytes())
    return digest.hexdigest()


def true_findings(output: str) -> str:
    """Removes the false findings from clang-tidy's output, with the lines that explain them."""
    return "".join(finding for finding in re.split(r"(?m)^(?=(?:\S+ )?error: )", output)
                   if not FALSE_FINDING.search(finding))


def run_tidy(headers: str, *arguments: str) -> tuple[bool, str]:
    command = [CLANG_TIDY, "--quiet", f"--config-file={ROOT / '.clang-tidy'}",
               f"--header-filter={headers}", "--extra-arg=-w", *arguments]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    findings = true_findings(result.stdout)
    only_false = result.returncode == 1 and bool(result.stdout) and not findings
    return result.returncode == 0 or only_false, findings or result.stderr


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
    named = {os.path.relpath(ROOT / name, ROOT)
             for name in re.findall(r"(?m)^(\S+):\d+:\d+: error", output)}
    rest = [path for path in paths if not named & closure(ROOT, path)]
    if COMPILE_ERROR not in output and rest != paths:
        return rest, output
    # The names of two files can collide, so a compile error counts only in a file by itself.
    suspects = [path for path in paths if path in named]
    if not 0 < len(suspects) < len(paths):
        suspects = paths[:len(paths) // 2]
    parts = [suspects, [path for path in paths if path not in suspects]]
    results = [check(part, flags, build, headers) for part in parts]
    return ([path for clean, _ in results for path in clean],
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
    checked = [path for path in existing if path not in older or path in wanted]
    files = wanted or checked

    version = subprocess.run([CLANG_TIDY, "--version"], capture_output=True, check=True).stdout
    tool = re.sub(r"Host CPU:.*", "", version.decode()) + (ROOT / ".clang-tidy").read_text()
    caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    clean = CleanResults(caches / "walrus" / "clang-tidy")
    headers, flags = header_filter(checked), compile_flags(build, ROOT)
    units = {path: fingerprint(path, tool, flags.get(path, ()), checked)
             for path in translation_units(ROOT, files)}
    todo = {path: key for path, key in units.items() if not clean.use(key)}
    failed = len(todo)
    with ThreadPoolExecutor(options.jobs) as pool:
        for passed, findings in pool.map(
                lambda paths: check(paths, flags.get(paths[0], ()), build, headers),
                batches(list(todo), flags)):
            for path in passed:
                clean.add(todo[path])
            failed -= len(passed)
            print(findings, end="", flush=True)
    print(f"clang-tidy: {len(files)} files, {len(todo)} checked now, {failed} not clean")
    return 1 if failed or gone else 0


if __name__ == "__main__":
    sys.exit(main())
