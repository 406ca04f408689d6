"""Runs rounds of cases, and collects, shrinks and reports their differences."""

import itertools
import json
import random
import sys
import time
from collections import Counter
from pathlib import Path

from differential.allowed import ALLOWED
from differential.cases import generate
from differential.compare import Difference, compare
from differential.runner import Runner, Trace
from differential.shrink import Case, shrink
from lib.kafka_codec import Message

ROUND_CASES = 28
# The rounds cycle through these events.  An idle round takes more than a minute.
EVENTS = ["crash", "rolling_restart", "none", "idle", *["none", "crash", "none"] * 4]


class Search:
    def __init__(self, runner: Runner, seed: int, directory: Path) -> None:
        self.runner, self.seed, self.directory = runner, seed, directory
        self.requests: Counter[str] = Counter()
        self.allowed: Counter[str] = Counter()
        self.ended: Counter[str] = Counter()
        self.cases: Counter[str] = Counter()
        self.findings: dict[str, Message] = {}  # The shortest case for each kind of difference.

    def explore(self, requests: int, themes: list[str], events: list[str]) -> None:
        source, start = random.Random(self.seed), time.monotonic()
        for event in itertools.cycle(events):
            self.check([generate(source, themes[index % len(themes)], event)
                        for index in range(ROUND_CASES)])
            print(f"{self.requests.total()} of {requests} requests, {len(self.findings)} unlisted "
                  f"differences, {time.monotonic() - start:.0f} s", file=sys.stderr)
            if self.requests.total() >= requests:
                return

    def check(self, cases: list[Case]) -> None:
        """Runs a round.  A case with a new difference gets a second run on Kafka.

        Some of Kafka's responses depend on timing, so Walrus may match either of Kafka's runs.
        """
        traces = self.runner.run(cases)
        results = [compare(*pair, ALLOWED) for pair in traces]
        doubtful = [index for index, result in enumerate(results)
                    if result.kafka_failure or result.unlisted.keys() - self.findings.keys()]
        repeated = self.runner.run_on(self.runner.clusters[0], [cases[i] for i in doubtful])
        for index, trace in zip(doubtful, repeated):
            second = compare(trace, traces[index][1], ALLOWED)
            if not second.kafka_failure and not (second.unlisted and results[index].unlisted):
                results[index], traces[index] = second, (trace, traces[index][1])
                self.cases["used Kafka's second run"] += 1
        failures = [result.kafka_failure for result in results if result.kafka_failure]
        if 2 * len(failures) > len(cases):
            raise ChildProcessError(f"Kafka failed in {len(failures)} cases with {failures[0]}")
        self.cases.update({"ran": len(cases), "ended early because Kafka failed": len(failures)})
        for case, pair, result in zip(cases, traces, results):
            self.requests += result.requests
            self.allowed += result.allowed
            if result.ended_by:
                self.ended[result.ended_by] += 1
            self.cases["were compared up to the final state"] += result.is_complete
            for difference in result.unlisted.values():
                self.save(case, pair, difference)

    def save(self, case: Case, traces: tuple[Trace, Trace], difference: Difference) -> None:
        """Writes the case to a file, unless a shorter one shows the same kind of difference."""
        last = difference.exchange.step
        steps, known = case[:last + 1], self.findings.get(difference.kind)
        if known and len(known["steps"]) <= len(steps):
            return
        new_file = self.directory / f"difference-{len(self.findings) + 1}.json"
        file = Path(known["file"]) if known else new_file
        finding = self.findings[difference.kind] = dict(
            field=difference.path, version=difference.exchange.version,
            kafka=repr(difference.kafka), walrus=repr(difference.walrus), file=str(file),
            seed=self.seed, brokers=len(self.runner.clusters[0].ports), steps=steps)
        exchanges = [dict(step=kafka.step, api=kafka.api, version=kafka.version,
                          request=kafka.request, kafka=kafka.response, walrus=walrus.response)
                     for kafka, walrus in zip(*traces) if min(kafka.step, walrus.step) <= last]
        file.write_text(json.dumps(dict(finding, exchanges=exchanges), indent=1, default=repr))

    def reproduce(self, kind: str, cases: list[Case]) -> list[bool]:
        results = []
        for case, pair in zip(cases, self.runner.run(cases)):
            if difference := compare(*pair, ALLOWED).unlisted.get(kind):
                self.save(case, pair, difference)
            results.append(difference is not None)
        return results

    def shrink_findings(self, timeout_s: float) -> None:
        deadline = time.monotonic() + timeout_s
        for kind, finding in sorted(self.findings.items(), key=lambda item: len(item[1]["steps"])):
            if (left_s := deadline - time.monotonic()) > 0:
                print(f"shrinking {len(finding['steps'])} steps for {kind}", file=sys.stderr)
                shrink(finding["steps"], lambda cases: self.reproduce(kind, cases), left_s)

    def summary(self) -> Message:
        return dict(seed=self.seed, requests=self.requests.total(), requests_by_api=self.requests,
                    cases=self.cases, allowed_by_row=self.allowed, ended_by_row=self.ended,
                    unlisted=list(self.findings.values()))

    def text(self) -> str:
        lines = ["Allowed differences, and the cases that they ended early:",
                 "  FIELDS  CASES  NAME IN THE MANUAL"]
        lines += [f"{count:8} {self.ended[row]:6}  {row}"
                  for row, count in self.allowed.most_common()]
        for _, finding in sorted(self.findings.items()):
            names = [name for name, _ in finding["steps"]]
            lines += ["", f"{finding['field']} (version {finding['version']})",
                      f"  Kafka:  {finding['kafka'][:200]}", f"  Walrus: {finding['walrus'][:200]}",
                      f"  Steps:  {', '.join(names) if len(names) <= 12 else len(names)}",
                      f"  Repeat with --replay {finding['file']}"]
        cases = ", ".join(f"{count} {what}" for what, count in self.cases.items() if count)
        return "\n".join([*lines, "", f"Cases: {cases}.",
                          f"{self.requests.total()} requests of {len(self.requests)} APIs showed "
                          f"{len(self.findings)} unlisted differences (seed {self.seed})."])
