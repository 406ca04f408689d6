"""Removes the steps of a case that a difference does not need."""

import time
from collections.abc import Callable

# A step is the name of an action and the seed of its random choices.  The first step is the set-up.
Case = list[tuple[str, int]]


def shrink(case: Case, reproduce: Callable[[list[Case]], list[bool]], timeout_s: float) -> Case:
    """Returns a shorter case.  `reproduce` runs cases together and says which of them still fail.

    Each pass splits the steps into chunks, and tests the case without each chunk.  It then removes
    as many of the unneeded chunks together as possible.
    """
    deadline = time.monotonic() + timeout_s
    size = len(case)

    def without(starts: list[int]) -> Case:
        removed = {start + index for start in starts for index in range(size)}
        return [step for index, step in enumerate(case) if index not in removed]

    while len(case) > 1 and time.monotonic() < deadline:
        size = max(1, min(size // 2, len(case) // 8))
        starts = list(range(1, len(case), size))
        results = reproduce([without([start]) for start in starts])
        unneeded = [start for start, fails in zip(starts, results) if fails]
        if unneeded:
            shorter = [without(unneeded[:count + 1]) for count in range(len(unneeded))]
            results = [True, *reproduce(shorter[1:])]
            case = min((one for one, fails in zip(shorter, results) if fails), key=len)
        elif size == 1:
            break
    return case
