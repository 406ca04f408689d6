"""A behaviour of walrus/spec/WalrusSegment.tla in plain words."""

from __future__ import annotations

from typing import Any

from tla_value import State

# What it means when an invariant is violated.
MEANING = {
    "I1_OneProposer": "two runs have given out positions in one segment",
    "I2_OneSequence": "copies hold different records, or more than was sealed",
    "I3_AcknowledgedIsDurable": "a record is acknowledged that too few disks have",
    "I4_PromisesAreKept": "a copy answers for an epoch that it has promised to refuse",
    "I5_SealedForGood": "a sealed segment changes",
    "I6_NothingAcknowledgedIsLost": "an acknowledged record is not in the sealed segment: lost",
    "I7_HoldersHaveIt": "a copy is counted that does not have everything",
    "FollowersServeOnlyCommitted": "a follower serves a record that is not committed",
    "KeepsTheContract": "readers see records go, or come after the seal",
}


def records(log: tuple[int, ...]) -> str:
    """The length of a log in words."""
    return "nothing" if not log else "1 record" if len(log) == 1 else f"{len(log)} records"


def in_order(copies: Any) -> str:
    return ", ".join(sorted(map(str, copies)))


def changed(before: dict[Any, Any], after: dict[Any, Any]) -> Any:
    """The key whose value is another one, or nothing."""
    return next((key for key in after if before.get(key) != after[key]), None)


def acknowledged(state: State, quorum: int) -> int:
    heard = sorted(state.values["ldr"]["heard"].values(), reverse=True)
    return int(heard[quorum - 1])


def of_copy(before: State, after: State) -> str:
    """What a step did that changed one copy."""
    copy = changed(before.values["copy"], after.values["copy"])
    if copy is None:
        return "nothing changes"
    old, new = before.values["copy"][copy], after.values["copy"][copy]
    match after.action:
        case "Store":
            return f"{copy} receives {records(new[-1]['log'])}, not yet on its disk"
        case "Promise":
            return f"{copy} promises epoch {new[-1]['epoch']}, which is not yet on its disk"
        case "Persist" if old[0]["epoch"] != new[0]["epoch"]:
            return f"{copy} has the promise of epoch {new[0]['epoch']} on its disk"
        case "Persist":
            return f"{copy} has {records(new[0]['log'])} on its disk"
        case "Fill":
            return f"{copy} receives what it lacks: it has {records(new[-1]['log'])}"
        case "Learn":
            return f"{copy} hears of the seal and keeps {records(new[-1]['log'])}"
        case "Drop":
            return f"{copy} is deleted"
    return f"{copy} changes"


def sentence(before: State, after: State, quorum: int) -> str:
    """What happened between two states."""
    old, new = before.values, after.values
    match after.action:
        case "Propose":
            return f"the leader gives out record {len(new['ldr']['log'])}"
        case "Hear":
            copy = changed(old["ldr"]["heard"], new["ldr"]["heard"])
            length = new["ldr"]["heard"][copy]
            text = f"the leader hears that {copy} has {records((1,) * length)} on its disk"
            now = acknowledged(after, quorum)
            if now > acknowledged(before, quorum):
                text += f", and acknowledges record {now} to its client"
            return text
        case "StopAdmitting":
            return "the leader admits nothing more: the next segment shall begin"
        case "BeginSeal":
            return f"the leader is taken for dead: epoch {new['meta']['epoch']} begins"
        case "Rollover" | "Seal":
            who = "the leader" if after.action == "Rollover" else "a coordinator"
            return (
                f"{who} seals the segment with {records(new['meta']['log'])}, "
                f"held by {in_order(new['meta']['holders'])}"
            )
        case "ChangeHolders":
            return f"the holders are {in_order(new['meta']['holders'])}"
        case "Crash":
            copy = changed(old["copy"], new["copy"])
            if old["ldr"] != new["ldr"]:
                lost = " and loses what was on its way to its disk" if copy else ""
                return f"the leader's node crashes{lost}"
            lost = f"{copy} crashes and loses what was on its way to its disk"
            return lost if copy else "a node crashes and loses nothing"
        case "Forget":
            copy = changed(old["said"], new["said"])
            left = records(new["copy"][copy][0]["log"])
            return f"{copy} crashes, its disk has {left} left, and it warns that it may forget"
        case "Learn" if old["copy"] == new["copy"]:
            return f"{in_order(new['aware'] - old['aware'])} hears of the seal"
    return of_copy(before, after)


def tell(states: list[State], broken: str, quorum: int) -> str:
    """The whole behaviour, numbered, and what is wrong in the end."""
    lines = [
        f"{number:3}. {sentence(before, after, quorum)}"
        for number, (before, after) in enumerate(zip(states, states[1:]), 1)
    ]
    return "\n".join([*lines, f"  => {broken}: {MEANING.get(broken, 'it is violated')}"])
