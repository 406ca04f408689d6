"""Generates the tables of the results pages from bundles.

A page holds each table between the lines `<!-- table: NAME -->` and `<!-- end of table -->`.  The
harness computes every ratio and verdict, so that a page and a bundle's report agree.
"""

import json
import math
import os
import re
import statistics
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

Rows = Iterator[list[str]]
TABLE = re.compile(r"(<!-- table: ([\w-]+) -->\n).*?(<!-- end of table -->)", re.DOTALL)
TEXT_COLUMNS = ("Measurement", "Workload", "Durability class", "System", "Setup", "Feature",
                "Sizes", "Step", "Cluster")
TLS_CODE = re.compile(r"sun\.security\.ssl|com\.sun\.crypto|libssl|libcrypto|SSL_")


@dataclass
class Line:
    """The results of one system in one row."""

    facts: dict[str, Any]  # From figures.json.
    repetitions: tuple[dict[str, Any], ...] = ()  # Those of result.json that count.

    def __getitem__(self, name: str) -> float:
        return float(self.facts["figures"].get(name, {"value": "nan"})["value"])

    def median_counter(self, name: str) -> float:
        counters = [each["write"]["counters"] for each in self.repetitions]
        return statistics.median([float(each[name]) for each in counters if name in each]
                                 or [math.nan])


@dataclass
class Bundle:
    path: Path
    stored: Path  # The report or the archive to which a page links.

    @cached_property
    def result(self) -> dict[str, Any]:
        return dict(json.loads((self.path / "result.json").read_text()))

    @cached_property
    def rows(self) -> dict[str, dict[str, Line]]:
        """The lines by row and system."""
        raw = {(row["row"]["name"], system["system"]): system["repetitions"]
               for row in self.result["rows"] for system in row["systems"]}
        rows: dict[str, dict[str, Line]] = {}
        for line in json.loads((self.path / "figures.json").read_text())["lines"]:
            counted = zip(raw[line["row"], line["system"]], line["each_repetition"], strict=True)
            rows.setdefault(line["row"], {})[line["system"]] = Line(
                line, tuple(each for each, figure in counted if figure is not None))
        return rows

    def source(self, page: Path) -> str:
        """Returns a sentence that says where and how the bundle was measured."""
        host = self.result["host"]
        lines = [line for row in self.rows.values() for line in row.values() if line.repetitions]
        disturbed, total = (sum(line[figure] for line in lines)
                            for figure in ("disturbed", "repetitions"))
        rounds = self.result["scenario"]["repetitions"]
        return (f"[{'Report' if self.stored.suffix == '.md' else 'Bundle'}]"
                f"({os.path.relpath(self.stored, page.parent)}): "
                f"revision {self.result['run']['revision'][:8]}, "
                f"{rounds} round{'s' * (rounds > 1)} "
                f"on {host['cpu_count']} CPUs ({host['cpu_model']}) with "
                f"{int(host['memory'].split()[0]) / 2**20:.0f} GiB and {host['file_system']}."
                + f" Other load disturbed {disturbed:.0f} of {total:.0f} measurements."
                * (disturbed > 0))


def number(value: float) -> str:
    """Formats a value with at least three significant digits.  A missing value is NaN."""
    if not value >= 0:
        return "-"
    if value >= 99.95 or value == 0:
        return f"{value:,.0f}"
    return f"{value:#.3g}"


def capitalized(text: str) -> str:
    return text[0].upper() + text[1:]


def ratio_number(value: float) -> str:
    """Formats a ratio as the harness's reports do."""
    return f"{value:.2f}" if value >= 0.1 else f"{value:.2g}"


def result_text(line: Line, figure: str, scale: float) -> str:
    value = line[figure] * scale
    # The reports cut off the fraction of a count.
    return number(math.floor(value) if scale == 1 and value >= 100 else value)


def compared(ours: Line, theirs: Line, figure: str, scale: float = 1, unit: str = "") -> list[str]:
    """Returns both results, and the report's ratio of them."""
    cells = [f"{result_text(line, figure, scale)} {unit}".strip() for line in (ours, theirs)]
    prefix = "p50_" if "p50" in figure else ""
    if not ours[prefix + "quotient"] > 0:
        reason = ours.facts.get("no_ratio") or ours.facts.get("no_verdict")
        return [*cells, f"none: {reason or 'a result is missing'}"]
    ratio, low, high = (ratio_number(ours[prefix + name])
                        for name in ("quotient", "ratio_low", "ratio_high"))
    if ours["pairs"] != 1:
        ratio += f" [{low}, {high}]"
    verdict = ours.facts[prefix + "verdict"]
    if verdict not in ("faster", "slower"):
        return [*cells, f"{ratio}, {verdict}"]
    winner = 0 if verdict == "faster" else 1
    cells[winner] = f"**{cells[winner]}**"
    return [*cells, ratio]


