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
