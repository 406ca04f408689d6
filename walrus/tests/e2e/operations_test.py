#!/usr/bin/env python3
"""Types what walrus/spec/operations.md says, from its beginning to its end.

Its machines are addresses of one: `ssh` and `systemctl` do to a node's process what they would do to
the service there.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lib import private_network

PAGE = Path(__file__).resolve().parents[2] / "spec" / "operations.md"
MACHINES = tuple(f"10.0.0.{number}" for number in (1, 2, 3))
BLOCK = re.compile(r"(?ms)^```sh\n(.*?)^```$")
SERVER = re.compile(r"(?m)^(walrusd .*?) &( +#.*)?$")

MACHINERY = r"""
set -eEuo pipefail
trap 'echo "FAILED: $BASH_COMMAND" >&2; tail -n 5 servers/* >&2' ERR
mkdir servers
count=0

# In the background, as the page has it.  Whoever types the next line sees that it is ready.
start() { # COMMAND
    local log=servers/$((++count))
    eval "$1 >$log 2>&1 &"
    until grep -qs '^walrusd ready' "$log"; do
        kill -0 $!
        sleep 0.05
    done
    [[ $1 =~ node([0-9])\.toml ]] || return 0
    echo $log >"log-10.0.0.${BASH_REMATCH[1]}"
    echo $! >"process-10.0.0.${BASH_REMATCH[1]}"
    echo "$1" >"command-10.0.0.${BASH_REMATCH[1]}"
}
ssh() { # MACHINE COMMAND...
    machine=$1
    shift
    eval "$*"
}
reload() { # PROCESS LOG
    local before
    before=$(grep -c 'log is opened anew' "$2" || true)
    kill -HUP "$1"
    until [ "$(grep -c 'log is opened anew' "$2")" -gt "$before" ]; do sleep 0.05; done
}
systemctl() {
    local process
    process=$(cat "process-$machine")
    case $1 in
        reload) reload "$process" "$(cat "log-$machine")" ;;
        stop) kill "$process" && wait "$process" ;;
        restart) systemctl stop && start "$(sed 's/ --bootstrap//' "command-$machine")" ;;
    esac
}
"""


def typed(page: str) -> str:
    """All blocks as one script that waits for what is started."""
    blocks = BLOCK.findall(page)
    assert len(blocks) > 5
    return "\n".join(SERVER.sub(lambda found: f"start '{found[1]}'", block) for block in blocks)


@unittest.skipUnless(all(map(shutil.which, ("kcat", "curl", "openssl"))), "a tool is missing")
class Operations(unittest.TestCase):
    def test_every_line_does_what_the_page_says(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            script = Path(directory, "page.sh")
            script.write_text(MACHINERY + typed(PAGE.read_text()))
            programs = [str(Path(os.environ[name]).parent) for name in ("WALRUSD", "WALRUS_CLI")]
            environment = {name: value for name, value in os.environ.items()
                           if not name.startswith("WALRUS")}
            environment["PATH"] = ":".join([*programs, os.environ["PATH"]])
            done = subprocess.run(["bash", script], cwd=directory, env=environment,
                                  capture_output=True, text=True, timeout=250)
        self.assertEqual(done.returncode, 0, done.stderr)
        said = done.stdout.splitlines()
        self.assertIn("hello", said)
        # After each node was restarted, after one was lost, and from a backup.
        self.assertEqual(said.count("1000"), 3, done.stdout)


if __name__ == "__main__":
    private_network.enter({}, MACHINES)
    unittest.main(verbosity=2)
