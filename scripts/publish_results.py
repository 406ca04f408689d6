#!/usr/bin/env python3
"""Measures the published results, and regenerates their pictures and tables.

Run it as `scripts/compare.sh --published`.  It skips the parts that are finished for the code of
the programs, so the same command resumes after an interruption.  Each part replaces its bundles in
results/reference.  Keep the machine otherwise idle.
"""

import argparse
import datetime
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
from dataclasses import dataclass
from pathlib import Path

from result_tables import Bundle, with_tables

PAGES = ("README.md", "results/README.md", "scripts/measure/README.md")
PROGRAMS = ("harness/walrus-harness", "walrus/node/walrusd", "walrus/client/cli/walrus-cli")
NOT_CODE = re.compile(r"\.md$|_test\.\w+$|/(docs|tests|testdata|spec)/")
BENCHMARK = "--require --keep-disturbed --gate-budget 10s"


@dataclass(frozen=True)
class Run:
    name: str
    command: str  # A scenario with options of `walrus-harness run`, or a measuring script.
    exit_codes: tuple[int, ...] = (0,)


@dataclass(frozen=True)
class Part:
    name: str
    minutes: int
    runs: tuple[Run, ...]
    is_archive: bool = True  # Otherwise its only bundle is stored as a directory.


def benchmark(scenario: str, options: str = "", name: str = "") -> Run:
    # A row without a verdict (11) and a missed expectation (13) are results too.
    return Run(name or Path(scenario).name, f"scenarios/{scenario}.toml {BENCHMARK} {options}",
               (0, 11, 13))


def single(scenario: str, minutes: int) -> Part:
    run = benchmark(scenario)
    return Part(run.name, minutes, (run,), is_archive=False)


# The overload scenarios saturate the CPUs of a small machine, and so do not rank the systems.
RANKED_FAULTS = ("*disk-*", "*port-*")
FAULT_OPTIONS = " ".join(f"--scenario {pattern}" for pattern in RANKED_FAULTS)
PARTS = (
    single("compare/usual-three-brokers", 11),
    single("compare/usual-three-brokers-defaults", 9),
    single("compare/usual-six-brokers", 8),
    single("compare/usual-one-broker", 22),
    single("compare/everyday", 14),
    single("compare/engine-long", 6),
    single("compare/disk-traffic", 3),
    single("capacity/features", 8),
    # A profiled round needs new JVMs, and so a second warm-up of Kafka.
    Part("three-brokers-profile", 10, (
        benchmark("compare/usual-three-brokers", "--row maximum* --repetitions 1 --profile"),)),
    single("capacity/controller", 3),
    Part("share-groups", 20, (benchmark("compare/share-groups", "--row unsynced"),)),
    Part("coordinators", 40, (
        benchmark("compare/offset-commits"),
        benchmark("compare/share-groups", "--row three* --repetitions 1"),
        benchmark("capacity/coordinator-spread"),
        benchmark("capacity/coordinators"))),
    Part("capacity", 13, (
        *(benchmark(f"capacity/{name}")
          for name in ("event-loops", "partitions", "cluster")),
        benchmark("capacity/storage", "--row rewrite* --row segment* --row memory*"))),
    Part("object-store", 18, (
        benchmark("capacity/object-store", "--row produce* --row read"),
        benchmark("capacity/object-store", "--row quiet --row restore* --repetitions 1",
                  "object-store-single"),
        Run("topic-restore", "scripts/measure/topic_restore.py"))),
    Part("losses", 10, (Run("known", "scenarios/known --jobs 3 --set disk_state_limit=0"),)),
    Part("availability", 20, (
        Run("walrus", f"scenarios/suites/gray-failures.toml {FAULT_OPTIONS}"),
        # The scenarios' limits are not promises of Kafka, so it may miss them (13 and 21).
        Run("kafka", f"scenarios/suites/gray-failures-kafka.toml {FAULT_OPTIONS}", (0, 13, 21)))),
)
# The parts that compare Walrus with a peer, in the order of the overview picture.
COMPARISONS = ("usual-three-brokers", "usual-three-brokers-defaults", "usual-six-brokers",
               "usual-one-broker", "everyday", "coordinators/offset-commits", "disk-traffic",
               "share-groups", "engine-long", "features")


