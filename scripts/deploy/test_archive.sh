#!/usr/bin/env bash
# Tries a release archive outside the checkout: three brokers, a benchmark and a power cut.
# `scripts/clean_root.sh archive` runs this script in a system without the project's libraries.
#   test_archive.sh ARCHIVE
set -euo pipefail
archive=$(realpath "${1:?usage: test_archive.sh ARCHIVE}")
directory=$(mktemp -d)
trap 'kill $(jobs -p) || true; wait; sudo rm -rf "$directory"' EXIT
cd "$directory"
mkdir walrus
tar -xf "$archive" -C walrus --strip-components=1
PATH=$PWD/walrus/bin:$PATH
ls walrus/share/doc/walrus/manual/{walrus,harness}/docs/README.md

for id in 1 2 3; do
    role=(--join 127.0.0.1:29001)
    [[ $id != 1 ]] || role=(--bootstrap)
    walrusd --node-id $id --data-dir data$id --raft-port 2900$id --kafka-port 2901$id \
        --text-port off --admin-port off "${role[@]}" >broker$id.log 2>&1 &
    until grep -qs 'walrusd ready' broker$id.log; do
        kill -0 $! || { cat broker$id.log && exit 1; }
        sleep 0.1
    done
done
echo hello | walrus-cli --kafka 127.0.0.1:29011 produce greetings
walrus-cli --kafka 127.0.0.1:29013 consume greetings -e | grep -x hello
walrus-harness bench 127.0.0.1:29011 --rate 1000 --duration 5s
# A chroot has no user namespaces, so the faulty disk needs root.
sudo walrus/bin/walrus-harness run --set check.patience=4 \
    scenarios/recovery/cluster-power-loss-all.toml

# Java asks for the creation time of its files, and the archive's libfuse must reply to that.
cat >broker.toml <<END
kind = "driver"
native_client = "kafka"
start = """sh -c 'touch {data}/file && stat --format=%w {data}/file &&
    exec $PWD/walrus/bin/walrusd --data-dir {data}/broker --kafka-port {port.client}
    --text-port off --admin-port off --raft-port {port.raft}'"""
ready.log = "walrusd ready"
durability.disk = "disk"
END
cat >creation-time.toml <<'END'
name = "creation-time"
system = [{ name = "broker", driver = "command", settings = { file = "broker.toml" } }]
load = { durability = "disk", rate_per_s = 100, settle = "5s" }
fault = [{ kind = "power-loss", target = "all", after_acks = 50 }]
check = { timeout_multiplier = 4 }
END
sudo timeout --kill-after=10 300 walrus/bin/walrus-harness run creation-time.toml
