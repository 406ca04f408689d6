"""Remedies for capacity limits, memory and open files."""

import contextlib
import itertools
import resource
import subprocess

from cluster import eventually
from lib import share_client
from lib.client_crowd import Crowd, fetch_all
from lib.group_member import MEMBER_ID_REQUIRED, Member
from lib.kafka_wire import Wire
from lib.peer_bytes import crc32c
from lib.waiting import until
from remedy_case import KAFKA_STORAGE_ERROR, RemedyCase, main, records

COORDINATOR_NOT_AVAILABLE, INVALID_TRANSACTION_TIMEOUT, GROUP_MAX_SIZE_REACHED = 15, 50, 81


class Capacity(RemedyCase):
    def test_topics_are_deleted_or_max_topics_is_raised(self):
        cluster = self.start_cluster(max_topics=2)
        topics = [self.create_topic(), self.create_topic()]
        self.assertIn("delete topics or raise max_topics",
                      self.follow(self.expect_alert("WalrusNearLimit"), "walrus-cli doctor"))
        self.assertRegex(cluster.first.try_run("walrus-cli doctor --round-trip").stdout,
                         "failure +round trip")
        self.cli(f"topics delete {topics[0]}")
        self.expect_no_alert("WalrusNearLimit")
        self.create_topic()
        self.expect_finding("'topics' is reached")
        cluster.roll(max_topics=10)
        self.expect_no_finding()
        self.cli("doctor --round-trip")

    def fill_the_metadata(self) -> str:
        topic = self.create_topic("-p 24")
        self.expect_finding("'metadata_bytes'")
        rejected = self.cluster.first.try_run("walrus-cli topics create rejected -p 2")
        self.assertNotEqual(rejected.returncode, 0)
        self.assertIn("max_metadata_bytes", rejected.stderr)
        return topic

    def test_topics_are_deleted_or_max_metadata_bytes_is_raised(self) -> None:
        cluster = self.start_cluster(max_metadata_bytes=25 * 8192)
        self.cli(f"topics delete {self.fill_the_metadata()}")
        self.expect_no_finding("'metadata_bytes'")
        self.fill_the_metadata()
        cluster.roll(max_metadata_bytes=100 * 8192)
        self.expect_no_finding("'metadata_bytes'")
        self.create_topic("-p 2")

    def fill_with_segments(self):
        topic = self.create_topic("-c walrus.segment.records=1 -c walrus.leader.rotation=off")
        self.ask_leader(topic, lambda client: [client.produce(topic, records()) for _ in range(50)],
                        lambda responses: responses[-1][0] == KAFKA_STORAGE_ERROR)
        self.expect_alert("WalrusSegmentReplicaLimit")
        self.expect_finding("'segment_replicas'")
        return topic

    def test_each_remedy_for_the_segment_replica_limit_resumes_writes(self):
        cluster = self.start_cluster(max_segment_replicas=100)
        # The records of another topic use most of the limit.
        self.cli(f"produce {self.create_topic('-p 70')} -X sticky.partitioning.linger.ms=0",
                 "record\n" * 1000)
        self.cli(f"topics delete {self.fill_with_segments()}")
        self.expect_no_alert("WalrusSegmentReplicaLimit")

        topic = self.fill_with_segments()
        self.cli(f"topics alter {topic} -c retention.ms=1")
        self.expect_no_alert("WalrusSegmentReplicaLimit")
        self.produce(topic)

        topic = self.fill_with_segments()
        cluster.roll(max_segment_replicas=1000)
        self.expect_no_alert("WalrusSegmentReplicaLimit")
        self.expect_writable(topic)

        self.cli(f"topics alter {topic} -c walrus.segment.records=1000")
        before = cluster.first.metric("walrus_segment_replicas")
        for _ in range(30):
            self.produce(topic)
        self.assertLess(cluster.first.metric("walrus_segment_replicas"), before + 10)

    def test_deleting_frees_metadata_under_the_fixed_limits(self):
        cluster = self.start_cluster()
        topic = self.topic_with_record()
        self.cli(f"groups reset workers {topic} --type share --to beginning")
        member = self.join("billing")
        member.sync()
        self.assertEqual(member.commit(topic, 1), 0)
        cluster.add(4).wait_until_ready()

        def used(limit):
            is_local = limit == "metadata_bytes"
            broker = self.coordinator("billing") if is_local else cluster.controller()
            return broker.metric(f'walrus_limit_used{{limit="{limit}"}}')

        for limit, remedy in (
                ("metadata_bytes",
                 lambda: (member.leave(), self.cli("groups delete billing"))),
                ("share_group_metadata_bytes", lambda: self.cli("groups delete workers")),
                ("partitions", lambda: self.cli(f"topics delete {topic}")),
                ("brokers", lambda: self.cli("cluster decommission 4"))):
            before = until(f"some use of {limit}", lambda: used(limit))
            remedy()
            until(f"less use of {limit}", lambda: used(limit) < before)

    def coordinator(self, group):
        """Returns the broker that coordinates the group."""
        with Wire(self.cluster.controller().kafka) as wire:
            address = until("a coordinator", lambda: wire.coordinator(group))
        return next(broker for broker in self.cluster if broker.kafka == address)

    def join(self, group, error=0):
        """Waits until a new member of the consumer group gets `error`, and returns the member."""
        def attempt():
            member = Member(self.coordinator(group).kafka, group)
            self.addCleanup(member.wire.close)
            for _ in range(2):
                member.ask_to_join()
                if (code := member.joined()) != MEMBER_ID_REQUIRED:
                    return member if code == error else None
        return eventually(f"the error code {error}", attempt)

    def test_consumers_join_after_others_stop_or_the_group_limits_are_raised(self):
        cluster = self.start_cluster(max_active_groups=1, group_max_size=1)
        # The limit applies to each broker, and these two groups have the same coordinator log.
        unused = self.join("unused-223")
        self.join("billing", COORDINATOR_NOT_AVAILABLE)
        self.expect_finding("'active_groups'", self.coordinator("billing"))
        self.assertEqual(unused.leave(), 0)
        first = self.join("billing")
        first.sync()
        self.join("billing", GROUP_MAX_SIZE_REACHED)
        cluster.wait_for_log("group_max_size")
        self.assertEqual(first.leave(), 0)
        cluster.roll(max_active_groups=10, group_max_size=10)
        self.join("audit")
        first = self.join("billing")
        first.sync()
        second = Member(self.coordinator("billing").kafka, "billing", instance="second")
        self.addCleanup(second.wire.close)
        second.ask_to_join()
        until("a rebalance", first.heartbeat)
        first.join()
        self.assertEqual(second.joined(), 0)

    def test_share_consumers_fetch_after_others_stop_or_the_session_limit_is_raised(self):
        cluster = self.start_cluster(group_share_max_share_sessions=1)
        group = share_client.Group(list(cluster), self.create_topic())
        self.produce(group.topic, records(count=9))
        first, second = share_client.Member(group), share_client.Member(group)
        self.addCleanup(first.disconnect)
        self.addCleanup(second.disconnect)
        first.acquire(1)
        self.assertEqual(second.fetch(1), {})
        self.expect_finding("'share_sessions'", cluster.leader(group.topic))
        first.disconnect()
        second.acquire(1)
        cluster.roll(group_share_max_share_sessions=10)
        first.acquire(1)
        second.acquire(1)

    def init_transactions(self, prefix, timeout_ms=1000, error=0):
        """The limit applies to each broker, so all ids belong to the first coordinator log."""
        names = (f"{prefix}{number}" for number in itertools.count())
        transactional_id = next(name for name in names if crc32c(name.encode()) % 64 == 0)

        def attempt():
            with Wire(self.cluster.first.kafka) as client:
                address = client.transaction_coordinator(transactional_id)
            if not address:
                return False
            with Wire(address) as client:
                return client.ask("InitProducerId", 0, TransactionalId=transactional_id,
                                  TransactionTimeoutMs=timeout_ms)["ErrorCode"] == error
        eventually(f"the error code {error}", attempt)

    def test_the_transaction_settings_end_the_error_and_the_alert(self):
        cluster = self.start_cluster(max_transactional_ids=3)
        self.init_transactions("a", 3_600_000, INVALID_TRANSACTION_TIMEOUT)
        for name in "abc":
            self.init_transactions(name)
        self.expect_alert("WalrusTransactionalIdLimit")
        cluster.roll(max_transactional_ids=6, transaction_max_timeout_ms=3_600_000)
        self.init_transactions("a", 3_600_000)
        self.expect_no_alert("WalrusTransactionalIdLimit")
        for name in "def":
            self.init_transactions(name)
        self.expect_alert("WalrusTransactionalIdLimit")
        cluster.roll(transactional_id_expiration_ms=1000)
        self.expect_no_alert("WalrusTransactionalIdLimit")
        until("the space of the ids", lambda: all(broker.metric(
            'walrus_limit_used{limit="transaction_metadata_bytes"}') < 50 for broker in cluster))


