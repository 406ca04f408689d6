# Is this pull request slower?  Runs without secrets, so forks have it too; perf-comment.yml posts
# what it finds.  Options of the repository: the variable GATE_OPTIONS, e.g. --budget 30m.
# The gate also compares with the anchor, the newest commit with a Perf-Anchor line.
name: perf
on: pull_request
permissions:
  contents: read
concurrency:
  group: perf-${{ github.ref }}
  cancel-in-progress: true
jobs:
  gate:
    runs-on: ubuntu-latest  # A runner of your own gives fewer inconclusive rows.
    container: debian:forky
    timeout-minutes: 150  # Three builds from nothing, and two comparisons of 20 minutes.
    steps:
      - name: Git, for the checkout
        run: apt-get update && apt-get install -y git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The base is the merge's first parent, and the anchor is older.
      - name: Install what building needs
        run: |
          git config --global --add safe.directory "$PWD"
          scripts/setup.sh --without-checks --without-rust
      - uses: actions/cache@v4
        with:
          path: build/gate-cache
          key: gate-${{ github.sha }}
          restore-keys: gate-
      - name: Build the harness
        run: |
          cmake --preset harness
          cmake --build --preset harness --target walrus-harness
      - name: Measure
        env:
          GATE_OPTIONS: ${{ vars.GATE_OPTIONS }}
        run: |
          code=0
          # shellcheck disable=SC2086  # Several options are several words.
          build/harness/harness/walrus-harness gate $GATE_OPTIONS --out perf HEAD^1 HEAD || code=$?
          if [ "$code" = 11 ]; then
            echo "::warning::A regression was not ruled out: $(head -n 1 perf/comment.md)"
            code=0
          fi
          exit "$code"
      - name: Show the verdict
        if: always()
        run: cat perf/comment.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: perf
          path: perf
