#!/usr/bin/env python3
"""Runs the scenario of walrus-harness that has replaced a measuring script.

The scripts are links to this file.  Each flag becomes an option of `walrus-harness run`, and the
command is printed.  The exit code is 1 if a limit is missed.  $WALRUS_HARNESS selects a harness.
"""

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import tomllib
from contextlib import ExitStack
from math import ceil
from pathlib import Path
from typing import Any

from script_results import RESULTS, print_results, read_rows

ROOT = Path(__file__).resolve().parents[2]
BROKER, TOPIC = "system.*.settings.broker.", "row.*.steps.create-topics."
MISSED_LIMIT = 13
RECORD_BYTES = 600  # The size of the smallest prepared batch.
# Rows and steps are selected by name, so that a new row in a scenario does not redirect a flag.
REWRITE, REPLICAS = "row.rewrite: ", "row.segment replicas."
IDLE, REPLACE = "row.idle: many partitions.steps.", "row.replace a broker."
CREATE = "steps.create-topics.partitions"

# For each script: its scenarios, its rows, and the keys that each flag sets, separated by "|".
# "KEY*N" multiplies the value, and "KEY+s" appends a unit.  A flag without a key is handled below.
SCRIPTS: dict[str, tuple[str, str, dict[str, str]]] = {
    "event_loops": ("event-loops", "", {
        "loops": "", "workloads": "", "rounds": "repetitions",
        "seconds": "step_defaults.produce.duration+s|row.tls.steps.consume.duration+s",
        "clients": "step_defaults.produce.connections|step_defaults.consume.connections"}),
    "cpu_loads": ("cpu-loads", "", {
        "loops": "", "kafka": "", "baseline": "", "libs": "", "client": "", "scale": "",
        "rounds": "repetitions"}),
    "wal_rewrite": ("storage", "rewrite*", {
        "gigabytes": f"{REWRITE}large batches.steps.produce.count*1000|"
                     f"{REWRITE}small batches.steps.produce.count*700|"
                     f"{REWRITE}small batches, no limit.steps.produce.count*700",
        "backlog-mib": BROKER + "wal_rewrite_backlog_bytes+MiB"}),
    "memory_slopes": ("storage", "slope: {what}", {
        "gigabytes": "row.slope: bytes.steps.more.count*156",
        "segments": "row.slope: segments.steps.more.count"}),
    "segment_replicas": ("storage", "segment replicas", {
        "replicas": "", "partitions": REPLICAS + CREATE,
        "ring-size": REPLICAS + "settings.broker.ring_size_bytes"}),
    "failover": ("partitions", "failover", {
        "partitions": "row.failover." + CREATE, "kills": "repetitions", "busy-loops": ""}),
    "restart": ("partitions", "restart", {"partitions": "row.restart." + CREATE}),
    "idle_partitions": ("partitions", "idle*", {
        "partitions": IDLE + "create-topics.partitions", "rounds": "repetitions",
        "operations": "row.*.steps.commit.count|row.*.steps.transact.count",
        "open-transactions": f"{IDLE}init-transactions.count|{IDLE}init-transactions.open"}),
    "replace_broker": ("partitions", "replace*", {
        "partitions": REPLACE + CREATE, "megabytes": "",
        "batch-bytes": REPLACE + "steps.fill.batch_bytes",
        "baseline": REPLACE + "steps.before.duration+s",
        "segment-records": REPLACE + "settings.topic.walrus.segment.records",
        "timeout": REPLACE + "steps.repair.timeout+s",
        "stalls": REPLACE + "steps.repair.stalls", "flag": ""}),
    "consumer_groups": ("coordinators", "groups", {
        "groups": "step_defaults.commit.clients", "partitions": "row.groups." + CREATE,
        "brokers": "", "idle-partitions": "", "commits": ""}),
    "large_group": ("coordinators", "members*", {
        "members": "step_defaults.join-group.count", "topics": "", "partitions": "",
        "brokers": ""}),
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
    "idle-partitions": {"default": "10000"}, "commits": {"default": "3000"},
    "client": {"help": "the walrus-harness program that generates the load"},
    "kafka": {"action": "store_true"}, "stalls": {"action": "store_const", "const": "true"}}
OBJECT_STORAGE_ROWS = ["produce", "read", "quiet", "restore"]
OBJECT_STORAGE_FLAG_KINDS: dict[str, dict[str, Any]] = {
    "only": {"nargs": "+", "choices": OBJECT_STORAGE_ROWS, "default": OBJECT_STORAGE_ROWS},
    "seconds": {"default": "20"}, "gigabytes": {"nargs": "+", "type": float, "default": [1, 10]},
    "idle-bucket": {"action": "store_true"}}


