#!/usr/bin/env bash
# Simulates whole clusters under faults, seed after seed, until one violates a promise.
#   soak.sh [--simulation NAME] [--seed N] [--seeds N] [--jobs N] [--preset NAME] [--help]
#     --simulation NAME  segments (Raft and segment replication; the default) or broker
#                 (transactions, consumer groups, compaction, expiry and mixed versions)
#     --seed N    the first seed (default: random); job j begins at N + j * 2^32
#     --seeds N   exit with 0 when N seeds have passed, shared among the jobs (default: never)
#     --jobs N    so many programs at once (default: 1)
#     --preset P  of CMakePresets.json (default: release)
# Prints seeds and simulated seconds per second twice a minute; at the first failure what was
# violated, the command that replays it, and the smallest set of faults that still shows it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

simulation=segments
seed=
seeds=
jobs=1
preset=release
while [[ $# -gt 0 ]]; do
    case $1 in
        --seed) seed=$2 && shift 2 ;;
        --seeds) seeds=$2 && shift 2 ;;
        --simulation) simulation=$2 && shift 2 ;;
        --jobs) jobs=$2 && shift 2 ;;
        --preset) preset=$2 && shift 2 ;;
        --help)
            sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        *)
            echo "soak.sh: unknown option '$1' (see --help)" >&2
            exit 2
            ;;
    esac
done
[[ -n $seed ]] || seed=$((RANDOM << 30 | RANDOM << 15 | RANDOM))
case $simulation in
    segments) program=build/$preset/walrus/simulator/walrus_sim_segments_test ;;
    broker) program=build/$preset/walrus/simulator/broker/walrus_sim_broker_test ;;
    *)
        echo "soak.sh: unknown simulation '$simulation'; use segments or broker" >&2
        exit 2
        ;;
esac
if [[ -n $seeds ]]; then
    if [[ ! $seeds =~ ^[1-9][0-9]*$ ]]; then
        echo "soak.sh: --seeds is '$seeds', but must be a positive number" >&2
        exit 2
    fi
    export WALRUS_SIM_SEEDS=$(((seeds + jobs - 1) / jobs))
fi

cmake --preset "$preset" >/dev/null
cmake --build "build/$preset" --target "${program##*/}" >/dev/null

running=()
for ((job = 0; job < jobs; ++job)); do
    WALRUS_SIM_SOAK=1 WALRUS_SEED=$((seed + (job << 32))) "$program" --gtest_filter='*.Soak' &
    running+=($!)
done
trap 'kill "${running[@]}" 2>/dev/null || true' EXIT
# The first job that fails ends the script with its exit code.
for _ in "${running[@]}"; do wait -n; done
