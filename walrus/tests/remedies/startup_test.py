"""Remedies for a broker that does not start or cannot find its peers."""

import contextlib
import socket
import socketserver
import subprocess
import threading

from cluster import Broker
from lib.certificates import Authority
from remedy_case import RemedyCase, SharedClusterCase, blocked_peer_port, main


class Restart(SharedClusterCase):
    def setUp(self):
        super().setUp()
        self.topic, self.broker = self.topic_with_record(), self.cluster[3]
        self.broker.end()

    def test_a_port_in_use_is_freed_or_changed(self):
        for setting, port in (("kafka_port", 9092), ("raft_port", 6000)):
            with socket.create_server((self.broker.host, port)):
                self.broker.start(wait=False)
                self.expect_exit(self.broker, 75, str(port))
                self.broker.start(**{setting: port + 1})
                self.expect_recovery(self.topic)
                self.expect_no_finding()
            self.broker.restart(**{setting: port})
            self.expect_recovery(self.topic)
            self.broker.end()

    def test_stopping_the_other_process_unlocks_the_data_directory(self):
        with contextlib.closing(Broker(3, data_dir=self.broker.data_dir, kafka_port=0,
                                       text_port=0, admin_port=0)) as other:
            other.wait_until_ready()
            self.broker.start(wait=False)
            self.expect_exit(self.broker, 75, "lock|another")
        self.broker.start()
        self.expect_recovery(self.topic)

    def test_the_invalid_setting_is_named_and_corrected(self):
        self.broker.start(wait=False, durability="paper")
        self.expect_exit(self.broker, 78, "durability")
        self.assertIn("durability", self.broker.check_config().stderr)
        self.broker.start(durability="disk")
        self.expect_recovery(self.topic)

    def test_a_broker_starts_once_its_disk_is_mounted(self):
        self.broker.data_dir.rename(self.directory / "disk")
        self.broker.start(wait=False)
        self.expect_exit(self.broker, 78, "mount it")
        (self.directory / "disk").rename(self.broker.data_dir)
        self.broker.start()
        self.expect_recovery(self.topic)


class NameServer(socketserver.BaseRequestHandler):
    """Resolves broker3.test to 127.0.0.3, and knows no other name."""

    def handle(self):
        query, connection = self.request
        question = query[12:query.index(b"\0", 12) + 5]
        is_known = question.startswith(b"\7broker3\4test\0")
        answers = int(is_known and question.endswith(b"\0\1\0\1"))
        header = query[:2] + bytes([0x81, 0x80 if is_known else 0x83, 0, 1, 0, answers, 0, 0, 0, 0])
        address = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton("127.0.0.3")
        connection.sendto(header + question + address * answers, self.client_address)


class Peers(RemedyCase):
    def test_a_broker_joins_after_the_address_the_firewall_or_tls_is_corrected(self):
        cluster = self.start_cluster()
        authority = Authority(self.directory / "ca")
        certificate, key = authority.issue("broker")
        tls = {"peer_tls_cert": certificate, "peer_tls_key": key, "peer_tls_ca": authority.file}
        with blocked_peer_port(cluster[3]):
            new = (cluster.add(4, join="127.0.0.1:6001"), cluster.add(5, join="127.0.0.3:6000"),
                   cluster.add(6, **tls))
            for broker in new:
                self.expect_exit(broker, 75, broker.settings["join"])
        cluster[4].start(join="127.0.0.1:6000")
        cluster[6].start(**dict.fromkeys(tls))
        cluster[5].start()
        cluster.await_health()

    def test_peers_connect_after_the_name_server_and_the_name_are_corrected(self):
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.1.1", 53))
        server = self.enterContext(socketserver.UDPServer(("127.0.1.2", 53), NameServer))
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        self.addCleanup(server.shutdown)
        for name, text in (("resolv.conf", "nameserver 127.0.1.1\noptions timeout:4 attempts:1\n"),
                           ("nsswitch.conf", "hosts: files dns\n")):
            subprocess.run(["mount", "--bind", self.write_file(name, text), f"/etc/{name}"],
                           check=True)
            self.addCleanup(subprocess.run, ["umount", f"/etc/{name}"], check=True)
        cluster = self.start_cluster()
        topic = self.topic_with_record("-c min.insync.replicas=3")

        cluster[3].restart(wait=False, raft_advertise_host="broker3.test")
        cluster.wait_for_log("the DNS lookup of broker3.test takes more than 2000 ms")
        self.write_file("resolv.conf", "nameserver 127.0.1.2\n")
        self.expect_recovery(topic)

        cluster[3].restart(wait=False, raft_advertise_host="mistyped.test")
        cluster.wait_for_log("the DNS lookup of mistyped.test failed")
        cluster[3].restart(raft_advertise_host="broker3.test")
        self.expect_recovery(topic)


if __name__ == "__main__":
    main()
