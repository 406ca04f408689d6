#!/usr/bin/env bash
# Installs the dependencies of Walrus through apt and pip, on Debian or Ubuntu.  Without options, it
# installs everything that scripts/check.sh needs.  It is safe to run again: if nothing is missing,
# it changes nothing and does not use the network.  GCC 16 and, for the tests, Python 3.15 must be
# on PATH, unless apt has them.
#   setup.sh [OPTION...]
#     --minimal         only what walrusd and walrus-cli need, and kcat for the quickstart
#     --without-checks  omit what only the tests need; the rest is enough for walrus-harness
#     --without-rust    omit the crates, which the comparison with the original Rust Walrus needs
#     --with-kafka      add Java, Maven and a Kafka broker to compare against
#     --with-kafka-tests  add Java, Maven and Kafka's test jars for scripts/kafka_suite.py
#     --with-clients    add Kafka, a JDK and PostgreSQL for scripts/clients.sh (needs Node.js 26)
#     --with-minio      add MinIO for the tests of object storage (needs micromamba)
#     --with-helm       add Helm and a Kubernetes API server for the chart (needs micromamba)
#     --with-nats       build a current NATS server for scenarios/known (needs Go 1.27)
#     --with-packaging  add the tools of scripts/package.sh
#     --list            print the apt packages, except Java, Maven and Python, and install nothing
# For other distributions, see walrus/docs/operations/install.md.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

with_kafka=false
with_kafka_tests=false
with_clients=false
with_minio=false
with_helm=false
with_nats=false
with_checks=true
with_rust=true
with_harness=true
with_packaging=false
list=false
for argument in "$@"; do
    case $argument in
        --minimal) with_harness=false with_checks=false with_rust=false ;;
        --list) list=true ;;
        --with-packaging) with_packaging=true ;;
        --with-kafka) with_kafka=true ;;
        --with-kafka-tests) with_kafka_tests=true ;;
        --with-clients) with_clients=true with_kafka=true ;;
        --with-minio) with_minio=true ;;
        --with-helm) with_helm=true ;;
        --with-nats) with_nats=true ;;
        --without-checks) with_checks=false ;;
        --without-rust) with_rust=false ;;
        --help)
            sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        *)
            echo "setup.sh: unknown option $argument (see --help)" >&2
            exit 2
            ;;
    esac
done

# Prints a field of os-release(5).
os_field() { sed -n "s/^$1=//p" /etc/os-release 2>/dev/null | tr -d '"' || true; }

packages=(
    # Build.
    pipx          # installs CMake, which is too old in Debian
    ninja-build   # generator of every preset
    g++           # compiler, unless a newer one is on PATH
    pkg-config    # finds liburing and ISA-L
    git           # commit in `walrus::build_commit()` and in results
    ccache        # one compilation for what several presets share
    python3       # scripts/*.py
    ca-certificates  # crates and Maven's artifacts come over TLS
    # Libraries.
    liburing-dev         # env: io_uring
    libisal-dev          # base: CRC-32C
    libxxhash-dev        # cluster: chain and state hashes
    libfmt-dev           # base/log, reports
    libcli11-dev         # command lines
    nlohmann-json3-dev   # results, -o json
    libtomlplusplus-dev  # scenarios
    zlib1g-dev           # protocol: record batches
    libsnappy-dev
    liblz4-dev
    libzstd-dev
    libssl-dev           # net: TLS between nodes; harness/report: SHA-256
    libasio-dev          # net: sockets
    libcurl4-openssl-dev # http
    libpugixml-dev       # objectstore: the S3 API
    libre2-dev           # node/kafka: subscriptions by pattern
    libcpp-httplib-dev   # the harness: the HTTP server of a worker
    libedit-dev          # walrus-cli: history and completion
    librdkafka-dev       # client, compare/kafka
)
if $with_harness; then
    packages+=(
        libyaml-cpp-dev  # workloads of the OpenMessaging Benchmark
        librocksdb-dev   # compare/rocksdb
        libnats-dev      # compare/command: native clients, with the next one
        libhiredis-dev
        libfuse3-dev     # harness/resilience/faultfs: power cuts
        fuse3
        e2fsprogs        # harness/resilience/faultfs: throttled block devices
        # Tools that the harness cuts networks with.
        iproute2
        nftables
        # What `walrus-harness gate` counts with.
        valgrind
        strace
    )
    # perf, for --profile.
    if [[ -n $(os_field UBUNTU_CODENAME) ]]; then
        packages+=(linux-tools-generic)
    else
        packages+=(linux-perf)
    fi
