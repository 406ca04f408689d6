"""Computes the named results of each measuring script from the steps of its scenario."""

import json
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median
from typing import Any

MIB, MS, SECOND = 2**20, 1e6, 1e9
Options = dict[str, Any]


@dataclass(frozen=True)
class Result:
    """`target` is the highest value that meets it.  `value` is None after a division by 0."""

    name: str
    value: float | None
    unit: str
    target: float | None = None
    note: str = ""

    def is_met(self) -> bool:
        return self.target is None or self.value is None or self.value <= self.target

    def text(self) -> str:
        value = "not measured" if self.value is None else f"{self.value:,.2f} {self.unit}".strip()
        if self.target is not None and self.value is not None:
            value += f", target {self.target:,g}: {'met' if self.is_met() else 'MISSED'}"
        return f"{self.name}: {value}" + f" ({self.note})" * bool(self.note)


def print_results(results: list[Result], output: str, more: Sequence[dict[str, Any]] = ()) -> int:
    """Prints the results as "text", or as "json" with `more`.  Returns 1 if a target is missed."""
    if output == "json":
        named = [{**asdict(result), "met": result.is_met()} for result in results]
        print(json.dumps([*named, *more], indent=2))
    else:
        print("", *(result.text() for result in results), sep="\n")
    return 0 if all(result.is_met() for result in results) else 1


class Steps:
    """The values of the steps of one row on one system, in each repetition."""

    def __init__(self, repetitions: list[dict[str, Any]]) -> None:
        self.rounds = [{step["name"]: step["values"] for step in each["write"]["steps"]}
                       for each in repetitions]

    def each(self, step: str, name: str) -> list[float]:
        return [steps[step][name] for steps in self.rounds]

    def __call__(self, step: str, name: str) -> float:
        return median(self.each(step, name))

    def per(self, step: str, name: str, divisor: str) -> float:
        return median(a / b for a, b in zip(self.each(step, name), self.each(step, divisor)))

    def metric(self, step: str, name: str, repetition: int = 0) -> dict[str, float]:
        """Returns the metric of each broker."""
        return {key: value for key, value in self.rounds[repetition][step].items()
                if key.startswith(f"walrus_{name}@")}

    def highest(self, step: str, name: str, repetition: int = 0) -> float:
        return max(self.metric(step, name, repetition).values())

    def rises(self, first: str, last: str, name: str) -> list[float]:
        """Returns by how much the highest value of a metric rose, in each repetition."""
        return [self.highest(last, name, index) - self.highest(first, name, index)
                for index in range(len(self.rounds))]

    def stall(self, name: str, step: str, target: float | None = 50, note: str = "") -> Result:
        return Result(name, max(self.each(step, "stall_ns")) / MS, "ms", target, note)


Rows = dict[tuple[str, str], Steps]  # The key holds the names of the row and the system.


def read_rows(bundles: Path) -> Rows:
    return {(row["row"]["name"], system["system"]): Steps(system["repetitions"])
            for path in sorted(bundles.rglob("result.json"))
            for row in json.loads(path.read_text())["rows"]
            for system in row["systems"] if system["repetitions"]}


def ratio(dividend: float, divisor: float) -> float | None:
    return dividend / divisor if divisor > 0 else None


def system_label(system: str) -> str:
    return system.replace("loops=", "--loops ")


def event_loops(rows: Rows, _: Options) -> Iterator[Result]:
    first = next(iter(rows))[1]
    for (row, system), steps in rows.items():
        step, label = "consume" if row == "tls" else "produce", f"{row}, {system_label(system)}"
        rate = steps.per(step, "bytes", "time_ns")
        yield Result(f"{label}: throughput", rate * 1000, "MB/s")
        yield Result(f"{label}: against {system_label(first)}",
                     ratio(rate, rows[row, first].per(step, "bytes", "time_ns")), "times")
        for part, name in (("main loop", "main_thread_ns"), ("busiest thread", "busiest_thread_ns"),
                           ("broker", "cpu_ns")):
            yield Result(f"{label}: CPU of the {part}", steps.per(step, name, "bytes"), "s/GB")


