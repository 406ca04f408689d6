// Clusters of three that share a bucket in memory.
#pragma once

#include <gtest/gtest.h>

#include "walrus/broker/remote/remote_storage.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/testing/memory_object_store.h"

namespace walrus::broker {

struct TestBucket {
    testing::MemoryObjectStore::Objects objects;
    testing::MemoryObjectStore store{objects};

    ClusterBrokerOptions options(std::uint64_t checkpoint_interval_ms,
                                 std::uint64_t object_bytes = 4'096) {
        ClusterBrokerOptions all;
        all.compaction_interval_ms = 500;
        all.remote = std::make_shared<RemoteContext>(
            store, RemoteOptions{.object_bytes = object_bytes,
                                 .check_interval_ms = 200,
                                 .checkpoint_interval_ms = checkpoint_interval_ms,
                                 .checkpoints_kept = 2,
                                 .cleanup_interval_ms = 500,
                                 .reservation_timeout_ms = 5'000});
        return all;
    }
    // Returns options with checkpoints only on request, after `change` has adapted them.
    ClusterBrokerOptions options_with(const std::function<void(RemoteOptions&)>& change) {
        ClusterBrokerOptions all = options(3'600'000);
        RemoteOptions remote = all.remote->options();
        change(remote);
        all.remote = std::make_shared<RemoteContext>(store, remote);
        return all;
    }
    // Rejects the requests for keys with this prefix.
    void reject(const std::string& prefix) {
        using Fault = testing::MemoryObjectStore::Fault;
        store.fault_of = [prefix](const std::string& key) {
            return key.starts_with(prefix) ? Fault::kRejected : Fault::kNone;
        };
    }
    bool has_text(const std::string& text) const {
        return std::ranges::any_of(
            objects, [&](const auto& each) { return each.second.find(text) != std::string::npos; });
    }
    void set_down(bool is_down) {
        using Fault = testing::MemoryObjectStore::Fault;
        store.fault_of = [is_down](const auto&) {
            return is_down ? Fault::kRejected : Fault::kNone;
        };
    }
    std::vector<std::string> names(const std::string& folder) const {
        std::vector<std::string> found;
        for (const auto& [key, bytes] : objects)
            if (key.starts_with(folder + "/")) found.push_back(key);
        return found;
    }
};

class RemoteCluster : public TransactionalWorld {
public:
    explicit RemoteCluster(ClusterBrokerOptions options, std::optional<RestoreRequest> restore = {},
                           std::uint64_t number = 0)
        : TransactionalWorld(std::move(options), std::move(restore), number) {}

    using TransactionalWorld::add_group, TransactionalWorld::add_offset, TransactionalWorld::append,
        TransactionalWorld::committed, TransactionalWorld::end, TransactionalWorld::init,
        TransactionalWorld::led, TransactionalWorld::view, TransactionalWorld::make,
        TransactionalWorld::offsets_, TransactionalWorld::restart, TransactionalWorld::Texts,
        TransactionalWorld::world_, TransactionalWorld::write;

    void make_tiered(const std::string& topic, std::vector<ConfigEntry> configs = {}) {
        configs.insert(configs.begin(), {{"remote.storage.enable", "true"},
                                         {"local.retention.ms", "0"},
                                         {"retention.ms", "-1"},
                                         {"walrus.segment.records", "10"}});
        make(topic, std::move(configs));
    }
    // Appends the numbers from `first` on, one in each batch, and returns them.
    Texts fill(const std::string& topic, int count, int first = 0) {
        Texts texts;
        for (int i = first; i < first + count; ++i)
            EXPECT_EQ(append(topic, {texts.emplace_back(std::to_string(i))}),
                      AppendOutcome::kAppended);
        return texts;
    }
    const cluster::ClusterData& data() { return world_.member(world_.controller()).state().data(); }
    const cluster::Topic& topic(const std::string& name) {
        return data().topics.at(data().topic_ids.at(name));
    }
    bool await_offload(const std::string& name, std::uint64_t local_start) {
        return world_.run_until(
            [&] { return view(name).info().local_start_offset.value >= local_start; });
    }
    bool await_return(const std::string& name) {
        return world_.run_until([&] { return !topic(name).has_remote_history; });
    }
    bool purge(const std::string& name, std::uint64_t start) {
        view(name).delete_records(Offset{start}, [](const Status&) {});
        return world_.run_until([&] { return topic(name).log_start_offset().value == start; },
                                2'000);
    }
    Result<RestoredTopic> restore_topic(TopicRestoreRequest request) {
        std::optional<Result<RestoredTopic>> result;
        world_[world_.running().back()].remote_storage()->restore_topic(
            std::move(request),
            [&](Result<RestoredTopic> restored) { result = std::move(restored); });
        WALRUS_ASSERT(world_.run_until([&] { return result.has_value(); }));
        world_.run_for(200);
        return *result;
    }
    RemoteStatus status() { return world_[world_.controller()].remote_storage()->status(); }
    // Returns a checkpoint that began after this call, or 0 if none completes.
    CheckpointId checkpoint() {
        std::optional<cluster::Index> requested;
        world_[world_.controller()].remote_storage()->request_checkpoint(
            [&](const Result<cluster::Index>& index) { requested = index.value(); });
        const bool is_complete = world_.run_until(
            [&] { return requested && status().last_checkpoint_index > *requested; });
        return is_complete ? parse_remote_name(status().last_checkpoint)->id : 0;
    }

private:
    void TestBody() override {}  // NOLINT(readability-identifier-naming)
};

}  // namespace walrus::broker
