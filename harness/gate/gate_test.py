#!/usr/bin/env python3
"""The gate as its users have it: on commits, on programs, and by the CI files of this project.

  gate_test.py HARNESS ENGINE_LOAD PROJECT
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

HARNESS, ENGINE_LOAD, PROJECT = (Path(word).resolve() for word in sys.argv[1:4])

SCENARIO = """
name = "mine"
[workload]
payload_bytes = 100
warmup = "5ms"
duration = "20ms"
[[system]]
name = "file"
driver = "file"
[[row]]
name = "appends"
durability = "process"
systems = ["file"]
"""

# One more flush for every synced write, whatever program it is loaded into.
FLUSH_TWICE = """
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>
ssize_t pwritev2(int fd, const struct iovec* pieces, int count, off_t at, int flags) {
    const ssize_t written = syscall(SYS_pwritev2, fd, pieces, count, at, 0, flags);
    if (flags & RWF_DSYNC) syscall(SYS_fdatasync, fd);
    return written;
}
ssize_t pwritev64v2(int fd, const struct iovec* pieces, int count, off_t at, int flags) {
    return pwritev2(fd, pieces, count, at, flags);
}
"""

GH = """#!/usr/bin/env python3
import json, subprocess, sys
from pathlib import Path
words = sys.argv[1:]
if "--jq" in words:
    answers = json.loads(Path("answers.json").read_text())
    answer = answers["pulls" if words[0] == "pr" else "comments"]
    jq = ["jq", "-r", words[words.index("--jq") + 1]]
    sys.exit(subprocess.run(jq, input=json.dumps(answer), text=True).returncode)
Path("posted").write_text(" ".join(words))
"""


def run(command: list, directory: Path, **variables: str) -> subprocess.CompletedProcess:
    """What the command said; its exit code is the caller's to judge."""
    return subprocess.run(command, cwd=directory, env=os.environ | variables, text=True,
                          capture_output=True, check=False)


def steps(workflow: str) -> dict[str, str]:
    """Name -> script of what a workflow of ours runs."""
    text = (PROJECT / ".github/workflows" / workflow).read_text()
    (job,) = yaml.safe_load(text)["jobs"].values()
    return {step["name"]: step["run"] for step in job["steps"] if "run" in step}


class GateTest(unittest.TestCase):
    def setUp(self) -> None:
        self.place = Path(tempfile.mkdtemp(prefix="gate-test-"))
        self.addCleanup(shutil.rmtree, self.place)

    def git(self, *words: str) -> str:
        who = ["-c", "user.name=Test", "-c", "user.email=test@example.com"]
        done = run(["git", *who, *words], self.place)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def repository(self, message: str = "second") -> None:
        """Two commits, and the harness where the CI files find it."""
        (self.place / "scenarios").mkdir()
        (self.place / "scenarios/gate.toml").write_text(SCENARIO)
        (self.place / ".gitignore").write_text("build/\nperf/\n")
        self.git("init", "--quiet")
        self.git("add", ".")
        self.git("commit", "--quiet", "--message", "first")
        self.git("commit", "--quiet", "--allow-empty", "--message", message)
        (self.place / "build/harness/harness").mkdir(parents=True)
        (self.place / "build/harness/harness/walrus-harness").symlink_to(HARNESS)

    def gate(self, *words: str) -> subprocess.CompletedProcess:
        return run([HARNESS, "gate", "--quiet", "--out", "perf", *words], self.place)


class CommitsTest(GateTest):
    def test_side_is_replaced_before_the_program_is_looked_for(self):
        scenario = self.place / "side.toml"
        scenario.write_text(SCENARIO.replace(
            'driver = "file"', 'driver = "walrusd"\nsettings = { binary = "{side}/missing" }'))
        done = self.gate("--only", "times", "--scenario", str(scenario), str(self.place),
                         str(self.place))
        self.assertNotIn("{side}", done.stdout)
        self.assertIn("not measured", done.stdout)

    def test_a_commit_is_built_once_and_each_pair_is_written_down(self) -> None:
        self.repository("second\n\nPerf-Accept: appends 50% a trial\nPerf-Accept: other 9% gone")
        words = ["--only", "times", "--budget", "1s", "--build", "echo x >>../../times", "HEAD^1",
                 "HEAD"]
        done = self.gate(*words)
        self.assertEqual(done.returncode, 11, done.stderr)
        self.assertIn("measured the same system twice", done.stdout)
        result = json.loads((self.place / "perf/gate.json").read_text())
        row, tail = result["rows"]
        self.assertEqual((tail["id"], tail["bar"]), ("appends-p99", 0.5))
        self.assertGreater(len(row["pairs"]), 0)
        self.assertEqual(row["accepted"], {"share": 0.5, "reason": "a trial"})
        self.assertIn("Perf-Accept: other: the scenario has no such row", "".join(result["notes"]))
        shutil.rmtree(self.place / "perf")
        self.assertIn(self.gate(*words).returncode, (0, 11))
        built = (self.place / "build/gate-cache/times").read_text()
        self.assertEqual(built.count("x"), 2)  # Both commits, in the first run.

    def test_a_commit_that_does_not_build_says_what_its_build_said(self) -> None:
        self.repository()
        done = self.gate("--build", "echo no such compiler; exit 3", "HEAD^1", "HEAD")
        self.assertEqual(done.returncode, 22, done.stderr)
        self.assertIn("no such compiler", done.stderr)

    def test_what_is_no_commit_is_refused(self) -> None:
        self.repository()
        done = self.gate("HEAD", "nowhere")
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("nowhere is neither a path nor a commit", done.stderr)


