#!/usr/bin/env python3
"""Runs the scenario of walrus-harness that has replaced a measuring script.

The scripts are links to this file.  Each flag becomes an option of `walrus-harness run`, and the
command is printed.  The exit code is 1 if a limit is missed.  $WALRUS_HARNESS selects a harness.
"""

import argparse
import json
import os
import shlex
import subprocess
import sys
import tempfile
import tomllib
from contextlib import ExitStack
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
BROKER, TOPIC = "system.*.settings.broker.", "row.*.steps.create-topics."
MISSED_LIMIT = 13
RECORD_BYTES = 600  # The size of the smallest prepared batch.
IGNORED_FLAGS = ("client", "commits", "idle-partitions", "timeout", "bucket-dir", "idle-bucket")

# For each script: its scenarios, its rows, and the keys that each flag sets.  "KEY*N" multiplies
# the value, and "KEY+s" appends a unit.  A flag without a key is handled below, or is ignored.
SCRIPTS: dict[str, tuple[str, str, dict[str, str]]] = {
    "event_loops": ("event-loops", "", {
        "loops": "", "workloads": "", "rounds": "repetitions",
        "seconds": "step_defaults.produce.duration+s",
        "clients": "step_defaults.produce.connections step_defaults.consume.connections"}),
    "cpu_loads": ("cpu-loads", "", {
        "loops": "", "kafka": "", "baseline": "", "libs": "", "client": "", "scale": "",
        "rounds": "repetitions"}),
    "wal_rewrite": ("storage", "rewrite*", {
        "gigabytes": "row.0.steps.produce.count*1000 row.1.steps.produce.count*700 "
                     "row.2.steps.produce.count*700",
        "backlog-mib": BROKER + "wal_rewrite_backlog_bytes+MiB"}),
    "memory_slopes": ("storage", "slope: {what}", {
        "gigabytes": "row.3.steps.more.count*156", "segments": "row.4.steps.more.count"}),
    "segment_replicas": ("storage", "segment replicas", {
        "replicas": "", "partitions": "row.5.steps.0.partitions",
        "ring-size": "row.5.settings.broker.ring_size_bytes"}),
    "memory_budget": ("storage", "memory budget", {
        "clients": "row.6.steps.2.connections row.6.steps.3.connections row.6.steps.3.count",
        "partitions": "row.6.steps.0.partitions", "batch-bytes": "row.6.steps.1.batch_bytes",
        "memory-budget": "row.6.settings.broker.memory_budget", "data-limit-mib": ""}),
    "failover": ("partitions", "failover", {
        "partitions": "row.0.steps.0.partitions", "kills": "repetitions", "busy-loops": ""}),
    "restart": ("partitions", "restart", {"partitions": "row.2.steps.0.partitions"}),
    "idle_partitions": ("partitions", "idle*", {
        "partitions": "row.4.steps.0.partitions", "rounds": "repetitions",
        "operations": "row.*.steps.commit.count row.*.steps.transact.count",
        "open-transactions": "row.4.steps.2.count row.4.steps.2.open"}),
    "replace_broker": ("partitions", "replace*", {
        "partitions": "row.5.steps.0.partitions", "megabytes": "",
        "batch-bytes": "row.5.steps.fill.batch_bytes", "baseline": "row.5.steps.before.duration+s",
        "segment-records": "row.5.settings.topic.walrus.segment.records", "timeout": "",
        "stalls": "row.5.steps.repair.stalls", "flag": ""}),
    "consumer_groups": ("coordinators", "groups", {
        "groups": "step_defaults.commit.clients", "partitions": "row.0.steps.0.partitions",
        "brokers": "", "idle-partitions": "", "commits": ""}),
    "transactional_ids": ("coordinators", "ids*", {
        "ids": "row.*.steps.init-transactions.count", "brokers": "",
        "open-transactions": "step_defaults.init-transactions.open"}),
    "large_group": ("coordinators", "members*", {
        "members": "step_defaults.join-group.count", "topics": "", "partitions": "",
        "brokers": ""}),
    "rolling_restart": ("cluster", "rolling restart", {
        "partitions": "row.4.steps.0.partitions*2 row.4.steps.4.partitions "
                      "row.4.steps.7.partitions row.4.steps.settle.partitions",
        "rounds": "repetitions", "settle": "row.4.steps.settle.duration+s"}),
    "zones": ("cluster", "{what}", {"partitions": TOPIC + "partitions"}),
    "processor_time": ("cluster", "large batches*", {}),
    "three_copies": ("cluster disk-limit", "*three*", {}),
    "object_storage": ("object-store", "", {
        "only": "", "rounds": "repetitions", "seconds": "row.*.steps.steady.duration+s",
        "delay-ms": "row.read.steps.slow-object-store.delay+ms", "gigabytes": "", "bucket-dir": "",
        "idle-bucket": ""}),
    "pause_time": ("../resilience/cluster-kill-leader ../resilience/cluster-rolling-restart",
                   "", {}),
}
FLAG_KINDS: dict[str, dict[str, Any]] = {
    "loops": {"nargs": "+"}, "workloads": {"nargs": "+"}, "flag": {"action": "append"},
    "memory-budget": {"default": "auto"},
    "kafka": {"action": "store_true"}, "stalls": {"action": "store_const", "const": "true"}}
