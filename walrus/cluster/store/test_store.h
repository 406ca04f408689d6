// What the tests of this room share: options for a simulated disk, batches, one-line writes.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/store/store.h"
#include "walrus/testing/sim_env.h"

namespace walrus::replica_store {

inline constexpr cluster::SegmentKey kKey{7, 1};
inline constexpr cluster::SegmentKey kOther{7, 2};

// Small files and no threads: every call does its own work.
inline Options inline_options(env::Env& env, Clock& clock, Random& random) {
    Options options;
    options.directory = "node/replicas";
    options.cluster = 0xC1;
    options.node = 3;
    options.file_size_bytes = options.ring_size_bytes = 64 << 10;
    options.backend = wal::Backend::kDirect;
    options.threading = wal::Threading::kInline;
    options.env = &env;
    options.clock = &clock;
    options.random = &random;
    return options;
}

inline cluster::Batch batch(std::string data, std::uint32_t records = 1) {
    return {.records = records, .data = Payload(std::move(data))};
}

// Makes writes as a Replica would: tickets and marks go on by themselves.
class WriteMaker {
public:
    explicit WriteMaker(const cluster::SegmentKey& key,
                        cluster::Durability kept = cluster::Durability::kDisk)
        : key_(key), kept_(kept) {
        mark_.chain = cluster::chain_start(key);
        trusted_ = mark_;
    }

    cluster::DiskWrite promise(std::uint64_t epoch) {
        return make(cluster::PromiseEpoch{cluster::Epoch{epoch}});
    }
    cluster::DiskWrite store(std::vector<cluster::Batch> batches) {
        cluster::StoreBatches stored{.before = mark_, .batches = std::move(batches)};
        for (const cluster::Batch& each : stored.batches) {
            stored.ends.push_back(mark_ = records::mark_after(mark_, each));
        }
        return make(std::move(stored));
    }
    cluster::DiskWrite cut(const cluster::Mark& end) { return make(cluster::CutTo{mark_ = end}); }
    cluster::DiskWrite remove() {
        trusted_ = mark_ = {.chain = cluster::chain_start(key_)};
        return make(cluster::RemoveCopy{});
    }
    const cluster::Mark& mark() const { return mark_; }
    // As the copy's machine does when the quorum has everything.
    void trust() { trusted_ = mark_; }
    FindTrusted trusted() const {
        return [this](const cluster::SegmentKey& key) -> std::optional<Trusted> {
            if (key != key_) return {};
            return Trusted{trusted_, &producers_};
        };
    }

private:
    cluster::DiskWrite make(decltype(cluster::DiskWrite::operation) operation) {
        const bool is_data = std::holds_alternative<cluster::StoreBatches>(operation);
        return {.key = key_,
                .ticket = ++ticket_,
                .durability = is_data ? kept_ : cluster::Durability::kDisk,
                .kept = kept_,
                .operation = std::move(operation)};
    }

    cluster::SegmentKey key_;
    cluster::Durability kept_;
    cluster::Mark mark_;
    cluster::Mark trusted_;
    cluster::ProducerTable producers_;
    std::uint64_t ticket_ = 0;
};

// What a copy says about itself after a restart.
struct Shape {
    std::uint64_t promised = 0;
    cluster::Mark end = {};
    std::size_t batches = 0;

    bool operator==(const Shape&) const = default;
};

inline std::map<cluster::SegmentKey, Shape> shapes(ReplicaStore& store) {
    std::map<cluster::SegmentKey, Shape> result;
    for (const auto& [key, copy] : store.take_restored()) {
        const cluster::Mark end = copy.tail.empty() ? copy.trusted : copy.tail.back().end;
        result[key] = {copy.promised.value, end, copy.tail.size()};
    }
    return result;
}

inline std::string unsynced_name(const ::testing::TestParamInfo<testing::Unsynced>& param) {
    const char* const names[] = {"Keep", "Drop", "Torn512"};
    return names[static_cast<int>(param.param)];
}

}  // namespace walrus::replica_store
