"""Generates the tables of the results pages from the figures.json of bundles.

A page holds each table between the lines `<!-- table: NAME -->` and `<!-- end of table -->`.
"""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Rows = Iterator[list[str]]
TABLE = re.compile(r"(<!-- table: ([\w-]+) -->\n).*?(<!-- end of table -->)", re.DOTALL)
TEXT_COLUMNS = ("Measurement", "Workload", "Durability class", "System")
TLS_CODE = re.compile(r"sun\.security\.ssl|com\.sun\.crypto|libssl|libcrypto|SSL_")


@dataclass
class Line:
    """The results of one system in one row."""

    facts: dict[str, Any]

    def __getitem__(self, name: str) -> float:
        return float(self.facts["figures"].get(name, {"value": "nan"})["value"])


def read_rows(bundle: Path) -> dict[str, dict[str, Line]]:
    rows: dict[str, dict[str, Line]] = {}
    for line in json.loads((bundle / "figures.json").read_text())["lines"]:
        rows.setdefault(line["row"], {})[line["system"]] = Line(line)
    return rows


def number(value: float) -> str:
    """Formats a value with at least three significant digits.  A missing value is NaN."""
    if not value >= 0:
        return "-"
    if value >= 99.95 or value == 0:
        return f"{value:,.0f}"
    return f"{value:#.3g}"


def capitalized(text: str) -> str:
    return text[0].upper() + text[1:]


def compared(ours: Line, theirs: Line, figure: str, scale: float = 1, unit: str = "") -> list[str]:
    """Returns both results and their ratio, which is the quotient of the printed results."""
    texts = [number(line[figure] * scale) for line in (ours, theirs)]
    cells = [f"{text} {unit}".strip() for text in texts]
    prefix = "p50_" if "p50" in figure else ""
    low, high = ours[prefix + "ratio_low"], ours[prefix + "ratio_high"]
    if not low > 0:
        return [*cells, f"none: {ours.facts.get('no_ratio', 'a result is missing')}"]
    first, second = (float(text.replace(",", "")) for text in texts)
    ratio = f"{second / first if unit == 'ms' else first / second:.2f} [{low:.2f}, {high:.2f}]"
    verdict = ours.facts[prefix + "verdict"]
    if verdict not in ("faster", "slower"):
        return [*cells, f"{ratio}, {verdict}"]
    winner = 0 if verdict == "faster" else 1
    cells[winner] = f"**{cells[winner]}**"
    return [*cells, ratio]


def usual(bundle: Path) -> Rows:
    yield ["Measurement", "Durability class", "Walrus", "Kafka", "Ratio [range]"]
    for name, row in read_rows(bundle).items():
        ours, theirs = row["walrusd"], row["kafka"]
        durability = f"`{ours.facts['declared_class']}`"
        if ours["offered_per_s"] > 0:
            for quantile in ("p50", "p99"):
                yield [f"End-to-end {quantile} {name}", durability,
                       *compared(ours, theirs, f"read_{quantile}_ns", 1e-6, "ms")]
        else:
            yield [capitalized(name), durability,
                   *compared(ours, theirs, "bytes_per_s", 1e-6, "MB/s")]


def usual_java(bundle: Path) -> Rows:
    for name, *cells in usual(bundle):
        if "librdkafka" not in name:
            yield [name.removesuffix(", Java client"), *cells]


def usual_costs(bundle: Path) -> Rows:
    yield ["Measurement", "CPU time, s", "GB written to the disk", "GB read from the disk"]
    for name, row in read_rows(bundle).items():
        yield [capitalized(name), *(
            f"{row['walrusd'][figure]:.2f}, {row['kafka'][figure]:.2f}"
            for figure in ("broker_cpu_s_per_gb", "broker_write_factor", "broker_read_factor"))]


