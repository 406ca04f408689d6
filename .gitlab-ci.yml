# Is this merge request slower?  The report shows every row as a test; the variable GATE_OPTIONS of
# the project adds options, e.g. --budget 30m.  On the default branch, the cache collects the
# results, and perf/history.html draws them.
perf:
  image: debian:forky
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  variables:
    GIT_DEPTH: "0"
  timeout: 150m
  before_script:
    - apt-get update && apt-get install -y git
    - scripts/setup.sh --without-checks --without-rust
    - cmake --preset harness
    - cmake --build --preset harness --target walrus-harness
  script:
    - build/harness/harness/walrus-harness gate $GATE_OPTIONS --out perf
      "${CI_MERGE_REQUEST_DIFF_BASE_SHA:-HEAD^1}" HEAD
  after_script:
    - build/harness/harness/walrus-harness history --out perf/history.html build/gate-cache/history
  allow_failure:
    exit_codes: 11  # Inconclusive: a regression was neither confirmed nor ruled out.
  cache:
    key: gate
    when: always  # The history must keep a regression, too.
    paths: [build/gate-cache]
  artifacts:
    when: always
    paths: [perf]
    reports:
      junit: perf/junit.xml

# Runs the README's test command.  The runner must be privileged, because the tests need io_uring,
# which Docker's default seccomp profile blocks.
tests:
  image: debian:forky
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  variables:
    CCACHE_DIR: $CI_PROJECT_DIR/build/ccache
  timeout: 90m
  script:
    - scripts/check.sh
  cache:
    key: ccache
    paths: [build/ccache]
  artifacts:
    when: always
    paths: [build/check]
    reports:
      junit: build/gate/junit.xml

# Builds the packages for Debian 13 for a tag.
packages:
  image: gcc:16-trixie
  rules:
    - if: $CI_COMMIT_TAG
  timeout: 60m
  script:
    - scripts/setup.sh --without-checks --without-rust --with-packaging
    - scripts/package.sh --only debian
  artifacts:
    paths: [build/packages]