def stream_results(name: str, ours: Line, theirs: Line) -> Rows:
    """Yields the throughput, or both latencies at a fixed rate, each after its title."""
    if not ours["offered_per_s"] > 0:
        yield [capitalized(name), *compared(ours, theirs, "bytes_per_s", 1e-6, "MB/s")]
        return
    for quantile in ("p50", "p99"):
        yield [f"End-to-end {quantile} {name}",
               *compared(ours, theirs, f"read_{quantile}_ns", 1e-6, "ms")]


def usual(bundle: Bundle) -> Rows:
    yield ["Measurement", "Durability class", "Walrus", "Kafka", "Ratio [range]"]
    for name, row in bundle.rows.items():
        for title, *cells in stream_results(name, row["walrusd"], row["kafka"]):
            yield [title, f"`{row['walrusd'].facts['declared_class']}`", *cells]


def usual_java(bundle: Bundle) -> Rows:
    for name, *cells in usual(bundle):
        if "librdkafka" not in name:
            yield [name.removesuffix(", Java client"), *cells]


def usual_costs(bundle: Bundle) -> Rows:
    yield ["Measurement", "CPU time, s", "GB written to the disk", "GB read from the disk"]
    for name, row in bundle.rows.items():
        yield [capitalized(name), *(
            f"{row['walrusd'][figure]:.2f}, {row['kafka'][figure]:.2f}"
            for figure in ("broker_cpu_s_per_gb", "broker_write_factor", "broker_read_factor"))]


def cluster_pairs(bundle: Bundle) -> Iterator[tuple[str, str, Line, Line]]:
    """Yields the setup, the row's name, Walrus's line and Kafka's line of each comparison."""
    for system in next(iter(bundle.rows.values())):
        for name, row in bundle.rows.items() if system.startswith("walrusd") else ():
            kafka = "kafka-tuned" if "kafka-tuned" in row else "kafka"
            ours, theirs = row[system], row[kafka]
            yield (f"Ack quorums {ours['ack_quorum']:.0f} and {theirs['ack_quorum']:.0f}, "
                   f"{'default' if kafka == 'kafka' else 'tuned'} Kafka",
                   name.removesuffix(", Java client"), ours, theirs)


def cluster(bundle: Bundle) -> Rows:
    yield ["Setup", "Measurement", "Walrus", "Kafka", "Ratio [range]", "CPU s/GB, Walrus", "Kafka"]
    for setup, name, ours, theirs in cluster_pairs(bundle):
        for cells in stream_results(name, ours, theirs):
            yield [setup, *cells, *(number(line["broker_cpu_s_per_gb"]) for line in (ours, theirs))]


def cluster_details(bundle: Bundle) -> Rows:
    yield ["Setup", "Measurement", "GB written per GB", "End-to-end p99, ms",
           "Idle cluster, % of a CPU", "JIT compilers, % of Kafka's CPU time"]
    for setup, name, ours, theirs in cluster_pairs(bundle):
        values = ([line["broker_write_factor"], line["read_p99_ns"] / 1e6,
                   line.median_counter("other_brokers_cpu_percent")] for line in (ours, theirs))
        yield [setup, capitalized(name),
               *(f"{number(our)}, {number(their)}" for our, their in zip(*values, strict=True)),
               number(100 * theirs["compiler_share"])]


def three_brokers_profile(bundle: Bundle) -> Rows:
    """Divides the brokers' CPU time in the first row's profiles into three parts."""
    parts = ("Kernel", "TLS", "Rest")
    yield ["System", *(f"{part}, µs per record" for part in parts)]
    profiles = json.loads((bundle.path / "profile/profile.json").read_text())["profiles"]
    for system, title in (("walrusd", "Walrus"), ("kafka-tuned", "Kafka, tuned")):
        profile = next(each for each in profiles if each["system"] == system)
        samples: Counter[str] = Counter()
        for line in (bundle.path / profile["stacks"]).read_text().splitlines():
            stack, _, count = line.rpartition(" ")
            if stack.partition(";")[0].endswith("(broker)"):
                in_kernel = stack.endswith(("[kernel]", "_[k]"))
                part = "Kernel" if in_kernel else "TLS" if TLS_CODE.search(stack) else "Rest"
                samples[part] += int(count)
        us_per_sample = profile["period_ns"] / 1e3 / profile["work"]
        yield [title, *(number(samples[part] * us_per_sample) for part in parts)]


