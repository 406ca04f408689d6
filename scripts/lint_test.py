"""Which linter sees which file."""

import tempfile
import unittest
from pathlib import Path

import lint


class Commands(unittest.TestCase):
    def test_tests_need_no_types(self):
        found = lint.commands(["a.sh", "b.py", "c_test.py", "d/test_e.py"])
        self.assertEqual([command[0] for command in found], ["shellcheck", "flake8", "mypy"])
        self.assertEqual(found[0][1:], ["a.sh"])
        self.assertEqual(found[1][2:], ["b.py", "c_test.py", "d/test_e.py"])
        self.assertEqual(found[2][-1:], ["b.py"])

    def test_a_source_tarball_is_checked_without_its_build_directory(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("scripts/a.sh", "walrus/tests/b.py", "walrus/c.cc", "build/d.py"):
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).touch()
        self.assertEqual(lint.script_files(root), ["scripts/a.sh", "walrus/tests/b.py"])

    def test_nothing_is_run_for_nothing(self):
        self.assertEqual(lint.commands(["README.md"]), [])


if __name__ == "__main__":
    unittest.main()
