#!/usr/bin/env bash
# Tries what people run on Kafka against walrusd, on one node and on three that are killed in turn,
# and prints a table of the clients in walrus/docs/kafka/tested-clients.md.  Clients come from
# Maven, PyPI, npm and Go.
#   clients.sh [--nodes 1|3] [--only WORD] [--help]
#     --nodes N    only a cluster of this size
#     --only WORD  only the rows that have this word
# WALRUSD names the server (default: it is built).  Needs Python 3.15, Go 1.27, JDK 25,
# Maven 3.10 and Node.js 26, and installs the rest with `setup.sh --with-clients`.
# Logs are in build/clients/.  The exit code is 0 only when everything works.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [[ " $* " == *" --help "* ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
    exit 0
fi
command -v go >/dev/null || { echo "clients.sh: install Go 1.27 first" >&2 && exit 2; }
{
    scripts/setup.sh --with-clients --without-checks --without-rust || exit 2
    if [[ -z ${WALRUSD:-} ]]; then
        cmake --preset release -D WALRUS_BUILD_TESTS=OFF -D WALRUS_BUILD_BENCH=OFF
        cmake --build --preset release -t walrusd
        WALRUSD=build/release/walrus/node/walrusd
    fi
    WALRUSD=$(realpath "$WALRUSD")
    sources=$PWD/scripts/clients
    mkdir -p build/clients && cd build/clients
    cp "$sources"/{*.mjs,gaps/*.mjs,package.json} .
    rm -rf libs mirror_maker
    mvn -q -B -f "$sources/pom.xml" dependency:copy-dependencies -DoutputDirectory="$PWD/libs"
    mvn -q -B -f "$sources/mirror_maker/pom.xml" dependency:copy-dependencies \
        -DoutputDirectory="$PWD/mirror_maker"
    javac --release 25 -proc:none -cp 'libs/*:../kafka/libs/*' -d classes "$sources"/*.java
    npm install --loglevel=error --no-audit --no-fund --no-package-lock --engine-strict
    # --upgrade replaces a package that was built for another version of Python.
    python3 -m pip install -q --upgrade --target python confluent-kafka==2.16.2
    for wanted in twmb/franz-go@v1.22.6 segmentio/kafka-go@v0.4.51 \
        IBM/sarama@v1.{41.3,43.3,46.3,50.3,63.0}; do
        name=${wanted#*/}
        mkdir -p "$name/gaps" && cp "$sources/${name%@*}.go" "$name/main.go"
        cp "$sources/gaps/${name%@*}.go" "$name/gaps/main.go"
        (
            cd "$name"
            [[ -f go.mod ]] ||
                printf 'module try\ngo 1.27\nrequire github.com/%s\n' "${wanted/@/ }" >go.mod
            go build -mod=mod -o try .
            go build -mod=mod -o read-keys ./gaps
        )
    done
} >&2
exec python3 -B "$sources/try_all.py" "$WALRUSD" "$@"
