#!/usr/bin/env bash
# Compares Walrus with RocksDB's WAL (as an engine) and with Kafka (as a broker) on this machine.
# It installs what is missing, builds, warms the brokers up, measures, and prints a summary with the
# paths of the full reports.  The brokers need Java and Maven, and are skipped without them.
#   compare.sh [--no-setup] [--scenario FILE] [option of `walrus-harness run`...]
#   compare.sh --quick            takes fewer and shorter measurements, and gives no verdicts
#   compare.sh --data /mnt/disk   measures another disk
#   compare.sh --published        measures all published results in about 4 hours, and can resume;
#                                 `--published --help` shows how to list and select its parts
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

scenarios=()
setup=true
published=false
options=()
while [[ $# -gt 0 ]]; do
    case $1 in
        --no-setup) setup=false ;;
        --published) published=true ;;
        --scenario)
            scenarios+=("${2:?"--scenario needs a file"}")
            shift
            ;;
        --help)
            if $published; then exec python3 -B scripts/publish_results.py --help; fi
            sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        *) options+=("$1") ;;
    esac
    shift
done

# With --scenario or an option of `walrus-harness run`, --published only writes bundles: those of
# the three main comparisons and of the given scenarios.
customized=${#scenarios[@]}
for option in "${options[@]}"; do
    [[ $option != -* || $option =~ ^--(part|list|again|pages|build|data)(=|$) ]] || customized=1
done
if $published && ((customized > 0)); then
    scenarios+=(scenarios/compare/{usual-one-broker,usual-three-brokers,engine-long}.toml)
    options=(--out results/reference --keep-disturbed --gate-budget 10s "${options[@]}")
    published=false
fi
if $published; then
    publish=(python3 -B scripts/publish_results.py "${options[@]}")
    if [[ " ${options[*]} " =~ \ --(build|list)[\ =] ]]; then exec "${publish[@]}"; fi
    "${publish[@]}" --list
fi

# A new user waits for the default scenarios, so the harness is built without fault injection.  On a
# busy machine, a disturbed repetition is counted and labelled instead of repeated.
everything=ON
if ! $published && [[ ${#scenarios[@]} -eq 0 ]]; then
    scenarios=(scenarios/compare/engine-quick.toml scenarios/compare/usual-quick.toml)
    options=(--gate-budget 10s --keep-disturbed "${options[@]}")
    everything=OFF
fi
log=build/compare.log

# Turns Ninja's output into one updating line on a terminal, or else into a line every 30 seconds.
show_progress() {
    local line next=0
    while IFS= read -r line; do
        [[ $line =~ ^\[([0-9]+)/([0-9]+)\] ]] || continue
        line="compare.sh: building $1, step ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} ($SECONDS s)"
        if [[ -t 1 ]]; then
            printf '\r\033[K%s' "$line"
        elif ((SECONDS >= next)); then
            echo "$line"
            next=$((SECONDS + 30))
        fi
    done
    if [[ -t 1 ]]; then printf '\r\033[K'; fi
}

# The flags are those of the quickstart and of check.sh, so the compiler cache serves all three.
build() {
    local target=$1
    shift
    if ! { cmake --preset harness -B build/compare -D WALRUS_HARNESS_PROOFS=$everything \
        "$@" && NINJA_STATUS='[%f/%t] ' cmake --build build/compare --target "$target"; } 2>&1 |
        tee -a "$log" | show_progress "$target" >&2; then
        tail -n 40 "$log" >&2
        echo "compare.sh: the build failed" >&2
        exit 1
    fi
}

mkdir -p build
: >"$log"
if $setup; then scripts/setup.sh --without-checks --without-rust >&2; fi
echo "compare.sh: building (release; log in $log)" >&2
if $setup; then
    # What the server is not made of comes while the compiler works on it.
    scripts/setup.sh --without-checks >build/compare-setup.log 2>&1 &
    rust_setup=$!
    build walrusd -D WALRUS_COMPARE_UPSTREAM=OFF
    wait "$rust_setup" || true
    scripts/setup.sh --with-kafka --without-checks >build/compare-setup.log 2>&1 &
    kafka_setup=$!
fi
build walrus-harness -D WALRUS_COMPARE_UPSTREAM=AUTO
if $setup && { ! wait "$kafka_setup" || grep -q WARNING build/compare-setup.log; }; then
    tail -n 4 build/compare-setup.log >&2
fi
if $published; then
    if $setup; then scripts/setup.sh --with-kafka --with-nats --with-minio >&2; fi
    build walrus-cli
    exec "${publish[@]}"
fi
exec build/compare/harness/walrus-harness run "${scenarios[@]}" "${options[@]}"