def three_brokers(bundle: Path) -> Rows:
    yield ["System", "Ack quorum", "Maximum, MB/s", "Ratio [range]", "CPU s/GB at the maximum",
           "CPU s/GB at 500 records/s", "End-to-end p99 at 500 records/s"]
    maximum, fixed = read_rows(bundle).values()
    for system, title in (("walrusd", "Walrus"), ("walrusd-majority", "Walrus, default quorum"),
                          ("kafka-tuned", "Kafka, tuned"), ("kafka", "Kafka, defaults")):
        fast, slow = maximum[system], fixed[system]
        ratio = "1 (baseline)" if fast.facts["is_baseline"] else compared(
            fast, maximum[fast.facts["baseline"]], "bytes_per_s", 1e-6)[2]
        yield [title, f"{fast['ack_quorum']:.0f} of 3", number(fast["bytes_per_s"] / 1e6), ratio,
               *(number(line["broker_cpu_s_per_gb"]) for line in (fast, slow)),
               f"{number(slow['read_p99_ns'] / 1e6)} ms"]


def three_brokers_profile(bundle: Path) -> Rows:
    """Divides the brokers' CPU time in the first row's profiles into three parts."""
    parts = ("Kernel", "TLS", "Rest")
    yield ["System", *(f"{part}, µs per record" for part in parts)]
    profiles = json.loads((bundle / "profile/profile.json").read_text())["profiles"]
    for system, title in (("walrusd", "Walrus"), ("kafka-tuned", "Kafka, tuned")):
        profile = next(each for each in profiles if each["system"] == system)
        samples: Counter[str] = Counter()
        for line in (bundle / profile["stacks"]).read_text().splitlines():
            stack, _, count = line.rpartition(" ")
            if stack.partition(";")[0].endswith("(broker)"):
                in_kernel = stack.endswith(("[kernel]", "_[k]"))
                part = "Kernel" if in_kernel else "TLS" if TLS_CODE.search(stack) else "Rest"
                samples[part] += int(count)
        us_per_sample = profile["period_ns"] / 1e3 / profile["work"]
        yield [title, *(number(samples[part] * us_per_sample) for part in parts)]


def disk_traffic(bundle: Path) -> Rows:
    yield ["Measurement", "Walrus", "Kafka"]
    (row,) = read_rows(bundle).values()
    for title, figure in (("written to", "broker_write_factor"),
                          ("read from", "broker_read_factor")):
        yield [f"GB {title} the disk per GB produced",
               *(f"{row[system][figure]:.2f}" for system in ("walrusd", "kafka"))]


def engine(bundle: Path) -> Rows:
    yield ["Measurement", "Walrus, records/s", "RocksDB, records/s", "Ratio [range]",
           "Slowest append, Walrus", "RocksDB"]
    for name, row in read_rows(bundle).items():
        ours, theirs = row["walrus"], row["rocksdb-wal"]
        cells = compared(ours, theirs, "figure")
        if ours["offered_per_s"] > 0:
            cells = [number(ours["figure"]), number(theirs["figure"]),
                     f"none: {ours.facts.get('no_ratio', 'fixed rate')}"]
        yield [capitalized(name), *cells,
               *(f"{number(line['slowest_ns'] / 1e6)} ms" for line in (ours, theirs))]


def cpu_cells(ours: Line, theirs: Line) -> list[str]:
    texts = [number(line["cpu_per_operation_ns"] / 1e3) for line in (ours, theirs)]
    if not ours["cpu_over_baseline"] > 0:
        return [*texts, "-"]
    return [*texts, f"{float(texts[0].replace(',', '')) / float(texts[1].replace(',', '')):.2f}"]


def everyday(bundle: Path, system: str = "walrusd") -> Rows:
    yield ["Workload", "Walrus, operations/s", "Kafka", "Ratio [range]",
           "CPU µs each, Walrus", "Kafka", "Share of Kafka's"]
    for name, row in read_rows(bundle).items():
        ours, theirs = row[system], row["kafka"]
        if ours.facts["measure"] == "step-rate":
            yield [capitalized(name), *compared(ours, theirs, "figure"), *cpu_cells(ours, theirs)]


