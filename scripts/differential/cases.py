"""Generates cases from seeds."""

import random
from collections.abc import Callable

from differential.actions import (classic_group, consumer_group, groups, lifecycle, log, placement,
                                  share_group, topics, transactions)
from differential.client import Client
from differential.shrink import Case

Weights = dict[Callable[[Client], None], float]
CASE_STEPS = 150
EXPIRY_STEPS = 15  # These steps must take much less time than the ids need to expire.
RESTARTS = ("crash", "rolling_restart")

READS: Weights = {log.fetch: 10, log.list_offsets: 10, log.offset_for_leader_epoch: 3}
LOG: Weights = {
    **READS, log.produce: 10, log.produce_invalid: 1, log.fetch_in_session: 1,
    log.produce_and_fetch_many: 1,
    transactions.produce_idempotent: 8, transactions.resend: 3, transactions.describe_producers: 2}
CLEANING: Weights = {log.delete_records: 1, lifecycle.compact: 0.3, lifecycle.expire_records: 0.2}
MOVES: Weights = {
    placement.move_leader: 0.7, placement.reassign: 0.7, placement.throttled_reassignment: 0.4,
    placement.elect_leaders: 1, placement.metadata: 2, placement.describe_log_dirs: 1}
TOPICS: Weights = {topics.create_topic: 0.6, topics.delete_topic: 0.4,
                   topics.create_partitions: 0.5}
ADMIN: Weights = {
    topics.alter_configs: 15, topics.describe_configs: 6, topics.validate_topic: 6,
    placement.metadata: 3, placement.describe_partitions: 3, placement.describe_cluster: 1,
    placement.api_versions: 0.3, groups.find_coordinator: 1, log.produce: 5, log.fetch: 3}
OFFSETS: Weights = {
    groups.commit_offset: 8, groups.fetch_offsets: 8, groups.delete_offset: 1.5,
    groups.describe_group: 6, groups.list_groups: 2, groups.delete_group: 1}
CLASSIC: Weights = {
    classic_group.join_group: 6, classic_group.sync_group: 2, classic_group.heartbeat: 5,
    classic_group.leave_group: 3, classic_group.join_invalid: 1, classic_group.sync_invalid: 1}
CONSUMER: Weights = {consumer_group.consumer_heartbeat: 20, consumer_group.consumer_leave: 3,
                     consumer_group.consumer_join_invalid: 1}
TRANSACTIONS: Weights = {
    transactions.produce_transactional: 14, transactions.end_transaction: 7,
    transactions.init_producer: 2, transactions.add_partitions: 1, transactions.resend: 2,
    transactions.commit_in_transaction: 4, transactions.describe_transaction: 3,
    transactions.list_transactions: 1, transactions.describe_producers: 2, groups.fetch_offsets: 3}
SHARE: Weights = {
    share_group.share_produce: 5, share_group.share_fetch: 8, share_group.share_acknowledge: 14,
    share_group.share_invalid: 2, share_group.share_describe: 1, share_group.share_reset: 0.5,
    share_group.leave_all: 0.5}

# A case draws its steps from the first table of its theme, and from about half of the others.
THEMES: dict[str, list[Weights]] = {
    "log": [LOG, CLEANING, MOVES, TOPICS],
    "placement": [LOG | MOVES, CLEANING, TRANSACTIONS],
    "configs": [ADMIN | TOPICS],
    "transactions": [TRANSACTIONS | READS, CLEANING, MOVES,
                     {transactions.time_out_transaction: 0.3}],
    "classic": [CLASSIC | OFFSETS, TOPICS, TRANSACTIONS,
                {classic_group.expire_classic_member: 0.4}],
    "consumer": [CONSUMER | OFFSETS, TOPICS, TRANSACTIONS, {consumer_group.expire_consumers: 0.3}],
    "migration": [CLASSIC | CONSUMER | OFFSETS],
    "share": [SHARE],
}
ACTIONS = {action.__name__: action for action in (
    *(action for tables in THEMES.values() for table in tables for action in table),
    lifecycle.set_up, lifecycle.idle, lifecycle.read_final_state)}


def draw(source: random.Random, weights: Weights, count: int) -> Case:
    actions = source.choices(list(weights), list(weights.values()), k=count)
    return [(action.__name__, source.getrandbits(32)) for action in actions]


def generate(source: random.Random, theme: str, event: str) -> Case:
    """Returns a case.  `event` is "none", "idle" or one of RESTARTS, and happens in the middle."""
    weights, *optional = THEMES[theme]
    for table in optional:
        if source.random() < 0.5:
            weights = weights | table
    count = CASE_STEPS // 2
    if event == "idle":
        weights, count = LOG | TRANSACTIONS | {groups.commit_offset: 5}, EXPIRY_STEPS
    return [("set_up", source.getrandbits(32)), *draw(source, weights, count),
            *([(event, 0)] if event != "none" else []), *draw(source, weights, count)]
