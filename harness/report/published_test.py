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


class Published(unittest.TestCase):
    def harness(self, *arguments):
        done = subprocess.run([HARNESS, *arguments], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_bundles_verify_and_give_the_picture(self):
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
        self.harness("report", "--format", "svg", "--out", work / "drawn.svg",
                     *sorted(work.glob("availability/*")))
        self.assertEqual((work / "drawn.svg").read_text(),
                         (RESULTS / "availability.svg").read_text())

    def test_a_printed_ratio_is_the_quotient_of_two_figures_of_a_report(self) -> None:
        reports = "".join(path.read_text() for path in RESULTS.glob("reference/*/report.md"))
        figure = r"\| ([\d,.]+)( ms| MB/s)? "
        for page in (RESULTS.parent / "README.md", RESULTS / "README.md"):
            rows = re.findall(figure * 2 + r"\| ([\d.]+) \[([\d.]+), ([\d.]+)\]",
                              page.read_text().replace("**", ""))
            self.assertTrue(rows, page)
            for walrus, unit, other, _, ratio, low, high in rows:
                with self.subTest(page=page, walrus=walrus):
                    quotient = float(walrus.replace(",", "")) / float(other.replace(",", ""))
                    self.assertEqual(ratio, f"{1 / quotient if unit == ' ms' else quotient:.2f}")
                    for text in (f"| {walrus} ", f"| {other} ", f"[{low}-{high}"):
                        self.assertTrue(text in reports, f"no report has '{text}'")


if __name__ == "__main__":
    unittest.main()
