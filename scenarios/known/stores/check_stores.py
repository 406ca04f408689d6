#!/usr/bin/env python3
"""Installs pinned versions of public stores, explores their crash points, and checks the results.

Each known defect must be found with its own cause and symptom, and each control must pass.
The script needs Go, npm, pip, FUSE, and a harness with the drivers rocksdb and upstream.

Exit codes: 0 all results are as expected, 1 a result differs, 22 an installation failed.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

HERE = Path(__file__).resolve().parent
GO_STARTER = HERE.parent.parent / "drivers/starters/go"


class Defect(NamedTuple):
    name: str
    cause: str  # A regular expression for the cause of a finding.
    symptom: str  # A regular expression for its symptom, or for the store's own error.

    def matches(self, finding: dict[str, Any]) -> bool:
        seen = " ".join(finding[key] for key in ("symptom", "error", "log"))
        causes = "\n".join([finding["cause"], *finding["other_causes"]])
        return bool(not finding["is_warning"] and re.search(self.cause, causes) and
                    re.search(self.symptom, seen))


# The defects of each scenario.  A scenario without any is a control.
STORES: dict[str, list[Defect]] = {
    "sqlite-wal-normal": [Defect("unsynced WAL", "unsynced data of log.db-wal", "lost-write")],
    "sqlite-delete-full": [Defect("unsynced unlink", "reverts .* log.db-journal", "lost-write")],
    "sqlite-memory": [Defect("kill in a commit", "crashes during app", "malformed")],
    "goleveldb": [Defect("issue 335", "unsynced data .* MANIFEST", "manifest corrupted")],
    "tidwall-wal": [Defect("issue 21", "tears", "log corrupt")],
    "buntdb": [Defect("issue 71", "tears", "unexpected EOF"),
               Defect("issue 72", "cut short", "invalid database")],
    "buntdb-fixed": [Defect("issue 122", r"sync\(log.db\) fails", "lost-write|invalid|corrupt")],
    "nutsdb": [Defect("issue 569", r"tears .*\.dat", "crc error")],
    "badger": [Defect("issue 2207", "crashes", "Create a new file")],
    "nedb": [Defect("issue 92", "crashes during recovery", "lost-write")],
    "upstream": [Defect("ignored write error", r"write\(.*\) fails", "lost-write")],
    "rocksdb": [],
    "bbolt": [],
    "sqlite-wal-full": [],
    "sqlite-delete-extra": [],
}
# A control passes only after one state of each kind, and RocksDB has about 470 kinds.
MIN_STATES = {"rocksdb": 550}


def install(store: str, work: Path) -> None:
    """Puts the store's adapter or package into `work`.  The Go versions are in the *.mod files."""
    if store in ("rocksdb", "upstream"):
        return  # They are linked into the harness.
    directory = HERE / "adapters"
    command = ["go", "build", "-buildvcs=false", "-o", f"{work}/{store}-adapter"]
    if store.startswith("sqlite"):
        version = "3.55.0.0"
        if (work / f"python/apsw-{version}.dist-info").exists():
            return
        command = [sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--target",
                   f"{work}/python", f"apsw=={version}"]
    elif store == "nedb":
        command = ["npm", "install", "--loglevel=error", "--no-audit", "--ignore-scripts",
                   "--prefix", str(work), "nedb@0.8.6"]
    elif store == "bbolt":
        directory = GO_STARTER
    elif store == "buntdb-fixed":
        command += ["-modfile", "buntdb-fixed.mod", "./buntdb"]
    else:
        command.append(f"./{store}")
    subprocess.run(command, cwd=directory, check=True, stdout=sys.stderr)


def explore(store: str, harness: str, work: Path, options: list[str]) -> bool:
    """Explores one store and prints the result.  Returns true if it is as expected."""
    out = work / "results" / store
    shutil.rmtree(out, ignore_errors=True)
    begin = time.monotonic()
    done = subprocess.run([harness, "explore", str(HERE / f"{store}.toml"), "--only",
                           "crash-points", "--quiet", "--out", str(out), *options],
                          stdout=subprocess.PIPE, text=True)
    if not (out / "crash-points.json").exists():
        print(f"FAILED {store}: exit code {done.returncode} without a result\n{done.stdout}")
        return False
    result = json.loads((out / "crash-points.json").read_text())
    found = {each.name: any(map(each.matches, result["findings"])) for each in STORES[store]}
    is_expected = done.returncode == (20 if found else 0) and all(found.values())
    outcomes = [f"{name} {'found' if is_found else 'MISSED'}" for name, is_found in found.items()]
    print(f"{'ok' if is_expected else 'FAILED':7}{store}: {', '.join(outcomes) or 'control'}; "
          f"exit code {done.returncode}, {result['states']['checked']} of "
          f"{result['states']['total']} states in {time.monotonic() - begin:.0f} s", flush=True)
    return is_expected


def shard(text: str) -> slice:
    """Parses K/N."""
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return slice(number - 1, None, count)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stores", nargs="*", help=f"any of {', '.join(STORES)} (default: all)")
    parser.add_argument("--harness", default="walrus-harness", help="path of walrus-harness")
    parser.add_argument("--work", type=Path, default=Path("build/stores"),
                        help="directory for the stores and the reports (default: %(default)s)")
    parser.add_argument("--for", dest="duration", default="5m",
                        help="time limit for each store (default: %(default)s)")
    parser.add_argument("--states", type=int,
                        help="maximum number of states for each store (default: all); rocksdb "
                             f"gets at least {MIN_STATES['rocksdb']}")
    parser.add_argument("--seed", default="1", help="seed of the search (default: %(default)s)")
    parser.add_argument("--shard", type=shard, default="1/1", metavar="K/N",
                        help="explore only the Kth of N parts of the stores")
    arguments = parser.parse_args()
    if unknown := set(arguments.stores) - set(STORES):
        parser.error(f"unknown store {min(unknown)}; choose from {', '.join(STORES)}")
    stores = (arguments.stores or list(STORES))[arguments.shard]
    if not stores:
        parser.error("this part has no store; use fewer parts")
    if not shutil.which(arguments.harness):
        parser.error(f"cannot find {arguments.harness}; pass its path with --harness")
    work = arguments.work.resolve()
    # The adapters must run in the interpreter for which pip installs the package.
    interpreter = Path(sys.executable).resolve()
    work.mkdir(parents=True, exist_ok=True)
    (work / "python3").unlink(missing_ok=True)
    (work / "python3").symlink_to(interpreter)
    os.environ.update(PATH=f"{work}:{os.environ['PATH']}", PYTHONPATH=f"{work}/python",
                      NODE_PATH=f"{work}/node_modules", CGO_ENABLED="0")
    results = []
    for store in stores:
        options = ["--for", arguments.duration, "--seed", arguments.seed]
        if arguments.states:
            options += ["--states", str(max(arguments.states, MIN_STATES.get(store, 0)))]
        try:
            install(store, work)
        except (OSError, subprocess.CalledProcessError) as error:
            print(f"cannot install {store}: {error}", file=sys.stderr)
            return 22
        results.append(explore(store, arguments.harness, work, options))
    print(f"The reports are in {work}/results.")
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
