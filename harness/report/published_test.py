#!/usr/bin/env python3
"""Verifies every bundle in results/reference, and that published results come from them.

  published_test.py HARNESS PROJECT
"""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS, RESULTS = sys.argv.pop(1), Path(sys.argv.pop(1), "results")
sys.path.insert(0, str(RESULTS.parent / "scripts"))

from publish_results import Publisher  # noqa: E402
from result_tables import TABLE  # noqa: E402


class Published(unittest.TestCase):
    def harness(self, *arguments):
        done = subprocess.run([HARNESS, *arguments], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_bundles_verify(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for archive in (RESULTS / "reference").glob("*.tar.xz"):
            subprocess.run(["tar", "-C", work, "-xf", archive], check=True)
        manifests = [*(RESULTS / "reference").glob("*/manifest.json"),
                     *work.glob("*/*/manifest.json")]
        self.assertLessEqual({"availability", "losses", "capacity"},
                             {path.parts[-3] for path in manifests})
        for manifest in manifests:
            with self.subTest(manifest.parent.name):
                self.harness("verify", manifest.parent)

    def test_the_bundles_give_the_pictures_and_tables(self) -> None:
        publisher = Publisher(RESULTS.parent.resolve(), Path(HARNESS).resolve())
        self.assertEqual(publisher.refresh(write=False), [],
                         "run scripts/compare.sh --published --pages")

    def test_a_handwritten_ratio_is_the_quotient_of_two_figures_of_a_report(self) -> None:
        reports = "".join(path.read_text() for path in RESULTS.glob("reference/*/report.md"))
        figure = r"\| ([\d,.]+)( ms| MB/s)? "
        for page in (RESULTS.parent / "README.md", RESULTS / "README.md"):
            rows = re.findall(figure * 2 + r"\| ([\d.]+) \[([\d.]+), ([\d.]+)\]",
                              TABLE.sub("", page.read_text()).replace("**", ""))
            for walrus, unit, other, _, ratio, low, high in rows:
                with self.subTest(page=page, walrus=walrus):
                    quotient = float(walrus.replace(",", "")) / float(other.replace(",", ""))
                    self.assertEqual(ratio, f"{1 / quotient if unit == ' ms' else quotient:.2f}")
                    for text in (f"| {walrus} ", f"| {other} ", f"[{low}-{high}"):
                        self.assertTrue(text in reports, f"no report has '{text}'")


if __name__ == "__main__":
    unittest.main()
