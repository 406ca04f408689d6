#!/usr/bin/env python3
"""The anchor, the history, bisection and single thresholds, on real Git repositories.

  revisions_test.py HARNESS PROJECT [Class.method]

The benchmarks print fixed values, so no verdict depends on the host.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml

HARNESS, PROJECT = (Path(sys.argv.pop(1)).resolve() for _ in range(2))
os.environ["GIT_CONFIG_PARAMETERS"] = "'user.name=t' 'user.email=t@example.com'"
# The shell's built-in commands keep a run short.
BENCH = """#!/bin/sh
read -r parse <"${0%/*}/parse"; read -r sort <"${0%/*}/sort"
echo "BenchmarkParse 1 $parse ns/op"; echo "BenchmarkSort 1 $sort ns/op"
"""
OPTIONS = ["--build", "test ! -e broken", "--run", "{side}/bench.sh", "--format", "go", "--quiet"]


class RepositoryCase(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init", "-q", "-b", "main")
        (self.work / ".gitignore").write_text("build\nperf\n*.html\n")
        (self.work / "bench.sh").write_text(BENCH)
        (self.work / "bench.sh").chmod(0o755)
        self.first = self.commit("first", parse=100, sort=100)

    def git(self, *words):
        return subprocess.run(["git", *words], cwd=self.work, check=True, text=True,
                              capture_output=True).stdout.strip()

    def commit(self, message, **files):
        for name, value in files.items():
            if value is None:
                (self.work / name).unlink()
            else:
                (self.work / name).write_text(f"{value}\n")
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", message)
        return self.git("rev-parse", "HEAD")[:12]

    def harness(self, code, *words):
        done = subprocess.run([HARNESS, *words], cwd=self.work, check=False, text=True,
                              capture_output=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout if done.stdout else done.stderr

    def gate(self, code, *words):
        return self.harness(code, "gate", *OPTIONS, "--out", "perf", *words)

    def changes(self, *words):
        rows = json.loads(self.harness(0, "-o", "json", "history", *words))["gate"]["rows"]
        return [(row["id"], change["kind"], change["from"], change["to"])
                for row in rows for change in row["changes"]]


class Anchor(RepositoryCase):
    def test_a_shallow_clone_that_may_hide_the_anchor_gives_no_verdict(self):
        second = self.commit("second")
        self.commit("third")
        (self.work / ".git/shallow").write_text(self.git("rev-parse", second) + "\n")
        self.assertIn("the clone is shallow", self.gate(11, "HEAD^", "HEAD"))
        self.gate(0, "HEAD^", "HEAD", "--no-anchor")

    def test_small_losses_add_up_until_one_command_accepts_them(self):
        anchor = self.commit("Set the anchor\n\nPerf-Anchor: a release")
        self.commit("a little slower", parse=103)
        self.gate(0, "HEAD^", "HEAD")
        self.commit("a little slower again", parse=106)
        self.gate(0, "HEAD^", "HEAD", "--no-anchor")
        self.assertIn("1 regression since the anchor", self.gate(10, "HEAD^", "HEAD"))
        self.assertIn(f"since the anchor {anchor}", (self.work / "perf/comment.md").read_text())
        self.assertIn('failures="1"', (self.work / "perf/junit.xml").read_text())

        (self.work / "staged").write_text("")
        self.git("add", "staged")
        self.assertIn("Perf-Accept: BenchmarkParse 7% it validates",
                      self.harness(0, "gate", "--accept", "it validates", "perf"))
        self.assertEqual(self.git("status", "--porcelain"), "A  staged")
        self.assertIn("already accepts", self.harness(2, "gate", "--accept", "again", "perf"))
        self.gate(0, "HEAD~2", "HEAD")

        # The other benchmark is still measured against the same anchor.
        self.commit("sort", sort=103)
        self.commit("sort again", sort=106)
        self.assertIn("regression since the anchor", self.gate(10, "HEAD^", "HEAD"))
        self.commit("Move the anchor\n\nPerf-Anchor: the next release")
        self.assertIn("moves the anchor", self.gate(0, "HEAD^", "HEAD", "--anchor", self.first))

    def test_an_anchor_that_cannot_be_measured_does_not_pass(self):
        broken = self.commit("broken", broken=1)
        self.commit("repaired", broken=None)
        self.commit("next")
        self.assertIn("does not build", self.gate(11, "HEAD^", "HEAD", "--anchor", broken))
        self.assertIn("nowhere", self.gate(2, "HEAD^", "HEAD", "--anchor", "nowhere"))


class History(RepositoryCase):
    def test_results_are_joined_in_commit_order(self):
        drift = [self.commit(f"drift to {cost}", parse=cost) for cost in (103, 106, 109)]
        step = self.commit("<b>a step</b>", sort=150)
        self.git("switch", "-qc", "unmerged")
        self.commit("never merged", parse=500)
        self.gate(10, "HEAD^", "HEAD")
        self.git("switch", "-q", "main")
        for commit in (step, *reversed(drift)):
            self.gate(10 if commit == step else 0, f"{commit}^", commit)
        expected = [("BenchmarkParse", "drift", self.first, drift[-1]),
                    ("BenchmarkSort", "step", drift[-1], step)]
        history = self.work / "build/gate-cache/history"
        self.assertEqual(self.changes(history, "perf"), expected)
        self.assertIn("in 4 gate results", self.harness(0, "history", history, "perf"))
        self.assertIn("&lt;b&gt;a step", (self.work / "history.html").read_text())
        self.assertEqual(len(self.changes(history, "--branch", "unmerged")), 3)
        # Without the repository, the results give the order.
        self.assertEqual(self.changes(history, "--repository", "nowhere")[0], expected[0])
        for file in history.iterdir():
            self.assertNotIn(str(self.work), file.read_text())

    def test_the_workflow_pushes_each_result_to_a_branch(self):
        workflow = yaml.safe_load((PROJECT / ".github/workflows/perf-history.yml").read_text())
        steps = {step.get("name"): step.get("run") for step in workflow["jobs"]["record"]["steps"]}
        places = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init", "-q", "--bare", "-b", "main", places / "origin")
        for number, cost in enumerate((100, 200)):
            before = self.git("rev-parse", "HEAD")
            self.commit("innocent")
            last = self.commit("perhaps slower", parse=cost)
            self.git("push", "-q", places / "origin", "main")
            clone = places / str(number)
            self.git("clone", "-q", places / "origin", clone)
            (clone / "build/harness/harness").mkdir(parents=True)
            (clone / "build/harness/harness/walrus-harness").symlink_to(HARNESS)
            variables = {"BEFORE": before, "GITHUB_STEP_SUMMARY": str(places / "summary"),
                         "GATE_OPTIONS": "--build true --format go --run {side}/bench.sh"}
            for name, code in (("Measure", 10 * number), ("Push the result", 0),
                               ("Draw the history", 0)):
                done = subprocess.run(["sh", "-ec", steps[name]], cwd=clone, check=False, text=True,
                                      capture_output=True, env=os.environ | variables)
                self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertIn("1 change in 2 gate results", done.stdout)
        bisection = json.loads((clone / "perf/bisect/bisect.json").read_text())
        self.assertEqual(bisection["suspects"][0]["commit"], last)


class Bisect(RepositoryCase):
    def bisect(self, code):
        shutil.rmtree(self.work / "perf", ignore_errors=True)
        self.gate(code, "--bisect", self.first, "HEAD")
        result = json.loads((self.work / "perf/bisect.json").read_text())
        return result["verdict"], [each["commit"] for each in result["suspects"]]

    def test_the_culprit_is_found_in_a_merged_branch_and_the_checkout_stays(self):
        self.git("switch", "-qc", "feature")
        self.commit("innocent")
        culprit = self.commit("culprit", parse=110)
        self.git("switch", "-q", "main")
        self.commit("broken", broken=1)
        self.commit("repaired", broken=None)
        self.git("merge", "-q", "--no-ff", "--no-edit", "feature")
        (self.work / "sort").write_text("uncommitted\n")
        state = self.git("reflog"), self.git("status", "--porcelain")
        self.assertEqual(self.bisect(10), ("found", [culprit]))
        self.assertEqual((self.git("reflog"), self.git("status", "--porcelain")), state)
        self.assertFalse((self.work / "build/gate-cache/history").exists())

    def test_a_commit_that_does_not_build_stays_a_suspect(self):
        suspects = [self.commit("broken", broken=1), self.commit("slower", broken=None, parse=110)]
        self.assertEqual(self.bisect(11), ("range", suspects))

    def test_a_commit_that_lost_more_than_the_range_may_have_been_reverted(self):
        for cost in (150, 100, 110):
            self.commit("next", parse=cost)
        self.assertIn("may have reverted it", self.gate(10, "--bisect", self.first, "HEAD"))

    def test_a_drift_has_no_culprit(self):
        for cost in (102, 104, 106, 108):
            self.commit("a little slower", parse=cost)
        self.assertEqual(self.bisect(10)[0], "gradual")

    def test_a_range_without_a_regression_is_not_bisected(self):
        self.commit("next")
        self.assertEqual(self.bisect(0), ("no regression", []))
        self.assertIn("older", self.gate(2, "--bisect", "HEAD", "HEAD^"))


class Thresholds(RepositoryCase):
    def test_patterns_select_benchmarks_and_must_match(self):
        self.commit("slower, and without a result", parse=110, sort="none")
        words = ["HEAD^", "HEAD", "--exclude", "*Sort"]
        self.assertIn("1 row excluded", self.gate(10, *words))
        self.gate(0, *words, "--bar", "BenchmarkP*=15%")
        self.assertIn('"Parse" matches no benchmark',
                      self.gate(11, *words, "--bar", "15%", "--bar", "Parse=2%"))


if __name__ == "__main__":
    if not shutil.which("strace"):
        print("skipped: the gate needs strace to pass")
        sys.exit(77)
    unittest.main()
