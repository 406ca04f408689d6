"""The differential test of Walrus against Apache Kafka.  README.md describes it."""

import sys
from pathlib import Path

# The codec and the cluster fixture are those of the end-to-end tests.
sys.path.append(str(Path(__file__).resolve().parents[2] / "walrus" / "tests" / "e2e"))
