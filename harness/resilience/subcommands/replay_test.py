"""Replays, shrinks and explores a defective store.  Usage: replay_test.py HARNESS [CLASS]"""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()

# The store drops its log if it starts after a promotion.
STORE = """import json, os, sys
from pathlib import Path
log = Path(sys.argv[1], "log")
if Path(__file__).with_name("promoted-flag").exists():
    log.unlink(missing_ok=True)
file = log.open("a+", buffering=1)
values = log.read_text().split()
for request in map(json.loads, sys.stdin):
    reply = {"id": request["id"], "ok": True}
    if request["op"] == "append":
        file.write(request["value"] + "\\n")
        values.append(request["value"])
    elif request["op"] == "read":
        offsets = range(request["offset"], len(values))[:request["limit"]]
        reply["records"] = [{"offset": each, "value": values[each]} for each in offsets]
    print(json.dumps(reply), flush=True)
"""
DRIVER = f"""kind = "driver"
library = "{sys.executable} -S {{driver_dir}}/store.py {{data}}"
durability.process = ""
"""
SCENARIO = """name = "promotion"
system = [{ name = "store", driver = "command", settings.file = "store.toml" }]
load = { durability = "process", rate_per_s = 200, consumers = 0 }
phases = { warm_up = "0s", steady = "200ms", fault = "0s", healed = "100ms" }
check = { final_crash = "none", timeout_multiplier = 4 }
"""
PROMOTE = 'kind = "command"\ninject = "sh promote.sh"\nheal = "true"'
KILL = 'kind = "kill"\ntarget = "n1"'


def steps(*tables):
    return "".join(f'[[fault]]\n{table}\nafter_acks = 1\nduration = "100ms"\n' for table in tables)


