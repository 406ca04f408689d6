"""Prints the results of a scale benchmark beside their targets."""

import json
import sys
from dataclasses import asdict, dataclass


@dataclass(frozen=True)
class Row:
    """One measured value.  `target` is the highest value that meets it, or None."""

    name: str
    value: float
    unit: str
    target: float | None = None

    def is_met(self) -> bool:
        return self.target is None or self.value <= self.target


def progress(message: str) -> None:
    print(message, file=sys.stderr, flush=True)


def report(rows: list[Row], output: str) -> int:
    """Prints the rows as "text" or "json".  Returns the exit code: 1 if a target is missed."""
    if output == "json":
        print(json.dumps([{**asdict(row), "met": row.is_met()} for row in rows], indent=2))
    else:
        width = max(len(row.name) for row in rows)
        for row in rows:
            line = f"{row.name:{width}}  {row.value:>12,.2f} {row.unit:8}"
            if row.target is not None:
                line += f" target {row.target:,g}: {'met' if row.is_met() else 'MISSED'}"
            print(line.rstrip())
    return 0 if all(row.is_met() for row in rows) else 1
