#!/usr/bin/env bash
# Cross-compiles the broker for aarch64 on Debian.  Under QEMU, it then runs the engine's unit
# tests, and produces and consumes a record across a restart.  QEMU has neither io_uring nor ARM's
# memory ordering, so this script checks neither.  It installs arm64 libraries that can replace the
# native ones, so run it through `scripts/clean_root.sh aarch64` or in a container.
#   test_aarch64.sh [--unoptimized]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

options=()
if [[ ${1:-} == --unoptimized ]]; then
    options=(-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-O0 -DWALRUS_COLD_FLAGS=-O0)
fi
as_root=(env DEBIAN_FRONTEND=noninteractive)
[[ $EUID -eq 0 ]] || as_root=(sudo "${as_root[@]}")

"${as_root[@]}" dpkg --add-architecture arm64
"${as_root[@]}" apt-get -qq update
packages=(g++-aarch64-linux-gnu qemu-user)
for package in $(scripts/setup.sh --minimal --list) libgtest-dev libgmock-dev libmimalloc-dev; do
    case $package in
        g++ | kcat) ;;
        *-dev)
            # A library that consists of headers has one package for all architectures.
            if [[ $(apt-cache show "$package") != *"Architecture: all"* ]]; then package+=:arm64; fi
            packages+=("$package")
            ;;
        *) packages+=("$package") ;;
    esac
done
"${as_root[@]}" apt-get -qq install -y --no-install-recommends "${packages[@]}"

build=build/aarch64
tests=(walrus_base_test walrus_env_test walrus_wal_test)
cmake --preset broker -B "$build" --toolchain "$PWD/scripts/cmake/aarch64.cmake" \
    -DWALRUS_BUILD_TESTS=ON "${options[@]}"
cmake --build "$build" --target walrusd walrus-cli "${tests[@]}"
for module in base env wal; do
    # The excluded tests need seccomp or io_uring, which QEMU does not emulate.
    env -C "$build/walrus/$module" qemu-aarch64 "./walrus_${module}_test" --gtest_brief=1 \
        --gtest_filter='-RefusedCalls.*:*/uring'
done

data=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$data"' EXIT
cli() { qemu-aarch64 "$build/walrus/client/cli/walrus-cli" --kafka "${kafka#*=}" "$@"; }
start_broker() {
    coproc exec qemu-aarch64 "$build/walrus/node/walrusd" --data-dir "$data" --text-port 0 \
        --kafka-port 0 --admin-port 0
    read -r _ _ _ kafka _ <&"${COPROC[0]}"
}
start_broker
echo hello | cli produce greetings
kill -KILL "$COPROC_PID" && wait
start_broker
cli consume greetings -e | grep -x hello
