#!/usr/bin/env python3
"""Kafka workloads on real brokers: `bench`, workers, OpenMessaging files and started brokers.

  kafka_workload_test.py HARNESS WALRUSD WALRUS_CLI [Class.method]
"""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import external_cluster_test as external
from external_cluster_test import CLI, HARNESS, TIMEOUT_S, USER_TOPICS, WALRUSD, wait_until

# A run fails if nothing is acknowledged in its window, so the window must outlast a slow fsync.
SHORT = ["--rate", "500", "--duration", "3s", "--warmup", "200ms"]
WORKLOAD = """name: sixteen
topics: 2
partitionsPerTopic: 8
messageSize: 100
producersPerTopic: 2
subscriptionsPerTopic: 2
consumerPerSubscription: 2
producerRate: 400
testDurationMinutes: 1
warmupDurationMinutes: 0
"""
DRIVER = """name: Kafka
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 1
topicConfig: |
  flush.messages=1
commonConfig: |
  bootstrap.servers={address}
  default.api.timeout.ms=1200000
producerConfig: |
  linger.ms=7
consumerConfig: |
  enable.auto.commit=false
"""


def signal_descendants(parent, number):
    for status in Path("/proc").glob("[0-9]*/status"):
        with contextlib.suppress(OSError):  # The process has exited.
            if f"\nPPid:\t{parent}\n" in status.read_text(errors="replace"):
                os.kill(int(status.parent.name), number)
                signal_descendants(status.parent.name, number)


class HarnessCase(unittest.TestCase):
    def harness(self, *arguments, code=0, prefix=()):
        """Runs a subcommand that writes a bundle, and returns all that it printed."""
        self.bundle = Path(tempfile.mkdtemp(dir=self.work), "bundle")
        done = subprocess.run([*prefix, HARNESS, *map(str, arguments), "--out", self.bundle],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=3 * TIMEOUT_S)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def result(self):
        return json.loads((self.bundle / "result.json").read_text())

    def repetition(self, row=0):
        return self.result()["rows"][row]["systems"][0]["repetitions"][0]

    def assert_verified(self):
        repetition = self.repetition()
        verdict = repetition["read_back"]["verdict"]
        self.assertGreater(verdict["acknowledged"], 0)
        self.assertEqual((verdict["read"], verdict["anomalies"]), (repetition["write"]["sent"], {}))
        subprocess.run([HARNESS, "verify", self.bundle], check=True, stdout=subprocess.DEVNULL)

    def write(self, name, text):
        (self.work / name).write_text(text)
        return self.work / name

    def start_worker(self, *arguments, listen="127.0.0.1:0", prefix=()):
        log = Path(tempfile.mkdtemp(dir=self.work), "log")
        with log.open("w") as output:
            worker = subprocess.Popen([*prefix, HARNESS, "worker", "--listen", listen,
                                       "--token-file", self.work / "token", *arguments],
                                      stderr=output)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        found = wait_until("no worker", lambda: re.search(r"listening on (\S+)\n", log.read_text()))
        return found[1], log


