#!/usr/bin/env bash
# Builds walrusd as it was at an earlier commit, and prints the path of the program.  The upgrade
# tests run it beside the current build.  It has the options of the preset gate, so the compiler
# cache already has the modules that have not changed since then.
#   build_release.sh COMMIT
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [[ $# -ne 1 || $1 == -* ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
    [[ ${1:-} == --help ]] && exit 0
    exit 2
fi
if ! commit=$(git rev-parse --quiet --verify "$1^{commit}"); then
    echo "build_release.sh: this clone has no commit '$1'; run 'git fetch --unshallow'" >&2
    exit 1
fi

source=$PWD/build/releases/$commit
program=$source/build/gate/walrus/node/walrusd
if [[ ! -x $program ]]; then
    mkdir -p "$source"
    git archive "$commit" | tar -x -C "$source"
    (
        cd "$source"
        cmake --preset gate -D WALRUS_BUILD_BENCH=OFF -D WALRUS_BUILD_HARNESS=OFF
        cmake --build build/gate --target walrusd
    ) >&2
fi
echo "$program"