class PublishError(Exception):
    pass


def remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def update_manifest(bundle: Path) -> None:
    """Updates the checksums of a fault injection bundle, which `report --write` leaves alone."""
    manifest = json.loads((bundle / "manifest.json").read_text())
    for name, entry in manifest["files"].items():
        content = (bundle / name).read_bytes()
        entry.update(size_bytes=len(content), sha256=hashlib.sha256(content).hexdigest())
    (bundle / "manifest.json").write_text(json.dumps(manifest, indent=1) + "\n")


def without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return entry


class Publisher:
    def __init__(self, root: Path, harness: Path, data: Path | None = None) -> None:
        self.root = root
        self.harness = harness
        self.work = root / "build/published"
        self.data = data or self.work / "data"
        self.reference = root / "results/reference"
        self.index = self.reference / "parts.json"

    def output_of(self, *command: str | Path) -> str:
        done = subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise PublishError(f"`{shlex.join(map(str, command))}` failed with exit code "
                               f"{done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout

    def revision_of(self, program: Path) -> str:
        found = re.search(r"\b[0-9a-f]{12}(-dirty)?", self.output_of(program, "--version"))
        if not found:
            raise PublishError(f"{program} names no revision; build it in a git checkout")
        return found[0]

    def copy_programs(self, build: Path) -> None:
        """Switches to copies of the programs, so that a later build cannot change a measurement."""
        remove(self.work / "bin")
        (self.work / "bin").mkdir(parents=True)
        for program in PROGRAMS:
            shutil.copy2(build / program, self.work / "bin")
        self.harness = self.work / "bin/walrus-harness"
        ours, brokers = map(self.revision_of, (self.harness, self.work / "bin/walrusd"))
        if ours != brokers:
            raise PublishError(f"walrus-harness is of revision {ours}, but walrusd of {brokers}; "
                               f"build both in {build}")

    def fingerprint(self, part: Part) -> str:
        """Identifies the measured code and load.  Documentation and tests do not change it."""
        commit, _, dirty = self.revision_of(self.harness).partition("-")
        sources = (commit, "--", "walrus", "harness", "compare", "CMakeLists.txt", "scripts/cmake")
        texts = [line for line in self.output_of("git", "ls-tree", "-r", *sources).splitlines()
                 if not NOT_CODE.search(line)]
        changed = self.output_of("git", "diff", "--name-only", *sources) if dirty else ""
        texts += [self.output_of("git", "diff", commit, "--", name)
                  for name in changed.splitlines() if not NOT_CODE.search(name)]
        for run in part.runs:
            path = self.root / run.command.split()[0]
            texts.append(run.command)
            for file in sorted(path.glob("*.toml")) if path.is_dir() else [path]:
                texts.append(file.read_text())
                named = [file.parent / name for name in re.findall(r'"(\S+\.toml)"', texts[-1])]
                texts += [other.read_text() for other in named if other.is_file()]
        return hashlib.sha256("\n".join(texts).encode()).hexdigest()[:16]

    def finished_parts(self) -> dict[str, dict[str, str]]:
        return dict(json.loads(self.index.read_text())) if self.index.exists() else {}

    def stored(self, part: Part) -> list[Path]:
        """Returns the part's directories and archives, named DATE-PART with any suffix."""
        return sorted(path for path in self.reference.glob("????-??-??-*")
                      if path.name.partition(".")[0][len("YYYY-MM-DD-"):] == part.name)

    def is_finished(self, part: Part) -> bool:
        entry = self.finished_parts().get(part.name)
        return bool(entry and self.stored(part) and entry["fingerprint"] == self.fingerprint(part))

    def execute(self, run: Run, out: Path) -> int:
        """Runs one command with its results in `out`, and returns its exit code."""
        programs = self.harness.parent
        path = f"{programs}:{self.root / 'build/tools'}:{os.environ['PATH']}"
        environment = {**os.environ, "PATH": path}
        self.data.mkdir(parents=True, exist_ok=True)
        if not run.command.endswith(".py"):
            return subprocess.call(
                [self.harness.name, "run", *run.command.split(), "--out", out, "--data", self.data],
                cwd=self.root, env=environment)
        out.mkdir()
        with (out / f"{run.name}.txt").open("w") as text:
            return subprocess.call([run.command, programs / "walrusd", programs / "walrus-cli"],
                                   cwd=self.root, env=environment, stdout=text)

    def measure(self, part: Part, again: bool = False) -> None:
        """Does the part's unfinished runs.  The stored results change only if all have finished."""
        fingerprint = self.fingerprint(part)
        staging = self.work / f"{part.name}-{fingerprint}"
        if again:
            remove(staging)
        staging.mkdir(parents=True, exist_ok=True)
        for run in part.runs:
            out, done = staging / run.name, staging / f"{run.name}.done"
            if done.exists():
                continue
            remove(out)
            if (code := self.execute(run, out)) not in run.exit_codes:
                raise PublishError(f"{run.name} ended with exit code {code}; see {out}. The same "
                                   "command repeats this run")
            done.touch()
        packed = staging / "packed" / part.name
        remove(packed)
        for run in part.runs:
            is_bundle = (staging / run.name / "result.json").exists()
            shutil.copytree(staging / run.name, packed / run.name if is_bundle else packed,
                            dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("suite.html", "availability.svg"))
        self.remove_host_paths(packed)
        self.store(part, packed)
        entry = {"fingerprint": fingerprint, "revision": self.revision_of(self.harness)}
        self.index.write_text(
            json.dumps({**self.finished_parts(), part.name: entry}, indent=1) + "\n")
        remove(staging)

    def remove_host_paths(self, directory: Path) -> None:
        """Makes the paths in all bundles relative, and verifies them before and after."""
        bundles = [path.parent for path in directory.glob("*/manifest.json")]
        for bundle in bundles:
            self.output_of(self.harness, "verify", bundle)
        names = ((self.data, b"data"), (self.root, b"."), (Path.home(), b"~"))
        for file in directory.rglob("*"):
            if file.is_file() and b"\0" not in (content := file.read_bytes()):
                for path, name in names:
                    content = re.sub(re.escape(bytes(path)) + rb"(?![\w-])", name, content)
                file.write_bytes(content)
        for bundle in bundles:
            if (bundle / "figures.json").exists():
                self.output_of(self.harness, "report", "--write", bundle)
            else:
                update_manifest(bundle)
            self.output_of(self.harness, "verify", bundle)

    def store(self, part: Part, packed: Path) -> None:
        """Replaces the part's stored results, and the links to them."""
        name = f"{datetime.date.today()}-{part.name}"
        source = packed / part.name
        if part.is_archive:
            name += ".tar.xz"
            source = packed.parent / name
            with tarfile.open(source, "w:xz") as archive:
                archive.add(packed, part.name, filter=without_owner)
        pages = [self.root / page for page in self.output_of("git", "ls-files", "*.md").splitlines()
                 if not page.startswith("results/reference/")]
        for old in reversed(self.stored(part)):  # A name with a suffix contains the plain one.
            remove(old)
            for page in pages:
                if page.exists() and old.name in (text := page.read_text()):
                    page.write_text(text.replace(old.name, name))
        shutil.move(source, self.reference / name)

    def stored_bundles(self, unpacked: Path) -> dict[str, list[Bundle]]:
        """Unpacks each archive into unpacked/PART, and returns the benchmarks' bundles.

        The key is the part's name.  A bundle of an archive is also found as PART/RUN.
        """
        bundles: dict[str, list[Bundle]] = {}
        for part in PARTS:
            found = bundles.setdefault(part.name, [])
            for path in self.stored(part):
                if path.is_dir():
                    found.append(Bundle(path, path / "report.md"))
                    continue
                (directory := unpacked / part.name).mkdir(exist_ok=True)
                self.output_of("tar", "-C", directory, "--strip-components=1", "-xf", path)
                for figures in sorted(directory.glob("*/figures.json")):
                    found.append(Bundle(figures.parent, path))
                    bundles[f"{part.name}/{figures.parent.name}"] = found[-1:]
        return bundles

    def generated_files(self, unpacked: Path) -> dict[str, str]:
        """Returns the pictures and pages as the stored bundles give them, by relative path."""
        bundles = self.stored_bundles(unpacked)
        files = {page: with_tables(self.root / page, bundles) for page in PAGES}
        pictures = {
            "overview": [bundle.path for part in COMPARISONS for bundle in bundles[part]],
            "availability": sorted(path for pattern in RANKED_FAULTS
                                   for path in unpacked.glob(f"availability/{pattern}"))}
        for name, sources in pictures.items():
            files[f"results/{name}.svg"] = self.output_of(
                self.harness, "report", "--format", "svg", *sources)
        # The run itself draws this picture.
        for picture in unpacked.glob("losses/losses.svg"):
            files["results/losses.svg"] = picture.read_text()
        return files

    def refresh(self, write: bool) -> list[str]:
        """Returns the pictures and pages that were out of date."""
        with tempfile.TemporaryDirectory() as unpacked:
            files = self.generated_files(Path(unpacked))
        stale = [name for name, text in files.items()
                 if not (self.root / name).exists() or (self.root / name).read_text() != text]
        for name in stale if write else ():
            (self.root / name).write_text(files[name])
        return stale


def parse_arguments(root: Path) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="compare.sh --published", description=__doc__)
    parser.add_argument("--part", action="append", choices=[part.name for part in PARTS],
                        help="measure only this part (repeatable)")
    parser.add_argument("--list", action="store_true",
                        help="list the parts with their expected minutes on two cores")
    parser.add_argument("--again", action="store_true", help="measure finished parts too")
    parser.add_argument("--pages", action="store_true",
                        help="only regenerate the pictures and tables from the stored bundles")
    parser.add_argument("--build", type=Path, default=root / "build/compare",
                        help="use the programs of this build directory, and build nothing")
    parser.add_argument("--data", type=Path, help="data directory, on the disk to measure")
    return parser.parse_args()