def disk_traffic(bundle: Bundle) -> Rows:
    yield ["Measurement", "Walrus", "Kafka"]
    row = {system: line for lines in bundle.rows.values() for system, line in lines.items()}
    for title, figure in (("written to", "broker_write_factor"),
                          ("read from", "broker_read_factor")):
        yield [f"GB {title} the disk per GB produced",
               *(f"{row[system][figure]:.2f}" for system in ("walrusd", "kafka"))]


def engine(bundle: Bundle) -> Rows:
    yield ["Measurement", "Walrus, records/s", "RocksDB, records/s", "Ratio [range]",
           "Slowest append, Walrus", "RocksDB"]
    for name, row in bundle.rows.items():
        ours, theirs = row["walrus"], row["rocksdb-wal"]
        cells = compared(ours, theirs, "figure")
        if ours["offered_per_s"] > 0:
            cells[2] = "none: fixed rate"
        yield [capitalized(name), *cells,
               *(f"{number(line['slowest_ns'] / 1e6)} ms" for line in (ours, theirs))]


def cpu_cells(ours: Line, theirs: Line) -> list[str]:
    texts = [number(line["cpu_per_operation_ns"] / 1e3) for line in (ours, theirs)]
    share = ours["cpu_over_baseline"]
    return [*texts, f"{share:.2f}" if share > 0 else "-"]


def everyday(bundle: Bundle, system: str = "walrusd") -> Rows:
    yield ["Workload", "Walrus, operations/s", "Kafka", "Ratio [range]",
           "CPU µs each, Walrus", "Kafka", "Share of Kafka's"]
    for name, row in bundle.rows.items():
        ours, theirs = row[system], row["kafka"]
        if ours.facts["measure"] == "step-rate":
            yield [capitalized(name), *compared(ours, theirs, "figure"), *cpu_cells(ours, theirs)]


def isolation(bundle: Bundle) -> Rows:
    yield ["Measurement", "Event loops", "Walrus", "Kafka", "Ratio [range]"]
    for name, row in bundle.rows.items():
        for system, loops in (("walrusd", "1"), ("walrusd-4-loops", "4")):
            if row[system].facts["measure"] == "step-p99":
                yield [f"The p99 of {name}", loops,
                       *compared(row[system], row["kafka"], "figure", 1e3, "ms")]


def controller(bundle: Bundle) -> Rows:
    yield ["Workload", "Operations/s, three brokers", "One broker", "CPU µs each, three brokers",
           "One broker", "Ratio", "Busiest main loop of three, µs each"]
    for name, row in bundle.rows.items():
        three, one = row["3 brokers"], row["1 broker"]
        yield [capitalized(name), *compared(three, one, "figure")[:2],
               *cpu_cells(three, one), number(three["main_thread_per_operation_ns"] / 1e3)]


def event_loops(bundle: Bundle) -> Rows:
    yield ["Workload", "MB/s before compression", "CPU of the busiest thread, s/GB",
           "CPU of the broker, s/GB"]
    titles = {"gzip": "Produce gzip batches of 64 KB to 16 partitions",
              "plain": "The same without compression",
              "small": "Produce batches of 1 KB to 1,000 partitions", "tls": "Fetch over TLS"}
    columns = (("mb_per_s", 1.0), ("busiest_thread_per_gb_ns", 1e-9), ("cpu_per_gb_ns", 1e-9))
    for name, row in bundle.rows.items():
        step = "consume" if name == "tls" else "produce"
        yield [titles[name], *(
            ", ".join(number(line[f"{step}: {figure}"] * scale) for line in row.values())
            for figure, scale in columns)]


def share_groups(bundle: Bundle, name: str = "unsynced") -> Rows:
    yield ["Measurement", "Walrus", "Kafka"]
    row = bundle.rows[name]
    for title, figure, scale in (
            ("Records per second", "records_per_s", 1.0),
            ("Broker CPU time per record, µs", "cpu_per_operation_ns", 1e-3),
            ("p99 from the fetch to the confirmed acknowledgement, ms", "p99_ns", 1e-6)):
        yield [title, *(number(row[system][f"share-consume: {figure}"] * scale)
                        for system in ("walrusd", "kafka"))]


def coordinator_spread(bundle: Bundle) -> Rows:
    yield ["Cluster", "Transactions/s", "CPU µs each", "Against three brokers",
           "Idle cluster, % of a CPU"]
    for system, line in bundle.rows["transactions"].items():
        idle = bundle.rows["idle"][system]
        yield [system, result_text(line, "figure", 1), number(line["cpu_per_operation_ns"] / 1e3),
               number(line["cpu_over_baseline"]),
               number(100 * idle["wait: cpu_ns"] / idle["wait: time_ns"])]


