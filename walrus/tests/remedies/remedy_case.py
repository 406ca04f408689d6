"""The base classes of the tests of remedies, and their main()."""

import contextlib
import json
import re
import subprocess
import sys
import tempfile
import time
import unittest
import uuid
from pathlib import Path

import alerts
from cluster import Cluster, eventually
from lib import private_network
from lib.kafka_wire import Wire
from lib.record_batches import batch_at
from lib.waiting import until

# An address in the private network that brokers do not treat as loopback.
PUBLIC_ADDRESS = "192.0.2.1"
TROUBLESHOOTING = (alerts.ROOT / "walrus/docs/operations/troubleshooting.md").read_text()
KAFKA_STORAGE_ERROR = 56


def records(value=b"record", count=1):
    return batch_at([int(time.time() * 1000)] * count, value)


def printed_command(message):
    """Returns the walrus-cli command that a message quotes."""
    return re.search(r"`(walrus-cli [^`]+)`", message)[1]


@contextlib.contextmanager
def blocked_peer_port(*brokers):
    """Drops the packets to the brokers' peer ports, as a firewall does."""
    def change(verb):
        for broker in brokers:
            subprocess.run(["ip", "rule", verb, "priority", "1", "to", broker.host, "dport",
                            "6000", "blackhole"], check=True)
    change("add")
    try:
        yield
    finally:
        change("delete")


class RemedyCase(unittest.TestCase):
    """For tests that damage their cluster.  Each one calls start_cluster()."""

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start_cluster(self, **settings):
        self.cluster = self.enterContext(contextlib.closing(Cluster(**settings)))
        self.cluster.start()
        self.scrape_baseline()
        return self.cluster

    def write_file(self, name, text):
        (self.directory / name).write_text(text)
        return self.directory / name

    def cli(self, words, stdin=""):
        return self.cluster.first.run(f"walrus-cli {words}", stdin)

    def follow(self, advice, command, arguments="", at=None):
        """Runs a command that the advice must contain, and returns its output."""
        self.assertTrue(command in advice, f"the advice does not name `{command}`")
        return (at or self.cluster.first).run(f"{command} {arguments}")

    def create_topic(self, options=""):
        topic = f"t{uuid.uuid4().hex[:8]}"
        self.cli(f"topics create {topic} {options}")
        return topic

    def topic_with_record(self, options=""):
        topic = self.create_topic(options)
        self.produce(topic, records(b"the first record"))
        return topic

    def ask_leader(self, topic, request, is_expected):
        """Repeats a request to the leader of partition 0 until its response is as expected."""
        responses = []

        def attempt():
            with Wire(self.cluster.leader(topic).kafka) as client:
                responses[:] = [request(client)]
            return is_expected(responses[0])
        eventually(lambda: f"another response than {str(responses)[:200]}", attempt)
        return responses[0]

    def produce(self, topic, batch=None, error=0):
        """Sends a batch until the broker responds with `error`.  Returns the offset."""
        return self.ask_leader(topic, lambda client: client.produce(topic, batch or records()),
                               lambda response: response[0] == error)[1]

    def expect_record(self, topic, value=b"the first record", offset=0):
        self.ask_leader(topic, lambda client: client.fetch(topic, offset),
                        lambda response: value in response[1])

    def expect_writable(self, topic):
        self.expect_record(topic, b"a new record", self.produce(topic, records(b"a new record")))

    def expect_recovery(self, topic):
        """Checks a topic of topic_with_record(), and that all replicas are back."""
        self.expect_record(topic)
        self.expect_writable(topic)
        self.cluster.await_health()

    def expect_exit(self, broker, code, cause):
        """Waits for the broker to exit.  The end of its log must give the cause."""
        self.assertEqual(broker.wait(), code, broker.log()[-2000:])
        self.assertRegex("\n".join(broker.log().splitlines()[-5:]), cause)

    def await_doctor(self, pattern, is_wanted, at, options):
        lines = []

        def attempt():
            done = (at or self.cluster.first).try_run(
                f"walrus-cli --timeout 5s -o json {options} doctor")
            lines[:] = [f"{each['check']}: {each['detail']}" for each in json.loads(done.stdout)
                        if each["verdict"] != "ok"]
            # A finding is also absent if doctor could not ask the broker.
            unwanted = "" if is_wanted else "|^admin: |^settings: "
            found = [line for line in lines if re.search(pattern + unwanted, line)]
            return found if is_wanted else not found
        return until(lambda: f"a change of '{pattern}' in {lines}", attempt, interval_s=0.2)

    def expect_finding(self, pattern, at=None, options=""):
        """Waits until doctor reports a matching problem, and returns it as "CHECK: DETAIL"."""
        return self.await_doctor(pattern, True, at, options)[0]

    def expect_no_finding(self, pattern=".", at=None, options=""):
        self.await_doctor(pattern, False, at, options)

    def scrape_baseline(self):
        """Sets the time from which alerts see counters grow and gauges change."""
        self.baseline = alerts.Scrape(self.cluster.brokers.values())

    def is_active(self, alert, thresholds=None):
        now = alerts.Scrape(self.cluster.brokers.values())
        return alerts.is_active(alert, self.baseline, now, thresholds or {})

    def expect_alert(self, alert, thresholds=None):
        """Waits for the alert's condition, and returns its advice."""
        until(alert, lambda: self.is_active(alert, thresholds), interval_s=0.3)
        return alerts.advice(alert)

    def expect_no_alert(self, alert, thresholds=None, during=None):
        """Waits until the alert ends.  An alert on a counter must stay off `during` a function."""
        def has_ended():
            if during:
                self.scrape_baseline()
                during()
            return not self.is_active(alert, thresholds)
        until(f"the end of {alert}", has_ended, interval_s=0.3)


class SharedClusterCase(RemedyCase):
    """The tests of a class share a cluster with the class's `settings`."""

    settings = {}

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(contextlib.closing(Cluster(**cls.settings)))
        cls.cluster.start()

    def setUp(self):
        super().setUp()
        self.cluster.start_stopped()
        self.cluster.await_health()
        self.scrape_baseline()


def main():
    """Runs the tests in a private network, with all files in memory."""
    if not alerts.PROMTOOL:
        print("SKIPPED: promtool is missing; scripts/setup.sh installs it")
        sys.exit(private_network.SKIPPED)
    private_network.enter({}, (PUBLIC_ADDRESS,))
    # The rules of blocked_peer_port() must come before the rule for local addresses.
    for command in ("ip rule add priority 2 lookup local", "ip rule delete priority 0"):
        subprocess.run(command.split(), check=True)
    with tempfile.TemporaryDirectory(prefix="remedies-") as tempfile.tempdir:
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", tempfile.tempdir], check=True)
        try:
            unittest.main(verbosity=2)
        finally:
            subprocess.run(["umount", "--lazy", tempfile.tempdir], check=True)
