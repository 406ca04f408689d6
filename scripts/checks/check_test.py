"""Tests what check.sh and .ci/run cover, and how they record and report results."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

from checks import ctest_parts

ROOT = Path(__file__).resolve().parents[2]


def kinds_in(path):
    scenario = tomllib.loads(path.read_text())
    return {fault["kind"] for fault in scenario.get("fault", [])}.union(
        *(kinds_in(path.parent / name) for name in scenario.get("scenarios", [])))


def files_in(path):
    scenario = tomllib.loads(path.read_text())
    lists = [table.get("scenarios", []) for table in (scenario, *scenario.get("variant", []))]
    return {path, *((path.parent / name).resolve() for name in sum(lists, []))}


class InClone(unittest.TestCase):
    """A repository with the real scripts, in which each rule is a script of the test."""

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone = self.home / "clone"
        for folder in ("scripts/checks", ".ci"):
            shutil.copytree(ROOT / folder, self.clone / folder)
        shutil.copy(ROOT / "scripts/check.sh", self.clone / "scripts")
        (self.clone / ".gitignore").write_text("build\n")
        self.script("scripts/check_layers.py", "test ! -e ../broken")
        self.script("scripts/tidy.py", "echo the line is too long; false")
        self.command("git", "init")
        self.commit()

    def script(self, name, text):
        (self.clone / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.clone / name).chmod(0o755)

    def command(self, *words, code=0):
        date = "2020-01-01T00:00:00Z"
        done = subprocess.run(words, cwd=self.clone, capture_output=True, text=True, env={
            "PATH": os.environ["PATH"], "HOME": str(self.home),
            "GIT_AUTHOR_DATE": date, "GIT_COMMITTER_DATE": date})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def commit(self):
        self.command("git", "add", ".")
        self.command("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit",
                     "--allow-empty", "-m", "test")

    def steps(self, *words):
        """Returns the suite of each step, which is empty for a step without one."""
        lines = self.command(*words, "--list").splitlines()
        return dict(line.partition(" ")[::2] for line in lines)

    def full(self):
        return self.steps("scripts/check.sh", "--full")

    def check(self, steps, code=0):
        return self.command("scripts/check.sh", "--no-setup", "--only", steps, code=code)


class Coverage(InClone):
    def test_every_ci_run_injects_every_kind_of_fault(self):
        sources = "".join(path.read_text() for path in (ROOT / "harness/scenario").rglob("*.[ch]*"))
        known = set(re.findall(r'\{FaultKind::k\w+,\s+"([a-z-]+)"', sources))
        self.assertGreaterEqual(len(known), 34)
        steps = self.steps("bash", ".ci/run")
        (this_slice,) = self.steps("scripts/check.sh", "--only", "slice")
        del steps[this_slice]
        injected = set().union(*(kinds_in(ROOT / suite) for suite in steps.values() if suite))
        # The kind "command" runs the user's own command, and compare.command tests it.
        self.assertEqual(known - injected, {"command"},
                         "add a scenario to scenarios/suites/rare-faults.toml")

    def test_full_runs_every_suite_and_every_step_of_ci(self):
        full = self.full()
        suites = {str(path.relative_to(ROOT)) for path in (ROOT / "scenarios/suites").iterdir()}
        self.assertEqual(suites - set(full.values()), set())
        self.assertLess(set(self.steps("bash", ".ci/run")), set(full))

    def test_each_step_runs_the_suite_that_it_lists(self):
        for stub in ("cmake", "ctest", "scripts/setup.sh", "scripts/build_release.sh"):
            self.script(stub, "true")
        self.script("scripts/checks/suite.py", 'echo "$2 $*" >>../suites')
        (self.clone / "build/kafka").mkdir(parents=True)
        (self.clone / "build/kafka/pom.xml").touch()
        steps = {step: suite for step, suite in self.full().items() if suite}
        self.command("env", f"PATH={self.clone}:/usr/bin:/bin", "scripts/check.sh", "--no-setup",
                     "--only", ",".join(steps))
        calls = (self.home / "suites").read_text().splitlines()
        self.assertEqual([call.split()[0] for call in calls], list(steps.values()))
        # A small host defaults to one event loop.
        for step in ("faults", "rare-faults"):
            self.assertIn("broker.loops=3", dict(zip(steps, calls))[step])

    def test_every_script_of_the_brokers_tests_is_run(self):
        runners = "".join(path.read_text() for path in (
            ROOT / "scripts/check.sh", *(ROOT / "walrus/tests").rglob("CMakeLists.txt")))
        scripts = [path.stem for path in (ROOT / "walrus/tests").glob("*/*.py")
                   if path.stem.endswith("_test") or path.parent.name == "migration"]
        self.assertGreater(len(scripts), 50)
        self.assertEqual([name for name in scripts if not re.search(rf"\b{name}\b", runners)], [])

    def test_full_runs_every_fault_scenario(self):
        listed = set().union(*(files_in(ROOT / suite) for suite in self.full().values() if suite))
        shipped = {path for folder in ("gray", "known", "mutants", "recovery", "resilience")
                   for path in (ROOT / "scenarios" / folder).glob("*.toml")}
        self.assertEqual({path.name for path in shipped - listed}, {
            "ageing.toml",  # ageing-short.toml is the same scenario.
            "compare-kill-and-isolate-leader.toml",  # harness/hosts/hosts_test.py runs it.
            "crash-points.toml",  # It is an input of `explore`.
            "7-start-up-race.toml",  # A run can miss the race.
        })

    def test_consecutive_commit_ids_give_ci_every_step_of_full(self):
        full, seen = set(self.full()), set()
        for number in range(len(full)):
            self.script("git", f"echo {number:012x}")
            seen |= set(self.steps("env", f"PATH={self.clone}:/usr/bin:/bin", "bash", ".ci/run"))
        self.assertEqual(seen, full)

    def test_no_filter_shifts_the_test_numbers_of_a_part(self):
        used = re.findall(r'test_part "\$1" (\S+)', (ROOT / "scripts/check.sh").read_text())
        presets = json.loads((ROOT / "CMakePresets.json").read_text())["testPresets"]
        self.assertTrue(used)
        self.assertLessEqual(set(used), {each["name"] for each in presets if "filter" not in each})

    def test_no_build_shifts_the_test_numbers_of_a_part(self):
        # The build of the second part ends when tests are selected, or after two seconds.
        self.script("scripts/checks/ctest_parts.py", """case "$1 $2" in
            "targets 2/2") timeout 2 sh -c 'until test -e selected; do :; done'; touch built ;;
            tests*) test -e built || { touch selected; exit 1; } ;;
            esac; echo 1""")
        self.script("cmake", "true")
        self.script("ctest", "true")
        self.command("env", f"PATH={self.clone}:/usr/bin:/bin", "scripts/check.sh", "--no-setup",
                     "--only", "tsan")

    def test_the_steps_gate_and_slow_include_their_simulations(self):
        self.assertEqual(list(self.steps("scripts/check.sh", "--only", "slow,gate")),
                         ["gate", "sim", "slow", "long-sim"])

    def test_the_parts_hold_each_program_once(self):
        for count in range(12):
            items = list(range(count))
            parts = [ctest_parts.contiguous_part(items, part, 4) for part in (1, 2, 3, 4)]
            self.assertEqual(sum(parts, []), items)


class Results(InClone):
    def test_full_skips_only_the_steps_that_passed_at_this_commit(self):
        everything = set(self.full())
        output = self.check("layers,tidy", code=1)
        self.assertIn("the line is too long", output)
        self.assertRegex(output, r"WALRUS_SEED=\d+ scripts/check.sh --only tidy")
        self.assertRegex(output, r"(?s)total: .*tidy: .*the line is too long")
        self.assertEqual(everything - set(self.full()), {"layers"})
        self.commit()
        self.assertEqual(set(self.full()), everything)

    def test_a_skipped_step_is_not_recorded(self):
        for version, is_left in ((19, True), (14, False)):
            self.script("../clang-format-14", f"echo clang-format version {version}.0.6")
            for folder in ("walrus", "harness", "compare"):
                (self.clone / folder).mkdir(exist_ok=True)
            self.command("env", f"PATH={self.home}:/usr/bin:/bin", "scripts/check.sh", "--no-setup",
                         "--only", "format")
            self.assertEqual("format" in self.full(), is_left)

    def test_a_later_failure_cancels_a_pass(self):
        self.check("layers")
        (self.home / "broken").touch()
        self.check("layers", code=1)
        self.assertIn("layers", self.full())

    def test_a_pass_with_uncommitted_changes_is_not_recorded(self):
        self.script("scripts/tidy.py", "true")
        self.check("tidy")
        self.command("git", "checkout", ".")
        self.assertIn("tidy", self.full())

    def test_a_failure_in_the_background_fails_its_step(self):
        self.script("scripts/build_release.sh", "echo the release does not compile; false")
        for steps in ("faults,upgrade", "upgrade"):
            output = self.check(steps, code=1)
            self.assertIn("the release does not compile", output)
            self.assertRegex(output, r"(?m)^upgrade +FAILED")

    def run_simulations(self, steps, scenarios, simulations, code=0):
        """Runs the steps with these commands in place of the fault scenarios and of CTest."""
        self.script("cmake", "true")
        (self.clone / "build/gate/walrus/simulator").mkdir(parents=True, exist_ok=True)
        self.script("build/gate/walrus/simulator/walrus_sim_segments_test", "true")
        self.script("scripts/checks/suite.py", scenarios)
        self.script("ctest", f'case "$*" in *--show-only*) ;; *) {simulations} ;; esac')
        return self.command("env", f"PATH={self.home}:{self.clone}:/usr/bin:/bin",
                            "scripts/check.sh", "--no-setup", "--only", steps, code=code)

    def test_simulations_run_while_scenarios_wait_and_keep_their_own_result(self):
        # The scenarios end only after the simulations have run.
        scenarios = "timeout 600 sh -c 'until test -e ran; do sleep 0.1; done' && rm ran"
        junit = """echo '<testsuite tests="7" failures="0" disabled="0" skipped="0"/>' """
        output = self.run_simulations("long-sim,faults", scenarios,
                                      f"{junit} >build/long-sim/junit.xml; touch ran")
        self.assertRegex(output, r"(?m)^faults +ok.*\nlong-sim +ok( +\d+){3} +7 ")
        output = self.run_simulations("long-sim,faults", scenarios,
                                      "echo a record was lost; touch ran; false", code=1)
        self.assertRegex(output, r"(?s)a record was lost.*\nfaults +ok.*\nlong-sim +FAILED")

    def test_simulations_run_if_the_scenarios_could_not_be_built(self):
        self.script("../cmake", 'case "$*" in *--target*) false ;; esac')
        output = self.run_simulations("faults,long-sim", "true", "true", code=1)
        self.assertRegex(output, r"(?m)^faults +FAILED.*\nlong-sim +ok")

    def test_without_scenarios_the_simulations_keep_their_priority(self):
        self.run_simulations("layers,long-sim", "false", 'chrt -p $$ >../policy')
        own = subprocess.run(["chrt", "-p", str(os.getpid())], capture_output=True, text=True)
        self.assertEqual(re.findall(r"SCHED_\w+", (self.home / "policy").read_text()),
                         re.findall(r"SCHED_\w+", own.stdout))

    def suite(self, rows, harness_code, *options, code):
        self.script("harness", f"printf '{rows}'; exit {harness_code}")
        return self.command("scripts/checks/suite.py", "./harness", "s.toml", "--out=out", *options,
                            code=code)

    def test_a_failed_scenario_comes_with_its_command(self):
        output = self.suite(r"scenario exit code\na 0\nb 20\nc skipped\n", 20, code=1)
        self.assertIn("To repeat it: ./harness run s.toml --scenario=b", output)
        self.assertIn("Scenarios: 1 passed, 1 failed, 1 skipped", output)

    def test_a_suite_fails_if_the_harness_crashes_or_checks_nothing(self):
        self.suite(r"scenario exit code\na 0\n", 139, code=1)
        self.suite(r"scenario exit code\na skipped\n", 11, code=1)

    def test_background_builds_pause_only_while_a_scenario_is_repeated(self):
        with subprocess.Popen(["sh", "-c", "setsid sh -c 'echo $$; exec cat'; true"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as build:
            status = f"/proc/{int(build.stdout.readline())}/status"
            # The stop signal is pending until the process gets a CPU.
            is_paused = f"grep -Eq 'stopped|ShdPnd.*40000' {status} {status}"
            self.script("harness", f"{is_paused} && code=0 || code=11\n"
                                   "echo scenario exit code; echo a $code; exit $code")
            output = self.command("scripts/checks/suite.py", "./harness", "s.toml", "--out=out",
                                  "--timed", f"--background={build.pid}")
            self.assertRegex(output, r"(?s)a 11.*a 0")
            self.command("sh", "-c", is_paused, code=1)

    def test_a_scenario_without_a_verdict_is_repeated_but_a_violation_is_not(self):
        for first, result in ((11, 0), (20, 1), (21, 1)):
            self.script("harness", f'case "$*" in *--scenario=*) c=0 ;; *) c={first} ;; esac\n'
                                   "echo scenario exit code; echo a $c; exit $c")
            self.command("scripts/checks/suite.py", "./harness", "s.toml", "--out=out", code=result)

    def test_only_a_busy_host_excuses_a_timed_scenario(self):
        rows = r"\nscenario exit code\na 0\nb 11\n"
        output = self.suite("b / x: inconclusive" + rows, 11, "--timed", code=0)
        self.assertIn("No verdict: ", output)
        self.suite("b / x: inconclusive" + rows, 11, code=1)
        self.suite("b / x: invalid" + rows, 11, "--timed", code=1)

    def test_a_peer_may_miss_limits_on_a_busy_host_but_its_run_must_be_valid(self):
        rows, options = r"\nscenario exit code\na 21\nb 11\n", ("--timed", "--limits-may-be-missed")
        self.assertIn("2 passed", self.suite("b / x: inconclusive" + rows, 21, *options, code=0))
        self.suite(r"a / x: inconclusive\nb / x: invalid" + rows, 21, *options, code=1)


class Deadline(InClone):
    """Runs .ci/run with a manual clock, which the file `late` sets to 89 minutes."""

    HANG_LATE = "touch late; exec tail -f /dev/null"

    def setUp(self):
        super().setUp()
        self.script("clock", """set -T; trap '[[ ! -e late ]] || SECONDS=5340' DEBUG""")
        (self.clone / ".gitignore").write_text("*\n")
        for stub in ("cmake", "ctest", "scripts/spec.sh", "scripts/checks/suite.py"):
            self.script(stub, "true")
        self.script("scripts/build_release.sh", "true")
        (self.clone / "build/gate/walrus/simulator").mkdir(parents=True)
        self.script("build/gate/walrus/simulator/walrus_sim_segments_test", "true")

    def ci(self, steps, code=0):
        """Returns the result of each step, and the output."""
        self.commit()
        output = self.command("env", f"PATH={self.clone}:/usr/bin:/bin", "BASH_ENV=./clock", "bash",
                              ".ci/run", "--no-setup", "--only", steps, code=code)
        return dict(re.findall(r"(?m)^(\S+) +(\w+)(?: +\d+){6}$", output)), output

    def scenarios_hang_after(self, condition):
        self.script("scripts/checks/suite.py",
                    f"timeout 600 sh -c 'until {condition}; do sleep 0.1; done'; {self.HANG_LATE}")

    def test_ci_begins_with_the_default_steps(self):
        default = list(self.steps("scripts/check.sh"))
        self.assertEqual(list(self.steps("bash", ".ci/run"))[:len(default)], default)

    def test_the_default_steps_run_alone_and_however_late_it_is(self):
        self.script("scripts/check_layers.py", "touch late")
        self.script("scripts/build_release.sh", "touch built")
        results, _ = self.ci("layers,gate,spec,faults,upgrade")
        self.assertEqual(results, {"layers": "ok", "gate": "ok", "sim": "ok", "spec": "ok",
                                   "faults": "skipped", "upgrade": "skipped"})
        self.assertFalse((self.clone / "build/check/prepared/started").exists())
        self.assertFalse((self.clone / "built").exists())

    def test_steps_that_end_in_time_keep_their_results(self):
        self.script("scripts/checks/suite.py", 'case "$2" in */quick.toml) false ;; esac')
        results, output = self.ci("faults,rare-faults,upgrade", code=1)
        self.assertEqual(results, {"faults": "FAILED", "rare-faults": "ok", "upgrade": "ok"})
        self.assertNotIn("deadline", output)
        self.assertEqual({"faults", "rare-faults", "upgrade"} & set(self.full()), {"faults"})

    def test_unfinished_steps_are_named_and_their_processes_end(self):
        # The lock is free once the background build has ended.
        self.script("scripts/build_release.sh", "exec flock lock tail -f /dev/null")
        self.scenarios_hang_after("! flock -n lock true")
        results, output = self.ci("layers,faults,rare-faults,upgrade")
        self.assertEqual(results, {"layers": "ok", "faults": "stopped", "rare-faults": "skipped",
                                   "upgrade": "skipped"})
        self.assertRegex(output, r"WALRUS_SEED=\d+ scripts/check.sh --only "
                                 r"faults,rare-faults,upgrade\n\n0 passed, 0 failed\n$")
        self.assertEqual(set(results) - set(self.full()), {"layers"})
        self.command("flock", "--timeout", "600", "lock", "true")

    def test_a_failure_before_the_stop_fails_the_run(self):
        for step, line, result in (("faults", "1/2 Test #1: a ***Failed", "FAILED"),
                                   ("faults", "[  FAILED  ] A.B", "FAILED"),
                                   ("faults", "a.cc:1:2: error: too long", "FAILED"),
                                   ("faults", "a / walrus: safety violation", "FAILED"),
                                   ("faults", "a / walrus: liveness violation", "FAILED"),
                                   ("gray-kafka.1", "a / kafka: liveness violation", "stopped")):
            with self.subTest(line=line):
                (self.clone / "late").unlink(missing_ok=True)
                self.script("scripts/setup.sh", "mkdir -p build/kafka; touch build/kafka/pom.xml")
                self.script("scripts/checks/suite.py", f"echo '{line}'; {self.HANG_LATE}")
                self.assertEqual(self.ci(step, code=int(result == "FAILED"))[0], {step: result})

    def test_a_failure_that_the_stop_causes_does_not_count(self):
        self.script("scripts/checks/suite.py", "trap 'echo FAILED: a; echo Tests: 0 passed, 1 "
                    "failed, 0 skipped; exit 1' TERM\ntouch late; while sleep 0.1; do :; done")
        self.assertEqual(self.ci("faults")[0], {"faults": "stopped"})
        self.assertIn("FAILED: a", (self.clone / "build/check/faults.log").read_text())

    def test_a_failure_in_the_background_fails_a_stopped_step(self):
        self.script("scripts/build_release.sh", "echo 'FAILED: a.o'; timeout 600 sh -c 'until test "
                    f"-e build/check/upgrade.log; do sleep 0.1; done'; {self.HANG_LATE}")
        results, output = self.ci("faults,upgrade", code=1)
        self.assertEqual(results, {"faults": "ok", "upgrade": "FAILED"})
        self.assertIn("upgrade: FAILED: a.o", output)

    def test_work_that_has_ended_in_the_background_keeps_its_result(self):
        self.script("scripts/build_release.sh", "echo the release does not compile; false")
        self.scenarios_hang_after("test -e build/check/prepared/all")
        results, output = self.ci("faults,upgrade,long-sim", code=1)
        self.assertEqual(results, {"faults": "stopped", "upgrade": "FAILED", "long-sim": "ok"})
        self.assertIn("upgrade: the release does not compile", output)
