#!/usr/bin/env python3
"""The gate on a log whose head pauses.  A busy host only makes a pause longer, so the tests check
bounds that hold in every pair.

  gate_pauses_test.py HARNESS [Class.method]
"""

import json
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
# An append takes at least 10 ms.  In the build "new", the first one takes at least 600 ms.
LOG = """
import json, socket, sys, time
if sys.argv[1] == "serve":
    with socket.create_server((sys.argv[2], int(sys.argv[3]))) as server:
        while True:
            server.accept()
pause_s = 0.6 if sys.argv[1].endswith("new") else 0.01
for request in map(json.loads, sys.stdin):
    if request["op"] == "append":
        time.sleep(pause_s)
        pause_s = 0.01
    print(json.dumps({"id": request["id"], "ok": True, "records": []}), flush=True)
"""


class Pauses(unittest.TestCase):
    def gate(self, workload):
        """Returns the rows by their ids.  The budget suffices for exactly one pair."""
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (work / "log.py").write_text(LOG)
        log = shlex.join([sys.executable, "-S", str(work / "log.py")])
        (work / "s.toml").write_text(f"""name = "pauses"
            [[system]]
            name = "log"
            driver = "command"
            settings.start = "{log} serve {{host}} {{port.client}}"
            settings.client = "{log} {{side}}"
            settings.durability.process = ""
            [[row]]
            name = "r"
            systems = ["log"]
            durability = "process"
            expect = ["max<500ms", "p50<1h"]
            workload = {{ warmup = "0s", duration = "400ms", {workload} }}""")
        for side in ("old", "new"):
            (work / side).mkdir()
        done = subprocess.run([HARNESS, "gate", "old", "new", "--only", "times", "--scenario",
                               "s.toml", "--budget", "2s", "--out", "out"],
                              cwd=work, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 11, done.stdout + done.stderr)
        return {row["id"]: row for row in json.loads((work / "out/gate.json").read_text())["rows"]}

    def test_a_pause_that_outlasts_its_turn_lowers_the_throughput(self):
        rows = self.gate('load = "closed"')
        head = rows["r"]["pairs"][0]
        self.assertLessEqual(head["head_turns"][0], 1 / 0.6)
        self.assertLessEqual(head["head"], 31 / 0.9)
        self.assertEqual([limit["head_misses"] for limit in rows["r"]["expectations"]], [1, 0])

    def test_records_that_became_due_during_a_pause_are_sent_and_measured(self):
        rows = self.gate('load = "open", rate_per_s = 50')
        self.assertGreater(1 / rows["r-p99"]["pairs"][0]["head"], 0.59)
        # Five of the twenty records wait for at least 560 ms.
        self.assertGreater(1 / rows["r-mean"]["pairs"][0]["head"], 0.14)


if __name__ == "__main__":
    unittest.main()
