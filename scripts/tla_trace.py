"""What the simulator's machines did to segments, as a TLA+ module (walrus/spec/TraceSegment.tla).

The lines are written by walrus/simulator/segment_trace.h, which describes them.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Step:
    """One step of one machine."""

    input: int  # Number of the input that the node handled.
    node: int
    action: str
    values: dict[str, int | tuple[int, ...]]

    def record(self) -> str:
        parts = [f'do |-> "{self.action}"']
        for name, value in self.values.items():
            shown = f"<<{','.join(map(str, value))}>>" if isinstance(value, tuple) else value
            parts.append(f"{name} |-> {shown}")
        return f"[{', '.join(parts)}]"

    def __str__(self) -> str:
        values = " ".join(
            f"{name}={','.join(map(str, value)) if isinstance(value, tuple) else value}"
            for name, value in self.values.items()
        )
        return f"node {self.node}: {self.action} {values}".rstrip()


@dataclass
class Story:
    """All that happened to one segment."""

    seed: int
    segment: str
    members: int
    quorum: int
    steps: list[Step] = field(default_factory=list)

    @property
    def copies(self) -> int:
        """The highest number of a copy, with those that were made later."""
        most = self.members
        for step in self.steps:
            copy, copies = step.values.get("copy", 0), step.values.get("copies", ())
            assert isinstance(copy, int) and isinstance(copies, tuple)
            most = max(most, copy, *copies)
        return most


def value_of(text: str, name: str) -> int | tuple[int, ...]:
    if name == "copies":
        return tuple(int(number) for number in text.split(",") if number)
    return int(text)


def read(lines: Iterable[str], seed: int) -> list[Story]:
    """The segments of one run, in the order in which they were opened."""
    stories: dict[str, Story] = {}
    for line in lines:
        if line.startswith("#"):
            continue
        segment, number, node, action, *rest = line.split()
        values = {}
        for part in rest:
            name, _, text = part.partition("=")
            values[name] = value_of(text, name)
        if action == "Open":
            members, quorum = values["members"], values["quorum"]
            assert isinstance(members, int) and isinstance(quorum, int)
            stories[segment] = Story(seed, segment, members, quorum)
        else:
            stories[segment].steps.append(Step(int(number), int(node), action, values))
    return list(stories.values())


def groups(stories: Iterable[Story]) -> list[list[Story]]:
    """Those that one run of TLC can check together: with as many members and the same quorum."""
    found: dict[tuple[int, int], list[Story]] = {}
    for story in stories:
        if story.steps:
            found.setdefault((story.members, story.quorum), []).append(story)
    return list(found.values())


def module(stories: list[Story]) -> str:
    """The module TraceData for one group."""
    copies = max(story.copies for story in stories)
    lines = [
        "---- MODULE TraceData ----",
        "EXTENDS Naturals",
        f"TraceMembers == 1..{stories[0].members}",
        f"TraceSpares == {stories[0].members + 1}..{copies}",
        f"TraceA == {stories[0].quorum}",
    ]
    for number, story in enumerate(stories, 1):
        steps = ",\n".join(step.record() for step in story.steps)
        lines.append(f"\\* Seed {story.seed}, segment {story.segment}.")
        lines.append(f"Story{number} == <<\n{steps}>>")
    names = ", ".join(f"Story{number}" for number in range(1, len(stories) + 1))
    lines += [f"Stories == <<{names}>>", "===="]
    return "\n".join(lines) + "\n"
