"""Compose files in the styles of Kafka's images work with the Walrus image."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import compose
from lib import private_network
from lib.waiting import until


def variables(prefix, **properties):
    return {prefix + name.upper(): value for name, value in properties.items()}


def kcat(address, *arguments, lines=""):
    return subprocess.run(["kcat", "-b", address, "-t", "orders", *arguments], input=lines,
                          text=True, stdout=subprocess.PIPE, check=True, timeout=120).stdout


class KafkaCompose(unittest.TestCase):
    def setUp(self):
        self.project = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def up(self, specs):
        services = compose.up(specs, self.project)
        for service in services.values():
            self.addCleanup(service.down)
        self.wait_for(*services.values())
        return services

    def wait_for(self, *services):
        for service in services:
            until(service.log.read_text, service.is_healthy, interval_s=0.5)

    def recreate(self, *services):
        for service in services:
            service.down()
        for service in services:
            service.up()
        self.wait_for(*services)

    def test_three_brokers_that_count_from_zero_keep_their_records_in_their_volumes(self):
        services = self.up({f"kafka-{n}": {
            "ports": [f"{9094 + n}:9094"], "volumes": [f"data-{n}:/bitnami/kafka"],
            "healthcheck": {"test": "kafka-topics.sh --bootstrap-server localhost:9092 --list"},
            "environment": variables(
                "KAFKA_CFG_", node_id=n, process_roles="controller,broker",
                controller_quorum_voters="0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093",
                listeners="PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094",
                advertised_listeners=f"PLAINTEXT://:9092,EXTERNAL://localhost:{9094 + n}",
                listener_security_protocol_map="EXTERNAL:PLAINTEXT", num_partitions=3,
                log_retention_hours=24 if n == 0 else -1)}
            for n in range(3)})
        kcat("localhost:9094", "-P", lines="one\n")
        self.assertIn("broker 3 at localhost:9096", kcat("localhost:9096", "-L"))
        self.assertRegex(services["kafka-0"].run("walrus-cli -o jsonl topics config orders")
                         .stdout, r'"retention.ms"\D*-1')
        self.recreate(*services.values())
        self.assertEqual(kcat("kafka-1:9092", "-Ceq"), "one\n")

    def test_brokers_find_each_other_through_a_dedicated_controller_that_loses_its_disk(self):
        common = {"controller_quorum_voters": "9@controller:9093",
                  "controller_listener_names": "CONTROLLER"}
        services = self.up({"controller": {"environment": variables(
            "KAFKA_", node_id=9, process_roles="controller", listeners="CONTROLLER://:9093",
            **common)}} | {f"broker-{n}": {
                "volumes": [f"data-{n}:/var/lib/kafka/data"], "environment": variables(
                    "KAFKA_", node_id=n, process_roles="broker", **common,
                    advertised_listeners=f"PLAINTEXT://broker-{n}:9092")} for n in (4, 5, 6)})
        kcat("broker-4:9092", "-P", lines="one\n")
        lost = [services["controller"], services["broker-4"]]
        for service in lost:
            service.down()
        shutil.rmtree(self.project / "data-4")
        for service in lost:
            service.up()
        self.wait_for(*lost)
        self.assertEqual(kcat("broker-4:9092", "-Ceq"), "one\n")

    def test_a_start_script_and_the_tools_of_health_checks_work(self):
        (self.project / "client").write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            'sasl.jaas.config=Module required username="app" password="a b";\n')
        connect = "--bootstrap-server=kafka:9092 --command-config /client"
        kafka = self.up({"kafka": {
            "volumes": ["./client:/client"],
            "command": ["bash", "-c", 'echo "kafka-storage format -t $(kafka-storage random-uuid)"'
                        " >>/etc/confluent/docker/ensure && /etc/confluent/docker/run"],
            "healthcheck": {"test": f"/opt/kafka/bin/kafka-broker-api-versions.sh {connect}"},
            "environment": variables(
                "KAFKA_", advertised_listeners="SASL_PLAINTEXT://kafka:9092",
                controller_quorum_voters="1@kafka:29093", sasl_enabled_mechanisms="PLAIN",
                listener_name_sasl__plaintext_plain_sasl_jaas_config=(
                    "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n"
                    'user_app="a b";'))}})["kafka"]
        created = kafka.run(f"kafka-topics {connect} --create --if-not-exists --topic orders "
                            "--partitions 2 --config retention.ms=1000")
        self.assertEqual(created.returncode, 0, created.stderr)
        self.assertEqual(kafka.run(f"kafka-topics {connect} --list").stdout, "orders\n")
        self.assertIn("does not support '--alter'", kafka.run("kafka-topics --alter").stderr)
        self.assertIn("3 brokers", kafka.run(f"cub kafka-ready {connect} 3 1").stderr)
        self.assertEqual(kafka.run(f"kafka-cluster cluster-id {connect}").stdout, "")
        self.assertNotEqual(kafka.run("cub kafka-ready -b kafka:9999 1 1").returncode, 0)


if __name__ == "__main__":
    private_network.enter({})
    compose.create_network()
    unittest.main(verbosity=2)
