#!/usr/bin/env python3
"""The driver "command", tried through walrus-harness as a user would.

  command_driver_test.py HARNESS PROJECT [Class.method]
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, PROJECT = (Path(word).resolve() for word in sys.argv[1:3])
DRIVERS = PROJECT / "scenarios/drivers"

# It listens, and starts a daemon that must not survive it.  The clients keep the log in files.
SERVER = """
import socket, subprocess, sys
subprocess.Popen([sys.executable, "-c", "import signal; signal.pause()", sys.argv[0]],
                 start_new_session=True)
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    listener.accept()[0].close()
"""

CLIENT = """
import json, os, signal, socket, sys, time
from pathlib import Path
host, port = sys.argv[1].split(":")
mistake, appends = sys.argv[2], 0
for line in sys.stdin:
    request = json.loads(line)
    reply = {"id": request["id"], "ok": True}
    log = Path(__file__).with_name(request.get("topic", "none"))
    # Another client may be in the middle of writing the last line.
    stored = log.read_text().split("\\n")[:-1] if log.exists() else []
    if request["op"] == "append":
        appends += 1
        if appends == 20 and mistake == "crash":
            raise RuntimeError("out of luck")
        if appends == 20 and mistake == "hang":
            signal.pause()
        if appends == 20 and mistake == "nonsense":
            sys.stdout.buffer.write(b"debug: \\xff sending\\n")
        if mistake == "slow":
            time.sleep(0.03)
        try:
            if mistake != "no-wait":
                socket.create_connection((host, int(port))).close()
            with log.open("a") as file:
                print(request["value"], file=file)
            wrong = {"offset": "0-1", "shifted": len(stored) + 1}
            reply["offset"] = wrong.get(mistake, len(stored))
        except OSError as error:
            reply.update(ok=False, rejected=True, error=str(error))
    if request["op"] == "read":
        first = 0 if mistake == "rewind" else request["offset"]
        reply["records"] = [{"offset": offset, "value": "!" if mistake == "base64" else value}
                            for offset, value in enumerate(stored)][first:first + request["limit"]]
    if request["op"] == "delete":
        log.unlink()
    if mistake == "wrong-id":
        reply["id"] += 1000
    print(json.dumps(reply), flush=True)
