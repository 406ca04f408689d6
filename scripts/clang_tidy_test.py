"""Which files clang-tidy is run on, and in which headers it reports."""

import os
import re
import tempfile
import unittest
from pathlib import Path

import clang_tidy


class Selection(unittest.TestCase):
    def test_a_header_is_checked_alone_only_if_no_checked_source_includes_it(self):
        files = {"a.cc": '#include "old.h"\n', "old.h": '#include "b.h"\n', "b.h": "", "c.h": ""}
        with tempfile.TemporaryDirectory() as root:
            for name, text in files.items():
                (Path(root) / name).write_text(text)
            self.assertEqual(clang_tidy.translation_units(Path(root), ["a.cc", "b.h", "c.h"]),
                             ["a.cc", "c.h"])

    def test_findings_in_exempt_headers_are_not_reported(self):
        pattern = clang_tidy.header_filter(["walrus/a.cc", "walrus/b.h"])
        self.assertTrue(re.search(pattern, "/clone/walrus/b.h"))
        self.assertFalse(re.search(pattern, "/clone/walrus/old.h"))
        self.assertFalse(re.search(clang_tidy.header_filter(["a.cc"]), "/clone/walrus/old.h"))

    def test_a_false_finding_hides_no_other(self):
        false = "/snapshot_map.h:1:2: error: the parameter 'value' [unnecessary-value-param]\n ^\n"
        for true in ("", "/snapshot_map.h:3:4: error: invalid case\n ^\n", "error: no input\n"):
            self.assertEqual(clang_tidy.true_findings(false + true + false), true)


class Cache(unittest.TestCase):
    def test_a_result_outlives_the_run_until_it_is_unused_for_long(self):
        with tempfile.TemporaryDirectory() as directory:
            first = clang_tidy.CleanResults(Path(directory))
            first.add("recent")
            first.add("old")
            os.utime(Path(directory) / "old", (0, 0))
            second = clang_tidy.CleanResults(Path(directory))
            self.assertEqual([second.use(key) for key in ("recent", "old", "new")],
                             [True, False, False])

    def test_other_compiler_options_need_another_check(self):
        keys = {clang_tidy.fingerprint("walrus/base/result.h", "", flags, [])
                for flags in ((), ("-DWALRUS_MUTANTS",))}
        self.assertEqual(len(keys), 2)


if __name__ == "__main__":
    unittest.main()
