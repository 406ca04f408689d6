"""Remedies for an object store that fails.  The bucket is a directory."""

import contextlib
import re
import shutil

from cluster import Broker
from lib.partition_requests import delete_records
from lib.waiting import until
from remedy_case import KAFKA_STORAGE_ERROR, RemedyCase, main, printed_command

TIERED = "-c remote.storage.enable=true -c walrus.segment.records=1 -c walrus.leader.rotation=off"
FORCED_RESTORE = ["--restore-from-object-store", "--restore-over-running-cluster"]
ANY_LAG = {"1024 * 1024 * 1024": "0"}


class Bucket(RemedyCase):
    def start_with_bucket(self, checkpoint_interval_ms=1000):
        self.bucket = self.directory / "bucket"
        self.bucket.mkdir()
        return self.start_cluster(object_store=f"file://{self.bucket}",
                                  object_store_checkpoint_interval_ms=checkpoint_interval_ms)

    def local_offsets(self, topic):
        return [each["base_offset"] for each in self.cluster.leader(topic).page("segments")[
            "segments"] if each["topic"] == topic]

    def tiered_topic(self, options=""):
        topic = self.topic_with_record(f"{TIERED} {options}")
        until("four segments", lambda: self.produce(topic) and len(self.local_offsets(topic)) > 3,
              interval_s=0.1)
        return topic

    def offload(self, topic):
        self.cli(f"topics alter {topic} -c local.retention.bytes=1")
        until("the segments to leave the disks", lambda: len(self.local_offsets(topic)) <= 2)
        return topic

    def expect_unreadable(self, topic):
        self.ask_leader(topic, lambda client: client.fetch(topic, 0),
                        lambda response: response[0] == KAFKA_STORAGE_ERROR)

    def give_up_remote_records(self, topic):
        """Sends the request of kafka-delete-records.sh, and reads the remaining records."""
        offset = self.local_offsets(topic)[0]
        self.ask_leader(topic, lambda client: delete_records(client, topic, offset),
                        lambda error: error == 0)
        self.assertIn("record", self.cli(f"consume {topic} -e"))

    def expect_stale_checkpoint(self, cause):
        command = "walrus-cli cluster object-store"
        self.assertIn(command, self.expect_alert("WalrusCheckpointStale"))
        until(cause, lambda: cause in self.cluster.first.try_run(command).stdout, interval_s=0.2)

    def expect_working_bucket(self, findings="."):
        for broker in self.cluster:
            self.expect_no_finding(findings, at=broker)
        self.expect_no_alert("WalrusObjectStoreFails")

    def test_everything_resumes_when_the_bucket_is_back(self):
        cluster = self.start_with_bucket()
        topic = self.offload(self.tiered_topic())
        self.bucket.rename(self.directory / "unmounted")
        self.produce(topic)
        self.expect_unreadable(topic)
        self.assertIn("walrus-cli doctor", self.expect_alert("WalrusObjectStoreFails"))
        self.expect_finding("^bucket: .*lacks the object generations/")
        self.expect_finding("the last .* has failed", cluster.leader(topic))
        self.expect_stale_checkpoint("lacks the object")
        shutil.rmtree(self.bucket, ignore_errors=True)
        (self.directory / "unmounted").rename(self.bucket)
        self.expect_recovery(topic)
        self.expect_working_bucket()
        self.expect_no_alert("WalrusCheckpointStale")

    def test_a_missing_object_is_put_back_or_its_records_are_given_up(self):
        cluster = self.start_with_bucket(0)
        restored, abandoned = (self.offload(self.tiered_topic()) for _ in range(2))
        for path in self.bucket.glob("objects/*"):
            if b"the first record" in path.read_bytes():
                path.rename(self.directory / path.name)
        self.expect_unreadable(restored)
        self.expect_unreadable(abandoned)
        self.expect_alert("WalrusObjectMissingOrCorrupt")
        name = re.search(r"objects/([\d-]+)", cluster.wait_for_log(
            f"(?=.*{restored}).*objects/"))[1]
        (self.directory / name).rename(self.bucket / "objects" / name)
        self.give_up_remote_records(abandoned)
        self.expect_no_alert("WalrusObjectMissingOrCorrupt",
                             during=lambda: self.expect_record(restored))

    def test_local_records_are_uploaded_again_once_nothing_deletes_objects(self):
        cluster = self.start_with_bucket()
        topic = self.tiered_topic()
        self.cli("cluster checkpoint")
        for path in self.bucket.glob("objects/*"):
            path.unlink()
        cluster.wait_for_log("objects are missing")
        self.expect_working_bucket()
        self.expect_record(self.offload(topic))

    def test_a_lost_bucket_is_reinitialized(self):
        cluster = self.start_with_bucket()
        topic = self.offload(self.tiered_topic())
        self.bucket.rename(self.directory / "lost")
        (self.directory / "empty").mkdir()
        cluster.roll(object_store=f"file://{self.directory}/empty")
        cluster.first.run(printed_command(self.expect_finding("lacks the object generations/")))
        self.assertIn("is partial", cluster.first.try_run("walrus-cli cluster checkpoint").stdout)
        self.give_up_remote_records(topic)
        self.cli("cluster checkpoint")
        self.expect_working_bucket()

    def test_a_second_cluster_gets_its_own_prefix(self):
        for name in ("taken", "free"):
            (self.directory / name).mkdir()
        with contextlib.closing(Broker(9, object_store=f"file://{self.directory}/taken")) as owner:
            owner.wait_until_ready()
            owner.run("walrus-cli cluster checkpoint")
        cluster = self.start_cluster(object_store=f"file://{self.directory}/taken")
        self.expect_finding("belongs to another cluster")
        cluster.roll(object_store=f"file://{self.directory}/free")
        self.cli("cluster checkpoint")
        self.expect_working_bucket()

    def test_the_restored_cluster_works_after_the_old_one_is_stopped(self):
        cluster = self.start_with_bucket()
        topic = self.topic_with_record()
        self.cli("cluster checkpoint")
        restored = cluster.add(9, join=None, flags=FORCED_RESTORE)
        restored.wait_until_ready()
        self.expect_finding("another cluster was restored")
        for broker_id in (1, 2, 3):
            cluster[broker_id].kill()
        self.expect_record(topic)
        self.cli("cluster checkpoint")
        self.expect_working_bucket("^(?!.*under-replicated)")  # It has one broker of three.

    def test_a_cluster_takes_its_bucket_back(self):
        cluster = self.start_with_bucket()
        self.cli("cluster checkpoint")
        mistake = cluster.add(9, join=None, flags=FORCED_RESTORE)
        mistake.wait_until_ready()
        mistake.kill()
        cluster.first.run(printed_command(self.expect_finding("another cluster was restored")))
        self.cli("cluster checkpoint")
        self.expect_working_bucket()

    def test_checkpoints_resume_when_every_partition_has_a_leader_with_the_setting(self):
        cluster = self.start_with_bucket()
        topic = self.offload(self.tiered_topic("-r 1"))
        broker = cluster.leader(topic)
        broker.kill()
        advice = self.expect_alert("WalrusCheckpointPartial")
        self.assertIn(f"partition {topic} is incomplete",
                      self.follow(advice, "walrus-cli checkpoints describe"))
        self.expect_finding(f"is partial.*{topic}")
        broker.start(object_store=None)
        self.expect_finding("^bucket: .*object.store", broker)
        self.expect_finding("the last checkpoint has", next(b for b in cluster if b is not broker))
        broker.restart(object_store=f"file://{self.bucket}")
        self.expect_recovery(topic)
        self.expect_no_alert("WalrusCheckpointPartial")
        self.expect_working_bucket()

    def test_a_lower_copy_lag_ends_the_upload_backlog(self):
        cluster = self.start_with_bucket(0)
        topic = self.tiered_topic("-c remote.copy.lag.ms=3600000")
        advice = self.expect_alert("WalrusUploadLagGrows", ANY_LAG)
        self.assertIn("lag", self.follow(advice, "walrus-cli cluster object-store",
                                         at=cluster.leader(topic)))
        self.cli(f"topics alter {topic} -c remote.copy.lag.ms=0")
        self.expect_no_alert("WalrusUploadLagGrows", ANY_LAG)
        self.expect_record(self.offload(topic))


if __name__ == "__main__":
    main()