def main() -> int:
    root = Path(__file__).resolve().parent.parent
    args = parse_arguments(root)
    publisher = Publisher(root, args.build.resolve() / PROGRAMS[0],
                          args.data and args.data.resolve())
    by_name = {part.name: part for part in PARTS}
    parts = [by_name[name] for name in args.part or by_name]
    if args.list:
        for part in parts:
            is_finished = publisher.harness.exists() and publisher.is_finished(part)
            print(f"{part.name:28} {part.minutes:3} min  {'finished' if is_finished else 'to do'}")
        return 0
    failures = []
    if not args.pages:
        publisher.copy_programs(args.build)
        for part in parts:
            if publisher.is_finished(part) and not args.again:
                print(f"{part.name}: already finished for this code")
                continue
            print(f"{part.name}: measuring for about {part.minutes} minutes", flush=True)
            try:
                publisher.measure(part, args.again)
            except PublishError as error:
                failures.append(f"{part.name} is not published: {error}")
    for failure in failures:
        print(failure, file=sys.stderr)
    for name in publisher.refresh(write=True):
        print(f"updated {name}; check the text that describes it")
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (PublishError, OSError) as problem:
        sys.exit(f"cannot publish the results: {problem}")
    except KeyboardInterrupt:
        sys.exit(130)