OBJECT_STORAGE_ROWS = ["produce", "read", "quiet", "restore"]
OBJECT_STORAGE_FLAG_KINDS: dict[str, dict[str, Any]] = {
    "only": {"nargs": "+", "choices": OBJECT_STORAGE_ROWS, "default": OBJECT_STORAGE_ROWS},
    "seconds": {"default": "20"}, "gigabytes": {"nargs": "+", "type": float, "default": [1, 10]},
    "idle-bucket": {"action": "store_true"}}


def parse_options(script: str) -> dict[str, Any]:
    scenarios, rows, flags = SCRIPTS[script]
    parser = argparse.ArgumentParser(
        description=f"Runs {f'the rows {rows!r}' if rows else 'all rows'} of: {scenarios}. "
                    "The files are in scenarios/capacity, and harness/docs/capacity.md explains "
                    "their steps and the results. Each repetition starts a new cluster.",
        epilog=str(__doc__).partition("\n\n")[2])
    if script in ("zones", "processor_time", "three_copies", "pause_time", "object_storage"):
        parser.add_argument("walrusd")
    else:
        parser.add_argument("--walrusd", default=os.environ.get("WALRUSD"))
    if "{what}" in SCRIPTS[script][1]:
        parser.add_argument("what")
    if script == "cpu_loads":
        parser.add_argument("workloads", nargs="*", metavar="LOAD")
    if script == "processor_time":
        parser.add_argument("older", nargs="?")
    if script == "object_storage":
        parser.add_argument("walrus_cli", help="ignored")
    kinds = OBJECT_STORAGE_FLAG_KINDS if script == "object_storage" else FLAG_KINDS
    parser.add_argument("-o", "--output", choices=("text", "json"), default="text")
    for flag, keys in flags.items():
        effect = "ignored" if flag in IGNORED_FLAGS else f"sets {keys}" if keys else None
        parser.add_argument(f"--{flag}", dest=flag, help=effect, **kinds.get(flag, {}))
    options = vars(parser.parse_args())
    for flag in filter(options.get, IGNORED_FLAGS):
        print(f"warning: --{flag} has no effect on the scenario", file=sys.stderr)
    return options


def override(target: str, value: str) -> str:
    key, _, unit = target.partition("+")
    stem, _, factor = key.rpartition("*")
    if factor.replace(".", "").isdigit():
        return f"{stem}={max(1, round(float(value) * float(factor)))}"
    return f"{key}={value}{unit}"


def system(name: str, binary: str | None, settings: str = "") -> str:
    chosen = f", binary = {json.dumps(str(Path(binary).resolve()))}" if binary else ""
    return (f'{{ name = "{name}", driver = "walrusd", '
            f'settings = {{ warm_up = "0s"{chosen}{settings} }} }}')


def counts_of(script: str, options: dict[str, Any]) -> dict[str, float]:
    """Returns the number of operations of each step that depends on several flags."""
    partitions = int(options.get("partitions") or 1000)
    batch_bytes = max(RECORD_BYTES, int(options.get("batch-bytes") or 250_000))
    if script == "segment_replicas":
        return {"5.steps.produce": int(options["replicas"] or 10**6) / min(partitions, 1000)}
    if script == "replace_broker":
        total_bytes = float(options["megabytes"] or 1000) * 1e6
        return {"5.steps.fill": total_bytes / batch_bytes / min(partitions, 50)}
    if script == "memory_budget" and options["batch-bytes"]:
        return {"6.steps.backlog": 1e6 / batch_bytes * max(1, partitions / 1000)}
    if not options.get("scale"):
        return {}
    scenario = tomllib.loads((ROOT / "scenarios/capacity/cpu-loads.toml").read_text())
    loads = {row["name"]: row["steps"][1] for row in scenario["row"]}
    return {f"{name}.steps.1": (scenario["step_defaults"][step["do"]] | step)["count"]
            * float(options["scale"]) for name, step in loads.items()}


