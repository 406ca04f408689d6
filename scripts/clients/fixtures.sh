#!/usr/bin/env bash
# Runs the pytest, JUnit and Go examples of walrus/docs/kafka/integration-tests.md.  It needs pip,
# JDK 25, Maven 3.10 and Go 1.27, and downloads the test frameworks and clients into build/fixtures.
#   fixtures.sh build/broker/walrus/node/walrusd
set -euo pipefail
if [[ $# -ne 1 || ! -x $1 ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
    [[ ${1:-} == --help ]] && exit 0
    exit 2
fi
PATH=$(dirname "$(realpath "$1")"):$PATH
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
mkdir -p "$root/build/fixtures"
cd "$root/build/fixtures"

example() {
    local fence='```'
    sed -n "/^$fence$1\$/,/^$fence\$/{/^$fence/!p}" "$root/walrus/docs/kafka/integration-tests.md"
}

example python >test_kafka.py
python3 -m pip install -q --upgrade --target python pytest confluent-kafka==2.16.2
PYTHONPATH=python python3 -m pytest -q test_kafka.py

example java >KafkaTest.java
rm -rf jars
for artifact in org.junit.platform:junit-platform-console-standalone:6.1.3 \
    org.apache.kafka:kafka-clients:4.4.0 org.slf4j:slf4j-api:1.7.36; do
    mvn -q -B dependency:3.11.0:copy -Dartifact="$artifact" -DoutputDirectory="$PWD/jars"
done
javac --release 25 -cp 'jars/*' KafkaTest.java
java -cp 'jars/*:.' org.junit.platform.console.ConsoleLauncher execute --fail-if-no-tests \
    --disable-banner --select-class KafkaTest

example go >kafka_test.go
printf 'module example\ngo 1.27\nrequire github.com/twmb/franz-go v1.22.6\n' >go.mod
go test -mod=mod -count=1 .