class CountsTest(GateTest):
    def folder(self, name: str) -> Path:
        (self.place / name).mkdir()
        return self.place / name / "walrus-engine-load"

    def test_one_more_flush_of_a_record_fails_and_is_named(self) -> None:
        self.folder("old").symlink_to(ENGINE_LOAD)
        (self.place / "twice.c").write_text(FLUSH_TWICE)
        compiled = run(["cc", "-shared", "-fPIC", "-o", "twice.so", "twice.c"], self.place)
        self.assertEqual(compiled.returncode, 0, compiled.stderr)
        program = self.folder("new")
        program.write_text(f"#!/bin/sh\nLD_PRELOAD={self.place}/twice.so exec {ENGINE_LOAD}\n")
        program.chmod(0o755)
        done = self.gate("--only", "counts", "old", "new")
        self.assertEqual(done.returncode, 10, done.stdout + done.stderr)
        result = json.loads((self.place / "perf/gate.json").read_text())
        engine, server = result["counted"]
        self.assertIn("has no walrusd", server["left_out"])
        costs = {cost["id"]: cost for cost in engine["costs"]}
        self.assertTrue(costs["engine-device-flushes"]["regressed"])
        self.assertAlmostEqual(costs["engine-device-flushes"]["rise"], 1, delta=0.05)
        self.assertFalse(costs["engine-bytes-written"]["regressed"])


