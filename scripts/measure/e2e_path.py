"""Importing this module makes the fixture library of the end-to-end tests importable."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "walrus" / "tests" / "e2e"))
