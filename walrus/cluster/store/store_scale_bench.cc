// The memory and the start time of a store with many replicas or much data, on the real disk.
#include <benchmark/benchmark.h>
#include <malloc.h>

#include <cstdint>
#include <ctime>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/cluster/store/store.h"
#include "walrus/records/batch.h"

namespace walrus::replica_store {
namespace {

constexpr const char* kBenchDirectory = "walrus_bench_data/store_scale";
constexpr std::uint64_t kBenchPartitions = 1'000;

double heap_bytes() {
    const struct mallinfo2 info = mallinfo2();
    return static_cast<double>(info.uordblks + info.hblkhd);
}

double cpu_seconds() {
    return static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
}

// Has no threads, so the heap holds no work in progress when it is measured.
class BenchStore {
public:
    BenchStore() {
        std::filesystem::remove_all(kBenchDirectory);
        open();
    }
    ~BenchStore() {
        store_.reset();
        std::filesystem::remove_all(kBenchDirectory);
    }
    BenchStore(const BenchStore&) = delete;
    BenchStore& operator=(const BenchStore&) = delete;

    ReplicaStore& store() { return *store_; }
    // Drops the store without closing it, as kill -9 does.
    void kill() { store_.reset(); }
    void open() {
        Options options;
        options.directory = kBenchDirectory;
        options.cluster = options.node = 1;
        options.file_size_bytes = 64 << 20;
        options.ring_size_bytes = 32 << 20;
        options.threading = wal::Threading::kInline;
        store_ = ReplicaStore::open(std::move(options)).value();
        store_->allow_version3();
    }
    void append(const cluster::SegmentKey& key, cluster::Mark& end, const cluster::Batch& batch) {
        if (end.length == 0) end.chain = cluster::chain_start(key);
        const cluster::Mark before = std::exchange(end, records::mark_after(end, batch));
        store_->write({.key = key,
                       .ticket = end.length,
                       .operation = cluster::StoreBatches{before, {batch}, {end}}});
    }
    void flush() {
        WALRUS_ASSERT(store_->flush());
        store_->take_done();
    }
    // Does what the ticks of a broker do.
    void tick() {
        const auto none = [](const cluster::SegmentKey&) { return std::optional<Trusted>(); };
        if (const auto next = store_->next_checkpoint(none))
            store_->checkpoint_written(*next, store_->write_checkpoint(*next));
    }

private:
    std::unique_ptr<ReplicaStore> store_;
};

// Target: 400 bytes and 4 microseconds of CPU time per replica, at 1,000,000 replicas.
void retired_replicas(benchmark::State& state) {
    const auto count = static_cast<std::uint64_t>(state.range(0));
    const cluster::Batch batch{.records = 1, .data = Payload(std::string(170, 'x'))};
    for ([[maybe_unused]] auto iteration : state) {
        const double empty = heap_bytes();
        BenchStore bench;
        for (std::uint64_t segment = 1; segment <= count / kBenchPartitions; ++segment) {
            for (std::uint64_t partition = 1; partition <= kBenchPartitions; ++partition) {
                cluster::Mark end;
                bench.append({partition, segment}, end, batch);
            }
            bench.flush();
            for (std::uint64_t partition = 1; partition <= kBenchPartitions; ++partition)
                bench.store().retire({partition, segment});
            bench.tick();
            if (segment % 100 == 0) WALRUS_ASSERT(bench.store().maintain());
        }
        const auto replicas = static_cast<double>(count);
        state.counters["running_bytes_per_replica"] = (heap_bytes() - empty) / replicas;
        bench.kill();
        const double began = cpu_seconds();
        bench.open();
        const auto retired = bench.store().take_retired();
        state.counters["start_cpu_s"] = cpu_seconds() - began;
        state.counters["started_bytes_per_replica"] = (heap_bytes() - empty) / replicas;
        WALRUS_ASSERT(retired.size() + bench.store().take_restored().size() == count);
    }
}

// Reports the growth of the heap while the second half of the data is written.  Target: 1 GiB per
// 10 TB, including the time index of the broker, which this does not contain.
void index_memory(benchmark::State& state) {
    constexpr std::uint64_t kBatchBytes = 32 << 10;
    constexpr std::uint64_t kBatchesPerFlush = 256;
    const auto half_bytes = static_cast<std::uint64_t>(state.range(0)) << 19;
    const cluster::Batch batch{.records = 100, .data = Payload(std::string(kBatchBytes, 'x'))};
    for ([[maybe_unused]] auto iteration : state) {
        BenchStore bench;
        std::vector<cluster::Mark> ends(static_cast<std::size_t>(state.range(1)));
        const auto write_half = [&] {
            for (std::uint64_t i = 0; i < half_bytes / kBatchBytes; ++i) {
                const cluster::SegmentKey key{1 + i % ends.size(), 1};
                bench.append(key, ends[key.topic - 1], batch);
                if (i % kBatchesPerFlush == kBatchesPerFlush - 1) bench.flush();
            }
            WALRUS_ASSERT(bench.store().maintain());
            const cluster::ProducerTable producers;
            WALRUS_ASSERT(bench.store().close([&](const cluster::SegmentKey& key) {
                return std::optional(Trusted{ends[key.topic - 1], &producers});
            }));
            bench.kill();
            bench.open();
            bench.store().take_restored();
            return heap_bytes();
        };
        const double first = write_half();
        const double slope = (write_half() - first) / static_cast<double>(half_bytes);
        state.counters["GiB_per_10_TB"] = slope * 1e13 / (1 << 30);
    }
}

BENCHMARK(retired_replicas)
    ->ArgName("replicas")
    ->Arg(2'000)
    ->Arg(1'000'000)
    ->Iterations(1)
    ->Unit(benchmark::kSecond);
BENCHMARK(index_memory)
    ->ArgNames({"MiB", "replicas"})
    ->Args({16, 10})
    ->Args({2'560, 10})
    ->Args({2'560, 100})
    ->Iterations(1)
    ->Unit(benchmark::kSecond);

}  // namespace
}  // namespace walrus::replica_store
