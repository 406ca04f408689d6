# Runs the README's test command on Debian's testing release, which has GCC 16 and Python 3.15.
# scripts/clean_root.sh runs the same commands without GitHub.
name: tests
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: true
jobs:
  check:
    runs-on: ubuntu-latest
    container:
      image: debian:forky
      # The tests need io_uring, which Docker's default seccomp profile blocks.
      options: --privileged --init
    timeout-minutes: 90
    env:
      CCACHE_DIR: /var/cache/ccache
    steps:
      - name: Install git for the checkout
        run: apt-get update && apt-get install -y git
      - uses: actions/checkout@v4
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - name: Build and test
        run: |
          git config --global --add safe.directory "$PWD"
          scripts/check.sh
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: build/check
