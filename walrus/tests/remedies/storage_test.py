"""Remedies for disks that hang, fail or corrupt data."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path
from unittest import mock

from lib.waiting import until
from remedy_case import TROUBLESHOOTING, RemedyCase, main, printed_command, records

WRITES = "fsync,fdatasync,pwritev2"


def replica_wal(broker):
    return broker.data_dir / f"node_{broker.id}/cluster/replicas/wal"


@contextlib.contextmanager
def faulty_syncs(broker, directory, fault):
    """Applies a fault of strace, such as error=EIO, to the syncs of a directory's WAL files."""
    paths = [f"--trace-path={path}" for path in directory.rglob("*.log")]
    assert paths, f"{directory} has no WAL"
    with subprocess.Popen(["strace", "-fqq", "-o/dev/null", f"-p{broker.process.pid}", *paths,
                           f"--trace={WRITES}", f"--inject={WRITES}:{fault}"]) as tracer:
        try:
            until("strace to attach", lambda: all(
                "TracerPid:\t0" not in status.read_text()
                for status in Path(f"/proc/{broker.process.pid}/task").glob("*/status")))
            yield
        finally:
            tracer.kill()


def corrupt(broker, value):
    """Changes one byte of a record as soon as the broker has stored it."""
    def attempt():
        for path in replica_wal(broker).rglob("*.log"):
            if (position := path.read_bytes().find(value)) >= 0:
                with open(path, "r+b") as file:
                    return os.pwrite(file.fileno(), b"#", position)
    until("the record on the disk", attempt)


class FailingDisk(RemedyCase):
    def test_a_broker_recovers_when_its_disk_responds_again(self):
        broker = self.start_cluster()[3]
        topic = self.topic_with_record()
        self.cli(f"cluster transfer --topic {topic} --to 1")
        with faulty_syncs(broker, replica_wal(broker), "delay_enter=600s"):
            self.produce(topic)
            self.assertIn("walrus-cli doctor", self.expect_alert("WalrusSickBroker"))
            self.expect_finding("broker 3 is sick.*disk")
            self.expect_alert("WalrusDiskStalled", {"> 10": "> 1"})
            broker.wait_for_log("level=warn", "write", str(broker.data_dir))
        self.expect_alert("WalrusSlowDisk", {"0.99": "1"})
        self.expect_recovery(topic)
        self.expect_no_alert("WalrusDiskStalled", {"> 10": "> 1"})
        self.expect_no_alert("WalrusSickBroker")
        self.expect_no_alert("WalrusSlowDisk", {"0.99": "1"}, during=lambda: self.produce(topic))
        self.expect_no_finding()

    def test_a_broker_restarts_after_a_failed_write(self):
        # The broker exits while strace is attached, and LeakSanitizer cannot work then.
        self.enterContext(mock.patch.dict(os.environ, LSAN_OPTIONS="detect_leaks=0"))
        broker = self.start_cluster()[3]
        topic = self.topic_with_record()
        with faulty_syncs(broker, replica_wal(broker), "error=EIO"):
            self.produce(topic)
            self.expect_exit(broker, 74, "repair the volume")
        broker.wait_for_log(".log", "Input/output error")
        broker.start()
        self.expect_recovery(topic)


class SecondDisk(RemedyCase):
    def setUp(self):
        super().setUp()
        self.disk, self.broker = self.directory / "disk", self.start_cluster()[3]
        self.broker.restart(extra_data_dirs=self.disk)
        self.cluster.await_health()
        self.topics = [self.topic_with_record() for _ in range(3)]

    def expect_all_online(self):
        for topic in self.topics:
            self.expect_recovery(topic)
        self.expect_no_alert("WalrusDataDirOffline")
        self.expect_no_finding(at=self.broker)

    def test_a_failed_disk_is_repaired_and_the_broker_is_restarted(self):
        with faulty_syncs(self.broker, self.disk, "error=EIO"):
            for topic in self.topics:
                self.produce(topic)
            self.expect_alert("WalrusDataDirOffline")
        self.expect_alert("WalrusDiskFails")
        self.broker.wait_for_log("level=error", str(self.disk))
        self.expect_finding(f"offline data directories: {self.disk}", self.broker)
        self.broker.restart()
        self.expect_no_alert("WalrusDiskFails", during=self.expect_all_online)

    def test_a_replaced_disk_is_used_after_the_advised_start(self):
        self.broker.kill()
        shutil.rmtree(self.disk)
        self.disk.mkdir()
        self.broker.start()
        flag = "--forget-offline-data-dirs"
        self.assertIn(flag, self.expect_alert("WalrusDataDirOffline"))
        self.assertIn(flag, self.expect_finding("offline data directories", self.broker))
        self.broker.restart(flags=[flag])
        self.expect_all_online()

    def test_a_missing_disk_is_mounted_and_listed_or_forgotten(self):
        self.broker.end()
        self.broker.start(wait=False, data_dir=self.directory / "mount-point")
        self.expect_exit(self.broker, 78, "has shards of this broker")
        self.broker.start(wait=False, data_dir=self.broker.data_dir, extra_data_dirs=None)
        self.expect_exit(self.broker, 78, "there is no shard")
        self.broker.start(extra_data_dirs=self.disk)
        self.expect_all_online()
        self.broker.restart(extra_data_dirs=None, flags=["--forget-offline-data-dirs"])
        self.expect_all_online()