def overrides_of(script: str, options: dict[str, Any]) -> list[str]:
    get, changes = options.get, []
    if script == "processor_time" and get("older"):
        systems = [system(name, options[name], ", nodes = 3") for name in ("walrusd", "older")]
        changes.append(f"system=[{', '.join(systems)}]")
    elif script in ("cpu_loads", "event_loops"):
        cores = len(os.sched_getaffinity(0)) if script == "event_loops" else 1
        systems = [system(f"loops={n}", get("walrusd"), f", broker.loops = {n}")
                   for n in get("loops") or [n for n in (1, 2, 4, 8, 16) if n <= cores]]
        systems += [system("baseline", get("baseline"))] * bool(get("baseline"))
        libs = f", settings.libs = {json.dumps(get('libs'))}" if get("libs") else ""
        systems += [f'{{ name = "Kafka", driver = "kafka"{libs} }}'] * bool(get("kafka"))
        changes.append(f"system=[{', '.join(systems)}]")
    elif get("walrusd"):
        changes.append(f"system.*.settings.binary={Path(options['walrusd']).resolve()}")
    for flag, targets in SCRIPTS[script][2].items():
        changes += [override(target, options[flag]) for target in targets.split() if get(flag)]
    if script == "pause_time":
        changes.append("availability={}")
    changes += [f"row.{step}.count={max(1, round(count))}"
                for step, count in counts_of(script, options).items()]
    if get("flag"):
        changes.append(f"system.*.settings.arguments={json.dumps(' '.join(options['flag']))}")
    if get("brokers"):
        changes.append(f"system.*.settings.nodes={options['brokers']}")
        changes += ["row.*.durability=disk"] * (options["brokers"] == "1")
    if get("ids") and not get("open-transactions"):
        changes.append(f"step_defaults.init-transactions.open={min(1000, int(options['ids']))}")
    if script == "large_group":
        topics = int(get("topics") or 1000)
        partitions = topics * int(get("partitions") or 2)
        changes += [f"step_defaults.create-topics.topics={topics}",
                    f"step_defaults.create-topics.partitions={partitions}"]
    return changes


def runs_of(script: str, options: dict[str, Any]) -> list[tuple[str, list[str], list[str]]]:
    """Returns the scenario, the row patterns and the overrides of each harness command."""
    scenarios, rows, _ = SCRIPTS[script]
    changes = overrides_of(script, options)
    if script != "object_storage":
        patterns = options.get("workloads") or [rows.format_map(options)] * bool(rows)
        return [(scenario, patterns, [] if scenario == "disk-limit" else changes)
                for scenario in scenarios.split()]
    runs, once = [], [*changes, "repetitions=1"]
    for row in options["only"]:
        if row != "restore":
            runs.append((scenarios, [f"{row}*"], once if row == "quiet" else changes))
            continue
        for size in options["gigabytes"]:
            name = f"restore: {size:g} GB"
            resized = [f"row.restore: 1 GB.steps.fill.count={max(1, round(size * 1000))}",
                       "row.restore: 10 GB.name=unused", f"row.restore: 1 GB.name={name}"]
            runs.append((scenarios, [name], once + resized))
    return runs


def results_of(bundle: Path) -> list[dict[str, Any]]:
    """Returns the figures in the form in which the scripts printed theirs."""
    results = []
    for path in sorted(bundle.rglob("figures.json")):
        for line in json.loads(path.read_text())["lines"]:
            is_met = all(limit["met"] for limit in line.get("expectations", []))
            results += [{"name": f"{line['row']}, {line['system']}: {name}", "met": is_met,
                         "value": figure["value"], "unit": figure["unit"], "target": None}
                        for name, figure in line["figures"].items()]
    return results


def main() -> int:
    script = Path(sys.argv[0]).stem
    if script not in SCRIPTS:
        sys.exit(f"{__doc__}\nThe scripts are: {', '.join(SCRIPTS)}.")
    options = parse_options(script)
    os.environ["PATH"] += f":{ROOT}/build/tools"  # scripts/setup.sh puts MinIO there.
    harness = os.environ.get("WALRUS_HARNESS", ROOT / "build/gate/harness/walrus-harness")
    if not Path(harness).exists():
        sys.exit(f"{harness} does not exist; build it with: cmake --preset gate && "
                 "cmake --build --preset gate --target walrus-harness")
    bundle, worst = Path(tempfile.mkdtemp(prefix=f"walrus-{script}-")), 0
    with ExitStack() as stack:
        for _ in range(int(options.get("busy-loops") or 0)):
            loop = stack.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
            stack.callback(loop.kill)
        for number, (scenario, patterns, changes) in enumerate(runs_of(script, options), 1):
            out = bundle / Path(scenario).name
            if out.exists():
                out = out.with_name(f"{out.name}-{number}")
            command = [str(harness), "run", "--no-gate", f"--out={out}",
                       *(f"--row={pattern}" for pattern in patterns),
                       *(f"--set={change}" for change in changes),
                       os.path.normpath(ROOT / f"scenarios/capacity/{scenario}.toml")]
            print(shlex.join(command), file=sys.stderr, flush=True)
            if options.get("data-limit-mib"):
                command = ["prlimit", f"--data={int(options['data-limit-mib']) << 20}", *command]
            stdout = sys.stderr if options["output"] == "json" else None
            worst = max(worst, subprocess.run(command, stdout=stdout, check=False).returncode)
    if options["output"] == "json":
        print(json.dumps(results_of(bundle), indent=2))
    return 1 if worst == MISSED_LIMIT else worst


if __name__ == "__main__":
    try:
        sys.exit(main())
    except ValueError as error:
        print(f"A flag needs a number: {error}", file=sys.stderr)
        sys.exit(2)