def isolation(bundle: Path) -> Rows:
    yield ["Measurement", "Event loops", "Walrus", "Kafka", "Ratio [range]"]
    for name, row in read_rows(bundle).items():
        for system, loops in (("walrusd", "1"), ("walrusd-4-loops", "4")):
            if row[system].facts["measure"] == "step-p99":
                yield [f"The p99 of {name}", loops,
                       *compared(row[system], row["kafka"], "figure", 1e3, "ms")]


def controller(bundle: Path) -> Rows:
    yield ["Workload", "Operations/s, three brokers", "One broker", "CPU µs each, three brokers",
           "One broker", "Ratio", "Busiest main loop of three, µs each"]
    for name, row in read_rows(bundle).items():
        three, one = row["3 brokers"], row["1 broker"]
        yield [capitalized(name), number(three["figure"]), number(one["figure"]),
               *cpu_cells(three, one), number(three["main_thread_per_operation_ns"] / 1e3)]


def event_loops(bundle: Path) -> Rows:
    yield ["Workload", "MB/s before compression", "CPU of the busiest thread, s/GB",
           "CPU of the broker, s/GB"]
    titles = {"gzip": "Produce gzip batches of 64 KB to 16 partitions",
              "plain": "The same without compression",
              "small": "Produce batches of 1 KB to 1,000 partitions", "tls": "Fetch over TLS"}
    columns = (("mb_per_s", 1.0), ("busiest_thread_per_gb_ns", 1e-9), ("cpu_per_gb_ns", 1e-9))
    for name, row in read_rows(bundle).items():
        step = "consume" if name == "tls" else "produce"
        yield [titles[name], *(
            ", ".join(number(line[f"{step}: {figure}"] * scale) for line in row.values())
            for figure, scale in columns)]


def share_groups(bundle: Path) -> Rows:
    yield ["Measurement", "Walrus", "Kafka"]
    row = read_rows(bundle)["unsynced"]
    for title, figure, scale in (
            ("Records per second", "records_per_s", 1.0),
            ("Broker CPU time per record, µs", "cpu_per_operation_ns", 1e-3),
            ("p99 from the fetch to the confirmed acknowledgement, ms", "p99_ns", 1e-6)):
        yield [title, *(number(row[system][f"share-consume: {figure}"] * scale)
                        for system in ("walrusd", "kafka"))]


# Each table's name, its bundle, and its rows.
TABLES: dict[str, tuple[str, Callable[[Path], Rows]]] = {
    "usual": ("usual-one-broker", usual),
    "usual-java": ("usual-one-broker", usual_java),
    "usual-costs": ("usual-one-broker", usual_costs),
    "three-brokers": ("usual-three-brokers", three_brokers),
    "three-brokers-profile": ("usual-three-brokers", three_brokers_profile),
    "disk-traffic": ("disk-traffic", disk_traffic),
    "engine": ("engine-long", engine),
    "everyday": ("everyday", everyday),
    "everyday-4-loops": ("everyday", lambda bundle: everyday(bundle, "walrusd-4-loops")),
    "isolation": ("isolation", isolation),
    "controller": ("controller", controller),
    "event-loops": ("event-loops", event_loops),
    "share-groups": ("share-groups", share_groups),
}


def with_tables(page: str, bundles: dict[str, Path]) -> str:
    """Returns the page with current tables.  A table without its bundle is empty."""
    def replace(match: re.Match[str]) -> str:
        bundle, make_rows = TABLES[match[2]]
        if bundle not in bundles:
            return match[1] + match[3]
        rows = list(make_rows(bundles[bundle]))
        lines = [f"| {' | '.join(row)} |\n" for row in rows]
        rule = "|".join("---" if title in TEXT_COLUMNS else "--:" for title in rows[0])
        return "".join([match[1], lines[0], f"|{rule}|\n", *lines[1:], match[3]])
    return TABLE.sub(replace, page)
