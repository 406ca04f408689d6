// The cost of snapshots of a large metadata state, and of applying the commands of a failover.
//
// The argument is the size of the state in percent of 100,000 partitions, 1,000,000 segments,
// 2,000,000 committed offsets and 1,000,000 metadata entries.  `stall_ms` is the longest step that
// an event loop would have to run.  It is elapsed time, so it needs a quiet machine.
#include <benchmark/benchmark.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "walrus/base/clock.h"
#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

constexpr std::size_t kSliceBytes = 512 << 10;

double now_ms() {
    return static_cast<double>(system_clock().monotonic_ns()) / 1e6;
}

// Applies the encoded command with a new id, as a broker does.
void apply_encoded(ClusterState& state, CommandBody body) {
    const Index index = state.applied_index() + 1;
    const std::string bytes = encode(Command{{1, index}, std::move(body)});
    const CommandResult result = state.apply(index, as_bytes(bytes));
    WALRUS_ASSERT(result.applied());
}

// Seals the open segment of a partition and opens the next one, with two commands.
void fail_over(ClusterState& state, TopicId id) {
    const SegmentKey key{id, state.topic(id)->last().number};
    apply_encoded(state, BeginSeal{key, state.segment(key)->epoch});
    apply_encoded(state, Seal{.key = key,
                              .expect_epoch = state.segment(key)->epoch,
                              .content = {1, 100, ChainHash{1}},
                              .holders = TestState::all_three(),
                              .next = TestState::next_on(1)});
}

ClusterState large_state(std::int64_t percent) {
    const auto partitions = static_cast<TopicId>(percent) * 1000;
    TestState t;
    for (TopicId id = 1; id <= partitions; ++id) t.create("orders/" + std::to_string(id));
    for (int round = 1; round < 10; ++round)
        for (TopicId id = 1; id <= partitions; ++id) fail_over(t.state, id);
    ClusterData data = t.state.data();
    t.state = {};
    // Every group reads the same 100 partitions, which makes those as large as they can be.
    for (std::uint64_t group = 0; group < partitions / 5; ++group) {
        for (TopicId id = 1; id <= 100; ++id)
            data.topics.at(id).cursors["console-consumer-" + std::to_string(group)].generation = 1;
    }
    for (std::uint64_t i = 0; i < partitions * 10; ++i)
        data.notes["bench/flink-checkpoint-" + std::to_string(i)] = {std::string(80, 'x'), 1};
    return ClusterState::restore(std::move(data)).value();
}

// Building a state takes longer than measuring it, so all benchmarks of one size share it.
ClusterState& shared_state(const benchmark::State& bench) {
    static std::int64_t percent = 0;
    static ClusterState state;
    if (std::exchange(percent, bench.range(0)) != bench.range(0)) state = large_state(percent);
    return state;
}

// The alternative that encodes everything on the event loop in one step.
void BM_SnapshotInOneStep(benchmark::State& bench) {
    const ClusterState& state = shared_state(bench);
    for (auto _ : bench) {
        const double start_ms = now_ms();
        bench.counters["bytes"] = static_cast<double>(state.snapshot().size());
        bench.counters["stall_ms"] = now_ms() - start_ms;
    }
}

// The alternative that copies the state on the event loop, for another thread to encode.
void BM_SnapshotFromCopy(benchmark::State& bench) {
    const ClusterState& state = shared_state(bench);
    for (auto _ : bench) {
        const double start_ms = now_ms();
        ClusterData copy = state.data();
        benchmark::DoNotOptimize(copy);
        bench.counters["stall_ms"] = now_ms() - start_ms;
    }
}

// What a broker does.  A hundred partitions fail over before each slice.
void BM_SnapshotInSlices(benchmark::State& bench) {
    ClusterState& state = shared_state(bench);
    double stall_ms = 0;
    double slices = 0;
    TopicId next = 0;
    for (auto _ : bench) {
        SnapshotEncoder encoder(state.data());
        while (!encoder.is_done()) {
            const double start_ms = now_ms();
            for (int i = 0; i < 100; ++i) fail_over(state, 1 + next++ % state.data().topics.size());
            benchmark::DoNotOptimize(encoder.next_slice(kSliceBytes).size());
            ++slices;
            stall_ms = std::max(stall_ms, now_ms() - start_ms);
        }
    }
    bench.counters["stall_ms"] = stall_ms;
    bench.counters["slices"] = slices;
}

// Decoding and validation, as at a broker's start.  `load_ms` excludes freeing the result.
void BM_LoadSnapshot(benchmark::State& bench) {
    const std::string bytes = shared_state(bench).snapshot();
    for (auto _ : bench) {
        const double start_ms = now_ms();
        const ClusterState loaded = ClusterState::restore(as_bytes(bytes)).value();
        bench.counters["load_ms"] = now_ms() - start_ms;
    }
}

// One item is one command: encoded, decoded, applied, hashed and remembered.
void BM_ApplyFailover(benchmark::State& bench) {
    ClusterState& state = shared_state(bench);
    const std::size_t partitions = state.data().topics.size();
    for (auto _ : bench)
        for (TopicId id = 1; id <= partitions; ++id) fail_over(state, id);
    bench.SetItemsProcessed(bench.iterations() * static_cast<std::int64_t>(2 * partitions));
}

constexpr auto kSizes = [](auto* bench) {
    bench->ArgName("percent")->Arg(10)->Arg(100)->Iterations(1)->Unit(benchmark::kMillisecond);
};
BENCHMARK(BM_SnapshotInOneStep)->Apply(kSizes);
BENCHMARK(BM_SnapshotFromCopy)->Apply(kSizes);
BENCHMARK(BM_SnapshotInSlices)->Apply(kSizes);
BENCHMARK(BM_LoadSnapshot)->Apply(kSizes);
BENCHMARK(BM_ApplyFailover)->Apply(kSizes);

}  // namespace
}  // namespace walrus::cluster
