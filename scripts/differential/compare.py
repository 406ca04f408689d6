"""Compares what Kafka and Walrus responded in one case, field by field."""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from differential.symbols import Epoch
from lib.kafka_codec import Message

ABSENT = "<absent>"
END = "End"  # The last exchange of every trace has this API name, and says how the case ended.
READ_ONLY = re.compile("Describe|List|Fetch|Metadata|Find|OffsetFor|ApiVersions")


class Exchange(NamedTuple):
    """A request and its response, in symbols.  `facts` say what the client had done before."""
    step: int
    api: str
    version: int
    request: Message
    response: Message
    facts: frozenset[str] = frozenset()


class Difference(NamedTuple):
    """A field that differs.  `structs` are Kafka's and Walrus's struct that contain the field."""
    path: str
    kafka: Any
    walrus: Any
    structs: tuple[Message, Message]
    exchanges: tuple[Exchange, Exchange]

    @property
    def exchange(self) -> Exchange:
        return self.exchanges[1]

    @property
    def field(self) -> str:
        """Returns the path without the keys of array elements."""
        return re.sub(r"\[.*?\]", "", self.path)

    @property
    def kind(self) -> str:
        """Returns a description that is the same for all differences with one likely cause."""
        if self.path.endswith(("ErrorCode", "State", "Outcome")):
            return f"{self.field}: {self.kafka} on Kafka, {self.walrus} on Walrus"
        return self.field


class Allowed(NamedTuple):
    """A deliberate difference.  `row` is its heading or its first cell in a differences.md.

    `fields` is a pattern for Difference.field.  `ends_case` says whether the clusters are in
    different states afterwards, in which case the later requests are neither compared nor counted.
    By default, changed_one_cluster() decides that.
    """
    row: str
    fields: str
    when: Callable[[Difference], object] = lambda _: True
    ends_case: bool | None = None


@dataclass
class Comparison:
    requests: Counter[str] = field(default_factory=Counter)
    allowed: Counter[str] = field(default_factory=Counter)
    unlisted: dict[str, Difference] = field(default_factory=dict)  # The first of each kind.
    kafka_failure: str = ""
    is_complete: bool = False
    ended_by: str = ""  # The row of the allowed difference that ended the comparison early.


def differences(path: str, kafka: Message, walrus: Message,
                exchanges: tuple[Exchange, Exchange]) -> Iterator[Difference]:
    """Yields the fields that differ.  A differing error code stands for its whole struct."""
    has_same_error = kafka.get("ErrorCode") == walrus.get("ErrorCode")
    for name in kafka | walrus if has_same_error else ["ErrorCode"]:
        expected, actual = kafka.get(name, ABSENT), walrus.get(name, ABSENT)
        if expected == actual or (isinstance(expected, Epoch) and isinstance(actual, Epoch) and
                                  expected.first <= actual.last and actual.first <= expected.last):
            continue
        inner = path + name if name.startswith("[") else f"{path}.{name}"
        if isinstance(expected, dict) and isinstance(actual, dict):
            yield from differences(inner, expected, actual, exchanges)
        else:
            yield Difference(inner, expected, actual, (kafka, walrus), exchanges)


def find_rule(found: Difference, rules: Sequence[Allowed]) -> Allowed | None:
    name = found.field
    matching = (rule for rule in rules if re.fullmatch(rule.fields, name) and rule.when(found))
    return next(matching, None)


def changed_one_cluster(found: Difference) -> bool:
    """Returns true if a request that changes the state succeeded in only one cluster."""
    request = found.exchange.request
    return ("NONE" in (found.kafka, found.walrus) and not READ_ONLY.search(found.exchange.api)
            and not request.get("ValidateOnly", request.get("validateOnly")))


def compare(kafka: list[Exchange], walrus: list[Exchange], rules: Sequence[Allowed]) -> Comparison:
    """Compares two traces, up to the first difference that leaves the clusters in unlike states."""
    result = Comparison()
    for pair in zip(kafka, walrus):
        expected, actual = pair
        if expected.api == END and expected.response["Outcome"] != "finished":
            result.kafka_failure = expected.response["Outcome"]
            break
        has_diverged = expected[:3] != actual[:3]  # The step, the API and its version.
        if has_diverged or expected.api == END:
            outcome = actual.response.get("Outcome", "other requests")
            result.is_complete = not has_diverged and outcome == "finished"
            if not result.is_complete and not result.unlisted:
                stopped = Difference("Case.Outcome", "continues", outcome, ({}, {}), pair)
                result.unlisted[stopped.kind] = stopped
            break
        result.requests[expected.api] += 1
        judged = [(found, find_rule(found, rules))
                  for found in differences(expected.api, expected.response, actual.response, pair)]
        # A difference that ends the case also explains the others in its response.
        causes = [(found, rule) for found, rule in judged if rule and rule.ends_case]
        for found, rule in causes or judged:
            if found.kafka == "REQUEST_TIMED_OUT":
                result.kafka_failure = f"{expected.api} timed out"
                return result
            if rule:
                result.allowed[rule.row] += 1
            else:
                result.unlisted.setdefault(found.kind, found)
            ends_case = rule.ends_case if rule else None
            if changed_one_cluster(found) if ends_case is None else ends_case:
                has_diverged, result.ended_by = True, rule.row if rule else ""
        if has_diverged:
            break
    return result
