// The memory that the metadata needs for history in object storage.
#include <benchmark/benchmark.h>
#include <malloc.h>

#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

constexpr std::uint32_t kFullObjectBytes = 64 << 20;

double allocated_bytes() {
    const struct mallinfo2 heap = ::mallinfo2();
    return static_cast<double>(heap.uordblks + heap.hblkhd);
}

// Commits full objects, each of which has one extent of each of range(0) partitions.
void remote_log_memory(benchmark::State& state) {
    constexpr std::uint64_t kMeasuredExtents = 100'000;
    const auto partitions = static_cast<std::uint32_t>(state.range(0));
    const std::uint32_t extent_bytes = kFullObjectBytes / partitions;
    const std::uint64_t objects = kMeasuredExtents / partitions;
    while (state.KeepRunning()) {
        TestState t;
        std::vector<TopicId> topics(partitions);
        for (std::uint32_t i = 0; i < partitions; ++i)
            topics[i] = t.create("t" + std::to_string(i), {});
        const double before = allocated_bytes();
        for (std::uint64_t offset = 0; offset < objects; ++offset) {
            const ObjectId id = make_object_id(1, t.run(ReserveObject{1}).index);
            CommitObject commit{id, kFullObjectBytes, {}};
            for (std::uint32_t i = 0; i < partitions; ++i) {
                const Extent extent{Offset{offset},   Offset{offset + 1}, id,
                                    i * extent_bytes, extent_bytes - 1,   1};
                commit.appends.push_back(
                    {topics[i], t.state.topic(topics[i])->last().number, 0, {extent}});
            }
            t.run(std::move(commit));
        }
        if (t.state.data().remote_logs.at(topics[0]).extents.size() != objects)
            return state.SkipWithError("an extent was not committed");
        const double per_object = (allocated_bytes() - before) / static_cast<double>(objects);
        state.counters["bytes_per_object"] = per_object;
        state.counters["MiB_per_100_TB"] = per_object * 100e12 / kFullObjectBytes / (1 << 20);
    }
}
BENCHMARK(remote_log_memory)->Arg(1)->Arg(4)->Arg(16)->Iterations(1)->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace walrus::cluster
