#!/usr/bin/env python3
"""Runs the commands of the README and the manual, and compares their output with the pages.

The first line of a code block says what this test does with the block:

    ```sh               run it as a script
    ```console          run each `$ command`; it must succeed and print the lines below it
    ```console varies   the same, but the output has times, ids or leaders and is not compared
    ```console fails    the same, but each command must exit with an error
    ```sh untested      not run, because it needs root, systemd, Kubernetes or Kafka
    ```bash             not run here: scripts/deploy/machines.sh runs it on five hosts

Each page gets a new shell and an empty directory, in which its prerequisites run first.
With --update, the real output is written into the pages instead of being compared.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from lib import private_network

ROOT = Path(__file__).resolve().parents[3]
MANUAL = ROOT / "walrus" / "docs"
UPDATE = "--update" in sys.argv
TIMEOUT_S = 120
STALE_READ_RETRIES = 10

CLUSTER = "operations/cluster.md"
AUTHENTICATION = "security/authentication.md"
# A page that links to one of these under "Before you begin" continues where that page ends.
PREREQUISITES = (CLUSTER, AUTHENTICATION)

BLOCK = re.compile(r"(?ms)^```(sh|console)\b([^\n]*)\n(.*?)^```$")
# A command continues on the next line after a backslash or a pipe.
COMMAND = re.compile(r"(?m)^\$ ((?:.*[\\|]\n)*.*)\n((?:(?!\$ ).*\n)*)")
STARTS_BROKER = re.compile(r"(?s)^walrusd .* &( |$)")

# A person cannot type the next command before a reload has finished, but this test can.
PRELUDE = r"""
set -o pipefail
reloads() { cat "$1" 2>/dev/null | grep -c 'SIGHUP: reopened the server log' || true; }
kill() {
    [ "$1" = -HUP ] || { builtin kill "$@"; return; }
    local pid log before
    for pid in "${@:2}"; do
        log=$(basename "$(grep -lx "$pid" ./*.pid)" .pid).log
        before=$(reloads "$log")
        builtin kill -HUP "$pid" || return
        until [ "$(reloads "$log")" -gt "$before" ]; do sleep 0.05; done
    done
}
"""


def wait_for(condition, what: str) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {TIMEOUT_S} s: {what}")
        time.sleep(0.02)


class Shell:
    """One bash in an empty directory.  Closing it kills the brokers that it started."""

    def __init__(self):
        self.root = Path(tempfile.mkdtemp(prefix="walrus-manual-"))
        self.directory = self.root / "work"
        self.directory.mkdir()
        programs = [str(Path(os.environ[name]).parent) for name in ("WALRUSD", "WALRUS_CLI")]
        environment = {key: value for key, value in os.environ.items()
                       if not key.startswith("WALRUS")}
        environment["PATH"] = ":".join([*programs, os.environ["PATH"]])
        self.bash = subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
            cwd=self.directory, env=environment, start_new_session=True)
        self.count = 0
        self.run(PRELUDE)

    def run(self, command: str) -> tuple[int, str]:
        """Returns the exit code and the output.  Waits until a started broker is ready."""
        self.count += 1
        script, output, code = (self.root / f"{self.count}.{kind}" for kind in ("sh", "out", "rc"))
        script.write_text(command + "\n")
        self.bash.stdin.write(f"source {script} >>{output} 2>&1 </dev/null; echo $? >{code}\n")
        self.bash.stdin.flush()
        wait_for(lambda: code.exists() and code.read_text().endswith("\n"), command)

        def printed() -> str:
            # Bash reports a killed job whenever it notices it, which can be in a later command.
            return re.sub(r"(?m)^\S+\.sh: line \d+: +\d+ Killed .*\n", "", output.read_text())

        if STARTS_BROKER.match(command):
            wait_for(lambda: printed().endswith("\n"), command)
        text = "".join(line.rstrip() + "\n" for line in printed().splitlines())
        if STARTS_BROKER.match(command) and "walrusd ready" not in text:
            return 1, text
        return int(code.read_text()), text

    def run_script(self, script: str) -> tuple[int, str]:
        """Like run(), but stops at the first command that fails."""
        code, output = self.run(f"trap 'return 1' ERR\n{script}")
        self.run("trap - ERR")
        return code, output

    def broker_logs(self) -> str:
        return "\n".join(line for log in sorted(self.directory.glob("*.log"))
                         for line in log.read_text().splitlines()[-5:])

    def close(self) -> None:
        self.run("builtin kill -KILL $(jobs -p); wait")
        os.killpg(self.bash.pid, signal.SIGKILL)
        self.bash.communicate()
        shutil.rmtree(self.root)


def all_pages() -> list[Path]:
    return [ROOT / "README.md", *sorted(MANUAL.rglob("*.md"))]


def runnable_pages() -> list[Path]:
    return [page for page in all_pages()
            if any("untested" not in block[2] for block in BLOCK.finditer(page.read_text()))]


def prerequisites(page: Path) -> list[Path]:
    """Returns the pages whose commands run before those of `page`, in order."""
    note = re.search(r"(?s)\*\*Before you begin\.\*\*(.*?)\n\n", page.read_text())
    links = re.findall(r"\]\(([^)#]+)", note[1]) if note else []
    for needed in (MANUAL / name for name in reversed(PREREQUISITES)):
        if any((page.parent / link).resolve() == needed for link in links):
            return [*prerequisites(needed), needed]
    return []


class PageTest(unittest.TestCase):
    """add_tests() gives the subclasses one test for each page with commands."""

    maxDiff = None

    def check_page(self, page: Path) -> None:
        self.shell = Shell()
        self.addCleanup(self.shell.close)
        for earlier in prerequisites(page):
            BLOCK.sub(self.run_block, earlier.read_text())
        with_real_output = BLOCK.sub(self.run_block, page.read_text())
        if UPDATE:
            page.write_text(with_real_output)

    def run_block(self, block: re.Match) -> str:
        """Runs a code block, and returns it with the output that its commands printed."""
        language, flags, body = block[1], block[2].split(), block[3]
        if "untested" in flags:
            return block[0]
        if language == "sh":
            code, output = self.shell.run_script(body)
            self.assertEqual(code, 0, f"{body}\n{output}\n{self.shell.broker_logs()}")
            return block[0]
        self.assertRegex(body, r"^\$ ")
        real = ""
        for command, expected in COMMAND.findall(body):
            code, output = self.shell.run(command)
            # The command may have read from a broker that had not applied the last change yet.
            for _ in range(0 if UPDATE or flags else STALE_READ_RETRIES):
                if code != 0 or output == expected or STARTS_BROKER.match(command):
                    break
                time.sleep(1)
                code, output = self.shell.run(command)
            context = f"$ {command}\n{output}exit code {code}\n{self.shell.broker_logs()}"
            self.assertEqual(code != 0, "fails" in flags, context)
            if not UPDATE and "varies" in flags:
                self.assertEqual(bool(output), bool(expected), context)
            elif not UPDATE:
                self.assertEqual(output, expected, f"{context}\nscripts/docs.sh updates the page")
            real += f"$ {command}\n{output}"
        return f"```{language}{block[2]}\n{real}```"


class Operations(PageTest):
    """The pages in operations/."""


class Security(PageTest):
    """The pages in security/."""


class Basics(PageTest):
    """The README and all other pages."""

    def test_links_to_headings_exist(self) -> None:
        for page in all_pages():
            for path, anchor in re.findall(r"\]\((?!\w+:)([^)#]*)#([^)]+)\)", page.read_text()):
                target = page.parent / path if path else page
                anchors = [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")
                           for heading in re.findall(r"(?m)^#+ (.*)", target.read_text())]
                with self.subTest(page=page.name, link=path):
                    self.assertIn(anchor, anchors)


def add_tests() -> None:
    for page in runnable_pages():
        suite = {"operations": Operations, "security": Security}.get(page.parent.name, Basics)
        setattr(suite, "test_" + page.stem.replace("-", "_").lower(),
                lambda self, page=page: self.check_page(page))


if __name__ == "__main__":
    if not all(map(shutil.which, ("kcat", "curl", "openssl"))):
        print("SKIPPED: needs kcat, curl and openssl")
        sys.exit(private_network.SKIPPED)
    private_network.enter({})
    add_tests()
    unittest.main(argv=[word for word in sys.argv if word != "--update"], verbosity=2)