class TimesTest(GateTest):
    def engines(self, *loads: str) -> None:
        """Two builds with the same engine, and a row for each load."""
        for side in ("old", "new"):
            (self.place / side).mkdir()
            (self.place / side / "walrus-engine-load").symlink_to(ENGINE_LOAD)
        rows = [f"""
[[row]]
name = "row {number}"
durability = "process"
systems = ["engine"]
workload = {load}
""" for number, load in enumerate(loads)]
        system = '[[system]]\nname = "engine"\ndriver = "walrus"\nsettings = {file_size = "32MiB"}\n'
        head = 'name = "engines"\n[workload]\nwarmup = "5ms"\nduration = "30ms"\n'
        (self.place / "engines.toml").write_text(head + system + "".join(rows))

    def test_an_engine_takes_loads_of_many_kinds_and_says_which_it_does_not(self) -> None:
        self.engines('{ load = "closed", writers = 2, batch = 10, topics = 3 }',
                     '{ load = "window", outstanding = 50, payload_bytes_max = 2000 }',
                     '{ load = "open", writers = 2, outstanding = 20, rate_per_s = 2000 }',
                     '{ load = "burst", burst_records = 10, burst_pause = "1ms" }')
        done = self.gate("--scenario", "engines.toml", "--only", "times", "--budget", "30s", "old",
                         "new")
        self.assertIn(done.returncode, (0, 10, 11), done.stderr)
        closed, window, fixed_rate, burst, *tails = json.loads(
            (self.place / "perf/gate.json").read_text())["rows"]
        self.assertEqual([row["id"] for row in tails], ["row-1-p99", "row-2-p99", "row-2-mean"])
        for row in (closed, window, fixed_rate, *tails):
            self.assertGreater(len(row["pairs"]), 0, row)
        self.assertIn("records/s", window["pairs"][0]["base_shown"])
        self.assertRegex(fixed_rate["pairs"][0]["base_shown"], "[0-9] [mu]?s$")  # A latency.
        self.assertIn('driver = "walrusd"', burst["left_out"])

    def test_a_head_without_the_program_of_a_row_fails(self) -> None:
        self.engines('{ load = "closed" }')
        (self.place / "new/walrus-engine-load").unlink()
        done = self.gate("--scenario", "engines.toml", "--only", "times", "old", "new")
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)

    def test_a_setting_that_is_none_is_refused_before_anything_is_measured(self) -> None:
        self.engines('{ load = "closed" }')
        done = self.gate("--scenario", "engines.toml", "--only", "times", "--set",
                         "system.0.settings.file_sise=1", "old", "new")
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("file_sise", done.stderr)

    def test_calibrating_measures_equal_builds_and_one_that_is_slowed_down(self) -> None:
        self.repository()
        words = ["--build", "true", "--only", "times", "--calibrate", "--budget", "5m", "HEAD",
                 "HEAD"]
        done = self.gate(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("calibrated", done.stdout)
        path = self.place / "build/gate-cache/calibration.json"
        (row,) = json.loads(path.read_text())["rows"].values()
        self.assertEqual(row["slower_percent"], 15)
        self.assertGreaterEqual(len(row["slowed"]), 10)
        self.assertEqual(row["pairs"], len(row["equal"]))


class FilesTest(GateTest):
    OPTIONS = "--only times --budget 1s --build true"

    def judge(self, done: subprocess.CompletedProcess) -> None:
        self.assertTrue((self.place / "perf/comment.md").read_text().startswith("**Performance: "))
        self.assertIn("<testsuite", (self.place / "perf/junit.xml").read_text())

    def test_the_github_workflow_measures_and_shows_the_verdict(self) -> None:
        self.repository()
        scripts = steps("perf.yml")
        done = run(["bash", "-e", "-c", scripts["Measure"]], self.place, GATE_OPTIONS=self.OPTIONS)
        self.assertEqual(done.returncode, 0, done.stderr)  # Inconclusive is a warning.
        self.judge(done)
        shown = run(["bash", "-e", "-c", scripts["Show the verdict"]], self.place,
                    GITHUB_STEP_SUMMARY=str(self.place / "summary"))
        self.assertEqual(shown.returncode, 0, shown.stderr)
        self.assertTrue((self.place / "summary").read_text().startswith("**Performance: "))

    def test_the_gitlab_job_measures(self) -> None:
        self.repository()
        job = yaml.safe_load((PROJECT / ".gitlab-ci.yml").read_text())["perf"]
        (script,) = job["script"]
        done = run(["sh", "-e", "-c", script], self.place, GATE_OPTIONS=self.OPTIONS,
                   CI_MERGE_REQUEST_DIFF_BASE_SHA=self.git("rev-parse", "HEAD^1"))
        self.assertIn(done.returncode, (0, job["allow_failure"]["exit_codes"]), done.stderr)
        self.judge(done)

    def post(self, comments: list) -> str | None:
        """What the second workflow sends to GitHub, whose command line is played."""
        (self.place / "gh").write_text(GH)
        (self.place / "gh").chmod(0o755)
        pulls = [{"number": 6, "headRefOid": "aaa"}, {"number": 7, "headRefOid": "bbb"}]
        answers = {"pulls": pulls, "comments": comments}
        (self.place / "answers.json").write_text(json.dumps(answers))
        (self.place / "perf").mkdir(exist_ok=True)
        (self.place / "perf/comment.md").write_text("**Performance: 1 unchanged**\n")
        (script,) = steps("perf-comment.yml").values()
        done = run(["bash", "-e", "-c", script], self.place, COMMIT="bbb", REPOSITORY="us/log",
                   PATH=f"{self.place}:{os.environ['PATH']}")
        self.assertEqual(done.returncode, 0, done.stderr)
        return (self.place / "posted").read_text()

    @unittest.skipUnless(shutil.which("jq"), "needs jq")
    def test_the_comment_is_posted_once_and_then_kept_up_to_date(self) -> None:
        self.assertIn("POST repos/us/log/issues/7/comments", self.post([]))
        body = (self.place / "body.md").read_text()
        self.assertIn("**Performance: 1 unchanged**", body)
        others = {"id": 1, "user": {"type": "User"}, "body": body}
        ours = {"id": 2, "user": {"type": "Bot"}, "body": body}
        self.assertIn("PATCH repos/us/log/issues/comments/2", self.post([others, ours]))

    @unittest.skipUnless(shutil.which("actionlint"), "needs actionlint")
    def test_the_workflows_are_good_ones(self) -> None:
        done = run(["actionlint", *sorted((PROJECT / ".github/workflows").glob("*.yml"))], PROJECT)
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[4:], verbosity=2)
