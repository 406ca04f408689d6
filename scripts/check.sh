#!/usr/bin/env bash
# Installs what is missing, and checks the rules, the release build, the tests and the
# specification.  .ci/run adds the slow checks.
#   check.sh [--quick | --full | --only STEP,...] [--also STEP,...] [--no-setup] [--help]
#     --quick     the rules and the dev preset (ASan, UBSan) only
#     --full      every step below except sanitized, which dev includes; run it before a release.
#                 In a clean checkout, it skips the steps that it has passed at this commit.
#     --only      only the named steps
#     --also      these steps after the others
#     --no-setup  install nothing; what is missing makes its step fail
# The default steps are layers, tidy, lint, self-tests, format, gate and spec.  The others:
#     slow        the tests that gate leaves out: the harness on real systems, released data,
#                 the manual's remedies, exhaustive searches, benchmarks, and a long simulation
#     faults      scenarios/suites/quick.toml on real brokers, which have three event loops
#     upgrade     a rolling upgrade from the previous release and a rollback (needs the git history)
#     sanitized   the end-to-end tests against a walrusd that is built with ASan and UBSan,
#                 except for the slow ones of walrus-cli and of the oldest releases
#     threads     the end-to-end tests of the event loops against a walrusd that is built with TSan
#     java        the Java load generator (downloads Kafka's jars, even with --no-setup)
#     object-store  tiering, restores, capacity steps and faults on a real MinIO (installs it with
#                 micromamba, even with --no-setup)
#     clang-tidy  every C++ file that is not in scripts/clang_tidy_older.txt
#     dev, tsan   all tests with ASan and UBSan; the unit and stress tests with TSan
#     headers     each public header compiles alone
#     fuzz        every fuzzer, for 15 s each
# While tests wait, later steps are built at idle priority.  Steps that run the harness wait for
# those builds, because it gives no verdict on a busy host.  So name such steps last.
# Logs are kept in build/check/.  The last line is "N passed, N failed": tests, and steps that
# failed without running any.  The exit code is 0 only when nothing failed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The release from which a running cluster must upgrade one broker at a time.
previous_release=3a9baba

rules=(layers tidy lint self-tests format)
steps=("${rules[@]}" gate spec)
all_steps=("${steps[@]}" upgrade threads clang-tidy slow faults java object-store dev headers tsan
    fuzz)
prepared_steps=" upgrade sanitized threads clang-tidy "
quiet_steps=" slow faults java object-store dev tsan "
resumes=false
spec_options=()
setup=true
while [[ $# -gt 0 ]]; do
    option=$1
    shift
    case $option in
        --quick) steps=("${rules[@]}" dev) ;;
        --full) steps=("${all_steps[@]}") spec_options=(--full) resumes=true ;;
        --only | --also)
            IFS=, read -ra named <<<"${1:-}"
            shift || true
            [[ $option == --also ]] || steps=()
            steps+=("${named[@]}")
            for name in "${named[@]:-}"; do
                [[ " ${all_steps[*]} sanitized " == *" $name "* ]] && continue
                echo "check.sh: $option: there is no step '$name' (see --help)" >&2
                exit 2
            done
            ;;
        --no-setup) setup=false ;;
        --help)
            sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        *)
            echo "check.sh: unknown option '$option' (see --help)" >&2
            exit 2
            ;;
    esac
done

export PATH=$PATH:$PWD/build/tools
logs=build/check
mkdir -p "$logs"
prepared=$logs/prepared
table=()
add_row() { table+=("$(printf '%-12s %-7s %8s %8s %8s %7s %7s %8s' "$@")"); }
add_row step result "build s" "test s" "CPU s" passed failed skipped
passed=0
failed=0

# Prints how far a step is, from the last counter of Ninja or CTest in its log.
progress_of() {
    tail -n 200 "$1" | awk -F'[][/ ]+' '
        /^\[[0-9]+\/[0-9]+\] / { state = "building, " $2 " of " $3 }
        /^ *[0-9]+\/[0-9]+ Test / { sub(/^ +/, ""); state = "testing, " $1 " of " $2 }
        END { print state ? state : "running" }'
}

