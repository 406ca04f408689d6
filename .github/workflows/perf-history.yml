# Measures each push to main against the previous one and against the anchor, and pushes the result
# to the branch perf-history.  The artifact has history.html, and after a regression its bisection.
name: perf-history
on:
  push:
    branches: [main]
permissions:
  contents: write
jobs:
  record:
    runs-on: ubuntu-latest
    container: debian:forky
    timeout-minutes: 360  # A bisection builds up to eight more commits.
    env:
      BEFORE: ${{ github.event.before }}
      GATE_OPTIONS: ${{ vars.GATE_OPTIONS }}
    steps:
      - name: Git, for the checkout
        run: apt-get update && apt-get install -y git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The anchor and the order of the results come from Git's history.
      - name: Install what building needs
        run: |
          git config --global --add safe.directory "$PWD"
          git config --global --add safe.directory "$PWD/build/history"
          scripts/setup.sh --without-checks --without-rust
      - uses: actions/cache@v4  # Pull requests find the builds of their base and the anchor here.
        with:
          path: build/gate-cache
          key: gate-${{ github.sha }}
          restore-keys: gate-
      - name: Build the harness
        run: |
          cmake --preset harness
          cmake --build --preset harness --target walrus-harness
      - name: Measure
        run: |
          # The first push of a branch and a forced push have no usable previous commit.
          git merge-base --is-ancestor "$BEFORE" HEAD || BEFORE=HEAD^1
          code=0
          # shellcheck disable=SC2086  # Several options are several words.
          build/harness/harness/walrus-harness gate $GATE_OPTIONS --history build/new-results \
            --out perf "$BEFORE" HEAD || code=$?
          cat perf/comment.md >> "$GITHUB_STEP_SUMMARY"
          if [ "$code" = 10 ] && [ "$(git rev-list --count "$BEFORE..HEAD")" -gt 1 ]; then
            # shellcheck disable=SC2086
            build/harness/harness/walrus-harness gate $GATE_OPTIONS --bisect --out perf/bisect \
              "$BEFORE" HEAD || true
          fi
          [ "$code" = 11 ] || exit "$code"
      - name: Push the result
        if: ${{ !cancelled() }}
        run: |
          export GIT_AUTHOR_NAME=perf-history GIT_AUTHOR_EMAIL=perf-history@invalid
          export GIT_COMMITTER_NAME=perf-history GIT_COMMITTER_EMAIL=perf-history@invalid
          message="Add the result of $(git rev-parse HEAD)"
          empty=$(git commit-tree -m 'Start the history' "$(git mktree </dev/null)")
          git worktree add --detach build/history "$empty"
          cd build/history
          # Each result is a new file, so a push only has to be repeated if another job was faster.
          for _ in 1 2 3 4 5; do
            if git fetch origin perf-history; then git reset --hard FETCH_HEAD; fi
            cp ../new-results/*.gate.json .
            git add .
            git commit --allow-empty --message "$message"
            git push origin HEAD:refs/heads/perf-history && exit 0
          done
          exit 1
      - name: Draw the history
        if: ${{ !cancelled() }}
        run: build/harness/harness/walrus-harness history --out perf/history.html build/history
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: perf
          path: perf
