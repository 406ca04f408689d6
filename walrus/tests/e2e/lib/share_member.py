"""A member of a share group that only joins and leaves."""

import contextlib
from collections.abc import Iterator

from lib.kafka_wire import Wire, error_code

JOINS, LEAVES = 0, -1


@contextlib.contextmanager
def share_member(coordinator: str, group: str, topic: str, member: str = "m") -> Iterator[None]:
    def heartbeat(epoch: int) -> None:
        error = error_code(wire.ask("ShareGroupHeartbeat", 1, GroupId=group, MemberId=member,
                                    MemberEpoch=epoch, SubscribedTopicNames=[topic]))
        assert error == 0, f"ShareGroupHeartbeat failed with error {error}"

    with Wire(coordinator) as wire:
        heartbeat(JOINS)
        yield
        heartbeat(LEAVES)
