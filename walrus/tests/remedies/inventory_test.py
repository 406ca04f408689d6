"""Every troubleshooting entry, alert and finding of doctor has a test, or a reason for none."""

import tomllib
import unittest
from pathlib import Path

from inventory import doctor_entries, entries_by_source, manual_entries, problems, tests_by_program


class Inventory(unittest.TestCase):
    def test_every_remedy_has_a_test_or_a_reason(self):
        inventory = tomllib.loads(Path(__file__).with_name("inventory.toml").read_text())
        if found := list(problems(inventory, entries_by_source(), tests_by_program())):
            self.fail("\n" + "\n".join(found))

    def test_missing_and_outdated_lines_are_reported(self):
        for lines, message in (({}, "no line for: Full"),
                               ({"Full": "disks:renamed"}, "exactly one test"),
                               ({"Full": "untested:"}, "neither a test nor a reason"),
                               ({"Full": "disks:frees", "Gone": "disks:frees"}, "matches 0")):
            (found,) = problems({"alerts": lines}, {"alerts": ["Full"]}, {"disks": ["it_frees"]})
            self.assertIn(message, found)

    def test_rows_sections_and_findings_are_entries(self):
        page = "# Page\n## Errors\n| Error | Remedy |\n|---|---|\n| a | b |\n## Stuck\nRestart.\n"
        self.assertEqual(manual_entries(page, True), ["| a | b |", "## Stuck"])
        self.assertEqual(manual_entries(page, False), ["| a | b |"])
        self.assertEqual(doctor_entries('add("a", Verdict::kOk, ""); add("b", verdict, "x; y");'),
                         ['add("b", verdict, "x; y")'])


if __name__ == "__main__":
    unittest.main(verbosity=2)
