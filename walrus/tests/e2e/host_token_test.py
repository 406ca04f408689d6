#!/usr/bin/env python3
"""The host token: walrus-cli finds it by itself, and sends it only to the broker that wrote it.

The test runs in a network namespace of its own, where it can listen beside the broker.
"""

import http.server
import os
import signal
import subprocess
import threading
import unittest
from pathlib import Path

from lib import private_network
from lib.one_and_three import SMALL
from lib.server_case import ServerCase
from lib.walrusd_process import PATIENCE_S, clean_environment

ADDRESS = "10.0.0.7"
ACLS = "super admin\n"


class Recorder(http.server.BaseHTTPRequestHandler):
    """Stands for another program on the host, which asks for credentials."""

    def do_GET(self):
        self.server.received.append(self.headers["Authorization"])
        self.send_error(401)

    def log_message(self, *_):
        pass


class HostToken(ServerCase):
    def secured(self, *flags, **options):
        return self.start(*SMALL, "--first-start-wait-ms=0",
                          f"--acl-file={self.write('acls', ACLS)}", *flags, **options)

    def cli(self, admin, *flags, cwd="/", **variables):
        return subprocess.run([os.environ["WALRUS_CLI"], "--admin", admin, *flags, "cluster",
                               "brokers"], capture_output=True, text=True, timeout=PATIENCE_S,
                              cwd=cwd, env=clean_environment(**variables))

    def assert_allowed(self, admin, *flags, **variables):
        done = self.cli(admin, *flags, **variables)
        self.assertEqual(done.returncode, 0, done.stderr)

    def assert_no_token_is_sent(self, host, port):
        with http.server.HTTPServer((host, port), Recorder) as other:
            other.received = []
            threading.Thread(target=other.serve_forever).start()
            try:
                self.cli(f"{host}:{other.server_port}", WALRUS_DATA_DIR=self.data_dir)
            finally:
                other.shutdown()
        self.assertEqual(set(other.received), {None})

    def token_file(self):
        return Path(self.data_dir, "host-token-1")

    def test_only_the_owner_can_read_it_and_each_start_replaces_it(self):
        server = self.secured()
        first = self.token_file().read_text().split()[0]
        server.end()
        self.token_file().chmod(0o644)
        server.start()
        self.assertEqual(self.token_file().stat().st_mode & 0o777, 0o600)
        second = self.token_file().read_text().split()[0]
        self.assertNotEqual(first, second)
        self.assertNotIn(second, server.log() + server.get("/v1/config"))
        self.assertEqual(self.cli(server.admin, WALRUS_ADMIN_TOKEN=first).returncode, 1)

    def test_the_cli_finds_it_by_the_settings_of_the_broker(self):
        admin = self.secured().admin
        self.assertIn("authentication required", self.cli(admin).stderr)
        self.assert_allowed(admin, cwd=self.directory)
        self.assert_allowed(admin, WALRUS_DATA_DIR=self.data_dir)
        self.assert_allowed(admin, KAFKA_LOG_DIRS=f"{self.data_dir},/other")
        self.assert_allowed(admin, f"--admin-token-file={self.token_file()}")
        for name, text in (("a.toml", f'node_id = 1\ndata_dir = "{self.data_dir}"  # Here.\n'),
                           ("b.toml", f"data_dir='{self.data_dir}'\r\n"),
                           ("server.properties", f"log.dirs={self.data_dir}, /other\n")):
            self.assert_allowed(admin, WALRUS_CONFIG=self.write(name, text))

    def test_each_broker_of_a_host_gets_its_own_token(self):
        servers = [self.secured(data_dir=f"{self.data_dir}{number}") for number in (1, 2)]
        for server in servers:
            self.assert_allowed(server.admin, cwd=self.directory)

    def test_a_listener_on_every_address_is_reached_by_each_of_them(self):
        port = self.secured("--admin-host=0.0.0.0").port("admin")
        for host in ("127.0.0.1", "127.0.0.9", "localhost", ADDRESS):
            self.assert_allowed(f"{host}:{port}", WALRUS_DATA_DIR=self.data_dir)

    def test_it_appears_when_a_reload_turns_security_on(self):
        config = self.write("walrus.toml", "")
        server = self.start(*SMALL, f"--config={config}")
        self.assertFalse(self.token_file().exists())
        self.write("walrus.toml", f'acl_file = "{self.write("acls", ACLS)}"\n')
        server.send_signal(signal.SIGHUP)
        server.wait_for_log("wrote the host token")
        self.assertEqual(self.cli(server.admin).returncode, 1)
        self.assert_allowed(server.admin, WALRUS_DATA_DIR=self.data_dir)

    def test_a_failed_write_is_repeated_when_the_token_is_needed(self):
        obstacle = self.token_file() / "obstacle"
        obstacle.mkdir(parents=True)
        server = self.secured()
        server.wait_for_log("cannot write the host token")
        obstacle.rmdir()
        self.assert_allowed(server.admin, WALRUS_DATA_DIR=self.data_dir)

    def test_no_other_listener_gets_it(self):
        server = self.secured()
        self.assert_no_token_is_sent("127.0.0.1", 0)
        self.assert_no_token_is_sent("127.0.0.2", server.port("admin"))
        server.kill()
        self.assert_no_token_is_sent("127.0.0.1", server.port("admin"))

    def test_a_token_of_another_network_namespace_is_not_used(self):
        admin = self.secured().admin
        self.token_file().write_text(self.token_file().read_text().replace("net:[", "net:[1"))
        self.assertEqual(self.cli(admin, WALRUS_DATA_DIR=self.data_dir).returncode, 1)


if __name__ == "__main__":
    private_network.enter({}, (ADDRESS,))
    unittest.main(verbosity=2)
