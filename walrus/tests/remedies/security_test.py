"""Remedies for security warnings, rejected clients and expiring certificates."""

import urllib.error
import urllib.request

from lib.certificates import Authority
from lib.one_and_three import SECRET_FILE
from lib.waiting import PATIENCE_S, until
from remedy_case import PUBLIC_ADDRESS, RemedyCase, main, printed_command


def as_user(name):
    return ("-X security.protocol=sasl_plaintext -X sasl.mechanism=SCRAM-SHA-256 "
            f"-X sasl.username={name} -X sasl.password=secret")


class SecurityCase(RemedyCase):
    def users_file(self, *names):
        return self.write_file("users", "".join(self.cli(f"users line {name}", "secret\n")
                                                for name in names))

    def expect_rejection(self, words, pattern, stdin=""):
        def attempt():
            done = self.cluster.first.try_run(f"walrus-cli --timeout 1s {words}", stdin)
            self.assertNotEqual(done.returncode, 0)
            errors.append(done.stderr)
            return pattern in done.stderr
        errors = []
        until(lambda: f"'{pattern}' in {errors[-1]}", attempt)

    def expect_success(self, words, stdin=""):
        until(words,
              lambda: not self.cluster.first.try_run(f"walrus-cli {words}", stdin).returncode)


class Authentication(SecurityCase):
    def test_requiring_authentication_ends_the_warnings_and_clients_pass_credentials(self):
        cluster = self.start_cluster()
        cluster[3].restart(kafka_host=PUBLIC_ADDRESS)
        self.expect_finding("^unauthenticated_listeners", cluster[3])
        cluster.reload(client_authentication="required", users_file=self.users_file("admin"))
        self.expect_no_finding(at=cluster[3], options=as_user("admin"))
        self.expect_rejection("topics list", "")
        cluster.wait_for_log("before it authenticated")
        self.cli(f"{as_user('admin')} topics list")

    def test_correcting_a_broken_file_ends_the_alert(self):
        cluster = self.start_cluster()
        cluster[1].restart(acl_file=self.write_file("acls", "super ANONYMOUS\n"),
                           file_check_interval_ms=200)
        self.write_file("acls", "super ANONYMOUS\nnonsense\n")
        self.expect_finding("^security_reload_failed")
        self.expect_alert("WalrusSecurityReloadFailed")
        self.write_file("acls", "super ANONYMOUS\nsuper admin\n")
        self.expect_no_finding()
        self.expect_no_alert("WalrusSecurityReloadFailed")

    def test_deleting_the_stored_password_ends_the_shadowing(self):
        cluster, admin = self.start_cluster(), as_user("admin")
        cluster.reload(client_authentication="required", users_file=self.users_file("admin"),
                       acl_file=self.write_file("acls", "super admin\n"))
        self.cli(f"{admin} users set alice", "old-secret\n")
        cluster.reload(users_file=self.users_file("admin", "alice"))
        finding = self.expect_finding("^shadowed_credentials", options=admin)
        done = cluster.first.try_run(f"{printed_command(finding)} {admin}")
        self.assertEqual((done.returncode, "was removed" in done.stderr), (1, True), done.stderr)
        self.expect_no_finding(options=admin)
        self.cli(f"{as_user('alice')} topics list")

    def test_the_admin_api_accepts_the_token_and_an_allowed_host(self):
        def status(**headers):
            request = urllib.request.Request(f"http://{broker.admin}/v1/node", headers=headers)
            try:
                with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
                    return response.status
            except urllib.error.HTTPError as error:
                return error.code

        broker = self.start_cluster()[3]
        broker.restart(admin_host=PUBLIC_ADDRESS)
        self.assertEqual(status(Host="proxy.test"), 403)
        broker.reload(admin_allowed_hosts="proxy.test")
        self.assertEqual(status(Host="proxy.test"), 200)
        token = self.write_file("token", "0123456789abcdef" * 4)
        broker.reload(admin_token_file=token)
        self.assertEqual(status(), 401)
        wrong = self.write_file("wrong-token", "wrong")
        self.expect_finding("^settings: ", broker, f"--admin-token-file {wrong}")
        self.expect_no_finding(at=broker)  # doctor reads the host token.
        self.assertEqual(status(Authorization=f"Bearer {token.read_text()}"), 200)
        self.expect_no_finding(at=broker, options=f"--admin-token-file {token}")


