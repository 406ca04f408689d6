"""Brokers that a test operates as the manual does, with configuration files and walrus-cli.

Broker N listens on the default ports of 127.0.0.N, so a test must run in a private network.
"""

import contextlib
import json
import os
import re
import select
import shlex
import signal
import subprocess
import urllib.error

from lib import cluster
from lib.kafka_wire import Wire
from lib.one_and_three import SECRET_FILE
from lib.waiting import PATIENCE_S, until
from lib.walrusd_process import Walrusd, clean_environment, run_walrusd

SETTINGS = {"ring_size_bytes": 1 << 20, "wal_file_bytes": 2 << 20, "max_connections": 200,
            "memory_budget": "256MiB", "io_backend": "buffered", "first_start_wait_ms": 0,
            "monitor_check_ms": 200, "retention_check_interval_ms": 200,
            "cluster_secret_file": SECRET_FILE}


class Broker(Walrusd):
    """`settings` are written to the configuration file.  None leaves a setting out."""

    def __init__(self, broker_id, flags=(), **settings):
        self.id, self.host = broker_id, f"127.0.0.{broker_id}"
        hosts = {f"{name}_host": self.host for name in ("kafka", "text", "admin", "raft")}
        self.settings = {"node_id": broker_id, **hosts, **SETTINGS, **settings}
        self.launcher = ()  # A program that runs walrusd, such as prlimit.
        super().__init__(os.environ["WALRUSD"], *flags, wait=False)

    def configure(self, **changes):
        """Writes the configuration file, and returns the flag that names it."""
        self.settings.update(changes)
        path = self.directory / "walrus.toml"
        path.write_text("".join(
            f"{name} = {json.dumps(value, default=str)}\n"
            for name, value in {"data_dir": self.data_dir, **self.settings}.items()
            if value is not None))
        return f"--config={path}"

    def start(self, wait=True, flags=(), **changes):
        with open(self.log_file, "ab") as log:
            self.process = subprocess.Popen(
                [*self.launcher, self.program, self.configure(**changes), *self.flags, *flags],
                text=True, stdout=subprocess.PIPE, stderr=log, env=clean_environment())
        if wait:
            self.wait_until_ready()

    def wait_until_ready(self):
        until(f"broker {self.id} to start",
              lambda: select.select([self.process.stdout], [], [], 1)[0])
        super().wait_until_ready()
        until(f"broker {self.id} to be ready", lambda: self.readiness()["status"] == "ready")

    def readiness(self):
        try:
            return json.loads(self.get("/readyz?verbose"))
        except urllib.error.HTTPError as error:
            return {"status": "not ready", **json.load(error)}
        except OSError:
            return {"status": "unreachable"}

    def restart(self, **changes):
        self.end()
        self.start(**changes)

    def check_config(self, *flags, **changes):
        return run_walrusd(self.configure(**changes), "--check-config", *flags)

    def reload(self, **changes):
        """Does what `systemctl reload walrusd` does with the shipped unit."""
        checked = self.check_config("--skip-object-store-check", **changes)
        assert checked.returncode == 0, checked.stderr
        before = self.log().count("SIGHUP: reopened")
        self.send_signal(signal.SIGHUP)
        until("the reload", lambda: self.log().count("SIGHUP: reopened") > before)

    def try_run(self, command, stdin=""):
        """Runs a walrus-cli command against this broker, and confirms its questions."""
        program, *words = shlex.split(command)
        assert program == "walrus-cli", command
        timeout = () if "--timeout" in words else ("--timeout", f"{PATIENCE_S}s")
        return subprocess.run([os.environ["WALRUS_CLI"], "--yes", *timeout, *words], input=stdin,
                              env=self.cli_environment(), capture_output=True, text=True,
                              timeout=3 * PATIENCE_S)

    def run(self, command, stdin=""):
        """Returns the output of a walrus-cli command that must succeed."""
        done = self.try_run(command, stdin)
        assert done.returncode == 0, f"{command}: {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout

    def page(self, name):
        return json.loads(self.get(f"/v1/{name}"))

    def metric(self, name):
        """Returns the sum of the metric's series."""
        return sum(map(float, re.findall(rf"(?m)^{name}(?:{{.*}})? (\S+)$", self.get("/metrics"))))


class Cluster(cluster.Cluster):
    """Three brokers with `settings` in their configuration files."""

    def __init__(self, **settings):
        super().__init__(os.environ["WALRUSD"])
        self.settings = settings

    def start(self):
        for broker_id in (1, 2, 3):
            self.add(broker_id).wait_until_ready()
        self.await_health()

    @property
    def first(self):
        return next(iter(self))

    def launch(self, broker_id, **settings):
        """Starts a new broker, and does not wait for it."""
        entry = {"join": f"{self.first.host}:6000"} if list(self) else {}
        return Broker(broker_id, **{**entry, **self.settings, **settings})

    def start_stopped(self, **changes):
        stopped = [broker for broker in self.brokers.values() if not broker.process]
        for broker in stopped:
            broker.start(wait=False, **changes)
        for broker in stopped:
            broker.wait_until_ready()

    def roll(self, **changes):
        """Changes settings with a rolling restart."""
        for broker in self:
            broker.run(f"walrus-cli cluster may-stop {broker.id} --wait")
            broker.restart(**changes)
        self.await_health()

    def reload(self, **changes):
        for broker in self:
            broker.reload(**changes)

    def replace(self, lost):
        """Follows the page "Replace a dead broker"."""
        new = self.add(max(self.brokers) + 1)
        new.wait_until_ready()
        self.first.run(f"walrus-cli cluster add {new.id} --wait")
        self.first.run(f"walrus-cli cluster decommission {lost.id}")
        del self.brokers[lost.id]

    def await_health(self):
        for broker in self:
            until(f"broker {broker.id} to see a healthy cluster", lambda: (
                broker.metric("walrus_live_nodes") == len(list(self)) and
                len(broker.page("cluster")["metadata"]["voters"]) >= 3 and
                broker.metric("walrus_(?:under_replicated_segments|offline_partitions)") == 0),
                interval_s=0.05)

    def controller(self):
        return until("a controller", lambda: next(
            (broker for broker in self if broker.metric("walrus_is_controller")), None))

    def leader(self, topic):
        def find():
            with Wire(self.first.kafka) as client:
                address = client.leader(topic)
            return next((broker for broker in self if broker.kafka == address), None)
        return eventually(f"a leader of {topic}", find)

    def wait_for_log(self, pattern):
        """Returns the first line of any server log that matches."""
        return until(f"{pattern} in a server log", lambda: re.search(
            f"(?m)^.*{pattern}.*", "".join(broker.log() for broker in self)), interval_s=0.1)[0]


def eventually(what, condition):
    """Like until(), but retries as a client would when a broker closes the connection."""
    def attempt():
        with contextlib.suppress(OSError):
            return condition()
    return until(what, attempt, interval_s=0.05)
