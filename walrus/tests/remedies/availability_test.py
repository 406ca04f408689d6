"""Remedies for brokers that are down, lost, paused or badly placed."""

import re
import shutil
import signal

from lib.waiting import until
from remedy_case import (TROUBLESHOOTING, RemedyCase, SharedClusterCase, blocked_peer_port, main,
                         printed_command, records)

NOT_ENOUGH_REPLICAS = 19


class Outages(SharedClusterCase):
    def test_restarting_a_broker_ends_offline_and_under_replicated_partitions(self):
        single, replicated = self.topic_with_record("-r 1"), self.topic_with_record()
        broker = self.cluster.leader(single)
        broker.kill()
        is_down = rf"(?m)^ *{broker.id} +down"
        self.expect_finding(f"broker {broker.id} is marked down")
        self.assertRegex(self.cluster.first.run(printed_command(self.expect_finding("^leaders"))),
                         is_down)
        advice = self.expect_alert("WalrusTopicsWithoutLeader")
        self.assertRegex(self.follow(advice, "walrus-cli cluster nodes"), is_down)
        self.assertRegex(self.follow(advice, "walrus-cli cluster partitions"),
                         f"{single} .*sealing")
        self.assertRegex(self.follow(TROUBLESHOOTING, "walrus-cli cluster partitions"),
                         f"{single} .*sealing")
        self.expect_alert("WalrusNodeDown")
        self.expect_alert("WalrusTooFewCopies")

        broker.start()
        self.expect_recovery(single)
        self.expect_recovery(replicated)
        for alert in ("WalrusTopicsWithoutLeader", "WalrusNodeDown", "WalrusTooFewCopies"):
            self.expect_no_alert(alert)
        self.expect_no_finding()

    def test_lowering_min_insync_replicas_resumes_writes(self):
        topic = self.topic_with_record("-c min.insync.replicas=3")
        self.cluster[self.cluster.leader(topic).id % 3 + 1].kill()
        self.produce(topic, error=NOT_ENOUGH_REPLICAS)
        self.cluster.controller()
        self.cli(f"topics alter {topic} -c min.insync.replicas=2")
        self.expect_writable(topic)

    def test_restarting_a_majority_brings_the_controller_back(self):
        topic = self.topic_with_record()
        for broker_id in (2, 3):
            self.cluster[broker_id].kill()
        advice = self.expect_alert("WalrusNoController")
        self.assertRegex(self.follow(advice, "walrus-cli cluster nodes"), r"(?m)^ *3 +\w+ +\w+ +no")
        self.expect_finding("^admin: .*not ready")
        status = self.cluster[1].try_run("walrus-cli cluster status")
        self.assertRegex(status.stdout, "controller +-")
        self.assertIn("counts may be out of date", status.stderr)
        # Metadata names a dead broker as the controller, but the request waits at the live one.
        self.assertIn("timed out",
                      self.cluster[1].try_run("walrus-cli --timeout 2s quotas list").stderr)
        self.cluster[1].kill()
        self.expect_alert("WalrusClusterDown")
        self.cluster[1].start(wait=False)
        until(lambda: f"a reason in {self.cluster[1].readiness()}",
              lambda: re.search("majority|quorum", str(self.cluster[1].readiness())))

        self.cluster.start_stopped()
        self.expect_recovery(topic)
        self.assertIn("the first record", self.cli(f"consume {topic} --group readers -n 1"))
        for alert in ("WalrusClusterDown", "WalrusNoController"):
            self.expect_no_alert(alert)
        self.expect_no_finding()


