"""Checks that the broker has no hidden limits.

Every constant and option whose name says that it bounds something must be in limits_inventory.txt,
either under its row of the manual's page "Limits" or under the reason why users cannot notice it.
"""

import re
import unittest
from pathlib import Path

from cxx_text import without_comments_and_literals

ROOT = Path(__file__).resolve().parents[1]
INVENTORY = ROOT / "scripts" / "limits_inventory.txt"
MANUAL = ROOT / "walrus" / "docs" / "kafka" / "limits.md"

CONSTANT = re.compile(
    r"constexpr [\w:]+ (k(?:Max|Most)[A-Z]\w*|k\w*(?:Capacity|Limit)(?:Bytes)?) *[={]")
OPTION = re.compile(r"(?m)^ +std::u?(?:int\d+|size)_t (\w*(?:max|most)_\w+) = (?!0;)[^;,()]*;")
NOT_THE_BROKER = re.compile(
    r"^(client|simulator|tests|protocol/kafka)/|/(testing|bench|tool)/|^testing/"
    r"|_(test|bench|fuzz)\.cc$|/test_")


def bounds_in(path: str, text: str) -> set[str]:
    """Returns the bounds that a source file declares, each as "module:name"."""
    code = without_comments_and_literals(text)
    names = CONSTANT.findall(code) + (OPTION.findall(code) if path.endswith(".h") else [])
    return {f"{path.split('/')[0]}:{name}" for name in names}


def declared_bounds() -> set[str]:
    found: set[str] = set()
    for pattern in ("*.h", "*.cc"):
        for file in (ROOT / "walrus").rglob(pattern):
            path = file.relative_to(ROOT / "walrus").as_posix()
            if not NOT_THE_BROKER.search(path):
                found |= bounds_in(path, file.read_text())
    return found


def inventory() -> dict[str, list[str]]:
    """Returns the bounds under each heading."""
    sections = re.findall(r"(?m)^\[(.*)\]\n((?:[a-z].*\n)+)", INVENTORY.read_text())
    return {heading: names.split() for heading, names in sections}


class LimitsInventory(unittest.TestCase):
    def test_constants_and_options_are_recognised(self) -> None:
        text = ("inline constexpr std::size_t kMaxCats = 1'000;  // constexpr int kMaxDogs = 1;\n"
                "struct Options {\n    std::uint32_t max_birds = 8 << 10;\n"
                "    std::uint64_t max_seen = 0;\n};\n")
        self.assertEqual(bounds_in("zoo/zoo.h", text), {"zoo:kMaxCats", "zoo:max_birds"})

    def test_every_bound_is_in_the_inventory(self) -> None:
        listed = {name for names in inventory().values() for name in names}
        declared = declared_bounds()
        self.assertEqual(sorted(declared - listed), [], f"add these to {INVENTORY.name}")
        self.assertEqual(sorted(listed - declared), [], f"remove these from {INVENTORY.name}")

    def test_every_visible_bound_has_its_row_in_the_manual(self) -> None:
        rows = set(re.findall(r"(?m)^\| (.+?) \|", MANUAL.read_text()))
        visible = {heading for heading in inventory() if not heading.startswith("internal: ")}
        self.assertEqual(sorted(visible - rows), [])


if __name__ == "__main__":
    unittest.main()
