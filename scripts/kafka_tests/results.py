"""Compares the results of Kafka's tests with the list of expected failures."""

import re
import tomllib
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

# The pass rate leaves out the first three categories.  expected_failures.toml explains them.
CATEGORIES = ("internals", "wording", "declined", "difference")
COLUMNS = ("passed", *CATEGORIES, "unexpected", "skipped")


@dataclass(frozen=True)
class Test:
    """A test method, with all of its parameters."""

    suite: str
    name: str
    junit_id: str


@dataclass(frozen=True)
class ExpectedFailure:
    category: str
    reason: str
    error: str  # A regular expression that each error of the test must contain.


@dataclass
class Result:
    test: Test
    passed_runs: int
    errors: list[str]
    seconds: int = 0
    expected: ExpectedFailure | None = None
    earlier_errors: list[str] = field(default_factory=list)

    @property
    def unexpected_errors(self) -> list[str]:
        return [error for error in self.errors
                if not (self.expected and re.search(self.expected.error, error))]

    @property
    def outcome(self) -> str:
        """Returns one of COLUMNS."""
        if not self.errors:
            return "passed" if self.passed_runs else "skipped"
        if self.expected and not self.unexpected_errors:
            return self.expected.category
        return "unexpected"


def read_expected_failures(path: Path) -> dict[str, ExpectedFailure]:
    """Returns the entries by test name.  Raises ValueError for an invalid entry."""
    expected = {}
    for entry in tomllib.loads(path.read_text())["failure"]:
        if entry.keys() != {"category", "reason", "error", "tests"}:
            raise ValueError(f"{path}: an entry needs category, reason, error and tests: {entry}")
        if entry["category"] not in CATEGORIES:
            raise ValueError(f"{path}: category {entry['category']} is not one of {CATEGORIES}")
        for name in entry["tests"]:
            if name in expected:
                raise ValueError(f"{path}: {name} is listed twice")
            expected[name] = ExpectedFailure(entry["category"], entry["reason"], entry["error"])
    return expected


def count(results: list[Result]) -> dict[str, dict[str, int]]:
    """Returns the number of tests with each outcome, for each suite and for "total"."""
    counts = Counter((suite, result.outcome)
                     for result in results for suite in (result.test.suite, "total"))
    suites = [*sorted({result.test.suite for result in results}), "total"]
    return {suite: {column: counts[suite, column] for column in COLUMNS} for suite in suites}


def count_cases(results: list[Result]) -> dict[str, int]:
    """Counts each set of parameters as one case, as JUnit does."""
    passed = sum(result.passed_runs for result in results)
    failed = sum(len(result.errors) for result in results
                 if result.outcome in ("difference", "unexpected"))
    return {"passed": passed, "applicable": passed + failed}


def format_table(counts: dict[str, dict[str, int]]) -> str:
    lines = [f"{'suite':<12}" + "".join(f"{column:>11}" for column in (*COLUMNS, "pass rate"))]
    for suite, row in counts.items():
        applicable = row["passed"] + row["difference"] + row["unexpected"]
        rate = f"{row['passed'] / applicable:.1%}" if applicable else "-"
        lines.append(f"{suite:<12}" + "".join(f"{cell:>11}" for cell in (*row.values(), rate)))
    return "\n".join(lines)
