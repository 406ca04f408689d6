#!/usr/bin/env bash
# Gates the project's Google Benchmark programs: is a benchmark of HEAD slower than in BASE?
#   gate_benchmarks.sh BASE HEAD [OPTION...]
# BASE and HEAD are commits, or source directories that have a build of the preset gate.  The
# options and the exit codes are those of `walrus-harness gate`.  Build walrus-harness first:
#   cmake --preset gate && cmake --build --preset gate --target walrus-harness
# The programs that measure the disk are left out, because scenarios/gate.toml covers the engine.
#
# For commits, it also compares with the anchor, and adds the result to build/gate-cache/history.
#   gate_benchmarks.sh main HEAD --bar '*raft*=10%'   set the threshold of some benchmarks
#   gate_benchmarks.sh HEAD~64 HEAD --bisect          find the commit that caused a regression
set -euo pipefail
root=$(dirname "${BASH_SOURCE[0]}")/..

if [[ ${1:-} == --help || $# -lt 2 ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
    [[ ${1:-} == --help ]] && exit 0
    exit 2
fi

programs=(walrus/raft/raft_bench harness/workload/writer_bench)
runs=()
for program in "${programs[@]}"; do
    runs+=(--run "{side}/build/gate/$program --benchmark_min_time=0.05")
done
exec "$root/build/gate/harness/walrus-harness" gate --format gbench "${runs[@]}" \
    --build "cmake --preset gate && cmake --build --preset gate --target ${programs[*]##*/}" "$@"