class Corruption(RemedyCase):
    def test_a_corrupt_replica_is_repaired_once_all_brokers_are_up(self):
        cluster = self.start_cluster(scrub_interval_ms=1000)
        topic = self.topic_with_record("-r 2")
        damaged, intact = (cluster[each]
                           for each in cluster.first.page("segments")["segments"][0]["replicas"])
        intact.kill()
        corrupt(damaged, b"the first record")
        self.expect_alert("WalrusDamagedCopy")
        damaged.wait_for_log("corrupt", ".log")
        finding = self.expect_finding("has corrupt replicas")
        intact.start()
        self.expect_no_finding("is marked down")
        cluster.first.run(printed_command(finding))
        self.expect_no_alert("WalrusDamagedCopy")
        self.expect_no_finding()
        self.expect_recovery(topic)

    def corrupt_leader(self, topic):
        """Corrupts the second record, so that the leader no longer starts.  Returns the leader."""
        for value in (b"the second record", b"the third record", b"the fourth record"):
            self.produce(topic, records(value))
        broker = self.cluster.leader(topic)
        broker.kill()
        corrupt(broker, b"the second record")
        broker.start(wait=False)
        self.expect_exit(broker, 74, "replace the broker")
        verified = broker.try_run(f"walrus-cli wal verify {replica_wal(broker)}")
        self.assertEqual(verified.returncode, 1, verified)
        return broker

    def test_a_broker_with_a_corrupt_wal_is_replaced(self):
        self.start_cluster()
        topic = self.topic_with_record("-c min.insync.replicas=3")
        self.cluster.replace(self.corrupt_leader(topic))
        self.expect_recovery(topic)
        self.assertIn("the second record", self.cli(f"consume {topic} -e"))

    def test_wal_repair_saves_the_start_of_the_only_replica(self):
        self.start_cluster()
        replicated = self.topic_with_record()
        topic = self.topic_with_record("-r 1")
        broker = self.corrupt_leader(topic)
        self.follow(TROUBLESHOOTING, "walrus-cli wal repair", str(replica_wal(broker)))
        broker.start()
        self.expect_recovery(topic)
        self.expect_recovery(replicated)


class Space(RemedyCase):
    def test_a_lower_retention_or_a_larger_disk_ends_the_disk_alerts(self):
        def mount(options):
            subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", self.directory],
                           check=True)

        mount("size=96m")
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.directory], check=True)
        broker = self.start_cluster()[3]
        broker.end()
        broker.start(data_dir=shutil.move(broker.data_dir, self.directory))
        alerts = ("WalrusDiskFull", "WalrusDiskLow", "WalrusDiskFillsUp")
        batch = records(bytes(200_000))
        for remedy in (lambda: self.cli(f"topics alter {topic} -c retention.ms=1"),
                       lambda: mount("remount,size=1g")):
            self.cluster.await_health()
            topic = self.create_topic("-c min.insync.replicas=3")
            self.ask_leader(topic, lambda client: [client.produce(topic, batch) for _ in range(10)],
                            lambda _: broker.metric("walrus_disk_full"))
            for alert in alerts:
                self.expect_alert(alert)
            self.expect_finding("^disk: ", broker)
            remedy()
            for alert in alerts:
                self.expect_no_alert(alert)
            self.expect_no_finding(at=broker)
            self.produce(topic)

    def test_the_space_of_a_deleted_topic_is_freed_in_the_background(self):
        def used_bytes():
            return shutil.disk_usage(self.directory).used

        self.start_cluster()
        kept, deleted = self.topic_with_record(), self.create_topic()
        before, batch = used_bytes(), records(bytes(200_000))
        for _ in range(100):
            self.produce(deleted, batch)
            self.produce(kept)
        halfway = (before + used_bytes()) / 2
        self.cli(f"topics delete {deleted}")
        until("free space", lambda: used_bytes() < halfway)
        self.expect_recovery(kept)


if __name__ == "__main__":
    main()
