# shellcheck shell=bash
# Runs one step of scripts/check.sh into its log, and keeps the table of results.

logs=build/check
# Has a file for each step that was built in the background, with the CPU seconds that it took.
prepared=$logs/prepared
table=()
add_row() { table+=("$(printf '%-15s %-7s %8s %8s %8s %7s %7s %8s' "$@")"); }
add_row step result "build s" "test s" "CPU s" passed failed skipped
passed=0
failed=0
total_cpu_s=0
remarks=()
# The steps that the deadline has stopped or skipped.
unfinished=()

# Prints how far a step is, from the last counter of Ninja or CTest in its log.
progress_of() {
    awk -F'[][/ ]+' '
        /^\[[0-9]+\/[0-9]+\] / { state = "building, " $2 " of " $3 }
        /^The build has finished/ { state = "" }
        /^ *[0-9]+\/[0-9]+ Test / { sub(/^ +/, ""); state = "testing, " $1 " of " $2 }
        /^report: / { state = ++runs " runs done" }
        END { print state ? state : "running" }' "$1"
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

# Prints the lines of a log that name its failures, or else its last lines.
failures_in() {
    local scenario='^[^ ]+ / [^ ]+: |^  ! | ended with exit code '
    local test='^(ERROR|FAIL): |^To repeat this test: |: FAILS$'
    { grep -E "$scenario|$test" "$1" | grep -vE ': passed$|! busy machine' || tail -n 3 "$1"; } |
        tail -n 12
}

# run_until SECONDS STEP COMMAND...: runs the command of a step, unless this script has run for that
# long, and stops all its processes at that time.  If the step is skipped or stopped, this function
# fails, and sets step_unfinished unless the step has shown a failure.
run_until() {
    local job code=0 waited_s=0 is_late=false
    if ((SECONDS >= $1)); then
        shows_failure "$2" || step_unfinished=skipped
        [[ ! -f $prepared/$2.log ]] || cat "$prepared/$2.log"
        return 1
    fi
    echo 0 0 >"$logs/counts"
    set -m
    (
        trap 'echo "$step_build_s $step_skipped" >"$logs/counts"' EXIT
        "${@:3}"
    ) </dev/null &
    job=$!
    set +m
    # The job has its own process group, so Ctrl-C does not reach it.
    trap 'kill -- "-$job"; exit 130' INT TERM HUP
    while sleep 0.2 && ((SECONDS < $1)) && kill -0 "$job" 2>/dev/null; do :; done
    if ((SECONDS >= $1)) && kill -0 "$job" 2>/dev/null; then
        is_late=true
        # The signal makes tests fail, so only the output up to this point counts.
        shows_failure "$2" || step_unfinished=stopped
    fi
    if kill -- "-$job" 2>/dev/null && $is_late; then
        # The harness needs a moment to remove its mounts and network namespaces.
        while ((waited_s++ < 20)) && pgrep -g "$job" -r D,R,S,T >/dev/null; do sleep 1; done
        kill -KILL -- "-$job" 2>/dev/null
    fi
    wait "$job" || code=$?
    trap - INT TERM HUP
    read -r step_build_s step_skipped <"$logs/counts"
    $is_late || return "$code"
    # A step prints the log of its background work only after that work has ended.
    [[ ! -f $prepared/$2.log || -f $prepared/$2 ]] || cat "$prepared/$2.log" >>"$logs/$2.log"
    return 1
}

# Succeeds if an unfinished step or its background work has failed.  The logs lack their summaries,
# so this matches the lines that CTest, GoogleTest, Ninja, clang-tidy and our scripts print at once.
shows_failure() {
    local violations='safety|liveness'
    # Kafka may miss the recovery limits.
    [[ $1 != gray-kafka.* ]] || violations=safety
    [[ -f $prepared/$1 && ! -f $prepared/$1.ok ]] ||
        grep -qsE -e '\*\*\*(Failed|Exception|Timeout|Not Run)|^(\[  )?FAILED|^(ERROR|FAIL): ' \
            -e "^[^ ]+:[0-9]+:[0-9]+: error: |: (($violations) violation|FAILS)\$" \
            "$logs/$1.log" "$prepared/$1.log"
}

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
    step_unfinished=
    printf -- '-- %-15s (at %d s)\n' "$name" "$SECONDS"
    show_progress "$log" &
    local reporter=$!
    "$@" >"$log" 2>&1 || result=FAILED
    kill "$reporter" 2>/dev/null || true
    if [[ -n $step_unfinished ]]; then
        result=$step_unfinished
        unfinished+=("$name")
        remarks+=("$name: $result because of the deadline, so it has no result")
    fi
    if [[ -t 1 ]]; then printf '\r\033[K'; fi
    if [[ $result == FAILED ]]; then
        # Without the lines that say what went well.
        grep -vE '^\[[0-9]+/[0-9]+\] |^ +Start +[0-9]+: | +Passed +[0-9.]+ sec$' "$log" |
            grep -vE '\*\*\*Skipped|\(Skipped\)$| \.\.\. ok$|^\[(=+|-+| RUN +| +OK )\]|^$' |
            sed -E '/^[^ ]* \/ [^ ]*: passed$/,/^report: /d; s/\.{4,}/ /' | tail -n 300
        remarks+=("$(failures_in "$log" | sed "s/^/$name: /")")
        [[ $name == setup ]] ||
            echo "To repeat this step: WALRUS_SEED=${WALRUS_SEED:-1} scripts/check.sh --only $name"
    fi
    mapfile -t -O "${#remarks[@]}" remarks \
        < <(sed -nE "s/^(Repeating|No verdict:|Listed but passed:) /$name: &/p" "$log")
    [[ -n $step_unfinished ]] || count_tests "$name" "$log"
    [[ $result != FAILED || $step_failed -gt 0 ]] || step_failed=1
    passed=$((passed + step_passed))
    failed=$((failed + step_failed))
    cpu_s=$(($(cpu_seconds $$) - cpu_s + $(cat "$prepared/$name" 2>/dev/null || echo 0)))
    total_cpu_s=$((total_cpu_s + cpu_s))
    add_row "$name" "$result" "$step_build_s" $((SECONDS - begin - step_build_s)) "$cpu_s" \
        "$step_passed" "$step_failed" "$step_skipped"
    # A run that is killed prints no table.
    printf '   %s: %d s of building, %d s of testing, %d s of CPU time\n' "$result" \
        "$step_build_s" $((SECONDS - begin - step_build_s)) "$cpu_s"
    [[ $result == ok ]]
}

