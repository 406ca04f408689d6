#!/usr/bin/env python3
"""The gate for a user's own commands.  No verdict that is checked here depends on the clock.

  command_gate_test.py HARNESS
"""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv[1]).resolve()


def results(slow_row=None, rows=range(20)):
    """Returns a script that prints fixed results as Go does.  One row can be 15 % slower."""
    lines = (f"BenchmarkRow{row} 100 {1150 if row == slow_row else 1000} ns/op" for row in rows)
    return "".join(f"echo '{line}'\n" for line in lines)


class CommandGate(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a;b %p")))
        self.runs = 0

    def tool(self, side, script):
        (self.work / side).mkdir(exist_ok=True)
        (self.work / side / "tool").write_text("#!/bin/sh\n" + script)
        (self.work / side / "tool").chmod(0o755)

    def gate(self, *options, sides=("old", "new"), command="{side}/tool"):
        self.runs += 1
        done = subprocess.run([HARNESS, "gate", *sides, "--run", command, "--quiet", "--out",
                               f"out{self.runs}", *options], cwd=self.work, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600)
        return done.returncode, done.stdout

    def rows(self):
        document = json.loads((self.work / f"out{self.runs}/gate.json").read_text())
        return {row["name"]: row for row in document["rows"]}

    def test_one_slow_row_of_twenty_is_named_after_fresh_pairs_confirm_it(self):
        self.tool("old", results())
        self.tool("new", results(slow_row=7))
        code, output = self.gate("--format", "go")
        self.assertEqual(code, 10, output)
        regressed = [row for row in self.rows().values() if row["verdict"] == "regressed"]
        self.assertEqual([row["name"] for row in regressed], ["BenchmarkRow7"])
        self.assertEqual({pair["confirms"] for pair in regressed[0]["pairs"]}, {False, True})
        self.assertIn("Perf-Accept: BenchmarkRow7 ", (self.work / "out1/comment.md").read_text())

    def commit(self, script: str, message: str) -> None:
        self.tool(".", script)
        for words in (["init", "-q"], ["add", "tool"],
                      ["commit", "-q", "--allow-empty", "-m", message]):
            subprocess.run(["git", "-c", "user.name=t", "-c", "user.email=t@example.com", *words],
                           cwd=self.work, check=True)

    def test_an_added_benchmark_passes_and_a_removed_one_fails(self) -> None:
        self.tool("old", results(rows=[1]))
        self.tool("new", results(rows=[1, 2]))
        self.assertEqual(self.gate("--format", "go")[0], 0)
        self.assertIn("only the head", self.rows()["BenchmarkRow2"]["left_out"])
        self.assertEqual(self.gate("--format", "go", sides=("new", "old"))[0], 1)
        self.assertIn("the head has no result", self.rows()["BenchmarkRow2"]["failed"])

    def test_a_result_that_some_runs_lack_never_passes(self) -> None:
        start = 'echo >>"$0.runs"; run=$(wc -l <"$0.runs")\n' + results(rows=[1])
        second = results(rows=[2])
        for number, (expected, base, head) in enumerate([
            (1, second, f"[ $run = 5 ] || {second}"),
            (11, f"[ $run = 5 ] || {second}", second),
            (11, f"[ $run = 1 ] || {second}", second),
            (11, f"[ $run = 1 ] || {second}", ""),
            (11, "", "[ $run != 5 ]"),
            (11, "echo '--- SKIP: BenchmarkRow2'", "echo '--- SKIP: BenchmarkRow2'"),
        ]):
            self.tool(f"old{number}", start + base)
            self.tool(f"new{number}", start + head)
            code, output = self.gate("--format", "go", sides=(f"old{number}", f"new{number}"))
            self.assertEqual(code, expected, output)

    def test_the_suggested_lines_accept_allocations_removals_and_large_losses(self) -> None:
        self.commit("echo BenchmarkA 1 5 ns/op 0 allocs/op\n" + results(rows=[1]), "first")
        worse = "echo BenchmarkA 1 5000 ns/op 1 allocs/op\n"
        self.commit(worse, "worse")
        code, output = self.gate("--format", "go", "--build", "true", sides=("HEAD^", "HEAD"))
        self.assertEqual(code, 10, output)
        self.assertRegex(output, "BenchmarkA allocations .* up from zero +regressed")
        self.commit(worse, (self.work / "out1/comment.md").read_text())
        code, output = self.gate("--format", "go", "--build", "true", sides=("HEAD^^", "HEAD"))
        self.assertEqual(code, 0, output)

    def test_each_name_gets_its_own_line_to_accept_it(self):
        def script(value):
            rows = [{"name": name, "value": value, "unit": "s"} for name in ("日本語", "x<y", "x>y")]
            return f"echo '{json.dumps(rows)}'"

        self.commit(script(1), "first")
        self.commit(script(2), "slower\n\nPerf-Accept: x-y 60% only the first")
        options = ("--format", "json", "--build", "true")
        self.assertEqual(self.gate(*options, sides=("HEAD^", "HEAD"))[0], 10)
        self.assertEqual([row["verdict"] for row in self.rows().values()],
                         ["regressed", "no regression", "regressed"])
        self.commit(script(2), (self.work / "out1/comment.md").read_text())
        self.assertEqual(self.gate(*options, sides=("HEAD^^", "HEAD"))[0], 0)

    def test_a_commit_can_accept_a_regression(self):
        self.commit(results(), "first")
        self.commit(results(slow_row=7), "slower\n\nPerf-Accept: BenchmarkRow7 20% checksums")
        code, output = self.gate("--format", "go", "--build", "true", sides=("HEAD^", "HEAD"))
        self.assertEqual(code, 0, output)
        self.assertIn("accepted: checksums", output)

    def test_a_custom_metric_is_judged_or_listed_everywhere(self):
        self.tool("old", "echo BenchmarkA 1 5 ns/op 4 p95-ms 3 shards\n")
        self.tool("new", "echo BenchmarkA 1 5 ns/op 9 p95-ms 6 shards\n")
        code, output = self.gate("--format", "go")
        self.assertEqual(code, 10, output)
        self.assertRegex(output, r"BenchmarkA p95-ms .* speed -55.6 % +regressed")
        for text in (output, (self.work / "out1/comment.md").read_text()):
            self.assertIn("1 metric not judged", text)
            self.assertRegex(text, r"BenchmarkA shards[ |]+3[ |]+6[ |]+\+100.0 %")
        listed = json.loads((self.work / "out1/gate.json").read_text())["not_judged"]
        self.assertEqual([(each["metric"], each["base"], each["head"]) for each in listed],
                         [("shards", 3, 6)])

    def test_stored_results_are_judged_by_their_own_samples(self):
        for number, (expected, base, head) in enumerate([
            (11, [200], [400]),
            (11, [150, 200, 250], [170, 220, 270]),
            (10, [199, 200, 201], [299, 300, 301]),
            (0, [199, 200, 201], [200, 201, 202]),
        ]):
            for side, times in ((f"old{number}", base), (f"new{number}", head)):
                self.tool(side, 'cat "$0.txt"')
                (self.work / side / "tool.txt").write_text(
                    "".join(f"BenchmarkA 9 {time} ns/op\n" for time in times))
            code, output = self.gate("--format", "go", sides=(f"old{number}", f"new{number}"))
            self.assertEqual(code, expected, output)
            row = self.rows()["BenchmarkA"]
            self.assertEqual((row["pairs"], row["change"]["low"] is None), ([], len(base) == 1))

    def test_a_stored_exact_value_needs_no_samples(self):
        for name, size in (("old.json", 100), ("new.json", 120)):
            (self.work / name).write_text(json.dumps(
                [{"name": "size", "value": size, "better": "lower", "exact": True}]))
        code, output = self.gate("--format", "json", sides=("old.json", "new.json"),
                                 command="cat {side}")
        self.assertEqual(code, 10, output)
        self.assertRegex(output, r"size +100 +120 +\+20.0 % +regressed")

    def test_calibration_is_shown_by_later_runs(self):
        self.tool("old", results(rows=[1]))
        self.assertEqual(self.gate("--format", "go", "--calibrate", sides=("old", "old"))[0], 0)
        self.assertIn("0.0 % false alarms", self.gate("--format", "go", sides=("old", "old"))[1])

    def test_a_plain_command_is_judged_by_memory_and_instructions_too(self):
        self.tool("old", "dd if=/dev/zero of=/dev/null bs=100M count=1\n")
        self.tool("new", "dd if=/dev/zero of=/dev/null bs=150M count=1; seq 100000\n")
        code, output = self.gate()
        self.assertEqual(code, 10, output)
        self.assertEqual(list(self.rows()), ["wall time", "CPU time", "peak memory"])
        self.assertRegex(output, r"peak memory .* memory \+4\d\.\d % .* regressed")
        self.assertRegex(output, r"tool: instructions .* regressed")

    def test_failures_and_mistakes_have_their_exit_codes(self):
        self.tool("old", results())
        self.tool("new", "echo no input >&2; exit 3\n")
        for expected, message, options in [
            (1, "exited with code 3: no input", {}),
            (22, "the base fails", {"sides": ("new", "old")}),
            (22, "no benchmark results", {"command": "echo {side}"}),
            (2, "the command has no {side}", {"command": "old/tool"}),
            (2, "shell operator", {"command": "{side}/tool > log"}),
        ]:
            code, output = self.gate("--format", "go", **options)
            self.assertEqual(code, expected, output)
            self.assertIn(message, output)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