class Authorization(SecurityCase):
    def setUp(self):
        super().setUp()
        # Smaller files limit the ACLs of a request.  An election would fail a change of ACLs.
        self.start_cluster(wal_file_bytes=8 << 20, broker_session_timeout_ms=10_000)
        self.topic, self.admin = self.topic_with_record(), as_user("admin")
        self.acls = self.write_file("acls", "super admin\n")
        self.cluster.reload(client_authentication="allowed", acl_file=self.acls,
                            users_file=self.users_file("admin", "alice"))

    def test_a_prefixed_acl_replaces_those_that_fill_the_metadata(self):
        acls, operations = [], "read,write,create,delete,alter,describe"
        while all(limit["state"] == "ok" for limit in self.cluster.first.page("node")["limits"]):
            topics = ",".join(f"payroll-{len(acls)}-{number:0230}" for number in range(100))
            acls.append(f"allow {'a' * 1000} {operations} topic:{topics}")
            self.cli(f"{self.admin} acls add {acls[-1]}")
        self.expect_finding("'security_metadata_bytes'.*use prefixed ACLs", options=self.admin)
        self.cli(f"{self.admin} acls add allow alice read topic:payroll-*")
        for acl in acls[:3]:
            self.cli(f"{self.admin} acls remove {acl}")
        self.expect_no_finding(options=self.admin)

    def test_the_log_names_the_missing_acl(self):
        produce = f"{as_user('alice')} produce {self.topic}"
        consume = f"{as_user('alice')} consume {self.topic} --group billing -n 1"
        self.expect_rejection(produce, "opic authorization failed", "record\n")
        self.cluster.wait_for_log(f"denied .*alice.*topic {self.topic}")
        self.cli(f"{self.admin} acls add allow alice read,write topic:{self.topic}")
        self.expect_success(produce, "record\n")
        self.expect_rejection(consume, "roup authorization failed")
        self.cluster.wait_for_log("denied .*alice.*group billing")
        self.cli(f"{self.admin} acls add allow alice read group:billing")
        self.expect_success(consume)

    def test_stored_acls_are_enforced_once_the_broker_has_an_acl_file(self):
        acl = f"allow alice read topic:{self.topic}"
        self.cli(f"{self.admin} acls add {acl}")
        broker = self.cluster[3]
        broker.end()
        broker.start(wait=False, acl_file=None)
        broker.wait_for_log("serves no client", "set acl_file")
        broker.reload(acl_file=self.acls)
        broker.wait_until_ready()
        self.expect_no_finding(at=broker, options=self.admin)
        self.expect_rejection(f"{as_user('alice')} topics delete {self.topic}", "authoriz")

    def test_acls_that_can_never_match_are_corrected(self):
        self.cli(f"{self.admin} acls add allow alice read topic:*roll")
        self.expect_finding("^ineffective_acls: .*`walrus-cli acls`", options=self.admin)
        self.cli(f"{self.admin} acls remove allow alice read topic:*roll")
        self.cli(f"{self.admin} acls add allow alice read topic:payroll")
        self.expect_no_finding(options=self.admin)


class ClusterSecret(SecurityCase):
    def test_the_secret_ends_the_warnings_once_all_brokers_have_it(self):
        cluster = self.start_cluster(cluster_secret_file=None)
        cluster[3].restart(raft_host=PUBLIC_ADDRESS)
        self.expect_finding("^peer_listener_without_tls", cluster[3])
        cluster[3].reload(cluster_secret_file=SECRET_FILE)
        self.expect_finding("^cluster_secret_not_in_force", cluster[3])
        cluster.reload(cluster_secret_file=SECRET_FILE)
        self.expect_no_finding(at=cluster[3])


class Certificates(SecurityCase):
    def test_tls_is_enabled_with_separate_cas_and_its_certificates_are_renewed(self):
        cluster = self.start_cluster(cluster_secret_file=None)
        topic = self.topic_with_record()
        peers, clients = Authority(self.directory / "peers"), Authority(self.directory / "clients")
        cluster[3].restart(raft_host=PUBLIC_ADDRESS)
        self.expect_finding("^peer_listener_without_tls", cluster[3])
        for broker in cluster:
            broker.end()
        certificate, key = peers.issue("broker")
        cluster.start_stopped(peer_tls_cert=certificate, peer_tls_key=key, peer_tls_ca=peers.file)
        self.expect_no_finding(at=cluster[3])

        for broker in cluster:
            certificate, key = clients.issue(broker.host, broker.host)
            broker.reload(client_tls="allowed", client_tls_cert=certificate, client_tls_key=key,
                          client_tls_ca=clients.file)
        self.expect_no_finding()

        self.expect_alert("WalrusCertificateEnds")
        self.expect_alert("WalrusClientCertificateEnds")
        peers.issue("broker", days=90)
        for broker in cluster:
            clients.issue(broker.host, broker.host, days=90)
            broker.reload()
        self.expect_no_alert("WalrusCertificateEnds")
        self.expect_no_alert("WalrusClientCertificateEnds")
        self.expect_recovery(topic)

        cluster.reload(client_tls="required")
        self.expect_rejection("topics list", "")
        cluster.wait_for_log("level=warn.*TLS")
        self.assertIn(topic, self.cli(f"--tls-ca {clients.file} topics list"))


if __name__ == "__main__":
    main()