def cpu_loads(rows: Rows, _: Options) -> Iterator[Result]:
    for (row, system), steps in rows.items():
        counted = ["consume"] if "consume" in steps.rounds[0] else list(steps.rounds[0])[1:]
        per_request = row.startswith(("connections", "trickle", "commits", "transactions"))
        units = steps(counted[0], "operations") * 1e3 if per_request else steps(counted[0], "bytes")
        roles = [(row, "busiest_broker_ns", "busiest_thread_ns", "")]
        if "-rf" in row:
            roles.append((f"{row} follower", "idlest_broker_ns", "idlest_broker_thread_ns",
                          "the least busy broker, which also leads partitions"))
        for role, broker, thread, note in roles:
            for part, name in (("all threads", broker), ("busiest thread", thread)):
                cheapest = min(sum(each[step][name] for step in counted) for each in steps.rounds)
                yield Result(f"{role}, {system_label(system)}: {part}", cheapest / units,
                             "µs" if per_request else "s/GB", note=note)


def wal_rewrite(rows: Rows, options: Options) -> Iterator[Result]:
    for (row, _), steps in rows.items():
        limit_mib = 0 if "no limit" in row else int(options["backlog-mib"] or 512)
        label = f"{row.split()[1]}, " + (f"backlog of {limit_mib} MiB" if limit_mib else "no limit")
        yield Result(f"{label}: throughput", steps.per("produce", "bytes", "time_ns") * 1e3, "MB/s")
        yield Result(f"{label}: written per byte", steps.per("produce", "written_bytes", "bytes"),
                     "bytes", 1.15 if "large" in row else None)
        yield Result(f"{label}: peak backlog",
                     steps.highest("produce", "wal_rewrite_pending_bytes") / MIB, "MiB",
                     4 * limit_mib or None, "sampled only at the end of the load")


def memory_slopes(rows: Rows, options: Options) -> Iterator[Result]:
    (steps,) = rows.values()
    growth = steps("more", "memory_bytes") - steps("first", "memory_bytes")
    note = "the slope between two samples"
    if options["what"] == "bytes":
        yield Result("memory for 10 TB", growth / steps("more", "bytes") * 1e13 / MIB, "MiB", 1024,
                     note)
    else:
        (segments,) = steps.rises("first", "more", "segment_replicas")
        yield Result("memory for a segment", ratio(growth, segments), "bytes", 2000, note)


def segment_replicas(rows: Rows, options: Options) -> Iterator[Result]:
    (steps,), scale = rows.values(), max(1, int(options["replicas"] or 0) / 1e6)
    yield Result("segment replicas", steps.highest("produce", "segment_replicas"), "")
    yield steps.stall("longest stall while writing", "produce", None)
    yield Result("peak memory while writing", steps("produce", "peak_memory_bytes") / MIB, "MiB",
                 1024 * scale)
    for when in ("after SIGKILL", "after SIGTERM"):
        yield Result(f"CPU time {when}", steps(f"start {when}", "cpu_ns") / SECOND, "s", 10 * scale)
        yield Result(f"peak memory {when}", steps(f"start {when}", "peak_memory_bytes") / MIB,
                     "MiB", 1024 * scale)


def failover(rows: Rows, options: Options) -> Iterator[Result]:
    (steps,) = rows.values()
    is_quiet = int(options["busy-loops"] or 0) == 0
    is_small = int(options["partitions"] or 0) <= 10_000
    took_ns, cpu_ns = (max(each["kill"][name] + each["produce"][name] for each in steps.rounds)
                       for name in ("time_ns", "cpu_ns"))
    yield Result("all partitions written after the kill", took_ns / SECOND, "s",
                 (1.5 if is_small else 15) if is_quiet else None)
    yield steps.stall("longest stall", "produce", 50 if is_small else None)
    yield Result("CPU time of the two other brokers", cpu_ns / SECOND, "s")
    yield Result("elections while the controller lived",
                 sum(steps.rises("wait", "produce", "raft_term")), "", 0 if is_quiet else None)


def restart(rows: Rows, options: Options) -> Iterator[Result]:
    (steps,), target_s = rows.values(), 2 * max(1, int(options["partitions"] or 0) / 10_000)
    for when in ("after SIGTERM", "after SIGKILL"):
        cpu_ns = steps(f"start {when}", "cpu_ns") + steps(f"produce {when}", "cpu_ns")
        yield Result(f"CPU time {when}", cpu_ns / SECOND, "s", target_s)


