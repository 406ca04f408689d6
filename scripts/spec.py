"""Runs TLC over walrus/spec, and over what simulated clusters did.  Usage: scripts/spec.sh."""

from __future__ import annotations

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import tla_trace
from tla_story import MEANING, tell
from tla_value import behaviour

ROOT = Path(__file__).resolve().parent.parent
SPEC = ROOT / "walrus/spec"
WORK = ROOT / "build/spec"
PROGRAMS = ROOT / "build/gate/walrus/simulator"

# Each of these models is one module, which has the name of its configuration and its known bugs.
SELF_CONTAINED = ["ShareState", "GroupOffsets", "ReadFloor", "TransactionMarkers"]
SMALL = ["SegmentSmall", *SELF_CONTAINED]
MODELS = ["SegmentSmall", "Segment", "SegmentForgets", "SegmentRepairs", "Topic", *SELF_CONTAINED]
SEEDS = 100
ALL_SEEDS = 300
# In these clusters disks forget (segment_trace_main.cc).
FORGETFUL_SEEDS = range(10, 101, 10)
# A bug may need a fault at the right moment: so many clusters are simulated to see it.
BUG_SEEDS = 40

# What only the specification with repairs looks at.
AFTER_THE_SEAL = {"Kept", "AwareAfterCrash"}
# What only disks that forget can show.
OF_FORGETFUL_DISKS = {"Counts"}

BUG = re.compile(r"^\\\* replaces (\w+), breaks (\w+)\n(\w+)", re.MULTILINE)
BROKEN = re.compile(r"(?:Invariant|Action property|Temporal properties) ?(\w*) \w+ violated")
ACTION = re.compile(r"^State \d+: <(\w+) line", re.MULTILINE)
STATES = re.compile(r"(\d+) distinct states found, 0 states left")


class Missing(Exception):
    """Something has to be installed, built or named first."""


class Refuted(Exception):
    """What should hold does not; the message says how it is seen."""


@dataclass(frozen=True)
class Verdict:
    """What TLC said."""

    code: int
    output: str

    @property
    def states(self) -> int:
        found = STATES.search(self.output)
        return int(found[1]) if found else 0

    @property
    def broken(self) -> str:
        """The invariant that does not hold, if any."""
        found = BROKEN.search(self.output)
        return (found[1] or "a temporal property") if found else ""


@dataclass(frozen=True)
class Bug:
    """A known bug: a definition of the specification that is replaced by a wrong one."""

    name: str
    replaces: str
    breaks: str
    module: str


def bugs() -> list[Bug]:
    return [
        Bug(name, replaces, breaks, module)
        for module in ["SegmentModel", *SELF_CONTAINED]
        for replaces, breaks, name in BUG.findall((SPEC / f"{module}.tla").read_text())
    ]


def run_tlc(name: str, module: str, config: str, workers: str, data: str = "") -> Verdict:
    """Checks `module` with `config`; `data` is the module TraceData, where one is needed."""
    work = WORK / name
    shutil.rmtree(work, ignore_errors=True)
    work.mkdir(parents=True)
    for path in SPEC.glob("*.tla"):
        shutil.copy(path, work)
    (work / "run.cfg").write_text(config)
    if data:
        (work / "TraceData.tla").write_text(data)
    command = ["java", "-Xss64m", "-XX:+UseParallelGC", f"-Djava.io.tmpdir={work}"]
    command += ["-cp", f"{ROOT}/build/tlc/libs/*", "tlc2.TLC", "-workers", workers]
    command += ["-metadir", str(work / "states"), "-config", "run.cfg", f"{module}.tla"]
    done = subprocess.run(command, cwd=work, capture_output=True, text=True, check=False)
    (work / "tlc.log").write_text(done.stdout + done.stderr)
    shutil.rmtree(work / "states", ignore_errors=True)
    return Verdict(done.returncode, done.stdout + done.stderr)


def module_of(model: str) -> str:
    if model in SELF_CONTAINED:
        return model
    return "WalrusTopic" if model.startswith("Topic") else "SegmentModel"


def failure(verdict: Verdict, quorum: int = 2) -> str:
    """Why a model does not hold."""
    if verdict.broken in MEANING:
        return tell(behaviour(verdict.output), verdict.broken, quorum)
    return verdict.output[-3000:]


def check_model(name: str, workers: str) -> str:
    verdict = run_tlc(name, module_of(name), (SPEC / f"{name}.cfg").read_text(), workers)
    if verdict.code != 0:
        raise Refuted(f"the specification does not hold:\n{failure(verdict)}")
    return f"{verdict.states:,} states, all of them right"