# Sets step_passed, step_failed and step_skipped from what the step left behind.
count_tests() {
    local junit=build/$1/junit.xml ran good bad skipped
    if [[ -f $junit ]]; then
        step_failed=$(junit_number failures "$junit")
        step_skipped=$(($(junit_number skipped "$junit") + $(junit_number disabled "$junit")))
        step_passed=$(($(junit_number tests "$junit") - step_failed - step_skipped))
    elif ran=$(awk '/^Ran [0-9]+ test/ { n += $2 } END { print n }' "$2") && [[ -n $ran ]]; then
        # "FAILED (failures=1, errors=2)"
        step_failed=$(awk -F'[=,)]' '/^FAILED/ { n = $2 + $4 } END { print n + 0 }' "$2")
        step_passed=$((ran - step_failed))
    fi
    if read -r _ good _ bad _ skipped _ < <(grep -E '^(Scenarios|Tests): [0-9]* passed' "$2"); then
        step_passed=$((step_passed + good))
        step_failed=$((step_failed + bad))
        step_skipped=$((step_skipped + skipped))
    fi
}

junit_number() { sed -n "0,/$1=\"/s/.*$1=\"\([0-9]*\)\".*/\1/p" "$2"; }

# building COMMAND...: runs it, and counts its time as the step's build time.
building() {
    local begin=$SECONDS before_s=${step_build_s:-0} code=0
    "$@" || code=$?
    step_build_s=$((before_s + SECONDS - begin))
    return "$code"
}

# Prints the table and the closing line, and fails if anything failed.
print_results() {
    local IFS=,
    ((${#unfinished[@]} == 0)) || remarks+=("To run the steps without a result: \
WALRUS_SEED=${WALRUS_SEED:-1} scripts/check.sh --only ${unfinished[*]}")
    printf '\n'
    printf '%s\n' "${table[@]}" "total: $SECONDS s, and $total_cpu_s s of CPU time" ''
    # CI systems often keep only the end of the output.
    ((${#remarks[@]} == 0)) || printf '%s\n' "${remarks[@]}" ''
    printf '%d passed, %d failed\n' "$passed" "$failed"
    [[ $failed -eq 0 ]]
}