"""

LOAD = """
[load]
durability = "process"
rate_per_s = 100
outstanding = 50
settle = "5s"
[phases]
warm_up = "0s"
steady = "1s"
fault = "0s"
healed = "1s"
"""


class HarnessCase(unittest.TestCase):
    def setUp(self):
        # A shell would split this name and run a command.
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" a;b $(c)")))
        self.addCleanup(self.assert_no_process_is_left)
        self.write("server.py", SERVER)
        self.write("client.py", CLIENT)
        self.runs = 0

    def write(self, name, text):
        (self.work / name).write_text(text)
        return self.work / name

    def driver(self, mistake="none", **settings):
        settings = {"start": "python3 {driver_dir}/server.py {port.client}",
                    "client": f"python3 {{driver_dir}}/client.py {{addresses}} {mistake}",
                    "durability.process": "", **settings}
        lines = "".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items())
        return self.write("mine.toml", 'kind = "driver"\n' + lines)

    def scenario(self, more="", settings=""):
        return self.write("s.toml", 'name = "s"\nkind = "resilience"\n[[system]]\nname = "mine"\n'
                          f'driver = "command"\nsettings = {{ file = "mine.toml"{settings} }}\n'
                          + LOAD + more)

    def harness(self, verb, *arguments):
        self.runs += 1
        place = "--data" if verb == "check-driver" else "--out"
        done = subprocess.run([HARNESS, verb, place, f"out{self.runs}", *arguments], cwd=self.work,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=800)
        return done.returncode, done.stdout

    def expect(self, code, text, *arguments):
        got, output = self.harness(*arguments)
        self.assertEqual(got, code, output)
        self.assertRegex(output, text)
        return output

    def processes(self):
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            try:
                if str(self.work).encode() in (process / "cmdline").read_bytes():
                    found.append(int(process.name))
            except OSError:
                pass
        return found

    def assert_no_process_is_left(self):
        # The supervisors kill the processes just after the harness has ended.
        for pid in self.processes():
            subprocess.run(["tail", f"--pid={pid}", "-s", "0.05", "-f", "/dev/null"], timeout=30)


class BrokenDrivers(HarnessCase):
    def test_a_correct_driver_passes(self):
        self.expect(0, "The driver works", "check-driver", self.driver())

    def test_check_driver_names_each_mistake_of_a_client(self):
        for mistake, message in {
            "crash": "exited with code 1.*RuntimeError: out of luck",
            "nonsense": r"printed `debug: \? sending`",
            "wrong-id": "replied to request 1001",
            "offset": "an offset must be an integer",
            "shifted": "append returned offset 1 for record 1, but read returned offset 0",
            "rewind": "must start at the requested offset",
            "base64": "in Base64",
            "no-wait": "acknowledged while the only node was down",
        }.items():
            with self.subTest(mistake):
                self.expect(22, message, "check-driver", self.driver(mistake))

    def test_check_driver_names_each_mistake_of_a_driver_file(self):
        for code, message, settings in [
            (2, "did you mean \"start\"", {"strat": "x"}),
            (2, "unknown placeholder", {"start": "true {port.client} {dta}"}),
            (22, "no-such-server is not installed", {"start": "no-such-server {port.client}"}),
            (22, "must stay in the foreground",
             {"start": "setsid --fork python3 {driver_dir}/server.py {port.client}"}),
            (22, 'did not print "up"', {"ready.log": "up", "start_timeout": "1s"}),
            (22, 'each line of its standard output must be a JSON', {"client": "cat"}),
        ]:
            with self.subTest(message):
                self.expect(code, message, "check-driver", self.driver(**settings))

    def test_a_missing_durability_class_is_answered_with_those_of_the_driver_file(self):
        self.driver(**{"durability.none": ""})
        self.expect(2, "the system offers: none, process", "run", self.scenario(),
                    "--set", "load.durability=disk")

    def test_start_timeout_also_applies_to_a_restart(self):
        self.write("server.py", "import os, signal\nif os.path.exists('ran'): signal.pause()\n"
                   "open('ran', 'w')\n" + SERVER)
        self.expect(22, r"FAILED restart .* within 10\.0 s", "check-driver",
                    self.driver(start_timeout="10s"))

    def test_a_client_that_breaks_during_a_run_is_a_setup_error(self):
        for mistake, message in {"crash": "out of luck", "nonsense": "printed `debug",
                                 "hang": "did not reply to .* within"}.items():
            with self.subTest(mistake):
                self.driver(mistake, client_timeout="10s")
                output = self.expect(22, message, "run", self.scenario())
                self.assertNotIn("violation", output)

    def test_a_slow_client_is_not_blamed_on_the_system(self):
        self.driver("slow")
        late = '[[fault]]\nkind = "pause"\n[check]\nrecovered_within = "1ms"\n'
        self.expect(11, "the client is the bottleneck", "run", self.scenario(late))
        benchmark = self.write("b.toml", """name = "b"
            repetitions = 1
            [[system]]
            name = "mine"
            driver = "command"
            settings = { file = "mine.toml" }
            [[row]]
            name = "r"
            durability = "process"
            systems = ["mine"]
            workload = { load = "window", outstanding = 10, duration = "2s" }""")
        self.expect(0, "the client is the bottleneck", "run", "--no-gate", benchmark)

    def test_no_process_survives_when_the_harness_is_killed(self):
        self.driver()
        os.mkfifo(self.work / "injected")
        fault = ('[[fault]]\nkind = "command"\ninject = "tee injected"\nheal = "true"\n'
                 'duration = "10m"\n')
        harness = subprocess.Popen([HARNESS, "run", self.scenario(fault)], cwd=self.work)
        (self.work / "injected").read_text()
        self.assertGreater(len(self.processes()), 4)
        harness.kill()
        harness.wait()


class UsersCluster(HarnessCase):
    """The test's own server stands for a cluster that the harness did not start."""

    def setUp(self):
        super().setUp()
        server = subprocess.Popen([sys.executable, "-c", (
            "import socket\nlistener = socket.create_server(('127.0.0.1', 0))\n"
            "print(listener.getsockname()[1], flush=True)\n"
            "while True: listener.accept()[0].close()")], stdout=subprocess.PIPE, text=True)
        self.enterContext(server)
        self.addCleanup(server.kill)
        self.address = f', address = "127.0.0.1:{server.stdout.readline().strip()}"'
        self.driver()

    def fault(self, inject, duration, verify="test -e broken-{node}"):
        return self.scenario(f'[[fault]]\nkind = "command"\ntarget = ["a b;c"]\nduration = '
                             f'"{duration}"\ninject = "{inject}"\nheal = "touch healed-{{node}}"\n'
                             + (f'verify = "{verify}"\n' if verify else ""), self.address)

    def test_the_commands_get_the_node_as_one_argument_and_the_topics_are_deleted(self):
        self.expect(0, "command of a b;c", "run", self.fault("touch broken-{node}", "300ms"))
        self.assertTrue((self.work / "broken-a b;c").exists())
        self.assertTrue((self.work / "healed-a b;c").exists())
        self.assertEqual(list(self.work.glob("bench-*")), [])

    def test_a_fault_that_fails_to_inject_proves_nothing_and_is_healed(self):
        self.expect(11, "false exited with code 1", "run", self.fault("false", "0s"))
        self.assertTrue((self.work / "healed-a b;c").exists())

    def test_a_command_that_changes_nothing_proves_nothing(self):
        self.expect(11, "verify failed after inject", "run", self.fault("pwd", "100ms"))
        self.expect(11, "verify succeeded before", "run", self.fault("pwd", "100ms", "pwd"))
        self.expect(11, "had no visible effect", "run", self.fault("pwd", "100ms", None))

    def test_an_interrupted_run_heals_its_fault(self):
        os.mkfifo(self.work / "injected")
        with subprocess.Popen([HARNESS, "run", self.fault("tee injected", "10m")], cwd=self.work,
                              stderr=subprocess.PIPE, text=True) as harness:
            (self.work / "injected").read_text()
            harness.send_signal(signal.SIGINT)
            self.assertIn("was run to heal it", harness.communicate()[1])
        self.assertEqual(harness.returncode, 130)
        self.assertTrue((self.work / "healed-a b;c").exists())


