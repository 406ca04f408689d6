import unittest

from tidy_batches import BATCH_SIZE, batches, join_sources, restore_locations


class TidyBatches(unittest.TestCase):
    def test_only_sources_of_one_module_with_equal_options_are_joined(self):
        flags = {"w/a/1.cc": ("-O2",), "w/a/x/2.cc": ("-O2",), "w/a/3.cc": (), "w/b/4.cc": ("-O2",)}
        self.assertCountEqual(batches([*flags, "w/a/5.h", "w/a/6.h"], flags), [
            ["w/a/1.cc", "w/a/x/2.cc"], ["w/a/3.cc"], ["w/b/4.cc"], ["w/a/5.h"], ["w/a/6.h"]])

    def test_no_source_is_left_out_of_a_large_module(self):
        flags = {f"w/a/{number:03}.cc": () for number in range(2 * BATCH_SIZE + 1)}
        self.assertEqual(sum(batches(list(flags), flags), []), list(flags))

    def test_only_includes_of_earlier_files_are_dropped(self):
        text, _ = join_sources({"a.cc": "#include <a>\nint a;\n",
                                "b.cc": "#include <a>\n#include <b>\n#include <b>\nint a;\n"})
        self.assertEqual(text, "#include <a>\nint a;\n\n#include <b>\n#include <b>\nint a;\n")

    def test_a_finding_names_the_original_file_and_line(self):
        _, origins = join_sources({"a.cc": "1\n2\n", "b.cc": "1\n2\n"})
        self.assertEqual(restore_locations("/t/j.cc:4:7: error: no", "/t/j.cc", origins),
                         "b.cc:2:7: error: no")


if __name__ == "__main__":
    unittest.main()
