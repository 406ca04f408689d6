# Builds the Debian packages and the archive for a tag such as v0.6.0, and keeps them as artifacts.
# scripts/clean_root.sh runs the same commands without GitHub.
name: release
on:
  workflow_dispatch:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  debian:
    runs-on: ubuntu-latest
    container: gcc:16-trixie
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: Build the packages
        run: |
          git config --global --add safe.directory "$PWD"
          scripts/setup.sh --without-checks --without-rust --with-packaging
          scripts/package.sh --only debian
      - uses: actions/upload-artifact@v4
        with:
          name: debian-13
          path: build/packages
  archive:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - name: Build the archive
        run: scripts/package.sh --only archive
      - name: Try the archive
        run: scripts/deploy/test_archive.sh build/packages/walrus-*-linux-*.tar.gz
      - uses: actions/upload-artifact@v4
        with:
          name: archive
          path: build/packages