def steps_of_bug(bug: Bug, workers: str) -> str:
    """Returns the shortest run in which a bug of a self-contained model breaks its invariant."""
    config = (SPEC / f"{bug.module}.cfg").read_text()
    config = config.replace("CONSTANTS\n", f"CONSTANTS\n  {bug.replaces} <- {bug.name}\n", 1)
    # The bug may break another invariant in fewer steps.
    config = re.sub(r"(?m)^INVARIANTS .*", f"INVARIANTS {bug.breaks}", config)
    verdict = run_tlc(f"bug-{bug.name}", bug.module, config, workers)
    if verdict.broken != bug.breaks:
        raise Refuted(f"TLC does not see {bug.name}, which breaks {bug.breaks}")
    log = (WORK / f"bug-{bug.name}" / "tlc.log").relative_to(ROOT)
    steps = ", ".join(ACTION.findall(verdict.output))
    return f"  {steps}\n  => {verdict.broken} is violated; {log} has the states"


def story_of(bug: Bug, workers: str) -> str:
    """The shortest run in which a bug does harm; it must do some."""
    if bug.module in SELF_CONTAINED:
        return steps_of_bug(bug, workers)
    forgets = bug.replaces in OF_FORGETFUL_DISKS
    config = (SPEC / f"Segment{'Forgets' if forgets else 'Small'}.cfg").read_text()
    config = config.replace("CONSTANTS\n", f"CONSTANTS\n  {bug.replaces} <- {bug.name}\n", 1)
    if bug.replaces in AFTER_THE_SEAL:
        config = config.replace("SPECIFICATION Spec\n",
                                "SPECIFICATION SpecWithRepairs\nCONSTRAINT FewWrites\n")
    verdict = run_tlc(f"bug-{bug.name}", "SegmentModel", config, workers)
    if not verdict.broken.startswith(bug.breaks):
        raise Refuted(f"TLC does not see {bug.name}, which breaks {bug.breaks}")
    quorum = 1 if bug.replaces == "Acks" else 2
    return tell(behaviour(verdict.output), verdict.broken, quorum)


# --- traces ---


def simulate(seed: int, bug: str = "") -> list[tla_trace.Story]:
    """What one simulated cluster did."""
    program = PROGRAMS / ("walrus-segment-trace" + ("-mutants" if bug else ""))
    if not program.exists():
        raise Missing(f"{program.relative_to(ROOT)} is not built: cmake --workflow --preset gate")
    command = [str(program), str(seed), *([bug] if bug else [])]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Missing(done.stderr.strip() or f"{program.name} ended with {done.returncode}")
    return tla_trace.read(done.stdout.splitlines(), seed)


def definition(action: str) -> str:
    """An action of the specification, with its comment."""
    text = (SPEC / "WalrusSegment.tla").read_text()
    found = re.search(rf"(?:^\\\*.*\n)*^{action}\b.*==(?:.*\n)+?(?=\n)", text, re.MULTILINE)
    if found is None:
        text = (SPEC / "TraceSegment.tla").read_text()
        found = re.search(rf'.*"{action}" -> (?:.*\n)+?(?=.*->)', text)
    return found[0].rstrip() if found else ""


def shown(value: object) -> str:
    """A value of a state, short: of a log its length says all, unless two runs have written it."""
    if isinstance(value, dict):
        return f"[{', '.join(f'{key} |-> {shown(part)}' for key, part in value.items())}]"
    if isinstance(value, frozenset):
        return f"{{{', '.join(map(str, sorted(value)))}}}"
    if isinstance(value, tuple):
        if len(value) > 1 and all(part == 1 for part in value):
            return f"<<1 ... ({len(value)} times)>>"
        return f"<<{', '.join(map(shown, value))}>>"
    return str(value).upper() if isinstance(value, bool) else str(value)


def refusal(stories: list[tla_trace.Story], verdict: Verdict) -> str:
    """Where code and specification part."""
    states = behaviour(verdict.output)
    if not states:
        raise Missing(f"TLC failed:\n{verdict.output[-3000:]}")
    last = states[-1].values
    story = stories[last["story"] - 1]
    # After a step that ended elsewhere, the state is already the specification's.
    at = last["next"] - (2 if verdict.broken else 1)
    step = story.steps[at]
    lines = [f"code and specification part in seed {story.seed}, segment {story.segment}, "]
    lines[0] += f"line {at + 1} (input {step.input}):"
    lines += [f"      {earlier}" for earlier in story.steps[max(0, at - 6) : at]]
    lines.append(f"  --> {step}")
    if verdict.broken:
        lines.append("The specification allows this step, and comes to another end:")
    else:
        lines.append("The specification does not allow this step here:")
        lines += ["    " + line for line in definition(step.action).splitlines()]
        lines.append("In this state (copies are numbered, the leader's is 1):")
    variables = ("meta", "ldr", "copy", "said", "aware")
    lines += [f"    {name} = {shown(last[name])}" for name in variables]
    return "\n".join(lines)


