"""Tests the verdicts of kafka_suite.py, which need no JVM."""

import contextlib
import io
import json
import unittest
from pathlib import Path

import kafka_suite
from kafka_tests import results
from kafka_tests.results import ExpectedFailure, Result

TESTS = [results.Test("admin", f"Admin.test{number}", str(number)) for number in range(12)]
LISTED = {"Admin.test1": ExpectedFailure("wording", "The message differs.", "^wording")}


class ScriptedJvm:
    """Each run of a test gets the next list of errors."""

    def __init__(self, runs):
        self.runs = iter(runs)

    def run(self, tests, jobs):
        return (Result(test, 1, next(self.runs)) for test in tests)


def verdict(runs, expected, *arguments, crashes=()):
    options = kafka_suite.parse_arguments(["--attempts=2", *arguments])
    out = io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(io.StringIO()):
        found = kafka_suite.run(ScriptedJvm(runs), TESTS[1:2], expected, options)
        return kafka_suite.report(found, list(crashes), Path("logs"), options), out.getvalue()


class Verdicts(unittest.TestCase):
    def test_an_unlisted_failure_fails_and_prints_how_to_repeat_it(self):
        code, output = verdict([["wrong offset"]] * 2, {})
        self.assertEqual(code, 1)
        self.assertRegex(output, r"To repeat this test: .*\^Admin.test1\$")

    def test_a_listed_test_may_fail_only_with_its_listed_error(self):
        self.assertEqual(verdict([["wording: a"]], LISTED)[0], 0)
        code, output = verdict([["wording: a", "wrong offset"]] * 2, LISTED)
        self.assertEqual(code, 1)
        self.assertIn("FAIL: Admin.test1: wrong offset", output)

    def test_a_listed_test_that_passes_is_reported(self):
        code, output = verdict([[]], LISTED)
        self.assertEqual(code, 0)
        self.assertIn("Listed but passed: Admin.test1", output)

    def test_a_repeated_test_keeps_its_earlier_errors(self):
        code, output = verdict([["timeout"], []], {}, "-o", "json")
        self.assertEqual(code, 0)
        self.assertEqual(json.loads(output)["tests"][0]["earlier_errors"], ["timeout"])

    def test_a_crash_fails_although_the_test_passed(self):
        self.assertEqual(verdict([[]], {}, crashes=["walrusd exited with code 134"])[0], 1)

    def test_the_shards_have_each_test_once(self):
        shards = [kafka_suite.parse_arguments([f"--shard={part}/5"]) for part in range(1, 6)]
        selected = [test for each in shards for test in kafka_suite.select(TESTS, each)]
        self.assertCountEqual(selected, TESTS)

    def test_each_difference_names_its_entry_in_the_manual(self):
        docs = kafka_suite.jvm.ROOT / "walrus/docs"
        manual = "".join((docs / page).read_text() for page in (
            "kafka/differences.md", "kafka/compatibility.md", "reference/differences.md"))
        for entry in results.read_expected_failures(kafka_suite.EXPECTED_FAILURES).values():
            if entry.category == "difference":
                subject = entry.reason.partition(":")[0]
                self.assertTrue(f"| {subject} |" in manual or f"# {subject}\n" in manual, subject)