# show_progress LOG: updates one line on a terminal, or else prints a line every minute.  It polls
# the log, because a pipe would stay open for as long as any process that a test left behind.
show_progress() {
    local next=$((SECONDS + 60))
    while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
        if [[ -t 1 ]]; then
            printf '\r\033[K   %s (at %d s; log in %s)' "$(progress_of "$1")" "$SECONDS" "$1"
        elif ((SECONDS >= next)); then
            printf '   %s (at %d s)\n' "$(progress_of "$1")" "$SECONDS"
            next=$((SECONDS + 60))
        fi
    done
}

# Prints the CPU seconds of the ended children of the process $1.
cpu_seconds() { awk -v hz="$(getconf CLK_TCK)" '{ print int(($16 + $17) / hz) }' "/proc/$1/stat"; }

# step NAME COMMAND...: runs it into its log, shows the log when it fails, and goes on.
step() {
    local name=$1 begin=$SECONDS result=ok
    local log=$logs/$name.log cpu_s
    shift
    cpu_s=$(cpu_seconds $$)
    step_build_s=0
    step_passed=0
    step_failed=0
    step_skipped=0
    printf -- '-- %-12s (at %d s)\n' "$name" "$SECONDS"
    show_progress "$log" &
    local reporter=$!
    "$@" >"$log" 2>&1 || result=FAILED
    kill "$reporter" 2>/dev/null || true
    if [[ -t 1 ]]; then printf '\r\033[K'; fi
    if [[ $result == FAILED ]]; then
        # Without the lines that say what went well.
        grep -vE '^\[[0-9]+/[0-9]+\] |^ +Start +[0-9]+: | +Passed +[0-9.]+ sec$' "$log" |
            grep -vE '\*\*\*Skipped|\(Skipped\)$| \.\.\. ok$|^\[(=+|-+| RUN +| +OK )\]|^$' |
            sed -E '/^[^ ]* \/ [^ ]*: passed$/,/^report: /d; s/\.{4,}/ /' | tail -n 300
        [[ $name == setup ]] ||
            echo "To repeat this step: WALRUS_SEED=${WALRUS_SEED:-1} scripts/check.sh --only $name"
    fi
    count_tests "$name" "$log"
    [[ $result == ok || $step_failed -gt 0 ]] || step_failed=1
    passed=$((passed + step_passed))
    failed=$((failed + step_failed))
    cpu_s=$(($(cpu_seconds $$) - cpu_s + $(cat "$prepared/$name" 2>/dev/null || echo 0)))
    add_row "$name" "$result" "$step_build_s" $((SECONDS - begin - step_build_s)) "$cpu_s" \
        "$step_passed" "$step_failed" "$step_skipped"
    [[ $result == ok ]]
}

# Sets step_passed, step_failed and step_skipped from what the step left behind.
count_tests() {
    local junit=build/$1/junit.xml ran
    if [[ -f $junit ]]; then
        step_failed=$(junit_number failures "$junit")
        step_skipped=$(($(junit_number skipped "$junit") + $(junit_number disabled "$junit")))
        step_passed=$(($(junit_number tests "$junit") - step_failed - step_skipped))
    elif ran=$(sed -n 's/^Ran \([0-9]*\) test.*/\1/p' "$2") && [[ -n $ran ]]; then
        # "FAILED (failures=1, errors=2)"
        step_failed=$(awk -F'[=,)]' '/^FAILED/ { n = $2 + $4 } END { print n + 0 }' "$2")
        step_passed=$((ran - step_failed))
    elif grep -q '^ *scenario  *exit code$' "$2"; then
        count_scenarios "$2"
    fi
}

