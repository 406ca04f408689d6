"""The parts of scripts/check.sh."""
