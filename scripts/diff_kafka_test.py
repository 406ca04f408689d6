"""Tests the parts of the differential test that need no cluster."""

import re
import unittest
from pathlib import Path

from differential.allowed import ALLOWED
from differential.compare import END, Allowed, Exchange, compare
from differential.shrink import shrink
from differential.symbols import Symbols

MANUAL = Path(__file__).resolve().parents[1] / "walrus/docs"


def documented_differences():
    """Returns the headings of the main differences, and the first cells of the other ones."""
    main = (MANUAL / "kafka/differences.md").read_text()
    others = (MANUAL / "reference/differences.md").read_text()
    return set(re.findall(r"(?m)^### (.+)", main)), set(re.findall(r"(?m)^\| (.+?) \|", others))


def trace(api, *responses, outcome="finished"):
    exchanges = [Exchange(step, api, 0, {}, response) for step, response in enumerate(responses)]
    return [*exchanges, Exchange(len(responses), END, 0, {}, {"Outcome": outcome})]


def listed_epoch(epochs_by_period, epoch):
    symbols = Symbols("case-", {})
    symbols.epochs["case-t", 1] = epochs_by_period
    topic = {"Name": "case-t", "Partitions": [{"PartitionIndex": 1, "LeaderEpoch": epoch}]}
    return trace("ListOffsets", symbols.struct({"Topics": [topic]}))


class DifferentialTest(unittest.TestCase):
    def test_every_allowed_difference_is_in_the_manual(self):
        main, others = documented_differences()
        self.assertEqual({rule.row for rule in ALLOWED} - main - others, set())

    def test_no_difference_is_on_both_pages(self):
        main, others = documented_differences()
        self.assertEqual(main & others, set())

    def test_a_rule_hides_only_its_own_fields_and_values(self):
        rule = Allowed("row", r"Fetch\.A", lambda found: found.walrus == 2)
        result = compare(trace("Fetch", {"A": 1, "AB": 1}, {"A": 1}),
                         trace("Fetch", {"A": 2, "AB": 2}, {"A": 3, "C": 0}), [rule])
        self.assertEqual(result.allowed, {"row": 1})
        self.assertEqual(set(result.unlisted), {"Fetch.A", "Fetch.AB", "Fetch.C"})

    def test_an_old_generation_is_allowed_only_between_a_downgrade_and_the_rejoin(self):
        def is_listed(*facts):
            kafka, walrus = (
                [step._replace(facts=frozenset(facts))
                 for step in trace("Heartbeat", {"ErrorCode": error})]
                for error in ("REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION"))
            return not compare(kafka, walrus, ALLOWED).unlisted

        self.assertTrue(is_listed("restarted while Reconciling", "no rejoin since the downgrade"))
        self.assertFalse(is_listed("restarted while Reconciling", "downgraded"))
        self.assertFalse(is_listed("restarted while Stable", "no rejoin since the downgrade"))

    def test_requests_are_not_counted_after_the_clusters_diverge(self):
        result = compare(trace("Produce", {"ErrorCode": "NONE"}, {}),
                         trace("Produce", {"ErrorCode": "INVALID_RECORD"}, {}), [])
        self.assertEqual((result.requests, result.is_complete), ({"Produce": 1}, False))

    def test_a_timeout_is_a_difference_only_on_walrus(self):
        finished, stuck = trace("Fetch", {}), trace("Fetch", outcome="timeout")
        self.assertTrue(compare(finished, stuck, []).unlisted)
        result = compare(stuck, finished, [])
        self.assertEqual((result.unlisted, result.kafka_failure), ({}, "timeout"))

    def test_leader_epochs_match_if_they_were_current_at_the_same_time(self):
        kafka = listed_epoch([0, 2, 5], 2)
        for epoch, differs in ((1, False), (2, True), (-1, True), (9, True)):
            result = compare(kafka, listed_epoch([1, 1, 2], epoch), [])
            self.assertEqual(bool(result.unlisted), differs, epoch)

    def test_shrinking_keeps_only_the_needed_steps(self):
        def fails(case):
            seeds = {seed for _, seed in case}
            return {17, 140} <= seeds and bool({50, 90} & seeds)

        shrunk = shrink([("step", seed) for seed in range(150)],
                        lambda cases: [fails(case) for case in cases], float("inf"))
        self.assertTrue(fails(shrunk))
        self.assertEqual(len(shrunk), 4)


if __name__ == "__main__":
    unittest.main()
