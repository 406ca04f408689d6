"""Which files clang-tidy is run on, and in which headers it reports."""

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


if __name__ == "__main__":
    unittest.main()
