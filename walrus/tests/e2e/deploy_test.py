#!/usr/bin/env python3
"""The systemd unit, the image names and the packaged manual of scripts/deploy."""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lib.one_and_three import SMALL, run_tests
from lib.waiting import PATIENCE_S
from lib.walrusd_process import Walrusd, clean_environment

ROOT = Path(__file__).resolve().parents[3]
DEPLOY = ROOT / "scripts" / "deploy"


class Deploy(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def systemctl_reload(self, server: Walrusd, config: Path) -> bool:
        """Runs the unit's ExecReload commands as systemd does: in order, until one fails."""
        unit = (DEPLOY / "debian" / "walrusd.service").read_text()
        for line in re.findall(r"(?m)^ExecReload=(.*)$", unit):
            self.assertIn(line.split()[0], ("/usr/bin/walrusd", "/bin/sh"), "needs another package")
            line = line.replace("${MAINPID}", str(server.process.pid))
            paths = {"/usr/bin/walrusd": server.program, "/etc/walrus/walrus.toml": str(config)}
            command = [paths.get(word, word) for word in shlex.split(line)]
            if subprocess.run(command, env=clean_environment(PATH="/nowhere"), timeout=PATIENCE_S,
                              capture_output=True).returncode != 0:
                return False
        return True

    def test_a_reload_fails_when_the_acls_are_rejected(self) -> None:
        config, acls = self.directory / "walrus.toml", self.directory / "acls"
        config.write_text(f'acl_file = "{acls}"\n')
        acls.write_text("allow alice read topic:orders\n")
        server = Walrusd(os.environ["WALRUSD"], *SMALL, f"--config={config}")
        self.addCleanup(server.close)
        self.assertTrue(self.systemctl_reload(server, config))
        server.wait_for_log("SIGHUP")
        acls.write_text("allow alice frobnicate topic:orders\n")
        self.assertFalse(self.systemctl_reload(server, config))

    def test_the_manifests_name_the_image_that_the_containerfile_builds(self) -> None:
        version = re.search(r"project\(walrus VERSION ([\d.]+)",
                            (ROOT / "CMakeLists.txt").read_text())[1]
        for path in DEPLOY.glob("*/*.yaml"):
            self.assertEqual(set(re.findall(r"image: (\S+)", path.read_text())),
                             {f"walrus:{version}"}, path)
        self.assertIn(f"-t walrus:{version} ", (DEPLOY / "container" / "Containerfile").read_text())
        chart = DEPLOY / "kubernetes" / "chart" / "Chart.yaml"
        self.assertIn(f"\nappVersion: {version}\n", chart.read_text())
        operations = ROOT / "walrus" / "docs" / "operations"
        self.assertIn(f"-t walrus:{version} ", (operations / "kubernetes.md").read_text())
        self.assertIn(f"\n| {version} |", (operations.parent / "CHANGELOG.md").read_text())

    def ship_manual(self, source: Path, destination: Path) -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, "-B", ROOT / "scripts" / "ship_manual.py", source,
                               destination], capture_output=True, text=True)

    def test_the_manual_ships_with_everything_that_it_links_to(self) -> None:
        source, shipped = self.directory / "source", self.directory / "shipped"
        wanted = {"README.md": "[spec](walrus/spec#top) [site](https://example.com) `[a](code)`",
                  "LICENSE": "", "walrus/docs/a/unlinked.md": "![chart](../../../results/c.svg)",
                  "walrus/spec/README.md": '<img src="d.svg">', "walrus/spec/d.svg": "",
                  "results/c.svg": ""}
        for name, content in {**wanted, "walrus/spec/other.md": ""}.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_text(content)
        self.ship_manual(source, shipped).check_returncode()
        self.assertEqual({str(path.relative_to(shipped)) for path in shipped.rglob("*")
                          if path.is_file()}, set(wanted))
        (source / "results" / "c.svg").unlink()
        self.assertIn("unlinked.md links to", self.ship_manual(source, shipped).stderr)

    def test_the_links_of_the_shipped_manual_work(self) -> None:
        # Shipping the copy again fails if any of its links is broken.
        for source, destination in ((ROOT, "once"), (self.directory / "once", "twice")):
            done = self.ship_manual(source, self.directory / destination)
            self.assertEqual(done.returncode, 0, done.stderr)


if __name__ == "__main__":
    run_tests()