class OnACluster(external.ClusterCase, HarnessCase):
    def bench(self, *arguments, code=0):
        return self.harness("bench", self.address, *arguments, code=code)

    def groups(self):
        return self.cli("-o", "json", "groups", "list").stdout

    def test_transactions_are_committed_consumed_and_verified(self):
        output = self.bench(*SHORT, "--transaction", "20", "--keys", "1k", "--producers", "2",
                            "--workers", self.start_worker()[0],
                            "--token-file", self.work / "token")
        self.assert_verified()
        self.assertIn("transactions of 20 records", " ".join(output.split()))
        self.assertGreater(self.repetition()["read"]["records"], 0)

    def test_a_rate_search_needs_a_limit(self):
        self.assertIn("needs a limit", self.bench("--rate", "auto", code=2))

    def test_each_rate_is_measured_and_nothing_is_left_behind(self):
        self.bench("--rate", "500,max", "--duration", "1s", "--keys", "1k", "--groups", "2",
                   "--consumers", "2", "--producers", "2", "--compression", "lz4")
        self.assert_verified()
        fixed = self.repetition()
        self.assertEqual(fixed["write"]["offered_rate_per_s"], 500)
        self.assertGreater(fixed["read"]["latency_ns"]["count"], 0)
        self.assertEqual(fixed["write"]["effective_config"]["producer.compression.type"], "lz4")
        self.assertNotIn("offered_rate_per_s", self.repetition(1)["write"])
        self.assertEqual(self.topics(), USER_TOPICS)
        self.assertNotIn("bench-", self.groups())

    def test_records_that_were_never_acknowledged_are_not_called_lost(self):
        output = self.bench(*SHORT, "--groups", "0", "-X", "acks=0",
                            "--topic-config", "max.message.bytes=500", code=11)
        self.assertNotIn("SAFETY", output)

    def test_a_missed_expectation_has_exit_code_13_also_from_the_saved_file(self):
        saved = self.work / "saved.toml"
        self.assertIn("MISSED", self.bench(*SHORT, "--expect", "p99<1ns", "--save", saved, code=13))
        self.harness("run", "--no-gate", saved, code=13)
        self.harness("run", "--no-gate", saved, "--set", "row.0.expect=['e2e-p99<1h', 'rate>1']")

    def test_an_existing_topic_is_read_from_its_end_and_gets_the_users_payloads(self):
        self.cli("topics", "create", "events", "-p", "3")
        self.addCleanup(self.cli, "--yes", "topics", "delete", "events")
        subprocess.run(["kcat", "-P", "-b", self.address, "-t", "events"], input=b"old\n" * 50,
                       check=True)
        before = self.cli("topics", "config", "events").stdout
        payloads = self.write("events.jsonl", '{"a":1}\n{"b":2}\n')
        self.assertIn("3 partitions",
                      self.bench(*SHORT, "--topic", "events", "--payload-file", payloads))
        self.assert_verified()
        values = self.cli("consume", "events", "-e").stdout.splitlines()
        self.assertEqual(set(values), {"old", '{"a":1}', '{"b":2}'})
        self.assertEqual(len(values), 50 + self.repetition()["write"]["sent"])
        self.assertEqual(self.cli("topics", "config", "events").stdout, before)

    def test_a_missing_topic_is_not_created(self):
        self.assertIn("missing", self.bench(*SHORT, "--topic", "missing", code=22))
        self.assertEqual(self.topics(), USER_TOPICS)

    def test_consumers_that_leave_and_join_skip_nothing(self):
        for strategy in ("range", "cooperative-sticky"):
            self.bench("--rate", "500", "--duration", "3s", "--consumers", "2", "--rebalance-every",
                       "500ms", "-X", f"partition.assignment.strategy={strategy}")
            self.assert_verified()
            self.assertGreater(self.repetition()["read"]["rebalances"], 0)

    def test_every_group_reads_the_whole_backlog(self):
        self.bench("--backlog", "2MB", "--groups", "2", "--consumers", "2")
        read = self.repetition()["read"]
        self.assertEqual((read["backlog_records"], read["records"]), (2000, 4000))

    def test_two_clusters_are_compared_in_alternating_order(self):
        self.bench(self.address, *SHORT, "--repetitions", "2", "--durability", "process")
        first = self.result()["rows"][0]["systems"][0]["repetitions"]
        self.assertEqual([repetition["position"] for repetition in first], [0, 1])
        config = first[0]["write"]["effective_config"]
        self.assertEqual(config["topic.walrus.durability"], "process")

    def test_an_interrupted_benchmark_deletes_its_topic_and_group(self):
        run = subprocess.Popen([HARNESS, "bench", self.address, "--rate", "100", "--out",
                                self.work / "bundle"], stdout=subprocess.DEVNULL)
        self.addCleanup(run.kill)
        wait_until("no group", lambda: "bench-" in self.groups())
        run.send_signal(signal.SIGINT)
        self.assertEqual(run.wait(TIMEOUT_S), 130)
        self.assertEqual(self.topics(), USER_TOPICS)
        self.assertNotIn("bench-", self.groups())

    def test_the_load_continues_through_an_outage_and_an_interrupt_keeps_the_results(self):
        self.bundle, log = self.work / "outage", self.work / "progress"
        with log.open("w") as output:
            run = subprocess.Popen([HARNESS, "bench", self.address, "--rate", "50", "--groups", "0",
                                    "--duration", "10m", "--warmup", "0s", "--partitions", "1",
                                    "-X", "producer.message.timeout.ms=3000", "--out", self.bundle],
                                   stdout=output, stderr=output)
        self.addCleanup(run.kill)
        wait_until("no load", lambda: re.search(r"left: [1-9]", log.read_text()))
        self.addCleanup(self.last_broker.send_signal, signal.SIGCONT)
        self.last_broker.send_signal(signal.SIGSTOP)
        wait_until("no errors", lambda: "errors" in log.read_text())
        self.last_broker.send_signal(signal.SIGCONT)
        wait_until("the load ended", lambda: re.search(r"left: [1-9].*errors", log.read_text()))
        run.send_signal(signal.SIGINT)
        self.assertEqual(run.wait(TIMEOUT_S), 130)
        write = self.repetition()["write"]
        self.assertEqual(write["cut_short"], "interrupted")
        self.assertGreater(write["client_errors"], 0)
        self.assertLess(write["window_ns"], 600e9)
        self.assertNotRegex(log.read_text(), r"writes stalled.* of 600 s")
        self.assertRegex(log.read_text(), r"(?m)errors .*\n +50 +\d")
        subprocess.run([HARNESS, "verify", self.bundle], check=True, stdout=subprocess.DEVNULL)

    def test_a_record_of_one_mebibyte_needs_no_other_option(self):
        large = ["--payload-bytes", "1048576", "--rate", "5", "--duration", "2s"]
        self.bench(*large)
        self.assert_verified()
        self.assertIn("Durability: not verified",
                      self.bench(*large, "--topic-config", "max.message.bytes=2000", code=1))

    def test_wrong_options_are_rejected_before_anything_is_created(self):
        for wrong in (["--rate", "fast"], ["--expect", "p99"], ["-X", "lingr.ms=5"],
                      ["--duration", "5"], ["--topic", "orders", "--partitions", "2"],
                      ["--payload-file", "missing"], ["--groups", "0", "--expect", "lag<1"]):
            self.bench(*wrong, code=2)

    def test_an_openmessaging_workload_runs_with_its_driver_file(self):
        driver = self.write("driver.yaml", DRIVER.format(address=self.address))
        self.harness("run", "--no-gate", self.write("w.yaml", WORKLOAD), "--driver-file", driver,
                     "--set", "workload.duration=3s")
        self.assert_verified()
        row = self.result()["rows"][0]["row"]
        self.assertEqual((row["durability"], row["workload"]["stream"]["partitions"]), ("disk", 8))
        self.assertEqual(self.repetition()["write"]["effective_config"]["producer.linger.ms"], "7")

    def test_a_workload_that_is_too_large_runs_only_when_scaled_down(self):
        workload = self.write("w.yaml", WORKLOAD.replace("topics: 2", "topics: 1000000")
                              .replace("Rate: 400", "Rate: 9000000"))
        run = ["run", "--no-gate", workload, "--address", self.address]
        self.assertIn("--scale-down", self.harness(*run, code=22))
        self.assertIn("sixteen (scaled down 1,000,000 times)", self.harness(
            *run, "--scale-down", "1000000", "--set", "workload.duration=2s"))

    def test_workers_share_the_clients_and_their_results_merge(self):
        workers = ",".join(self.start_worker()[0] for _ in range(2))
        self.assertEqual((self.work / "token").stat().st_mode & 0o777, 0o600)
        options = [*SHORT, "--producers", "3", "--consumers", "3", "--workers", workers,
                   "--payload-file", self.write("values", "a\nbb\n"), "--token-file"]
        self.assertIn("2 workers", self.bench(*options, self.work / "token"))
        self.assert_verified()
        self.assertEqual([client["name"] for client in self.repetition()["write"]["clients"]],
                         [f"worker {address}" for address in workers.split(",")])
        self.assertNotIn((self.work / "token").read_text().strip(), json.dumps(self.result()))
        self.assertIn("the token is wrong",
                      self.bench(*options, self.write("other", "x" * 32), code=1))

    def test_requests_to_workers_use_no_proxy(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            proxy = f"all_proxy=http://127.0.0.1:{closed.getsockname()[1]}"
            self.harness("bench", self.address, *SHORT, "--workers", self.start_worker()[0],
                         "--token-file", self.work / "token",
                         prefix=("env", "no_proxy=", "NO_PROXY=", proxy))

    def test_a_worker_does_not_serve_plain_http(self):
        host, port = self.start_worker()[0].split(":")
        token = (self.work / "token").read_text().strip()
        with socket.create_connection((host, int(port)), TIMEOUT_S) as connection:
            connection.sendall("POST /walrus-worker/v1/open HTTP/1.1\r\nContent-Length: 0\r\n"
                               f"Authorization: Bearer {token}\r\n\r\n".encode())
            with contextlib.suppress(ConnectionResetError):
                self.assertNotIn(b"HTTP", connection.recv(100))

    def test_a_benchmark_rejects_a_server_with_a_certificate_instead_of_the_token(self):
        pem = self.work / "server.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                        "-keyout", pem, "-out", pem], capture_output=True, check=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pem)
        with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
            listener.settimeout(TIMEOUT_S)
            served = pool.submit(
                lambda: context.wrap_socket(listener.accept()[0], server_side=True).close())
            self.assertIn("the TLS handshake with worker", self.bench(
                *SHORT, "--workers", f"127.0.0.1:{listener.getsockname()[1]}",
                "--token-file", self.write("token", "x" * 32), code=1))
            self.assertIsInstance(served.exception(), OSError)

    def start_load_on_a_worker(self):
        """Returns the benchmark's process and the worker's log, once the load has begun."""
        worker, log = self.start_worker()
        run = subprocess.Popen([HARNESS, "bench", self.address, "--rate", "100",
                                "--workers", worker, "--token-file", self.work / "token", "--out",
                                self.work / "bundle"], stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True)
        self.addCleanup(run.stdout.close)
        self.addCleanup(run.kill)
        wait_until("no group", lambda: "bench-" in self.groups())
        return run, log

    def test_a_worker_stops_the_load_of_a_benchmark_that_was_interrupted(self):
        run, log = self.start_load_on_a_worker()
        run.send_signal(signal.SIGINT)
        self.assertEqual(run.wait(TIMEOUT_S), 130)
        # A benchmark that is still waiting for its consumers exits without telling the worker.
        wait_until("the load continues",
                   lambda: re.search("the benchmark has ended|stopped the load", log.read_text()))
        self.assertEqual(self.topics(), USER_TOPICS)

    def test_a_worker_stops_the_load_of_a_benchmark_that_is_silent(self):
        run, log = self.start_load_on_a_worker()
        # A child process of the harness sends the heartbeats.
        signal_descendants(run.pid, signal.SIGSTOP)
        try:
            wait_until("the load continues", lambda: "stopped the load" in log.read_text())
        finally:
            signal_descendants(run.pid, signal.SIGCONT)
        self.assertIn("the session has ended", run.communicate(timeout=TIMEOUT_S)[0])
        self.assertNotEqual(run.returncode, 0)
        self.assertEqual(self.topics(), USER_TOPICS)


class WithSaslOverTls(external.ClusterCase, HarnessCase):
    PASSWORD = "correct-horse-battery"

    @classmethod
    def setUpClass(cls):
        cls.files = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext "
                       "subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem".split(),
                       cwd=cls.files, check=True, capture_output=True)
        users = subprocess.run([CLI, "users", "line", "alice"], input=cls.PASSWORD + "\n",
                               text=True, check=True, capture_output=True).stdout
        (cls.files / "users").write_text(users)
        ports = cls.start_broker(cls.files, 1, [
            "--client-tls=required", f"--client-tls-cert={cls.files}/ca.pem",
            f"--client-tls-key={cls.files}/key.pem", "--client-login=required",
            f"--client-users={cls.files}/users"])
        cls.address = f"127.0.0.1:{ports['kafka']}"

    def java_properties(self, truststore, password=PASSWORD):
        return self.write("client.properties", f"""security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="alice" password="{password}";
ssl.truststore.location={truststore}
ssl.truststore.password=changeit
""")

    def assert_no_password(self, output, *directories):
        self.assertNotIn(self.PASSWORD, output)
        for path in (path for directory in directories for path in directory.rglob("*")):
            if path.is_file():
                self.assertNotIn(self.PASSWORD, path.read_text(), path)

    def test_no_password_reaches_the_bundle_or_the_saved_scenario(self):
        saved = Path(tempfile.mkdtemp(dir=self.work))
        output = self.harness(
            "bench", self.address, *SHORT, "-X", "security.protocol=sasl_ssl", "-X",
            "sasl.mechanism=SCRAM-SHA-256", "-X", "sasl.username=alice",
            f"-Xsasl.password={self.PASSWORD}", "-X", f"ssl.ca.location={self.files}/ca.pem",
            "--save", saved / "s.toml")
        self.assert_verified()
        self.assert_no_password(output, self.bundle, saved)

    @unittest.skipUnless(shutil.which("keytool"), "keytool is not installed")
    def test_the_java_clients_file_works_with_both_kinds_of_truststore(self):
        for kind in ("JKS", "PKCS12"):
            store = self.work / f"{kind}.jks"
            subprocess.run(["keytool", "-importcert", "-noprompt", "-storetype", kind, "-keystore",
                            store, "-storepass", "changeit", "-file", self.files / "ca.pem"],
                           check=True, capture_output=True)
            output = self.harness("bench", self.address, *SHORT, "-F", self.java_properties(store))
            self.assert_no_password(output, self.bundle)

    def test_every_client_takes_java_cipher_names_and_a_provided_password(self) -> None:
        secrets = self.write("secrets", f"pw={self.PASSWORD}")
        properties = self.java_properties(self.files / "ca.pem", f"${{file:{secrets}:pw}}")
        properties.write_text(properties.read_text() + """config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
""")
        output = self.harness("bench", self.address, *SHORT, "-F", properties)
        self.assert_verified()
        self.assert_no_password(output, self.bundle)

    def test_a_failed_connection_says_what_to_check(self):
        wrong = self.java_properties(self.files / "ca.pem", "wrong")
        self.assertIn("check the username",
                      self.harness("bench", self.address, "-F", wrong, code=22))
        self.assertIn("requires TLS or SASL", self.harness("bench", self.address, code=22))

    def test_a_worker_needs_its_own_credentials(self):
        properties = self.java_properties(self.files / "ca.pem")
        bench = ["bench", self.address, *SHORT, "-F", properties, "--token-file",
                 self.work / "token", "--workers"]
        self.assertIn("its own -F file", self.harness(*bench, self.start_worker()[0], code=1))
        self.harness(*bench, self.start_worker("-F", properties)[0])
        self.assert_verified()