def is_harness(program: str) -> bool:
    try:
        command = [os.path.abspath(program), "run", "--help"]
        return b"--no-gate" in subprocess.run(command, capture_output=True, check=False).stdout
    except OSError:
        return False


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
        effect = f"sets {keys.replace('|', ' and ')}" if keys else None
        keywords: dict[str, Any] = {"help": effect}
        parser.add_argument(f"--{flag}", dest=flag, **(keywords | kinds.get(flag, {})))
    options = vars(parser.parse_args())
    if options.get("client") and not is_harness(options["client"]):
        parser.error(f"--client: {options['client']} is not a walrus-harness program; the harness "
                     "has replaced walrus-cpu-load, so pass a harness or omit the flag")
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
        replicas = int(options["replicas"] or 10**6)
        return {"segment replicas.steps.produce": replicas / min(partitions, 1000)}
    if script == "replace_broker":
        total_bytes = float(options["megabytes"] or 1000) * 1e6
        return {"replace a broker.steps.fill": total_bytes / batch_bytes / min(partitions, 50)}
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
        changes += [override(target, options[flag]) for target in targets.split("|")
                    if target and get(flag)]
    if script in ("failover", "segment_replicas"):  # Their targets depend on the flags.
        changes.append("row.*.steps.*.expect=[]")
    if script == "zones" and get("partitions"):
        max_led = ceil(int(options["partitions"]) * 1.2 / 9)
        changes.append(f"row.growth.steps.balance.until=walrus_segments_led<={max_led}")
    if script == "pause_time":
        changes.append("availability={}")
    changes += [f"row.{step}.count={max(1, round(count))}"
                for step, count in counts_of(script, options).items()]
    if get("flag"):
        changes.append(f"system.*.settings.arguments={json.dumps(' '.join(options['flag']))}")
    if get("brokers"):
        changes.append(f"system.*.settings.nodes={options['brokers']}")
        changes += ["row.*.durability=disk"] * (options["brokers"] == "1")
    if script == "event_loops" and get("seconds"):
        changes.append("row.tls.steps.consume.repeat=true")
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
    if script == "consumer_groups" and int(options["idle-partitions"]):
        idle = overrides_of("idle_partitions", {"walrusd": options["walrusd"],
                                                "partitions": options["idle-partitions"]})
        idle += [f"row.*.steps.commit.count={options['commits']}", "row.*.steps.transact.count=1"]
        return [(scenarios, [rows], changes), ("partitions", ["idle*"], idle)]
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
    """Returns every figure of the bundles."""
    results = []
    for path in sorted(bundle.rglob("figures.json")):
        for line in json.loads(path.read_text())["lines"]:
            is_met = all(limit["met"] for limit in line.get("expectations", []))
            results += [{"name": f"{line['row']}, {line['system']}: {name}", "met": is_met,
                         "value": figure["value"], "unit": figure["unit"], "target": None}
                        for name, figure in line["figures"].items()]
    return results


def write_wrapper(path: Path, commands: str) -> str:
    path.write_text(f"#!/bin/sh\nset -e\n{commands}\n")
    path.chmod(0o755)
    return str(path)


def wrap_minio(options: dict[str, Any], stack: ExitStack) -> None:
    """Applies the flags that concern the process of MinIO."""
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    minio, move = shutil.which("minio"), ""
    if not minio or not (options.get("bucket-dir") or options.get("idle-bucket")):
        return
    if options["bucket-dir"]:
        parent = stack.enter_context(tempfile.TemporaryDirectory(dir=options["bucket-dir"]))
        data = shlex.quote(os.path.abspath(f"{parent}/data"))
        # The harness runs one server at a time, as "minio server --address ADDRESS DIRECTORY".
        move = (f'if [ "$1" = server ]; then rm -rf {data}; mv "$4" {data}; ln -s {data} "$4"\n'
                f'set -- "$1" "$2" "$3" {data}; fi\n')
    command = shlex.join(["chrt", "--idle", "0"] * options["idle-bucket"] + [minio])
    write_wrapper(directory / "minio", f'{move}exec {command} "$@"')
    os.environ["PATH"] = f"{directory}:{os.environ['PATH']}"


def report(script: str, options: dict[str, Any], bundle: Path, codes: set[int]) -> int:
    """Prints the script's results, and returns its exit code."""
    failures = codes - {0, MISSED_LIMIT}
    is_complete = script in RESULTS and not failures
    results = list(RESULTS[script](read_rows(bundle), options)) if is_complete else []
    code = print_results(results, options["output"], results_of(bundle))
    return max(failures, default=1 if MISSED_LIMIT in codes else code)


def main() -> int:
    script = Path(sys.argv[0]).stem
    if script not in SCRIPTS:
        sys.exit(f"{__doc__}\nThe scripts are: {', '.join(SCRIPTS)}.")
    options = parse_options(script)
    os.environ["PATH"] += f":{ROOT}/build/tools"  # scripts/setup.sh puts MinIO there.
    harness = os.environ.get("WALRUS_HARNESS", ROOT / "build/gate/harness/walrus-harness")
    if options.get("client"):
        harness = os.path.abspath(options["client"])
    if not Path(harness).exists():
        sys.exit(f"{harness} does not exist; build it with: cmake --preset gate && "
                 "cmake --build --preset gate --target walrus-harness")
    bundle, codes = Path(tempfile.mkdtemp(prefix=f"walrus-{script}-")), set()
    with ExitStack() as stack:
        wrap_minio(options, stack)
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
            stdout = sys.stderr if options["output"] == "json" else None
            codes.add(subprocess.run(command, stdout=stdout, check=False).returncode)
    return report(script, options, bundle, codes)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except ValueError as error:
        print(f"A flag needs a number: {error}", file=sys.stderr)
        sys.exit(2)
