"""Runs cases against both clusters.  The cases of a round run in parallel, under separate names."""

import contextlib
import itertools
import random
import time
from concurrent.futures import ThreadPoolExecutor

from differential.actions import lifecycle
from differential.cases import ACTIONS, RESTARTS
from differential.client import TRANSACTION_KEY, Client, until
from differential.clusters import Cluster
from differential.compare import END, Exchange
from differential.shrink import Case
from lib.kafka_codec import Protocol, has_version

Trace = list[Exchange]
# A timeout, a closed connection, a malformed response or a missing element ends a case.
FAILURES = (OSError, ValueError, LookupError, StopIteration)


class Execution:
    """One case on one cluster."""

    def __init__(self, client: Client, case: Case) -> None:
        self.client = client
        self.steps = enumerate([*case, ("read_final_state", 0)])
        self.trace: Trace = []
        self.restart: str | None = None  # The restart that the case is waiting for.

    def advance(self) -> None:
        """Runs the steps up to the next restart, or to the end."""
        c, outcome = self.client, "finished"
        try:
            if self.restart:
                self.restart = None
                lifecycle.reconnect(c)
            for c.step, (name, seed) in self.steps:
                c.random, c.step_start_s = random.Random(seed), time.monotonic()
                if name in RESTARTS:
                    lifecycle.prepare_restart(c)
                    self.restart = name
                    return
                ACTIONS[name](c)
                self.end_step()
        except FAILURES as error:
            outcome = repr(error)
            c.disconnect()
        c.record(END, 0, {}, {"Outcome": outcome})
        self.end_step()
        with contextlib.suppress(*FAILURES):
            lifecycle.clean_up(c)
        c.disconnect()

    def end_step(self) -> None:
        """Translates the step's exchanges, now that the client knows the ids that they contain."""
        c = self.client
        self.trace += [exchange._replace(request=c.symbols.struct(exchange.request),
                                         response=c.symbols.struct(exchange.response))
                       for exchange in c.trace]
        c.trace.clear()
        c.facts = {fact for fact in c.facts if not fact.startswith("now: ")}


class Runner:
    def __init__(self, protocol: Protocol, kafka: Cluster, walrus: Cluster) -> None:
        self.protocol, self.clusters = protocol, (kafka, walrus)
        self.numbers = itertools.count()
        expected, actual = map(self.prepare, self.clusters)
        self.versions = {api: sorted(expected[api] & actual[api]) for api in actual}

    def prepare(self, cluster: Cluster) -> dict[str, set[int]]:
        """Waits until a new cluster is complete, and returns the versions of each of its APIs."""
        c = Client(self.protocol, cluster.ports, {}, "first-")
        for broker in cluster.ports:
            until("all brokers", lambda: len(cluster.ports) == len(
                c.query("Metadata", broker, 12, Topics=[])["Brokers"]))
        # This uses up the producer id 0, which is also the default value in failed responses.
        c.query("InitProducerId", (TRANSACTION_KEY, "first"), 4, TransactionalId="first",
                TransactionTimeoutMs=1000)
        versions = {}
        for api in c.query("ApiVersions", 1, 0)["ApiKeys"]:
            name = self.protocol.api_names[api["ApiKey"]]
            valid = self.protocol.schemas[name + "Request"]["validVersions"]
            offered = range(api["MinVersion"], api["MaxVersion"] + 1)
            versions[name] = {version for version in offered if has_version(valid, version)}
        c.disconnect()
        return versions

    def run_on(self, cluster: Cluster, cases: list[Case]) -> list[Trace]:
        if not cases:
            return []
        prefixes = [f"case{next(self.numbers):07}-" for _ in cases]
        cluster.set_short_expiry(any(name == "idle" for case in cases for name, _ in case))
        executions = [Execution(Client(self.protocol, cluster.ports, self.versions, prefix), case)
                      for prefix, case in zip(prefixes, cases)]
        running = executions
        with ThreadPoolExecutor(len(cases)) as pool:
            while running:
                list(pool.map(Execution.advance, running))
                if running := [execution for execution in running if execution.restart]:
                    cluster.restart(rolling=running[0].restart == "rolling_restart")
        return [execution.trace for execution in executions]

    def run(self, cases: list[Case]) -> list[tuple[Trace, Trace]]:
        """Returns Kafka's and Walrus's trace of each case."""
        with ThreadPoolExecutor(2) as pool:
            kafka, walrus = pool.map(lambda cluster: self.run_on(cluster, cases), self.clusters)
        return list(zip(kafka, walrus))