def part(stories: list[tla_trace.Story], name: str, workers: str) -> str:
    """Where the specification refuses what happened; nothing when it allows all of it."""
    config = (SPEC / "TraceSegment.cfg").read_text()
    for number, group in enumerate(tla_trace.groups(stories)):
        data = tla_trace.module(group)
        verdict = run_tlc(f"{name}-{number}", "TraceSegment", config, workers, data)
        if verdict.code != 0:
            return refusal(group, verdict)
    return ""


def check_traces(seeds: range, workers: str, bug: str = "") -> str:
    stories = [story for seed in seeds for story in simulate(seed, bug)]
    if refused := part(stories, "traces", workers):
        raise Refuted(refused)
    steps = sum(len(story.steps) for story in stories)
    clusters = f"{len(seeds)} clusters from seed {seeds.start}"
    return f"{steps:,} steps of {len(stories):,} segments in {clusters}"


def check_bug_in_code(bug: str, workers: str) -> str:
    """The traces of a cluster with a known bug must be refused."""
    for seed in range(1, BUG_SEEDS + 1):
        if refused := part(simulate(seed, bug), f"code-{bug}", workers):
            where = next(line for line in refused.splitlines() if line.startswith("  -->"))
            return f"refused in seed {seed}: {where[6:]}"
    raise Refuted(f"the specification allows what {bug} does, in {BUG_SEEDS} clusters")


def bugs_in_code() -> list[str]:
    """Those that the simulator's nodes can have: segment_trace_main.cc."""
    text = (ROOT / "walrus/simulator/segment_trace_main.cc").read_text()
    return re.findall(r'\{"(\w+)", Mutant::', text)


# --- the command ---

Check = tuple[str, Callable[[], str]]


def checks(full: bool, first: int, workers: str) -> Iterator[Check]:
    for model in MODELS if full else SMALL:
        yield f"model {model}", partial(check_model, model, workers)
    seeds = range(first, first + (ALL_SEEDS if full else SEEDS))
    yield "traces", partial(check_traces, seeds, workers)
    yield "traces of disks that forget", partial(check_traces, FORGETFUL_SEEDS, workers)
    if not full:
        return
    for bug in bugs():
        yield f"bug {bug.name}", partial(story_of, bug, workers)
    for name in bugs_in_code():
        yield f"code with {name}", partial(check_bug_in_code, name, workers)


def run_all(todo: Iterator[Check]) -> int:
    """One line for each; the last lines are what scripts/check.sh counts."""
    began, ran, failed = time.monotonic(), 0, 0
    for name, check in todo:
        ran += 1
        start = time.monotonic()
        try:
            text, result = check(), "ok"
        except Refuted as fault:
            text, result, failed = str(fault), "FAILED", failed + 1
        indent = "\n" if "\n" in text else " "
        print(f"{result:6} {time.monotonic() - start:5.1f} s  {name}:{indent}{text}", flush=True)
    print(f"\nRan {ran} tests in {time.monotonic() - began:.1f}s\n")
    print(f"FAILED (failures={failed})" if failed else "OK")
    return 1 if failed else 0


def shard(text: str) -> tuple[int, int]:
    """Parses K/N."""
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return number, count


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="spec.sh", add_help=False)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--shard", type=shard, default=(1, 1))
    parser.add_argument("--workers", default=str(os.cpu_count() or 1))
    parser.add_argument("what", nargs="?", choices=["model", "bug", "trace"])
    parser.add_argument("names", nargs="*")
    return parser.parse_args()


def wanted(what: str, names: list[str], workers: str) -> Check:
    """The one check that the command line asks for."""
    known = {bug.name: bug for bug in bugs()}
    match what, names:
        case "model", [name] if (SPEC / f"{name}.cfg").exists():
            return f"model {name}", partial(check_model, name, workers)
        case "bug", [name] if name in known:
            return f"bug {name}", partial(story_of, known[name], workers)
        case "trace", [seed] if seed.isdigit():
            return "traces", partial(check_traces, range(int(seed), int(seed) + 1), workers)
        case "trace", [seed, bug] if seed.isdigit():
            only = range(int(seed), int(seed) + 1)
            return f"code with {bug}", partial(check_traces, only, workers, bug)
    there = {
        "model": sorted(path.stem for path in SPEC.glob("*.cfg") if path.stem != "TraceSegment"),
        "bug": list(known),
        "trace": ["a number, and perhaps a bug", *bugs_in_code()],
    }
    wrong = f"no such {what}: {' '.join(names)}" if names else f"which {what}?"
    raise Missing(f"{wrong}\nThere are: {', '.join(there[what])}")


def main() -> int:
    given = arguments()
    first = int(os.environ.get("WALRUS_SEED") or random.randrange(1 << 48))
    try:
        if given.what:
            return run_all(iter([wanted(given.what, given.names, given.workers)]))
        number, count = given.shard
        todo = list(checks(given.full, first, given.workers))[number - 1::count]
        if not todo:
            raise Missing(f"part {number} of {count} has no checks; ask for fewer parts")
        return run_all(iter(todo))
    except Missing as fault:
        print(f"spec.sh: {fault}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