@contextlib.contextmanager
def connections(broker, count):
    """Holds so many connections, and yields the number that the broker serves."""
    served = 0
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            with contextlib.suppress(ConnectionError):
                served += bool(stack.enter_context(Wire(broker.kafka)).ask("ApiVersions", 0))
        yield served


class Resources(RemedyCase):
    def expect_service(self, broker, count):
        def attempt():
            with connections(broker, count) as served:
                return served == count
        until(f"{count} connections", attempt)

    def test_idle_clients_are_closed_or_max_connections_is_raised(self):
        broker = self.start_cluster(max_connections=10)[3]
        with connections(broker, 15) as served:
            self.assertLess(served, 15)
            broker.wait_for_log("max_connections")
            command = "ss -tn state established"
            self.assertIn(command, self.expect_alert("WalrusConnectionsRefused"))
            self.assertIn(broker.kafka, subprocess.check_output(command.split(), text=True))
            self.expect_finding("'connections:kafka'", options=f"--admin {broker.admin}")
        self.expect_no_finding(at=broker)
        broker.restart(max_connections=100)
        self.expect_no_alert("WalrusConnectionsRefused",
                             during=lambda: self.expect_service(broker, 15))

    def test_a_higher_open_file_limit_admits_the_clients(self):
        broker = self.start_cluster(max_connections=2000)[3]
        resource.setrlimit(resource.RLIMIT_NOFILE, (8192, 8192))
        broker.launcher = ("prlimit", "--nofile=1500")
        broker.restart()
        self.expect_finding("^open_files: .*LimitNOFILE", broker)
        with connections(broker, 1400):
            self.expect_alert("WalrusConnectionsRefused")
            self.expect_alert("WalrusOpenFiles")
        broker.launcher = ("prlimit", "--nofile=8192")
        broker.restart()
        with connections(broker, 1400) as served:
            self.assertEqual(served, 1400)
            self.expect_no_alert("WalrusOpenFiles")
            self.expect_no_finding(at=broker)

    def test_slow_clients_are_closed_or_the_memory_budget_is_raised(self):
        cluster = self.start_cluster(memory_budget="96MiB")
        topic, batch = self.create_topic(), records(bytes(200_000))
        for _ in range(10):
            self.produce(topic, batch)
        # With one fetch for each client, the wait for memory would end within a second.
        fetches = fetch_all(topic, 1) * 4
        broker = cluster.leader(topic)
        with Crowd(broker.kafka, 60, segment_bytes=1400) as slow:
            slow.send(fetches)
            self.expect_finding("clients are waiting for memory", broker)
            self.expect_alert("WalrusClientsWaitForMemory")
        self.expect_no_finding("^memory", broker)
        cluster.roll(memory_budget="2GiB")
        self.expect_writable(topic)
        broker = cluster.leader(topic)
        with Crowd(broker.kafka, 60, segment_bytes=1400) as slow:
            slow.send(fetches)
            until("all responses",
                  lambda: broker.metric("walrus_fetch_bytes_total") >= 60 * 200_000)
            self.expect_no_alert("WalrusClientsWaitForMemory",
                                 during=lambda: self.expect_no_finding("waiting", broker))

    def test_the_memory_budget_is_fitted_to_the_host_and_the_buffers(self):
        broker = self.start_cluster(wal_file_bytes=16 << 20)[3]
        broker.restart(memory_budget=1 << 40, read_cache_bytes=0)
        self.expect_finding("lower memory_budget", broker)
        for remedy in ({"memory_budget": "512MiB"}, {"ring_size_bytes": 1 << 20}):
            broker.restart(memory_budget="96MiB", ring_size_bytes=32 << 20,
                           wal_file_bytes=32 << 20)
            self.expect_finding("raise memory_budget, or lower ring_size_bytes", broker)
            broker.restart(**remedy)
            self.expect_no_finding("^memory", broker)


if __name__ == "__main__":
    main()