def idle_partitions(rows: Rows, _: Options) -> Iterator[Result]:
    both = list(rows.values())
    resting = [steps.per("wait", "cpu_ns", "time_ns") for steps in both]
    yield Result("at rest, alone", 100 * resting[0], "% CPU")
    yield Result("at rest, with the idle ones", 100 * resting[1], "% CPU")
    for name, step in (("offset commit", "commit"), ("transaction", "transact")):
        costs = [steps.per(step, "cpu_ns", "operations") for steps in both]
        net = [cost - share * steps.per(step, "time_ns", "operations")
               for cost, share, steps in zip(costs, resting, both)]
        yield Result(f"{name}, alone", costs[0] / MS, "ms")
        yield Result(f"{name}, beside the idle ones", costs[1] / MS, "ms")
        yield Result(f"{name}, ratio", ratio(costs[1], costs[0]), "times", 1.2)
        yield Result(f"{name}, net ratio", ratio(net[1], net[0]), "times")


def replace_broker(rows: Rows, options: Options) -> Iterator[Result]:
    (steps,) = rows.values()
    stored, segments = steps("fill", "bytes"), steps.highest("repair", "segments")
    sent, dropped = (sum(steps("repair", key) - value
                         for key, value in steps.metric("before", name).items())
                     for name in ("peer_sent_bytes_total",
                                  'peer_dropped_frames_total{reason="full"}'))
    before_ms = steps("before", "p99_ns") / MS
    yield Result("stored on the lost broker", stored / 1e6, "MB")
    yield Result("segments", segments, "")
    yield Result("time until no segment is under-replicated",
                 (steps("add", "time_ns") + steps("repair", "time_ns")) / SECOND, "s")
    # Requests and metadata outweigh the records of very small segments.
    yield Result("sent by the other brokers", sent / 1e6, "MB",
                 1.2 * stored / 1e6 if stored > 100_000 * segments else None)
    yield Result("frames dropped by a full queue", dropped, "", 0)
    yield Result("elections", sum(steps.rises("before", "repair", "raft_term")), "", 0)
    yield Result("p99 of another writer before", before_ms, "ms")
    yield Result("p99 of another writer during the repair", steps("repair", "p99_ns") / MS, "ms",
                 2 * before_ms)
    if options["stalls"]:
        yield steps.stall("longest stall of the controller", "repair", 10, "of any broker")


def consumer_groups(rows: Rows, options: Options) -> Iterator[Result]:
    steps, *idle = rows.values()
    yield steps.stall("stall: first commits", "commit")
    yield Result("memory", steps("commit", "memory_bytes") / MIB, "MiB")
    for name in ("ListGroups", "DescribeGroups", "OffsetFetch of all groups and topics", "metrics"):
        yield steps.stall(f"stall: {name}", "describe-groups", note="the longest of four requests")
    if options["brokers"] != "1":
        yield steps.stall("stall: controller change, and commits", "commit after the kill")
    yield steps.stall("stall: DeleteGroups of half of the groups", "delete-groups",
                      note="all groups are deleted")
    yield steps.stall("stall: topic deletion", "delete-topics")
    if idle:
        alone, beside = (each.per("commit", "cpu_ns", "operations") for each in idle)
        yield Result("CPU time of a commit", alone / MS, "ms", note="all threads")
        yield Result("the same beside idle partitions", ratio(beside, alone), "times", 1.2)


def large_group(rows: Rows, options: Options) -> Iterator[Result]:
    (names, pattern, classic), members = rows.values(), int(options["members"] or 1000)
    yield classic.stall("classic: stall", "join-group")
    for name, steps in (("names", names), ("pattern", pattern)):
        yield steps.stall(f"{name}: stall", "join-group")
        for request, step in (("join", "join-group"), ("heartbeat", "heartbeat")):
            yield Result(f"{name}: CPU time of a {request}",
                         steps(step, "busiest_broker_ns") / members / MS, "ms", note="all threads")
    yield Result("next coordinator: stall",
                 max(each("heartbeat", "stall_ns") for each in rows.values()) / MS, "ms", 50)
    yield Result("next coordinator: members that were disturbed", 0, "members", 0,
                 "a disturbed member fails the run")


RESULTS: dict[str, Callable[[Rows, Options], Iterator[Result]]] = {
    "event_loops": event_loops, "cpu_loads": cpu_loads, "wal_rewrite": wal_rewrite,
    "memory_slopes": memory_slopes, "segment_replicas": segment_replicas,
    "failover": failover, "restart": restart,
    "idle_partitions": idle_partitions, "replace_broker": replace_broker,
    "consumer_groups": consumer_groups, "large_group": large_group}