# From the list at the end of a suite: "name 0", "name 20", "name skipped".
count_scenarios() {
    local codes
    codes=$(awk 'list && NF == 2 && $2 ~ /^([0-9]+|skipped)$/ { print $2 }
        /^ *scenario +exit code$/ { list = 1 }' "$1")
    step_passed=$(grep -cx 0 <<<"$codes" || true)
    step_skipped=$(grep -cx skipped <<<"$codes" || true)
    step_failed=$(($(wc -l <<<"$codes") - step_passed - step_skipped))
}

junit_number() { sed -n "0,/$1=\"/s/.*$1=\"\([0-9]*\)\".*/\1/p" "$2"; }

# Random tests take a seed that follows from the commit: new ones with every commit, and the same
# whoever checks it.
if [[ -z ${WALRUS_SEED:-} ]] && commit=$(git rev-parse HEAD 2>/dev/null); then
    export WALRUS_SEED=$((16#${commit:0:12}))
fi
long_simulation_s=${WALRUS_SIM_SECONDS:-240}
export WALRUS_SIM_SECONDS=${WALRUS_SIM_SECONDS:-30}

# Sanitizers find no room for their shadow memory where the kernel randomises addresses widely.
as_is=()
if setarch -R true 2>/dev/null; then as_is=(setarch -R); fi

# building COMMAND...: runs it, and counts its time as the step's build time.
building() {
    local begin=$SECONDS code=0
    "$@" || code=$?
    step_build_s=$((${step_build_s:-0} + SECONDS - begin))
    return "$code"
}

# build PRESET [TARGET...]
build() {
    building cmake --preset "$1" && building cmake --build --preset "$1" ${2:+--target "${@:2}"}
}

preset() {
    rm -f "build/$1/junit.xml"
    build "$1" && ctest_into "$1" "$1"
}

sources() { find walrus harness compare \( -name '*.cc' -o -name '*.h' \) -print0; }
# To mend what it finds: clang-format -i FILE...
check_format() {
    local formatter
    formatter=$(command -v clang-format-14 clang-format | head -n 1)
    # Other versions lay out a few constructs differently, whatever .clang-format says.
    if [[ -n $formatter && $("$formatter" --version) != *" 14."* ]]; then
        echo "skipped: the sources follow clang-format 14, which is not installed"
        step_skipped=1
        return
    fi
    sources | xargs -0 "${formatter:-clang-format}" --dry-run -Werror --ferror-limit=1
}
self_tests() { python3 -B -m unittest discover -s scripts -p '*_test.py'; }

# Scenarios mostly wait, so they run side by side.  What must never happen is as strict as ever; how
# soon a server is back depends on a machine that does all this at once.
faults() {
    rm -rf build/faults
    build gate || return
    local code=0
    build/gate/harness/walrus-harness run --quiet --jobs 2 --set check.patience=4 \
        --set system.0.settings.broker.loops=3 \
        --out build/faults scenarios/suites/quick.toml >build/faults.txt || code=$?
    cat build/faults.txt
    # A scenario that this host cannot run gives exit code 11.  It counts as a skipped test here.
    ((code == 11)) || return "$code"
    grep -qE '^[a-z-]+ +0$' build/faults.txt && ! grep -qE '^[^ ]+ +11$' build/faults.txt
}

# ctest_into STEP PRESET ARGUMENT...: runs some tests of a preset, and counts them for the step.
ctest_into() {
    mkdir -p "build/$1"
    rm -f "build/$1/junit.xml"
    "${as_is[@]}" ctest --preset "$2" --output-junit "$PWD/build/$1/junit.xml" "${@:3}"
}

# The steps slow and object-store run these tests, and the step gate runs all others.
slow_tests='^((compare|harness|bench|remedies)\.|Search/|Servers/|e2e\.(released|full_disks)_test$)'
minio_tests='^(e2e\.(tiering|restore)_test|compare\.object_store_steps)$'

gate() {
    rm -f build/gate/junit.xml
    build gate && ctest_into gate gate -E "$slow_tests|$minio_tests"
}

slow() {
    rm -f build/slow/junit.xml
    build gate && WALRUS_SIM_SECONDS=$long_simulation_s \
        ctest_into slow gate -R "$slow_tests|^SimSegments\.WholeNodes" -E "$minio_tests"
}

upgrade() {
    local previous
    build gate walrusd walrus-cli &&
        previous=$(scripts/build_release.sh "$previous_release") &&
        WALRUSD_PREVIOUS=$previous ctest_into upgrade gate -R '^e2e\.rolling_upgrade_test$'
}

java_client() {
    scripts/setup.sh --with-kafka --without-checks --without-rust && [[ -f build/kafka/pom.xml ]] &&
        build gate walrus-harness walrus-cli walrusd-mutant &&
        ctest_into java gate -R '^compare\.java_client$'
}

object_store() {
    scripts/setup.sh --with-minio --without-checks --without-rust &&
        build gate walrusd walrus-cli walrus-harness &&
        ctest_into object-store gate -R "$minio_tests" && rm -rf build/object-store/faults &&
        build/gate/harness/walrus-harness run --quiet --set check.timeout_multiplier=4 \
            --out build/object-store/faults scenarios/resilience/object-store.toml
}

sanitized() {
    prepare sanitized &&
        ctest_into sanitized dev -L '^e2e$' \
            -E "^e2e\.(cli_.*|migrate_test|released_test)$|$minio_tests"
}

threads() {
    build gate walrus-cli &&
        prepare threads &&
        ctest_into threads threads
}

# Does the part of a step that only needs CPU time.  Repeating it costs next to nothing, so the step
# does that, and reports any failure in its own log.
prepare() {
    case $1 in
        upgrade) scripts/build_release.sh "$previous_release" ;;
        sanitized) build dev walrus_e2e_programs ;;
        threads) build tsan walrusd ;;
        clang-tidy) cmake --preset editor && scripts/clang_tidy.py build/editor ;;
    esac
}