class Changes(RemedyCase):
    def test_opening_the_peer_ports_brings_the_controller_back(self):
        cluster = self.start_cluster()
        topic = self.topic_with_record()
        with blocked_peer_port(*cluster):
            self.expect_alert("WalrusNoController")
        self.expect_no_alert("WalrusNoController")
        self.expect_recovery(topic)

    def test_a_broker_with_a_lost_disk_is_removed_and_a_new_one_is_added(self):
        cluster = self.start_cluster()
        topic = self.topic_with_record()
        cluster[3].kill()
        shutil.rmtree(cluster[3].data_dir)
        cluster[3].start(wait=False)
        self.expect_exit(cluster[3], 78, "choose another node_id")
        self.assertIn(topic, self.follow(self.expect_finding("segments are under-replicated"),
                                         "walrus-cli cluster segments"))
        self.follow(self.expect_alert("WalrusTooFewCopies"), "walrus-cli cluster remove", "3")
        cluster.add(4).wait_until_ready()
        self.follow(TROUBLESHOOTING, "walrus-cli cluster repair")
        self.expect_no_alert("WalrusTooFewCopies")
        until("the repair", lambda: "under-replicated    0" in self.follow(
            TROUBLESHOOTING, "walrus-cli cluster repair-status"))
        self.expect_recovery(topic)

    def test_starting_brokers_brings_back_an_offline_coordinator_log(self):
        cluster = self.start_cluster()
        for broker in (4, 5):
            cluster.add(broker).wait_until_ready()
        first = cluster.first
        until("five voters", lambda: len(first.page("cluster")["metadata"]["voters"]) == 5)
        self.cli(f"groups reset billing {self.topic_with_record()} --to end")
        *_, log = (each for each in first.page("segments")["segments"] if each["topic"][0] == "@")
        down = [cluster[each] for each in log["replicas"] if each != first.id][:2]
        for broker in down:
            broker.kill()
        command = printed_command(self.expect_finding("^groups"))
        self.assertRegex(first.run(command), rf"(?m)^ *{down[0].id} +down")
        cluster.start_stopped()
        self.expect_no_finding("^groups")
        self.assertIn("billing", self.cli("groups list"))

    def test_an_unclean_seal_revives_a_partition_whose_only_replica_is_lost(self):
        cluster = self.start_cluster()
        self.cli("topics create orders -r 1 -c walrus.segment.records=10 "
                 "-c walrus.leader.rotation=off")
        self.produce("orders", records(b"in a sealed segment", 10))
        until("a new segment", lambda: len(cluster.first.page("segments")["segments"]) > 1)
        self.produce("orders", records(b"in the open segment"))
        lost = cluster.leader("orders")
        lost.kill()
        self.expect_alert("WalrusTopicsWithoutLeader")
        cluster.first.run(re.search("(?m)^walrus-cli cluster unclean-seal orders.*",
                                    TROUBLESHOOTING)[0])
        self.produce("orders")
        self.assertIn("LOST", self.follow(TROUBLESHOOTING, "walrus-cli cluster segments"))
        self.assertEqual(self.cli("consume orders -n 1"), "record\n")
        cluster.replace(lost)
        cluster.await_health()

    def test_a_rejected_decommission_names_its_remedy(self):
        cluster = self.start_cluster()
        single = self.topic_with_record("-r 1")
        replicated = self.topic_with_record()
        lost = cluster.leader(single)
        lost.kill()
        _, leaving = cluster
        until("a dead broker", lambda: cluster.first.metric("walrus_live_nodes") == 2)

        def rejection(broker):
            done = cluster.first.try_run(f"walrus-cli cluster decommission {broker.id}")
            self.assertEqual(done.returncode, 2, done.stdout + done.stderr)
            return done.stderr

        self.cli(re.search("topics alter .*", rejection(leaving))[0])
        self.assertIn(f"decommission the brokers that are down ({lost.id})", rejection(leaving))
        cluster.first.run(re.search("`(.*unclean-seal.*)`", rejection(lost))[1])
        for broker in (lost, leaving):
            self.cli(f"cluster decommission {broker.id}")
        self.assertEqual(self.cli(f"consume {replicated} -n 1"), "the first record\n")

    def test_a_longer_session_timeout_tolerates_pauses(self):
        cluster = self.start_cluster(broker_session_timeout_ms=500)

        def pause_a_follower():
            controller = cluster.controller()
            follower = cluster[controller.id % 3 + 1]
            follower.send_signal(signal.SIGSTOP)
            # The pause lasts as long as a client waits in vain.
            self.assertNotEqual(follower.try_run("walrus-cli --timeout 1s health").returncode, 0)
            follower.send_signal(signal.SIGCONT)

        until("the alert", lambda: pause_a_follower() or self.is_active("WalrusBrokersFlapping"))
        cluster.wait_for_log("is marked down.*heartbeat")
        cluster.roll(broker_session_timeout_ms=3000)
        self.expect_no_alert("WalrusBrokersFlapping", during=pause_a_follower)

    def test_three_racks_and_three_replicas_end_the_rack_warnings(self):
        cluster = self.start_cluster()
        topic = self.topic_with_record("-r 2")
        for broker_id in (1, 2):
            cluster[broker_id].restart(rack="a")
        self.expect_finding("have no rack: 3; start them with --rack")
        cluster[3].restart(flags=["--rack", "c"])
        self.expect_no_finding("have no rack")
        finding = self.expect_finding("use three racks and a replication factor of 3")
        cluster[2].restart(rack="b")
        self.cli(f"topics alter {topic} --replication-factor 3")
        cluster.first.run(printed_command(finding))
        self.expect_no_finding()
        self.expect_recovery(topic)


if __name__ == "__main__":
    main()
