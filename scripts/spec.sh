#!/usr/bin/env bash
# Holds the code against its specification (walrus/spec/README.md).
#   spec.sh                   a small model, and traces of 100 simulated clusters: part of check.sh
#   spec.sh --full            all models, all known bugs, 300 clusters, and each bug in the code
#   spec.sh model NAME        one model: a file walrus/spec/NAME.cfg
#   spec.sh bug NAME          how a known bug does harm, as a story
#   spec.sh trace SEED [BUG]  one simulated cluster, as it is or with a known bug in its code
# A wrong name is answered with those that there are.
# Options: --workers N (threads of TLC; all processors), --shard K/N (the Kth of N parts).
# Exit code 0: all is as it should be; 1: it is not; 2: wrong usage, or something is missing.
# WALRUS_SEED names the first cluster; without it, it is drawn.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [[ ${1:-} == --help || ${1:-} == -h ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
    exit 0
fi
if ! command -v java >/dev/null || ! compgen -G 'build/tlc/libs/*.jar' >/dev/null; then
    echo "spec.sh: Java or TLC is missing: run scripts/setup.sh" >&2
    exit 2
fi
exec python3 -B scripts/spec.py "$@"