# Prepares the steps in their order, and leaves a file with the CPU seconds for each.
prepare_all() {
    local name self=$BASHPID before
    chrt --idle --pid 0 "$self" || renice 19 "$self" || true
    for name in "${steps[@]:1}"; do
        [[ $prepared_steps == *" $name "* ]] || continue
        before=$(cpu_seconds "$self")
        prepare "$name" || true
        echo $(($(cpu_seconds "$self") - before)) >"$prepared/$name"
    done
    touch "$prepared/all"
}

# The work gets its own process group, so that all of it ends with this script.
start_preparing() {
    rm -rf "$prepared" && mkdir "$prepared"
    preparer=$(
        set -m
        prepare_all </dev/null >"$logs/prepare.log" 2>&1 &
        echo $!
    )
    trap '[[ -f $prepared/all ]] || kill -- "-$preparer" 2>/dev/null' EXIT
}

await_prepared() {
    while [[ ! -f $prepared/$1 && ! -f $prepared/all ]] && kill -0 "$preparer"; do sleep 1; done
}

run_step() {
    if [[ $quiet_steps == *" $1 "* ]]; then
        building await_prepared all
    elif [[ $prepared_steps == *" $1 "* && $1 != "${steps[0]}" ]]; then
        building await_prepared "$1"
    fi
    case $1 in
        layers) scripts/check_layers.py ;;
        tidy) scripts/tidy.py ;;
        lint) scripts/lint.py ;;
        self-tests) self_tests ;;
        format) check_format ;;
        spec) scripts/spec.sh "${spec_options[@]}" ;;
        java) java_client ;;
        object-store) object_store ;;
        clang-tidy) prepare clang-tidy ;;
        headers) building cmake --workflow --preset headers ;;
        gate | slow | faults | upgrade | sanitized | threads) "$1" ;;
        *) preset "$1" ;;
    esac
}

# The file lists the steps that --full has passed at this commit.
progress=/dev/null
if $resumes && changes=$(git status --porcelain 2>/dev/null) && [[ -z $changes ]]; then
    progress=$logs/passed-at-$(git rev-parse HEAD)
    touch "$progress"
    while read -r name; do add_row "$name" earlier - - - - - -; done <"$progress"
    mapfile -t steps < <(printf '%s\n' "${steps[@]}" | grep -vxFf "$progress")
fi

if ! $setup || step setup scripts/setup.sh; then
    start_preparing
    for name in "${steps[@]}"; do
        if step "$name" run_step "$name"; then echo "$name" >>"$progress"; fi
    done
fi

printf '\n'
printf '%s\n' "${table[@]}" "total: $SECONDS s" ''
printf '%d passed, %d failed\n' "$passed" "$failed"
[[ $failed -eq 0 ]]
