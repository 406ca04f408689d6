#!/usr/bin/env bash
# Builds and runs the tests of the rooms that you have changed.
#   test.sh [--preset P] [--help] FOLDER... [-- arguments of the test programs]
#     --preset P   of CMakePresets.json (default: gate, whose objects scripts/check.sh uses too)
# Examples:
#   scripts/test.sh walrus/wal
#   scripts/test.sh walrus/broker walrus/node/kafka
#   scripts/test.sh walrus/records -- --gtest_filter='RecordBatch*'
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

preset=gate
folders=()
while [[ $# -gt 0 ]]; do
    case $1 in
        --preset) preset=$2 && shift 2 ;;
        --help)
            sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        --) shift && break ;;
        -*)
            echo "test.sh: unknown option '$1' (see --help)" >&2
            exit 2
            ;;
        *) folders+=("${1%/}") && shift ;;
    esac
done
if [[ ${#folders[@]} -eq 0 ]]; then
    echo "test.sh: which room? For example: scripts/test.sh walrus/wal" >&2
    exit 2
fi

cmake --preset "$preset" >/dev/null
programs=()
for folder in "${folders[@]}"; do
    mapfile -t found < <(ninja -C "build/$preset" -t targets all |
        sed -n "s|^\($folder/[^/:]*_test\): CXX_EXECUTABLE.*|\1|p")
    if [[ ${#found[@]} -eq 0 ]]; then
        echo "test.sh: no test program is built in '$folder'" >&2
        exit 2
    fi
    programs+=("${found[@]}")
done
cmake --build "build/$preset" --target "${programs[@]}"
for program in "${programs[@]}"; do
    # As under CTest, the files that tests write stay in the build directory.
    (cd "build/$preset/${program%/*}" && "./${program##*/}" "$@")
done
