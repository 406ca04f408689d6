"""Evaluates the shipped alert rules with promtool on the metrics of running brokers."""

import functools
import json
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[3]
PROMTOOL = shutil.which("promtool") or shutil.which(ROOT / "build/tools/promtool")
RULES_FILE = ROOT / "scripts/deploy/prometheus/walrus.rules.yml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(RULES_FILE.read_text())["groups"]
         for rule in group["rules"]}
MINUTES = 60


def advice(alert):
    return RULES[alert]["annotations"]["description"]


class Scrape:
    """The metrics of all brokers at one time.  `samples` is keyed by name and labels."""

    def __init__(self, brokers):
        self.time_s, self.samples = time.time(), {}
        for broker in brokers:
            try:
                page = broker.get("/metrics") + "\nup 1"
            except OSError:
                page = "up 0"
            for name, labels, value in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? (\S+)$", page):
                self.samples[name, f'job="walrus",instance="{broker.id}",{labels}'] = float(value)


def history(key, before, now):
    """Returns an hour of one series in promtool's notation.

    A counter grows for the whole hour as it did between the two scrapes.  A gauge changes from its
    earlier value to its current one in the last minute.
    """
    first, last = before.samples.get(key, 0), now.samples.get(key)
    if last is None:
        return f"{first:f}x{MINUTES - 1} stale"
    if key[0].endswith(("_total", "_bucket")):
        growth = last - first if last >= first else last
        return f"0+{growth * 60 / (now.time_s - before.time_s):f}x{MINUTES}"
    if key[0].endswith("_timestamp_seconds"):
        return f"{last - now.time_s + MINUTES * 60:f}x{MINUTES}"
    return f"{first:f}x{MINUTES - 1} {last:f}"


@functools.cache
def has_result(expression, series):
    test = {"interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series],
            "promql_expr_test": [{"expr": f"group({expression})", "eval_time": f"{MINUTES}m"}]}
    with tempfile.NamedTemporaryFile("w") as file:
        print(json.dumps({"tests": [test]}), file=file, flush=True)
        done = subprocess.run([PROMTOOL, "test", "rules", file.name], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0 or re.search(r"got: *\"?\{\} 1", done.stdout), done.stdout
    return done.returncode != 0


def is_active(alert, before, now, thresholds):
    """Returns whether the alert's condition holds.  The rule's `for` is not awaited.

    `thresholds` replaces the numbers in the expression that a short test cannot reach.
    """
    expression = RULES[alert]["expr"]
    for shipped, lowered in thresholds.items():
        assert shipped in expression, f"{alert} has no threshold {shipped}"
        expression = expression.replace(shipped, lowered)
    words = set(re.findall(r"\w+", expression))
    return has_result(expression, tuple(
        (f"{key[0]}{{{key[1]}}}", history(key, before, now))
        for key in before.samples | now.samples if key[0] in words))
