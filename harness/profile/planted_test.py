#!/usr/bin/env python3
"""--profile with the real perf.  The tests compare CPU times with wide margins, and accept any
verdict of the gate, so a busy host does not affect them.

  planted_test.py HARNESS CXX [Class.method]
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
CXX = sys.argv.pop(1)
NOBODY = 65534
# An operation of the head does three times the work of the base.  With an argument, the program
# repeats the operation for a fixed CPU time, as a benchmark tool does.
PROGRAM = """
#include <cstdio>
#include <ctime>
volatile unsigned long state = 1;
namespace work {
[[gnu::noinline]] void usual() { for (int i = 0; i < 1000000; ++i) state = state * 7 + 1; }
[[gnu::noinline]] void planted() { for (int i = 0; i < 2000000; ++i) state = state * 11 + 3; }
[[gnu::noinline]] void operation() { usual(); if (PLANTED) planted(); state = state + 1; }
}
int main(int argc, char**) {
    int count = 0;
    for (; argc > 1 ? std::clock() < CLOCKS_PER_SEC / 20 : count < 25; ++count) work::operation();
    std::printf("BenchmarkOperation %d %.0f ns/op\\n", count,
                1e9 / CLOCKS_PER_SEC * std::clock() / count);
}
"""
JAVA = """
public class Work {
    static long usual(long s) { for (int i = 0; i < 5000000; i++) s = s * 7 + (s >>> 9); return s; }
    static long planted(long s) {
        for (int i = 0; i < 20000000; i++) s = s * 11 + (s >>> 7);
        return s;
    }
    public static void main(String[] arguments) {
        long s = 1;
        for (int i = 0; i < 15; i++) s = PLANTED ? planted(usual(s)) : usual(s);
        System.out.println(s);
    }
}
"""
# To save time, only the profiled runs start a JVM.  They are the ones that have its options.
JAVA_SCRIPT = """
case "$JAVA_TOOL_OPTIONS" in *PreserveFramePointer*) java -cp "$1" Work >&2 ;; esac
case "$1" in */new) ms=300 ;; *) ms=100 ;; esac
echo '[{"name": "work", "unit": "ms", "value": '$ms.$$'}]'
"""
SCENARIO = """
name = "profiled"
repetitions = 1
[[system]]
name = "null"
driver = "null"
[[row]]
name = "appends"
systems = ["null"]
durability = "none"
workload = { load = "closed", writers = 1, warmup = "1s", duration = "500ms" }
"""


def succeeds(command, **options):
    try:
        return subprocess.run(command, capture_output=True, check=False, **options).returncode == 0
    except OSError:
        return False


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.work / "s.toml").write_text(SCENARIO)

    def harness(self, *arguments, **options):
        return subprocess.run([HARNESS, *arguments], cwd=self.work, capture_output=True, text=True,
                              check=False, **options)

    def require_perf(self, **options):
        if not succeeds(["perf", "record", "-N", "-B", "-e", "cpu-clock:u", "-o", "/dev/null",
                         "true"], **options):
            self.skipTest("perf is missing or not permitted")


class WithoutPerf(InDirectory):
    def test_the_commands_say_how_to_install_perf_before_they_measure(self):
        for command in (["run", "s.toml"], ["gate", ".", ".", "--run", "{side}/x"]):
            done = self.harness(*command, "--profile", "--out", "out",
                                env={**os.environ, "PATH": str(self.work)})
            self.assertEqual(done.returncode, 22, done.stderr)
            self.assertIn("Install linux-perf", done.stderr)
            self.assertFalse((self.work / "out").exists())


class Run(InDirectory):
    def test_a_user_gets_a_flame_graph_of_the_window_and_the_bundle_verifies(self):
        user = {"user": NOBODY, "group": NOBODY, "extra_groups": []}
        if os.getuid() != 0 or not succeeds([HARNESS, "--help"], **user):
            user = {}
        self.require_perf(**user)
        self.work.chmod(0o777)
        (self.work / "s.toml").chmod(0o644)
        (self.work / "tmp").mkdir()
        (self.work / "tmp").chmod(0o777)
        done = self.harness("run", "s.toml", "--profile", "--no-gate", "--out", "out",
                            env={**os.environ, "TMPDIR": str(self.work / "tmp")}, **user)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(list((self.work / "tmp").glob("walrus-perf-*")), [])
        out = self.work / "out"
        [row] = json.loads((out / "result.json").read_text())["rows"]
        self.assertEqual(len(row["systems"][0]["repetitions"]), 1)
        [profile] = json.loads((out / "profile/profile.json").read_text())["profiles"]
        stacks = (out / profile["stacks"]).read_text()
        samples = sum(int(line.rpartition(" ")[2]) for line in stacks.splitlines())
        # With the warm-up, the one writer could have used 1.5 s.
        self.assertLess(samples * profile["period_ns"], 0.9e9)
        self.assertIn("run_writer", stacks)

        page = (out / "report.html").read_text()
        self.assertIn('class="flame"', page)
        self.assertEqual(self.harness("report", "out", "--format", "html").stdout, page)
        self.assertEqual(self.harness("verify", "out").returncode, 0)
        (out / profile["stacks"]).write_text(stacks + stacks)
        self.assertIn("recomputed", self.harness("verify", "out").stdout.splitlines()[1])
        self.assertEqual(self.harness("report", "out", "--write").returncode, 0)
        self.assertEqual(self.harness("verify", "out").returncode, 0)


class Gate(InDirectory):
    def setUp(self):
        super().setUp()
        self.require_perf()
        if not shutil.which("strace"):
            self.skipTest("the gate needs strace")
        for side in ("old", "new"):
            (self.work / side).mkdir()

    def leading_function(self, name, *options):
        """Checks that `name` grew most, and returns the profile of the gate's JSON."""
        done = self.harness("-o", "json", "gate", "old", "new", "--only", "times", "--bar", "30%",
                            "--profile", "--out", "out", *options)
        self.assertIn(done.returncode, (10, 11), done.stdout + done.stderr)
        result = json.loads(done.stdout)
        self.assertEqual(result["verdict"], {10: "regressed", 11: "inconclusive"}[done.returncode])
        self.assertEqual(result, json.loads((self.work / "out/gate.json").read_text()))
        [profile] = result["profiles"]
        self.assertEqual([each["function"] for each in profile["grown"][:1]], [name], profile)
        self.assertEqual(profile["grown"][0]["base_ns"], 0)
        for file in ("comment.md", "profile.html"):
            self.assertIn(name, (self.work / "out" / file).read_text().replace("\\", ""))
        return profile

    def compile_cxx(self):
        for planted, side in enumerate(("old", "new")):
            subprocess.run([CXX, "-O2", "-fomit-frame-pointer", f"-DPLANTED={planted}", "-x", "c++",
                            "-", "-o", self.work / side / "work"], input=PROGRAM, text=True,
                           check=True)

    def test_a_planted_function_of_a_cxx_program_leads(self):
        self.compile_cxx()
        profile = self.leading_function("work::planted", "--run", "{side}/work")
        # Only DWARF unwinding finds these callers.  It must get through libc in each of the runs.
        stacks = (self.work / "out" / profile["head_stacks"]).read_text()
        samples = {True: 0, False: 0}
        for line in stacks.splitlines():
            if ";main;work::operation;work::planted" in line:
                samples[line.startswith("work;_start;")] += int(line.rpartition(" ")[2])
        self.assertGreater(samples[True], 10 * samples[False], stacks)

    def test_a_benchmark_of_fixed_duration_is_compared_per_operation(self):
        self.compile_cxx()
        profile = self.leading_function("work::planted", "--run", "{side}/work timed",
                                        "--format", "go")
        self.assertEqual(profile["unit"], "operation")

    def test_a_loss_before_the_base_is_profiled_against_the_anchor(self):
        self.compile_cxx()
        (self.work / "bench.sh").write_text(
            '"${0%/*}/work" >&2; read -r ms <"${0%/*}/ms"\n'
            'echo \'[{"name": "work", "unit": "ms", "value": \'$ms.$$\'}]\'\n')
        git = ["git", "-C", self.work, "-c", "user.name=t", "-c", "user.email=t@example.com"]
        subprocess.run([*git, "init", "-q"], check=True)
        for side, ms, message in (("old", 100, "Perf-Anchor: x"), ("new", 300, "slow"),
                                  ("new", 301, "next")):
            shutil.copy(self.work / side / "work", self.work)
            (self.work / "ms").write_text(f"{ms}\n")
            subprocess.run([*git, "add", "work", "ms", "bench.sh"], check=True)
            subprocess.run([*git, "commit", "-qm", message], check=True)
        done = self.harness("gate", "HEAD^", "HEAD", "--build", "true", "--run",
                            "sh {side}/bench.sh", "--format", "json", "--profile", "--out", "out")
        self.assertRegex(done.stdout, r"(?s)work::planted.*profiles is the anchor", done.stderr)

    def test_a_planted_method_of_a_java_program_leads(self):
        if not succeeds(["java", "-XX:+UnlockDiagnosticVMOptions", "-XX:-DumpPerfMapAtExit", "-m",
                         "jdk.compiler/com.sun.tools.javac.Main", "--version"]):
            self.skipTest("no JDK")
        for planted, side in (("false", "old"), ("true", "new")):
            (self.work / side / "Work.java").write_text(JAVA.replace("PLANTED", planted))
            subprocess.run(["java", "-m", "jdk.compiler/com.sun.tools.javac.Main",
                            self.work / side / "Work.java"], check=True)
        (self.work / "java.sh").write_text(JAVA_SCRIPT)
        profile = self.leading_function("Work.planted", "--run", "sh java.sh {side}",
                                        "--format", "json")
        self.assertRegex((self.work / "out" / profile["head_stacks"]).read_text(),
                         r";JavaMain;.*;Work\.planted_\[j\] ")


if __name__ == "__main__":
    unittest.main(verbosity=2)