else
    packages+=(kcat) # The quickstart produces with it.
fi
if $with_checks; then
    packages+=(
        clang-22             # fuzz preset
        libclang-rt-22-dev   # libFuzzer and sanitizers of clang
        clang-tidy-22        # .clang-tidy
        clang-format         # .clang-format
        procps               # scripts/checks/suite.py
        mold                 # links the test programs faster
        shellcheck           # scripts/lint.py
        libgtest-dev         # unit tests
        libgmock-dev         # matchers
        libbenchmark-dev     # *_bench.cc
        libmimalloc-dev      # allocator of the simulator's tests
        patchelf             # scripts/bundle_libraries_test.py
        jq                   # harness/gate/gate_test.py
        hyperfine            # harness/gate/command/gate_tools_test.py
        xz-utils             # the archives of walrus/tests/released
        openssl              # certificates for walrus/tests/e2e/cluster_tls_test.py
        openssh-client       # harness/hosts/hosts_test.py; fetch_sshd adds the server
        libwrap0             # that server links it
        # Clients that the server's tests use.
        curl                 # the commands of the manual use it
        kcat
        python3-confluent-kafka  # old clients; scripts/requirements.txt has the current ones
        python3-kafka
        # The example drivers in scenarios/drivers; fetch_other_servers adds the servers.
        python3-redis
        redis-tools
    )
    # For harness/report/browser_test.py.  Ubuntu has Chromium only as a snap.
    [[ -n $(os_field UBUNTU_CODENAME) ]] || packages+=(chromium)
fi
if $with_packaging; then packages+=(debhelper help2man patchelf po-debconf); fi
if $with_kafka_tests; then packages+=(iproute2 openssl); fi
if $with_clients; then
    packages+=(kcat python3-pip)
    command -v javac >/dev/null || packages+=(default-jdk-headless)
    compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || packages+=(postgresql)
fi
if $list; then
    printf '%s\n' "${packages[@]}"
    exit 0
fi

other_systems="For other ways to build,
see 'Other distributions' in walrus/docs/operations/install.md."

die() {
    echo "setup.sh: $1" >&2
    exit 1
}

# Those of `packages` that are not in `installed`.
missing_packages() {
    local package
    for package in "${packages[@]}"; do
        grep -qx "$package" <<<"$installed" || echo "$package"
    done
}

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    die "this system has no apt. $other_systems"
fi

as_root=()
if [[ $(id -u) -ne 0 ]]; then as_root=(sudo); fi