class OnStartedBrokers(HarnessCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def scenario(self, settings, workload, durability="disk"):
        return self.write("s.toml", f"""name = "s"
repetitions = 1
[[system]]
name = "s"
driver = "walrusd"
settings = {{ warm_up = "0s", {settings} }}
[[row]]
name = "r"
durability = "{durability}"
systems = ["s"]
workload = {{ partitions = 4, keys = 100, groups = 1, rate_per_s = 500, {workload} }}
""")

    def test_three_brokers_take_settings_and_use_tls(self):
        settings = ('nodes = 3, tls = true, broker.default_partitions = 7, '
                    'topic."retention.ms" = 999999999')
        self.harness("run", "--no-gate", self.scenario(settings, 'duration = "2s"', "quorum-disk"))
        self.assert_verified()
        write = self.repetition()["write"]
        expected = {"replication": "3", "producer.security.protocol": "ssl",
                    "broker.num.partitions": "7", "topic.retention.ms": "999999999"}
        self.assertEqual({name: write["effective_config"][name] for name in expected}, expected)
        self.assertGreater(write["broker"]["cpu_ns"], 0)

    def test_a_record_waits_for_the_commit_of_its_transaction(self):
        output = self.harness("run", "--no-gate",
                              self.scenario("nodes = 1", 'duration = "3s", transaction = 250'))
        self.assert_verified()
        write = self.repetition()["write"]
        # The first record of each transaction is due half a second before the last one.
        self.assertGreater(max(write["series_max_ns"]), 490_000_000)
        self.assertRegex(str([each["name"] for each in write["broker"]["threads"]]),
                         "walrus|event-loop")
        self.assertIn("Threads:", output)

    def test_a_window_that_is_too_small_for_the_rate_is_not_blamed_on_the_broker(self):
        scenario = self.scenario("linger_ms = 200", 'duration = "3s", outstanding = 4', "process")
        self.assertIn("its window (outstanding = 4) limits the rate",
                      self.harness("run", "--no-gate", scenario, code=11))
        self.assert_verified()

    def test_a_search_starts_at_the_rate_of_its_row(self):
        scenario = self.scenario("nodes = 1", 'duration = "400ms", warmup = "0s"', "process")
        changes = ("measure=max-rate", "p99=1ns", "workload.rate_per_s=1")
        self.harness("run", "--no-gate", *(f"--set=row.0.{each}" for each in changes), scenario,
                     code=1)
        self.assertEqual(self.repetition()["write"]["search"][0]["rate_per_s"], 1)

    def test_a_backlog_that_the_broker_has_in_memory_is_not_cold(self):
        self.harness("run", "--no-gate", "--set", "row.0.measure=drain",
                     self.scenario("nodes = 1", 'max_bytes = "4MB", cold = true'), code=1)
        self.assertIn("the read was not cold", self.repetition()["error"])

    def test_a_broker_that_skips_a_committed_offset_is_caught(self):
        mutant = Path(WALRUSD).with_name("walrusd-mutant")
        if not mutant.exists():
            self.skipTest("walrusd-mutant is not built")
        scenario = self.scenario(
            'binary = "walrusd-mutant", broker.defect = "skip-committed-offset"',
            'duration = "3s", rebalance_every = "500ms"')
        self.assertIn("poll-skip", self.harness("run", "--no-gate", scenario, code=20))

    def test_a_worker_in_another_network_namespace_and_with_another_clock(self):
        """The broker and the benchmark share one namespace, and each worker has its own."""
        hosts = [f"walrus-{os.getpid()}-{i}" for i in range(3)]
        for host in hosts:
            if subprocess.run(["ip", "netns", "add", host], capture_output=True).returncode != 0:
                self.skipTest("network namespaces need root")
            self.addCleanup(subprocess.run, ["ip", "netns", "delete", host])

        def ip(host, command):
            subprocess.run(["ip", "-n", host, *command.split()], check=True)

        for command in ("link set lo up", "link add hub up type bridge",
                        "address add 198.18.0.1/24 dev hub"):
            ip(hosts[0], command)
        workers = []
        for i, host in enumerate(hosts[1:], 2):
            ip(hosts[0], f"link add to{i} up master hub type veth peer name eth0 netns {host}")
            ip(host, f"address add 198.18.0.{i}/24 dev eth0")
            ip(host, "link set eth0 up")
            clock = ["unshare", "--time", "--monotonic", str(1000 * i), "--fork", "--kill-child"]
            has_own_clock = subprocess.run([*clock, "true"], capture_output=True).returncode == 0
            prefix = ["ip", "netns", "exec", host, *(clock if has_own_clock else [])]
            workers.append(self.start_worker(listen=f"198.18.0.{i}:7070", prefix=prefix)[0])
        inside = ["ip", "netns", "exec", hosts[0]]
        broker = subprocess.Popen([*inside, WALRUSD, "--data-dir", self.work / "data",
                                   "--kafka-host", "198.18.0.1", "--first-start-wait-ms", "0"],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.enterContext(broker)
        self.addCleanup(broker.kill)
        self.assertIn(b"ready", broker.stdout.readline())
        self.harness("bench", "198.18.0.1:9092", *SHORT, "--producers", "2", "--consumers", "2",
                     "--workers", ",".join(workers), "--token-file", self.work / "token",
                     prefix=inside)
        self.assert_verified()
        end_to_end = self.repetition()["read"]["latency_ns"]
        self.assertGreater(end_to_end["count"], 0)
        self.assertLess(end_to_end["max"], 500e9)  # The workers' clocks differ by 1,000 s.


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
