#!/usr/bin/env python3
"""Libraries, queues and the starters, tried through walrus-harness as a user would.

  library_test.py HARNESS PROJECT [Class.method]
"""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, PROJECT = (Path(word).resolve() for word in sys.argv[1:3])
DRIVERS = PROJECT / "scenarios/drivers"
os.environ["PATH"] = os.pathsep.join(
    [str(Path(sys.executable).parent), os.environ["PATH"], str(PROJECT / "build/tools")])

# A log and a queue in one.  Its file has a line for each append and for each deletion.
ADAPTER = """
import collections, json, os, signal, sys
path, mode = sys.argv[1] + "/log", sys.argv[2]
print("a library may print to standard output", flush=True)
if mode == "never-opens" or (mode == "opens-once" and os.path.exists(path)):
    sys.exit("panic: bad magic number")
file = open(path, "w+" if mode == "forgets" else "a+", buffering=1)
if mode == "unlinks":
    os.unlink(path)
file.seek(0)
topics = collections.defaultdict(list)
lines = [line for line in file if line.endswith("\\n")]
file.truncate(sum(map(len, lines)))
for topic, value in map(str.split, lines):
    if value != "-":
        topics[topic].append(value)
    elif mode != "redelivers":
        topics[topic].pop(0)
for line in sys.stdin:
    request = json.loads(line)
    op, values = request["op"], topics[request.get("topic")]
    reply = {"id": request["id"], "ok": True}
    if op == "append" and mode == "hangs":
        signal.pause()
    elif op == "append" and mode == "wrong-id":
        reply["id"] += 10**6
    elif op == "append" and mode == "size-limit" and len(request["value"]) > 65535:
        reply.update(ok=False, error="too big")
    elif op == "append":
        file.write(f"{request['topic']} {request['value']}\\n")
        values.append(request["value"])
    elif op == "read":
        reply["records"] = [{"offset": offset, "value": values[offset]} for offset in
                            range(request["offset"], len(values))[:request["limit"]]]
    elif op == "receive" and values:
        reply.update(value=values[0], receipt=values[0])
    elif op == "ack" and mode != "never-deletes" and values[:1] == [request["receipt"]]:
        file.write(f"{request['topic']} -\\n")
        values.pop(0)
    if mode == "syncs" and op == "append":
        os.fsync(file)
    print(json.dumps(reply), flush=True)
open(__file__ + ".closed", "w")
"""

SYSTEM = 'system = [{ name = "s", driver = "command", settings.file = "driver.toml" }]\n'
KILL = SYSTEM + """name = "kill"
kind = "resilience"
load = { durability = "process", rate_per_s = 200, outstanding = 20 }
phases = { warm_up = "0s", steady = "300ms", fault = "500ms", healed = "200ms" }
fault = [{ kind = "kill", target = "all", at = "100ms", after_acks = 80 }]
"""
BENCHMARK = SYSTEM + """name = "benchmark"
repetitions = 1
workload = { duration = "3s", writers = 2, rate_per_s = 200, outstanding = 20 }
row = [{ name = "r", durability = "process", systems = ["s"] }]
"""


class Case(unittest.TestCase):
    SETTINGS = ""

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def expect(self, code, pattern, *arguments):
        done = subprocess.run([HARNESS, *arguments], cwd=self.work, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=600)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertRegex(done.stdout, pattern)

    def driver(self, mode, settings=""):
        (self.work / "adapter.py").write_text(ADAPTER)
        (self.work / "driver.toml").write_text(
            f'kind = "driver"\nlibrary = "python3 -S {{driver_dir}}/adapter.py {{data}} {mode}"\n'
            f'durability.process = ""\n{self.SETTINGS}\n{settings}\n')
        return "driver.toml"

    def check(self, mode, code, pattern, settings=""):
        self.expect(code, pattern, "check-driver", self.driver(mode, settings))

    def run_scenario(self, text, mode, code, pattern):
        self.driver(mode)
        (self.work / "scenario.toml").write_text(text)
        self.expect(code, pattern, "run", "--no-gate", "scenario.toml")

    def require(self, program):
        if not shutil.which(program):
            self.skipTest(f"{program} is not installed")


