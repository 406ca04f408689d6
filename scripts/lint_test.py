"""Which linter sees which file."""

import unittest

import lint


class Commands(unittest.TestCase):
    def test_tests_need_no_types(self):
        found = lint.commands(["a.sh", "b.py", "c_test.py", "d/test_e.py"])
        self.assertEqual([command[0] for command in found], ["shellcheck", "flake8", "mypy"])
        self.assertEqual(found[0][1:], ["a.sh"])
        self.assertEqual(found[1][2:], ["b.py", "c_test.py", "d/test_e.py"])
        self.assertEqual(found[2][-1:], ["b.py"])

    def test_nothing_is_run_for_nothing(self):
        self.assertEqual(lint.commands(["README.md"]), [])


if __name__ == "__main__":
    unittest.main()