class ShippedDrivers(HarnessCase):
    def require(self, program):
        if not shutil.which(program, path=os.environ["PATH"] + ":/usr/sbin"):
            self.skipTest(f"{program} is not installed")

    def test_a_system_below_min_version_is_rejected_with_both_versions(self):
        old = self.driver(version="echo v2.9.10", min_version="2.10")
        code, output = self.harness("check-driver", old)
        self.assertNotEqual(code, 0)
        self.assertRegex(output, "need version 2.10 or newer, but .* reports 2.9.10")
        new = self.driver(version="echo v2.10.0", min_version="2.10")
        self.expect(0, "The driver works", "check-driver", new)

    @unittest.skipUnless(os.geteuid() == 0, "only root can switch users")
    def test_a_node_that_switches_users_reaches_its_data_directory(self):
        self.work.chmod(0o755)
        self.write("server.py", "import os, sys\nos.chown(sys.argv[2], 65534, 65534)\n"
                   + SERVER.replace("listener = ", "os.seteuid(65534)\nos.listdir(sys.argv[2])\n"
                                    "os.seteuid(0)\nlistener = "))
        driver = self.driver(start="python3 {driver_dir}/server.py {port.client} {data}")
        self.expect(0, "The driver works", "check-driver", driver)

    def test_the_example_drivers_pass_the_check(self):
        for name in ("redis", "redis-sentinel", "nats", "nats-cluster"):
            with self.subTest(name):
                self.require(name.split("-")[0] + "-server")
                self.expect(0, "The driver works", "check-driver", DRIVERS / f"{name}.toml")

    def test_the_native_clients_pass_the_check(self):
        for name in ("redis", "nats"):
            with self.subTest(name):
                self.require(name + "-server")
                text = f'native_client = "{name}"\n' + (DRIVERS / f"{name}.toml").read_text()
                code, output = self.harness("check-driver", self.write("native.toml", text))
                if "this build has no native client" in output:
                    self.skipTest(output)
                self.assertEqual(code, 0, output)

    def test_explore_finds_a_wrong_durability_class_and_shrinks_it_to_one_fault(self):
        self.require("redis-server")
        self.expect(20, "(to 1|all its) faults \\(kill\\)", "explore", DRIVERS / "kill.toml",
                    "--only", "schedules", "--set", "check.final_crash=none",
                    "--faults", "kill,pause", "--seed", "1", "--set", "load.consumers=0",
                    "--set", 'phases={warm_up="0s",steady="1s",healed="300ms"}',
                    "--set", "system.0.settings.durability.disk=--appendonly no",
                    "--set", "system.0.settings.client_timeout=60s")
        self.expect(20, "lost-write", "run", "out1/failure.toml")

    def test_transactions_work_through_a_client_program(self):
        if subprocess.run([sys.executable, "-c", "import confluent_kafka"]).returncode != 0:
            self.skipTest("confluent-kafka is not installed")
        walrusd = HARNESS.parent.parent / "walrus/node/walrusd"
        self.driver(start=f"'{walrusd}' --data-dir {{data}} --kafka-port {{port.client}} "
                          "--client-port 0 --admin-port 0 --raft-port {port.peer}",
                    client=f"'{sys.executable}' "
                           f"'{Path(__file__).with_name('test_kafka_client.py')}' "
                           "{addresses}", transactions=True)
        self.expect(0, r"records: [1-9].* acknowledged, [1-9]\d* aborted", "run", self.scenario(),
                    "--set", "load.transaction=5", "--set", "phases.steady=4s")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
