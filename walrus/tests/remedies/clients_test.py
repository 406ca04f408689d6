"""Remedies for clients that cannot connect, get errors or fall behind."""

import re
import socket
import time

from lib.record_batches import batch_at
from lib.waiting import until
from remedy_case import PUBLIC_ADDRESS, SharedClusterCase, main, records

MESSAGE_TOO_LARGE, INVALID_TIMESTAMP = 10, 32


class Addresses(SharedClusterCase):
    def test_other_hosts_connect_with_kafka_host_and_kafka_advertise_host(self):
        broker, topic = self.cluster[3], self.topic_with_record()
        with self.assertRaises(ConnectionRefusedError):
            socket.create_connection((PUBLIC_ADDRESS, 9092))
        broker.restart(kafka_host=PUBLIC_ADDRESS)
        self.assertIn(topic, self.cli(f"--kafka {PUBLIC_ADDRESS} topics list"))

        broker.restart(kafka_advertise_host="127.0.0.99")
        self.expect_finding("^broker 3: .*check its advertised address")
        broker.restart(kafka_advertise_host=PUBLIC_ADDRESS)
        self.expect_no_finding()
        self.cluster.await_health()
        self.cli(f"cluster transfer --topic {topic} --to 3")
        self.assertEqual(self.cli(f"consume {topic} -n 1"), "the first record\n")

    def test_doctor_passes_with_the_addresses_of_a_running_broker(self):
        broker = self.cluster[2]
        self.expect_finding("^text: ", options=f"--addr {broker.admin}")
        broker.end()
        done = broker.try_run("walrus-cli --timeout 1s doctor")
        self.assertEqual(re.findall(r"(?m)^unreachable +(\w+)", done.stdout),
                         ["text", "kafka", "admin"])
        broker.start()
        self.expect_no_finding(at=broker, options=f"--addr {broker.client}")


class Records(SharedClusterCase):
    settings = {"wal_file_bytes": 4 << 20}

    def test_a_large_batch_is_accepted_after_both_limits_are_raised(self):
        topic, batch = self.create_topic(), records(bytes(1_100_000))
        self.produce(topic, batch, MESSAGE_TOO_LARGE)
        self.cluster.roll(ring_size_bytes=8 << 20, wal_file_bytes=8 << 20)
        self.produce(topic, batch, MESSAGE_TOO_LARGE)
        self.cli(f"topics alter {topic} -c max.message.bytes=2000000")
        self.expect_record(topic, bytes(1_100_000), self.produce(topic, batch))

    def test_a_timestamp_is_accepted_in_milliseconds(self):
        topic = self.create_topic()
        self.produce(topic, batch_at([time.time_ns() // 1000]), INVALID_TIMESTAMP)
        self.produce(topic, batch_at([time.time_ns() // 1_000_000]))

    def test_groups_describe_shows_the_lag_of_the_alert(self):
        topic = self.topic_with_record()
        self.cli(f"groups reset billing {topic} --to beginning")
        lag = self.produce(topic, records(count=10_500)) + 10_500
        advice = self.expect_alert("WalrusConsumerFallsBehind")
        until("the lag", lambda: re.search(
            rf"{topic} .* {lag}\b", self.follow(advice, "walrus-cli groups describe", "billing")))
        self.cli(f"consume {topic} --group billing -e")
        self.expect_no_alert("WalrusConsumerFallsBehind")


if __name__ == "__main__":
    main()
