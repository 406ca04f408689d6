"""Waiting for a condition, with a deadline that a loaded machine still meets."""

import time
from collections.abc import Callable
from typing import TypeVar

PATIENCE_S = 60
T = TypeVar("T")


def until(what: str | Callable[[], str], condition: Callable[[], T | None],
          timeout_s: float = PATIENCE_S, interval_s: float = 0.02) -> T:
    """Polls `condition` and returns its first true result.

    Raises AssertionError after the timeout.  `what` describes the condition; if it is a function,
    it is called after the timeout, so it can include logs.
    """
    deadline = time.monotonic() + timeout_s
    while not (result := condition()):
        if time.monotonic() > deadline:
            description = what() if callable(what) else what
            raise AssertionError(f"timed out after {timeout_s} s waiting for {description}")
        time.sleep(interval_s)
    return result


def while_progressing(what: str | Callable[[], str], condition: Callable[[], object],
                      progress: Callable[[], int], interval_s: float = 0.02) -> None:
    """Polls `condition` for as long as `progress()` keeps rising.

    Raises AssertionError after PATIENCE_S without progress.  Use it for long work, for which a
    fixed deadline would assert a speed.
    """
    while not condition():
        reached = progress()
        until(what, lambda: condition() or progress() > reached, interval_s=interval_s)