def feature_results(row: dict[str, Any]) -> Iterator[tuple[str, str, float, str]]:
    """Yields the title of each result of a scenario's row, its figure, its scale and its unit."""
    for step in row.get("steps", []):
        # A command that only one system has does not count towards the row's total.
        if step.get("measured", True) or "commands" in step:
            yield step["name"], f"{step['name']}: time_ns", 1e-6, "ms"
    if row["measure"] == "scan":
        yield "read", "figure", 1e-6, "MB/s"
    elif row["measure"] == "restart":
        yield "open", "figure", 1e3, "ms"


def features(bundle: Bundle) -> Rows:
    """Rows named "FEATURE: SIZE" or "FEATURE, SIZE" share a line, with a value for each size."""
    yield ["Feature", "Sizes", "Step", "Walrus", "Kafka or RocksDB"]
    sizes: dict[tuple[str, str, str, float, str], dict[str, dict[str, Line]]] = {}
    for row in (each["row"] for each in bundle.result["rows"]):
        named = re.fullmatch(r"(.+)[:,] (.+)", row["name"])
        feature, size = named.groups() if named else (row["name"], "")
        for result in feature_results(row) if size != "warm-up" else ():
            sizes.setdefault((feature, *result), {})[size] = bundle.rows[row["name"]]
    for (feature, step, figure, scale, unit), rows in sizes.items():
        cells = [[number(line[figure] * scale) for lines in rows.values()
                  for system, line in lines.items() if system.startswith("walrus") == is_ours]
                 for is_ours in (True, False)]
        yield [capitalized(feature), "; ".join(rows), step,
               *(f"{'; '.join(cell)} {unit}" if set(cell) - {"-"} else "-" for cell in cells)]


# Each table's name, the published parts whose bundles it shows, and its rows for one bundle.
THREE_BROKERS = ("usual-three-brokers", "usual-three-brokers-defaults")
TABLES: dict[str, tuple[tuple[str, ...], Callable[[Bundle], Rows]]] = {
    "usual": (("usual-one-broker",), usual),
    "usual-java": (("usual-one-broker",), usual_java),
    "usual-costs": (("usual-one-broker",), usual_costs),
    "three-brokers": (THREE_BROKERS, cluster),
    "three-brokers-details": (THREE_BROKERS, cluster_details),
    "three-brokers-profile": (("three-brokers-profile",), three_brokers_profile),
    "six-brokers": (("usual-six-brokers",), cluster),
    "six-brokers-details": (("usual-six-brokers",), cluster_details),
    "disk-traffic": (("disk-traffic",), disk_traffic),
    "engine": (("engine-long",), engine),
    "everyday": (("everyday",), everyday),
    "everyday-4-loops": (("everyday",), lambda bundle: everyday(bundle, "walrusd-4-loops")),
    "isolation": (("everyday",), isolation),
    "features": (("features",), features),
    "controller": (("controller",), controller),
    "event-loops": (("capacity/event-loops",), event_loops),
    "share-groups": (("share-groups",), share_groups),
    "coordinators": (("coordinators/offset-commits",), everyday),
    "coordinators-share": (("coordinators/share-groups",),
                           lambda bundle: share_groups(bundle, "three brokers")),
    "coordinator-spread": (("coordinators/coordinator-spread",), coordinator_spread),
}


def table_text(name: str, page: Path, bundles: dict[str, list[Bundle]]) -> str:
    """Returns the table, and a line about each bundle from which it has rows."""
    parts, make_rows = TABLES[name]
    header: list[str] = []
    body: list[list[str]] = []
    sources = []
    for bundle in (bundle for part in parts for bundle in bundles.get(part, [])):
        header, *rows = make_rows(bundle)
        body += rows
        if rows:
            sources.append(f"<sub>{bundle.source(page)}</sub>")
    if not body:
        return "This has not been measured yet.\n"
    rule = "|".join("---" if title in TEXT_COLUMNS else "--:" for title in header)
    first, *others = (f"| {' | '.join(row)} |" for row in (header, *body))
    return "\n".join([first, f"|{rule}|", *others, "", "<br>\n".join(sources), ""])


def with_tables(page: Path, bundles: dict[str, list[Bundle]]) -> str:
    """Returns the text of the page with current tables."""
    return TABLE.sub(lambda match: match[1] + table_text(match[2], page, bundles) + match[3],
                     page.read_text())
