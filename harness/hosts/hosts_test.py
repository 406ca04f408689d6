#!/usr/bin/env python3
"""`run --hosts` on three hosts with a real sshd (test_hosts.py).

  hosts_test.py HARNESS WALRUSD SOURCE_DIRECTORY [Class[.method]]
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import tomllib
import unittest
from pathlib import Path

import test_hosts
from test_hosts import shell, wait_until

HARNESS, WALRUSD, SOURCE = (Path(word).resolve() for word in sys.argv[1:4])
SSHD = SOURCE / "build/tools/openssh/usr/sbin/sshd"
KAFKA = SOURCE / "build/kafka/libs"
SHIPPED = SOURCE / "scenarios/resilience/compare-kill-and-isolate-leader.toml"
PATIENT = "--set=check.timeout_multiplier=4"
HOSTS = []


def setUpModule():
    global ROOT
    ROOT = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    programs = [path for path in (WALRUSD.parent, KAFKA) if path.exists()]
    HOSTS.extend(test_hosts.start_hosts(ROOT, SSHD, programs))
    for host in HOSTS:
        unittest.addModuleCleanup(host.process.wait)
        unittest.addModuleCleanup(host.process.kill)


def only(name):
    """Returns the override that leaves one system of the shipped scenario."""
    system, = (each for each in tomllib.loads(SHIPPED.read_text())["system"]
               if each["name"] == name)
    settings = ", ".join(f"{key} = {json.dumps(value)}"
                         for key, value in system["settings"].items())
    return f'--set=system=[{{ name = "{name}", driver = "{name}", settings = {{ {settings} }} }}]'


class OnHosts(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(dir=ROOT / "work")))
        self.hosts = self.work / "hosts.toml"
        self.hosts.write_text(test_hosts.hosts_file(ROOT, HOSTS, []))

    def start(self, scenario, *words):
        shutil.rmtree(self.work / "out", ignore_errors=True)
        harness = subprocess.Popen(
            [HARNESS, "run", scenario, "--hosts", "hosts.toml", "--out", "out", *words],
            cwd=self.work, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.enterContext(harness)
        self.addCleanup(harness.kill)
        return harness

    def finish(self, harness, code):
        output = harness.communicate(timeout=900)[0]
        self.assertEqual(harness.returncode, code, output)
        self.assert_hosts_become_clean()
        return output

    def run_scenario(self, code, scenario, *words):
        return self.finish(self.start(scenario, *words), code)

    def assert_hosts_become_clean(self):
        self.assertTrue(wait_until(lambda: all(host.is_clean() for host in HOSTS), 90),
                        [host.state() for host in HOSTS])

    def assert_verifies(self):
        done = subprocess.run([HARNESS, "verify", self.work / "out"], text=True,
                              capture_output=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def evidence(self):
        """Returns what the history says about each fault."""
        history, = (self.work / "out/histories").iterdir()
        return "\n".join(line for line in history.read_text().splitlines() if '"fault"' in line)

    def scenario(self, *faults, durability="quorum-disk",
                 system='driver = "walrusd", settings = { nodes = 3, warm_up = "0s" }'):
        (self.work / "s.toml").write_text(f"""name = "s"
            kind = "resilience"
            network = "auto"
            system = [{{ name = "x", {system} }}]
            load = {{ durability = "{durability}", rate = 100 }}
            phases = {{ warm_up = "0s", steady = "300ms", fault = "0s", healed = "200ms" }}
            check = {{ final_crash = "none", timeout_multiplier = 4 }}
            fault = [{", ".join("{ " + fault + " }" for fault in faults)}]""")
        return "s.toml"

    def check_shipped_scenario(self, system, *words):
        output = self.run_scenario(0, SHIPPED, only(system), PATIENT, *words)
        self.assertIn("n1 on alpha (198.18.0.1), n2 on beta", output)
        self.assertRegex(self.evidence(), r"pid \d+ on \w+ was killed by signal 9")
        self.assertRegex(self.evidence(), r"no probe passes .*; all pass the other 6 links")
        self.assertRegex(self.evidence(), r"\d+ were dropped on")
        for node in (1, 2, 3):
            self.assertNotEqual((self.work / f"out/logs/{system}-n{node}.log").read_text(), "")
        self.assert_verifies()


class Rejections(OnHosts):
    def test_faults_that_need_this_machine_are_named_before_the_run(self):
        output = self.run_scenario(2, self.scenario(
            'kind = "power-loss"', 'kind = "kill"', 'kind = "bit-flip"',
            'kind = "command", inject = "true", heal = "true"'))
        for kind in ("power-loss", "bit-flip", "command"):
            self.assertIn(f"the fault {kind} ", output)
        self.assertNotIn("the fault kill", output)
        self.assertFalse((self.work / "out").exists())

    def test_each_node_needs_a_host(self):
        self.hosts.write_text(test_hosts.hosts_file(ROOT, HOSTS[:2], []))
        self.assertIn("needs 3 [[node]] tables, but the hosts file has 2",
                      self.run_scenario(2, SHIPPED))

    def test_mistakes_in_the_hosts_file_are_reported_with_their_lines(self):
        self.hosts.write_bytes('\ufeffconnect = "false {name}"\r\n[[node]]\r\nname = "-v"\r\n'
                               'directory = "a b"\r\nadress = "x"\r\n'.encode())
        output = self.run_scenario(2, SHIPPED)
        for line, word in ((3, "name"), (4, "absolute path"), (5, "adress")):
            self.assertRegex(output, rf"hosts.toml:{line}:.*{word}")

    def test_an_unknown_host_key_stops_the_run(self):
        self.hosts.write_text(self.hosts.read_text().replace(
            "ssh -F", "ssh -o UserKnownHostsFile=/dev/null -F"))
        output = self.run_scenario(22, self.scenario('kind = "kill"'))
        self.assertRegex(output, "cannot use host alpha: .*Host key verification failed")

    def test_the_address_must_belong_to_the_host(self):
        self.hosts.write_text(self.hosts.read_text().replace("198.18.0.2", "198.18.0.254"))
        self.assertIn("cannot use host beta", self.run_scenario(22, self.scenario('kind = "kill"')))


class Faults(OnHosts):
    def test_the_shipped_scenario_kills_and_isolates_the_leader_of_walrus(self):
        self.check_shipped_scenario("walrusd", "--set=fault.*.duration=3s")

    def test_a_secured_cluster_is_paused_stopped_and_wiped(self):
        self.run_scenario(0, self.scenario(
            'kind = "pause", after_acks = 10', 'kind = "term", after_acks = 10',
            'kind = "wipe", target = "follower", most = 1, after_acks = 10',
            system='driver = "walrusd", settings = { nodes = 3, warm_up = "0s", '
                   'security = "tls-scram" }'))
        for proof in (r"every thread of pid \d+ on \w+ is in state T", r"no thread of pid \d+",
                      r"pid \d+ on \w+ exited with code 0", r"deleted \d+ files on"):
            self.assertRegex(self.evidence(), proof)

    def test_a_driver_file_runs_through_another_connect_command(self):
        """Like `kubectl exec`, nsenter passes its arguments on without a shell."""
        self.hosts.write_text(f"""[[node]]
            name = "pod"
            address = "{HOSTS[0].address}"
            directory = "{HOSTS[0].directory}"
            connect = "nsenter --target {HOSTS[0].process.pid} --net" """)
        (self.work / "start.sh").write_text('exec "$PROGRAM" $(cat flags)\n')
        (self.work / "driver.toml").write_text(f"""kind = "driver"
            start = "sh {{driver_dir}}/start.sh"
            env.PROGRAM = "{WALRUSD}"
            native_client = "kafka"
            durability.process = ""
            config.flags = '''--data-dir {{data}} --kafka-host {{host}} --kafka-port {{port.client}}
                --client-port {{port.text}} --admin-port {{port.admin}} --raft-port {{port.peer}}
                --first-start-wait-ms 0'''
            """)
        self.run_scenario(0, self.scenario(
            'kind = "kill", after_acks = 10', durability="process",
            system='driver = "command", settings = { file = "driver.toml" }'))
        self.assertRegex(self.evidence(), r"pid \d+ on pod was killed by signal 9")


class Healing(OnHosts):
    def start_with_a_pause_and_a_partition(self):
        harness = self.start(self.scenario(
            'kind = "isolate", target = "n1", at = "0s", duration = "10m"',
            'kind = "pause", target = "n2", at = "0s", duration = "10m"'))

        def has_both():
            return (HOSTS[0].has_cut_link()
                    and any(each[1:] == ("walrusd", "T") for each in HOSTS[1].processes()))
        wait_until(lambda: harness.poll() is not None or has_both(), 600)
        self.assertTrue(has_both(), harness.poll() is not None and harness.stdout.read())
        return harness

    def check_heals(self):
        begin = time.monotonic()
        self.assert_hosts_become_clean()
        print(f"the hosts healed in {time.monotonic() - begin:.1f} s", file=sys.stderr)

    def test_the_hosts_heal_when_the_harness_is_killed(self):
        self.start_with_a_pause_and_a_partition().kill()
        self.check_heals()

    def test_the_hosts_heal_when_the_connections_go_silent(self):
        harness = self.start_with_a_pause_and_a_partition()
        shell("nft add table ip silence '{ chain out { type filter hook output priority 0; "
              "policy drop; }; }'")
        self.addCleanup(shell, "nft delete table ip silence")
        harness.kill()
        self.check_heals()

    def test_a_lost_session_is_not_blamed_on_the_system(self):
        self.hosts.write_text(test_hosts.hosts_file(ROOT, HOSTS[1:], []))
        harness = self.start(self.scenario(
            'kind = "pause", duration = "5s"', durability="process",
            system='driver = "walrusd", settings = { warm_up = "0s" }'))

        paused = []

        def find_paused():
            paused.extend(pid for pid, _, state in HOSTS[1].processes() if state == "T")
            return paused
        self.assertTrue(wait_until(find_paused, 600))
        supervisor = Path(f"/proc/{paused[0]}/stat").read_text().split()[3]
        os.kill(int(supervisor), signal.SIGKILL)
        os.kill(paused[0], signal.SIGKILL)
        self.assertIn("lost the connection to host beta", self.finish(harness, 22))


class Benchmarks(OnHosts):
    def benchmark(self, ending):
        (self.work / "b.toml").write_text(f"""name = "b"
            repetitions = 1
            system = [{{ name = "w", driver = "walrusd", settings = {{ warm_up = "0s" }} }}]
            [[row]]
            name = "r"
            durability = "disk"
            ending = "{ending}"
            workload = {{ partitions = 2, producers = 2, groups = 1, rate = 200, warmup = "0s", \
                duration = "2s" }}""")
        return "b.toml"

    def test_a_broker_and_two_workers_run_on_hosts_without_local_evidence(self):
        self.hosts.write_text(test_hosts.hosts_file(ROOT, HOSTS[:1], HOSTS[1:]))
        harness = self.start(self.benchmark("keep"), "--no-gate")
        output = harness.communicate(timeout=900)[0]
        self.assertIn(harness.returncode, (0, 11), output)  # A busy machine may miss the rate.
        self.assert_hosts_become_clean()
        result = json.loads((self.work / "out/result.json").read_text())
        repetition, = result["rows"][0]["systems"][0]["repetitions"]
        self.assertTrue(repetition["checked"])
        self.assertGreater(repetition["write"]["records"], 0)
        self.assertNotIn("broker", repetition["write"])
        self.assertIn("Durability: not verifiable from here", output)
        self.assertIn("198.18.0.1:", repetition["write"]["effective_config"]["external_cluster"])
        for worker in (1, 2):
            self.assertIn("generating load on 198.18.0.1:",
                          (self.work / f"out/logs/worker-{worker}.log").read_text())
        self.assert_verifies()

    def test_a_row_that_restarts_its_brokers_is_rejected(self):
        self.assertIn("row.*.ending=keep", self.run_scenario(2, self.benchmark("kill")))


class Kafka(OnHosts):
    def test_the_shipped_scenario_kills_and_isolates_the_leader_of_kafka(self):
        # On an overloaded machine, a live consumer of Kafka can receive records twice after these
        # faults.  The final reads still check every record.
        self.check_shipped_scenario("kafka", "--set=load.consumers=0")


if __name__ == "__main__":
    if sys.argv[4:] == ["Kafka"] and not (KAFKA.exists() and shutil.which("java")):
        test_hosts.skip("Kafka is missing; run scripts/setup.sh --with-kafka")
    test_hosts.enter_private_namespaces(SSHD)
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
