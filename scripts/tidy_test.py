"""Each rule of tidy.py reports a violation."""

import tempfile
import unittest
from pathlib import Path

import tidy


def findings(path: str, text: str) -> list[tuple[int, str]]:
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        (root / path).parent.mkdir(parents=True)
        (root / path).write_text(text)
        return [(f.line, f.rule) for f in tidy.check(root)]


class Limits(unittest.TestCase):
    def test_a_line_of_101_columns_fails(self):
        for path in ("walrus/wal/a.cc", "scripts/a.py", "walrus/wal/CMakeLists.txt"):
            self.assertEqual(findings(path, "x" * 100 + "\n"), [])
            self.assertEqual(findings(path, "\n" + "x" * 101 + "\n"), [(2, "line")])

    def test_a_line_is_measured_in_characters(self):
        self.assertEqual(findings("walrus/wal/a.cc", "\u00e9" * 100 + "\n"), [])

    def test_a_long_file_fails(self):
        for path, limit in (("a.h", 600), ("a.cc", 600), ("a_test.cc", 1000)):
            self.assertEqual(findings(f"walrus/wal/{path}", "\n" * limit), [])
            self.assertEqual(
                findings(f"walrus/wal/{path}", "\n" * (limit + 1)), [(limit + 1, "file")]
            )

    def test_what_a_test_left_at_the_top_fails(self):
        names = ["README.md", ".ci", "walrus", "wal_test_data"]
        found = [(f.path, f.rule) for f in tidy.check_top_level(names)]
        self.assertEqual(found, [("wal_test_data", "top level")])

    def test_a_link_to_nowhere_fails(self):
        text = "[here](a.md#part) [there](https://example.org/x) `[no](link`\n\n[gone](../b.md)\n"
        self.assertEqual(findings("walrus/wal/a.md", text), [(3, "link")])


if __name__ == "__main__":
    unittest.main()
