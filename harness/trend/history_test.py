#!/usr/bin/env python3
"""`history` names the revision of the checkout in which each benchmark ran.

  history_test.py HARNESS
"""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
SCENARIO = """
name = "nightly"
repetitions = 1
system = [{ name = "mine", driver = "file" }]
[[row]]
name = "append"
durability = "process"
workload = { rate_per_s = 1000, warmup = "0s", duration = "50ms" }
"""


class History(unittest.TestCase):
    def test_a_run_is_named_after_the_users_commit(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def run(*words):
            return subprocess.run(words, cwd=work, check=True, text=True,
                                  stdout=subprocess.PIPE).stdout.strip()

        def benchmark(name):
            run(HARNESS, "run", "--quiet", "--no-gate", "--out", f"bundles/{name}", "nightly.toml")

        (work / "nightly.toml").write_text(SCENARIO)
        benchmark("outside")
        run("git", "init", "-q")
        run("git", "add", "nightly.toml")
        run("git", "-c", "user.name=t", "-c", "user.email=t@example.com", "commit", "-qm", "first")
        benchmark("clean")
        (work / "nightly.toml").write_text(SCENARIO + "# edited\n")
        benchmark("edited")
        runs = json.loads(run(HARNESS, "-o", "json", "history", "bundles"))["runs"]
        revisions = {Path(each["bundle"]).name: each["revision"] for each in runs}
        commit = run("git", "rev-parse", "HEAD")[:12]
        self.assertEqual(revisions["clean"], commit)
        self.assertEqual(revisions["edited"], commit + "-dirty")
        self.assertRegex(revisions["outside"], "^harness ")


if __name__ == "__main__":
    unittest.main()