class StoreCase(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a'b")))
        self.home = self.work / "home"
        self.home.mkdir()
        for name, text in (("store.py", STORE), ("store.toml", DRIVER),
                           ("promote.sh", "touch promoted-flag\n")):
            (self.home / name).write_text(text)

    def harness(self, code, *arguments):
        done = subprocess.run([HARNESS, *arguments], cwd=self.work, text=True, capture_output=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout or done.stderr

    def record(self, code, text, *options):
        (self.home / "s.toml").write_text(text)
        self.harness(code, "run", "home/s.toml", "--out", "bundle", *options)

    def assert_private(self, name):
        self.assertEqual((self.work / name).stat().st_mode & 0o007, 0)
        for file in (self.work / name).rglob("*"):
            self.assertNotRegex(file.read_bytes() if file.is_file() else b"", rb"hunter\d", file)


class Replay(StoreCase):
    def test_a_failure_recurs_from_the_bundle_alone(self):
        self.record(20, SCENARIO + steps(PROMOTE, 'kind = "pause"'), "--seed", "77",
                    "--set", "fault.1.kind=kill", "--set", "system.0.settings.env.TOKEN=hunter2")
        shutil.rmtree(self.home)
        self.assert_private("bundle")
        secret = "system.0.settings.env.TOKEN="
        self.assertIn(secret, self.harness(2, "replay", "bundle"))
        result = json.loads(self.harness(20, "-o", "json", "replay", "bundle", "--out", "again",
                                         "--set", secret + "x"))
        self.assertTrue(result["replay"][0]["same"])
        replayed = json.loads((self.work / "again/result.json").read_text())
        self.assertEqual(replayed["run"]["seed"], 77)
        for bundle in ("bundle", "again"):
            self.harness(0, "verify", bundle)
        self.harness(20, "run", "again/scenario.toml", "--set", secret + "x")
        self.assertIn("absent-program", self.harness(
            12, "replay", "bundle", "--set", secret + "x",
            "--set", "system.0.settings.library=absent-program"))

    def test_a_secret_is_masked_everywhere_and_is_asked_for_once(self):
        (self.home / "pw.txt").write_text("hunter1\n")
        (self.home / "note.txt").write_text("use hunter2\n")
        (self.home / "promote.sh").write_text("cat pw.txt note.txt; touch promoted-flag\n")
        (self.home / "store.py").write_text(STORE.replace(
            "file = ", 'print(sys.argv, "hunter" + "1", file=sys.stderr)\nfile = '))
        (self.home / "store.toml").write_text(DRIVER.replace("{data}", "{data} --password hunter2"))
        self.record(20, SCENARIO + steps(PROMOTE, KILL), "--set", "fault.0.heal=echo hunter2")
        self.assert_private("bundle")
        self.harness(0, "verify", "bundle")
        shutil.rmtree(self.home)
        error = self.harness(2, "replay", "bundle")
        for part in ("pw.txt", "note.txt", "--password [hidden]", "fault.0.heal='echo [hidden]'"):
            self.assertIn(part, error)

    def test_a_violation_that_does_not_recur_is_inconclusive(self):
        self.record(20, SCENARIO + steps(PROMOTE, KILL))
        (self.home / "store.py").write_text(STORE.replace("promoted-flag", "fixed"))
        self.assertIn("outcome differs", self.harness(11, "replay", "bundle", "--files", "home"))

    def test_a_bundle_of_release_0_6_needs_its_scripts(self):
        text = SCENARIO + steps(PROMOTE, 'kind = "pause"')
        self.record(20, text, "--set", "fault.1.kind=kill")
        bundle = self.work / "bundle"
        result = json.loads((bundle / "result.json").read_text())
        del result["overrides_are_applied"]
        (bundle / "result.json").write_text(json.dumps(result))
        (bundle / "files.json").unlink()
        (bundle / "scenario.toml").write_text(text)
        (bundle / "driver-store.toml").write_text(DRIVER.replace(
            'kind = "driver"', '[[system]]\nname = "store"\n[system.settings]\ndriver_dir = "."'))
        (self.home / "store.toml").unlink()
        self.assertIn("pass --files", self.harness(2, "replay", "bundle"))
        self.assertIn("same as recorded", self.harness(20, "replay", "bundle", "--files", "home"))

    def test_a_benchmark_is_repeated_with_its_scripts(self):
        self.record(0, """name = "b"
repetitions = 1
system = [{ name = "store", driver = "command", settings.file = "store.toml" }]
row = [{ name = "r", durability = "process", workload = { warmup = "0s", duration = "300ms" } }]
""", "--no-gate")
        shutil.rmtree(self.home)
        self.assertIn("same as recorded", self.harness(0, "replay", "bundle", "--out", "again"))
        self.harness(0, "verify", "again")


class Shrink(StoreCase):
    def test_ten_steps_become_the_two_that_the_failure_needs(self):
        pause, idle = 'kind = "pause"', 'kind = "command"\ninject = "true"\nheal = "true"'
        self.record(20, SCENARIO + steps(pause, KILL, idle, pause, PROMOTE, pause, pause, KILL,
                                         pause, pause))
        shutil.rmtree(self.home)
        output = self.harness(20, "-o", "json", "shrink", "bundle", "--out", "small")
        failure = json.loads(output)["failure"]
        self.assertEqual((failure["original_faults"], failure["faults"]), (10, ["command", "kill"]))
        self.assertIn('inject = "sh promote.sh"', (self.work / failure["scenario"]).read_text())
        self.assertFalse((self.work / "small/files/promoted-flag").exists())
        self.harness(20, "run", failure["scenario"])

    def test_the_result_runs_with_a_secret_file_that_the_user_supplied(self):
        (self.home / "netrc").write_text("machine h login bob password hunter2\n")
        (self.home / "promote.sh").write_text('cat netrc && touch "$1/promoted-flag"\n')
        (self.home / "store.py").write_text(STORE.replace("Path(__file__)", "log"))
        self.record(20, SCENARIO + steps(PROMOTE.replace(".sh", ".sh {data}") + '\ntarget = "n1"',
                                         KILL))
        shutil.move(self.home / "netrc", self.work / "bundle/files")
        shutil.rmtree(self.home)
        self.harness(20, "shrink", "bundle", "--out", "small", "--for", "1ms")
        self.assert_private("small")
        self.harness(20, "run", "small/failure.toml")
        self.harness(20, "replay", "small")

    def test_a_failure_that_does_not_recur_is_inconclusive(self):
        self.record(20, SCENARIO + steps(PROMOTE, KILL))
        self.assertIn("did not recur", self.harness(11, "shrink", "bundle",
                                                    "--set", "fault.0.inject=uname"))


class Explore(StoreCase):
    def explore(self, code, *options):
        (self.home / "s.toml").write_text(SCENARIO)
        return self.harness(code, "explore", "home/s.toml", "--seed", "1", *options)

    def test_a_search_that_leaves_faults_untried_names_its_budget(self):
        output = self.explore(11, "--only", "schedules", "--faults", "kill,term,restart-storm",
                              "--runs", "1", "--for", "1h")
        self.assertIn("it needs about --for 60m --runs 2.", output)

    def test_passed_schedules_do_not_make_up_for_untried_crash_points(self):
        self.explore(11, "--faults", "kill", "--runs", "1", "--records", "4", "--states", "1")

    def test_an_operation_of_the_driver_file_is_drawn_and_shrunk(self):
        (self.home / "store.py").write_text(STORE.replace("Path(__file__)", "log"))
        (self.home / "promote.sh").write_text('touch "$1/promoted-flag"\n')
        (self.home / "store.toml").write_text(
            DRIVER + steps(PROMOTE.replace(".sh", ".sh {data}") + '\ntarget = "n1"'))
        self.assertIn("to 2 faults (command, kill)", self.explore(
            20, "--only", "schedules", "--faults", "kill,command", "--out", "found"))
        shutil.rmtree(self.home)
        self.assertIn("same as recorded", self.harness(20, "replay", "found"))

    def test_a_search_that_would_run_nothing_is_rejected(self):
        (self.home / "engine.toml").write_text(
            'name = "e"\nkind = "resilience"\nsystem = [{ name = "e", driver = "walrus" }]\n')
        self.assertIn("embedded engine", self.harness(2, "explore", "home/engine.toml",
                                                      "--only", "schedules"))


if __name__ == "__main__":
    unittest.main()
