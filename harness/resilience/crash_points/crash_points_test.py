"""Searches the crash points of logs with known defects.  Usage: crash_points_test.py HARNESS"""

import json
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
HERE = Path(__file__).resolve().parent
CRASHES = ("--faults", "kill,power-loss")


class CrashPoints(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.out = self.work / "the user's findings"

    def harness(self, code, *arguments):
        done = subprocess.run([HARNESS, *arguments], cwd=self.work, text=True, capture_output=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout or done.stderr

    def explore(self, code, defects, *options, records=4, data="{data}"):
        command = shlex.join([sys.executable, "-S", str(HERE / "test_store.py"), data])
        (self.work / "store.toml").write_text(
            f'kind = "driver"\nlibrary = {json.dumps(f"{command} {defects}")}\n'
            'durability = { disk = "", process = "" }\n')
        return self.harness(code, "-o", "json", "explore", "--driver-file", "store.toml", "--only",
                            "crash-points", "--seed", "1", "--records", str(records), "--out",
                            self.out, *options)

    def findings(self, *arguments, **options):
        result = json.loads(self.explore(20, *arguments, **options))["crash_points"]
        return {finding["cause"]: finding for finding in result["findings"]}

    def test_a_correct_log_passes_every_state(self):
        result = json.loads(self.explore(0, ""))["crash_points"]
        self.assertEqual(result["states"]["checked"], result["states"]["total"])
        self.assertEqual(set(result["states_by_fault"]), {"kill", "power cut", "EIO", "ENOSPC"})

    def test_a_run_that_stalls_before_its_injected_error_is_repeated(self):
        counter = self.work / "starts"
        output = self.explore(0, f"stall-once {shlex.quote(str(counter))}", "--faults", "disk-full",
                              records=8)
        states = json.loads(output)["crash_points"]["states"]
        self.assertGreater(counter.stat().st_size, 8)
        self.assertEqual(states["checked"], states["total"])

    def test_a_search_that_is_cut_short_does_not_pass(self):
        self.explore(11, "", "--states", "2")

    def test_a_search_in_which_every_power_cut_ends_in_a_refusal_does_not_pass(self):
        output = self.explore(11, "no-sync counted", "--faults", "kill",
                              "--set", "check.may_refuse=true")
        self.assertIn("cannot show a missing sync", output)

    def test_a_missing_sync_is_found_unless_the_user_turns_off_every_power_cut(self):
        self.explore(0, "no-sync", "--faults", "kill", "--set", "check.final_crash=kill")
        self.assertIn("Syncs were not checked", (self.out / "crash-points.html").read_text())
        found = self.findings("no-sync", "--faults", "kill")
        self.assertIn("a power cut loses unsynced data of log", found)

    def test_each_of_three_defects_gets_a_report_that_replays(self):
        found = self.findings("epoch-in-place no-repair no-directory-sync", *CRASHES, records=8)
        epoch = found["it crashes during appends, after a call on epoch"]
        self.assertEqual((epoch["call"], epoch["file"]), ("create(epoch)", "epoch"))
        self.assertEqual(Path(epoch["directory"], "disk/data/epoch").read_text(), "")
        torn = found["a crash tears or reorders writes to log"]
        self.assertEqual(torn["disk_models"], ["ext4", "posix"])
        self.assertGreater(torn["states"], 1)
        name = found["a power cut reverts an unsynced name or size of log"]
        self.assertEqual(name["disk_models"], ["posix"])
        for finding, text in ((epoch, "<epoch> is empty"), (torn, "bad checksum"), (name, "loses")):
            self.assertIn(text, self.harness(20, *shlex.split(finding["replay"])[1:]))
        self.assertNotIn("<epoch>", (self.out / "crash-points.html").read_text())
        Path(epoch["directory"], "disk/data/epoch").unlink()
        self.harness(0, "explore", "--replay", epoch["directory"])

    def test_each_symptom_of_a_torn_write_gets_a_finding(self):
        output = self.explore(20, "no-repair no-checksum", *CRASHES)
        torn = [each["symptom"] for each in json.loads(output)["crash_points"]["findings"]
                if each["cause"] == "a crash tears or reorders writes to log"]
        self.assertCountEqual(torn, ["cannot-start", "corrupt"])

    def test_crashes_that_end_in_the_same_error_are_one_finding(self):
        (finding,) = self.findings("exclusive", "--faults", "kill").values()
        self.assertIn("it crashes during the first start, after a call on next",
                      finding["other_causes"])

    def test_a_hang_is_confirmed_after_the_other_kinds_of_state(self):
        found = self.findings("epoch-in-place hang no-repair", "--faults", "kill,disk-full",
                              "--set", "check.recovery_timeout=10s", records=8)
        causes = list(found)
        self.assertLess(causes.index("write(log) fails or is cut short"),
                        causes.index("it crashes during appends, after a call on epoch"))

    def test_ext4_needs_no_directory_sync(self):
        self.explore(0, "no-directory-sync", "--disk-model", "ext4", *CRASHES)

    def test_a_crash_during_the_repair_of_a_torn_write_is_found(self):
        found = self.findings("repair-in-place", "--faults", "kill")
        self.assertEqual([each["call"] for each in found.values()], ["truncate(log, 0)"])

    def test_ignored_errors_are_found(self):
        found = self.findings("unchecked", "--disk-model", "ext4")
        self.assertEqual(set(found),
                         {"fdatasync(log) fails", "write(log) fails or is cut short"})

    def test_a_mapping_is_durable_as_far_as_it_is_synced(self):
        self.explore(0, "mapped", "--disk-model", "ext4", *CRASHES)
        self.explore(0, "mapped short-msync", "--set", "load.durability=process", *CRASHES)
        found = self.findings("mapped short-msync", "--disk-model", "ext4", *CRASHES)
        self.assertEqual(set(found), {"a power cut loses unsynced data of log"})
        self.assertIn("between two memory stores", (self.out / "crash-points.html").read_text())

    def test_a_store_outside_the_data_directory_gets_no_verdict(self):
        output = self.explore(22, "", data=str(self.work))
        self.assertIn("must keep all its files in {data}", output)

    def test_a_full_disk_gets_its_space_back_in_a_run_with_power_cuts(self):
        command = shlex.join([sys.executable, "-S", str(HERE / "test_store.py"), "{data}"])
        (self.work / "full.toml").write_text(f"""name = "full"
kind = "resilience"
disk = "16MiB"
load.rate_per_s = 50
phases = {{ warm_up = "0s", steady = "500ms", fault = "1s", healed = "500ms" }}
fault = [{{ kind = "disk-full", target = "all", at = "0s", after_acks = 5, duration = "100ms" }},
         {{ kind = "power-loss", target = "all", at = "500ms", after_acks = 5 }}]
[[system]]
name = "store"
driver = "command"
settings = {{ library = {json.dumps(command)}, durability.disk = "" }}
""")
        # The store exits on ENOSPC, possibly just after the fault, so the verdict can vary.
        subprocess.run([HARNESS, "run", "full.toml", "--out", "full"], cwd=self.work)
        history = (self.work / "full/histories/store.jsonl").read_text()
        self.assertRegex(history, r"1\d[.\d]* MiB are free again")

    def test_an_embedded_engine_is_searched_in_a_child_process(self):
        scenario = HERE.parents[2] / "scenarios/resilience/crash-points.toml"
        output = self.harness(11, "-o", "json", "explore", scenario,
                              "--system", "engine", "--records", "8", "--states", "15")
        result = json.loads(output)["crash_points"]
        self.assertEqual((result["states"]["checked"], result["problems"]), (15, []))


if __name__ == "__main__":
    can_mount = subprocess.run(["unshare", "--map-root-user", "--mount", "true"]).returncode == 0
    if not can_mount or not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("skipped: this user cannot mount a FUSE file system")
        sys.exit(77)
    unittest.main()