class Libraries(Case):
    def test_a_clean_stop_lets_the_adapter_close_its_library(self):
        self.check("correct", 0, "a clean restart kept every record")
        self.assertTrue((self.work / "adapter.py.closed").exists())

    def test_a_size_limit_is_reported_and_does_not_fail_the_check(self):
        self.check("size-limit", 0, "size limit: too big")

    def test_the_check_explains_each_mistake(self):
        self.check("never-opens", 22, "exited with code 1.*bad magic number")
        self.check("wrong-id", 22, "the library adapter replied to request")
        self.check("forgets", 22, "FAILED reopen")
        self.check("hangs", 22, "did not reply within", 'client_timeout = "500ms"')
        self.check("correct", 2, "client: does not apply to a library", 'client = "true"')
        self.check("correct", 2, "must be 1 for a library", "nodes = 3")

    def test_a_correct_library_survives_a_kill(self):
        self.run_scenario(KILL, "correct", 0, "passed")

    def test_a_loss_is_a_violation(self):
        self.run_scenario(KILL, "forgets", 20, "lost-write")

    def test_a_library_that_cannot_reopen_is_at_fault_and_not_its_adapter(self):
        self.run_scenario(KILL, "opens-once", 20, "bad magic number")

    def test_the_writers_of_a_benchmark_share_the_adapter(self):
        self.run_scenario(BENCHMARK, "correct", 0, "library adapter")


class Queues(Case):
    SETTINGS = "queue = true"

    def test_deleted_records_are_not_lost(self):
        self.run_scenario(KILL, "correct", 0, "passed")

    def test_a_redelivery_is_not_a_duplicate(self):
        self.run_scenario(KILL, "redelivers", 0, "passed")

    def test_the_consumer_leaves_a_backlog_that_a_fault_can_lose(self):
        self.run_scenario(KILL, "forgets", 20, r"lost-write: ([5-9]\d|\d{3})")

    def test_the_final_crash_comes_before_the_backlog_is_drained(self):
        self.run_scenario(KILL.replace('kind = "kill"', 'kind = "pause"'), "forgets", 20,
                          "(?s)lost-write: .*fault 0: pause")

    def test_the_final_power_cut_catches_a_queue_that_does_not_sync(self):
        scenario = KILL.replace('"kill", t', '"pause", t').replace('"process"', '"disk"')
        self.SETTINGS += '\ndurability.disk = ""'
        self.run_scenario(scenario, "correct", 20, "lost-write")
        self.run_scenario(scenario, "syncs", 0, "final crash: power cut")

    def test_the_final_crash_catches_a_queue_whose_file_is_destroyed(self):
        scenario = KILL.replace('"kill", t', '"pause", t')
        self.run_scenario(scenario, "unlinks", 20, "lost-write")
        self.run_scenario(scenario, "opens-once", 20, "bad magic number")

    def test_a_queue_that_never_deletes_fails_the_check(self):
        self.check("never-deletes", 22, '"ack" must delete')

    def test_a_benchmark_reads_back_the_records_that_its_consumer_deleted(self):
        tail = BENCHMARK.replace("writers = 2", "readers = 1")
        self.run_scenario(tail.replace('"r",', '"r", measure = "tail",'), "correct", 0, "adapter")

    def test_beanstalkd(self):
        self.require("beanstalkd")
        self.expect(0, "JOB_TOO_BIG", "check-driver", DRIVERS / "beanstalkd.toml")


class Starters(Case):
    def check_starter(self, language, fetch=(), build=()):
        shutil.copytree(DRIVERS / "starters" / language, self.work, dirs_exist_ok=True)
        if build:
            self.require(build[0])
            if subprocess.run(fetch, cwd=self.work).returncode != 0:
                self.skipTest("the starter's dependencies cannot be downloaded")
            subprocess.run(build, cwd=self.work, check=True)
        self.expect(0, "The driver works", "check-driver", "library.toml")

    def test_python(self):
        self.check_starter("python")

    def test_go(self):
        self.check_starter("go", ["go", "mod", "download"], ["go", "build"])

    def test_rust(self):
        self.check_starter("rust", ["cargo", "fetch", "-q"], ["cargo", "build", "-q"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
