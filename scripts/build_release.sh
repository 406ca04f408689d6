#!/usr/bin/env bash
# Builds walrusd as it was at an earlier commit, and prints the path of the program.  The upgrade
# tests run it beside the current build.  It has the options of that commit's preset gate.
#   build_release.sh [--unoptimized] COMMIT
#     --unoptimized   compile with Clang and -O0, which is faster but useless for measurements
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

tree=build/gate
options=(-D WALRUS_BUILD_BENCH=OFF -D WALRUS_BUILD_HARNESS=OFF -D WALRUS_WERROR=OFF)
if [[ ${1:-} == --unoptimized ]]; then
    shift
    tree=build/unoptimized
    options+=(--toolchain "$PWD/scripts/cmake/clang.cmake" -D WALRUS_BUILD_TESTS=OFF
        -D WALRUS_COLD_FLAGS=-O0 -D "CMAKE_CXX_FLAGS_RELWITHDEBINFO=-O0 -w")
fi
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
program=$source/$tree/walrus/node/walrusd
# The compiler cache cannot share Clang's precompiled headers among clones, so keep the program.
kept=$program
[[ $tree == build/gate ]] || kept=${XDG_CACHE_HOME:-$HOME/.cache}/walrus/releases/$commit/walrusd
if ! "$kept" --version &>/dev/null; then
    mkdir -p "$source" "${kept%/*}"
    git archive "$commit" | tar -x -C "$source"
    (
        cd "$source"
        cmake --preset gate -B "$tree" "${options[@]}"
        cmake --build "$tree" --target walrusd
    ) >&2
    cp "$program" "$kept.$$" && mv "$kept.$$" "$kept"
fi
echo "$kept"