apt() {
    local attempt
    [[ ${#as_root[@]} -eq 0 ]] || command -v sudo >/dev/null ||
        die "installing packages requires root or sudo. $other_systems"
    for attempt in 1 2 3; do
        "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
            apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=120 "$@" && return
        echo "setup.sh: apt-get $1 failed (attempt $attempt of 3)" >&2
        sleep $((attempt * 5))
    done
    return 1
}

install_packages() {
    local installed missing
    # "ii" is: wanted and installed; a name may carry its architecture.
    installed=$(dpkg-query -W -f='${db:Status-Abbrev}|${Package}\n' | sed -n 's/^ii |//p')
    mapfile -t missing < <(missing_packages)
    if [[ ${#missing[@]} -eq 0 ]]; then
        echo "setup.sh: all ${#packages[@]} packages are installed"
        return
    fi
    echo "setup.sh: installing ${missing[*]}"
    apt update ||
        die "apt-get update failed: is the package mirror reachable (proxy, DNS, sources)?"
    mapfile -t missing < <(missing_packages)
    apt install -y --no-install-recommends "${missing[@]}" ||
        die "apt-get could not install: ${missing[*]}. This script is for Debian 12 or newer, and
this system is $(os_field PRETTY_NAME). $other_systems"
}

# has_version MINIMUM PROGRAM
has_version() {
    local version
    version=$("$2" --version 2>/dev/null | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1) || true
    dpkg --compare-versions "${version:-0}" ge "$1"
}

install_cmake() {
    has_version 4.4 cmake && return
    echo "setup.sh: installing CMake into /usr/local/bin"
    "${as_root[@]}" env PIPX_HOME=/opt/pipx PIPX_BIN_DIR=/usr/local/bin \
        pipx install --force 'cmake>=4.4' >/dev/null
}

# The environment is complete when the file that lists its packages lies in it.
install_python_packages() {
    local version
    version=$(<.python-version)
    cmp -s scripts/requirements.txt build/venv/requirements.txt &&
        has_version "$version" build/venv/bin/python3 && return
    if ! "python$version" -c 'import ensurepip' 2>/dev/null; then
        { apt update && apt install -y --no-install-recommends "python$version-venv"; } || return
    fi
    echo "setup.sh: installing scripts/requirements.txt into build/venv"
    "python$version" -m venv --clear build/venv &&
        build/venv/bin/pip install --quiet --requirement scripts/requirements.txt &&
        cp scripts/requirements.txt build/venv/
}

fetch_crates() {
    local host
    host=$(rustc -vV | sed -n 's/^host: //p')
    cargo fetch --quiet --locked --manifest-path compare/upstream/shim/Cargo.toml \
        --target "$host" "$@" || return
    $with_checks || return 0
    cargo fetch --quiet --locked "$@" \
        --manifest-path harness/gate/command/criterion_example/Cargo.toml
}

# Fetches the original crate and its dependencies.  Only compare/upstream needs them.
prepare_upstream() {
    has_version 1.100 cargo || return
    if fetch_crates --offline 2>/dev/null; then
        echo "setup.sh: the crates of compare/upstream are there"
        return
    fi
    echo "setup.sh: fetching the crates of compare/upstream"
    fetch_crates
}

# fetch_jars WHAT POM DIRECTORY: what a file asks Maven for, and Java to run it.  The artifacts are
# complete when the file that asked for them lies beside them.
fetch_jars() {
    local what=$1 pom=$2 jars=$3
    local tools=()
    command -v java >/dev/null || tools+=(default-jre-headless)
    if cmp -s "$pom" "$jars/pom.xml"; then
        echo "setup.sh: $what is there"
    else
        command -v mvn >/dev/null || tools+=(maven)
    fi
    if [[ ${#tools[@]} -gt 0 ]]; then
        echo "setup.sh: installing ${tools[*]}"
        { apt update && apt install -y --no-install-recommends "${tools[@]}"; } || return
    fi
    cmp -s "$pom" "$jars/pom.xml" && return
    echo "setup.sh: fetching $what"
    rm -rf "$jars" && mkdir -p "$jars" || return
    mvn -q -B -f "$pom" dependency:copy-dependencies -DincludeScope=runtime \
        -DoutputDirectory="$PWD/$jars/libs" >&2 || return
    cp "$pom" "$jars/pom.xml"
}

# Unpacks promtool into build/tools.  Installing its package would start a Prometheus server on port
# 9090, which is walrusd's admin port.
fetch_promtool() {
    [[ -x build/tools/promtool ]] || command -v promtool >/dev/null && return
    echo "setup.sh: fetching promtool"
    mkdir -p build/tools && apt update || return
    local package=prometheus # Releases after Debian 12 have a separate package.
    if [[ -n $(apt-cache search --names-only '^promtool$') ]]; then package=promtool; fi
    (
        cd build/tools && apt-get -qq download "$package" &&
            dpkg-deb --fsys-tarfile "$package"_*.deb |
            tar -x --strip-components=3 ./usr/bin/promtool &&
            rm "$package"_*.deb
    )
}

# Puts nats-server, beanstalkd and redis-server into build/tools.  Installing their packages would
# start them as services.  redis-server is another name for a program of redis-tools.
fetch_other_servers() {
    mkdir -p build/tools && ln -sf /usr/bin/redis-check-rdb build/tools/redis-server || return
    local program name
    for program in sbin/nats-server bin/beanstalkd; do
        name=${program#*/}
        [[ -x build/tools/$name ]] && continue
        echo "setup.sh: fetching $name"
        apt update || return
        (
            cd build/tools && apt-get -qq download "$name" &&
                dpkg-deb --fsys-tarfile "$name"_*.deb |
                tar -x --strip-components=3 "./usr/$program" &&
                rm "$name"_*.deb
        ) || return
    done
}

# Unpacks the SSH server into build/tools/openssh.  Installing its package would enable a service.
fetch_sshd() {
    [[ -x build/tools/openssh/usr/sbin/sshd ]] && return
    echo "setup.sh: fetching sshd"
    mkdir -p build/tools && apt update || return
    (
        cd build/tools && apt-get -qq download openssh-server &&
            dpkg-deb --extract openssh-server_*.deb openssh &&
            rm openssh-server_*.deb
    )
}

# Builds a current nats-server into build/tools.  Debian 12 has NATS 2.9, which cannot sync before
# it acknowledges.
build_current_nats() {
    local version=v2.15.4
    [[ $(build/tools/nats-server --version 2>/dev/null) == *"$version" ]] && return
    echo "setup.sh: building nats-server $version"
    GOBIN=$PWD/build/tools CGO_ENABLED=0 go install "github.com/nats-io/nats-server/v2@$version"
}

# Installs MinIO from conda-forge into build/minio and build/tools, because Debian has no package.
fetch_minio() {
    [[ -x build/tools/minio ]] && return
    echo "setup.sh: fetching MinIO"
    micromamba create --quiet --yes --prefix "$PWD/build/minio" --override-channels \
        --channel conda-forge minio-server >&2 &&
        mkdir -p build/tools && ln -sf ../minio/bin/minio build/tools/minio
}

# Installs the programs that test the Helm chart from conda-forge into build/helm and build/tools.
fetch_helm() {
    [[ -x build/tools/helm ]] && return
    echo "setup.sh: fetching Helm, kube-apiserver and etcd"
    micromamba create --quiet --yes --prefix "$PWD/build/helm" --override-channels \
        --channel conda-forge kubernetes-helm kubernetes-{server,client} etcd >&2 &&
        mkdir -p build/tools && ln -sf ../helm/bin/{etcd,kube-apiserver,kubectl,helm} build/tools/
}

install_packages
if ! has_version 16 "${CXX:-c++}"; then
    die "Walrus needs GCC 16, but '${CXX:-c++}' is older. Put a newer one on PATH, or set CC and
CXX. See 'Toolchain' in walrus/docs/operations/install.md."
fi
install_cmake || die "cannot install CMake 4.4: is PyPI reachable? You can also put it on PATH."
if $with_checks && ! install_python_packages; then
    die "cannot install scripts/requirements.txt: the tests need python$(<.python-version) on PATH,
and access to PyPI. See 'Toolchain' in walrus/docs/operations/install.md."
fi
if $with_clients && ! has_version 26 node; then
    die "--with-clients needs Node.js 26 or newer on PATH."
fi
if $with_helm && ! fetch_helm; then
    die "cannot install Helm: --with-helm needs micromamba on PATH. You can also put helm, kubectl,
kube-apiserver and etcd into build/tools."
fi
if $with_minio && ! fetch_minio; then
    die "cannot install MinIO: --with-minio needs micromamba on PATH. You can also put a released
minio into build/tools."
fi
if $with_nats && ! build_current_nats; then
    die "cannot build nats-server: --with-nats needs Go 1.27 or newer on PATH. You can also put a
released nats-server into build/tools."
fi
if $with_kafka_tests &&
    ! fetch_jars "Kafka's test suite" walrus/tests/kafka_suite/pom.xml build/kafka-suite; then
    die "cannot fetch Kafka's test jars: --with-kafka-tests needs Java, Maven and access to Maven
Central."
fi
if $with_checks && ! fetch_other_servers; then
    echo "setup.sh: WARNING: nats-server or beanstalkd is missing, so its tests are skipped.
Everything else is complete." >&2
fi
if $with_checks && ! fetch_sshd; then
    echo "setup.sh: WARNING: sshd is missing, so the tests of --hosts are skipped.
Everything else is complete." >&2
fi
if $with_checks && ! fetch_promtool; then
    echo "setup.sh: WARNING: promtool is missing, so the tests of the alerting rules are skipped.
Everything else is complete." >&2
fi
if $with_kafka &&
    ! fetch_jars "the Kafka broker of compare/kafka" compare/kafka/pom.xml build/kafka; then
    echo "setup.sh: WARNING: no Java, no Maven or no artifacts: Kafka cannot be measured against
(driver kafka). Everything else is complete." >&2
fi
if $with_checks && ! fetch_jars "TLC, the model checker" walrus/spec/pom.xml build/tlc; then
    echo "setup.sh: WARNING: no Java, no Maven or no artifacts: scripts/spec.sh cannot hold the code
against its specification. Everything else is complete." >&2
fi
if $with_rust && ! prepare_upstream; then
    echo "setup.sh: WARNING: no Rust 1.100 or no crates: walrus-harness will be built
without the original crate (driver upstream). Everything else is complete." >&2
fi
echo "setup.sh: done"
