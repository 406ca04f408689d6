#!/usr/bin/env bash
# Regenerates the manual's references, and writes the real output of its commands into its pages.
#
#   scripts/docs.sh [BUILD_DIRECTORY]
#
# The programs come from BUILD_DIRECTORY (default: build/release), unless WALRUSD and WALRUS_CLI
# name them.  Review the result with git diff.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

if [[ $# -gt 1 || ${1:-} == -* ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}" >&2
    exit 2
fi
build=$(realpath -m "${1:-$root/build/release}")
export WALRUSD=${WALRUSD:-$build/walrus/node/walrusd}
export WALRUS_CLI=${WALRUS_CLI:-$build/walrus/client/cli/walrus-cli}

"$root/build/venv/bin/python3" -B "$root/scripts/docs/generate.py"
"$root/build/venv/bin/python3" -B "$root/walrus/tests/e2e/manual_test.py" --update
