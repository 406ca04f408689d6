// BucketChecker: the object store of a simulated cluster, its faults, and the checks of its
// content.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "walrus/broker/remote/bucket.h"
#include "walrus/simulator/broker/checkers/transaction_checker.h"
#include "walrus/testing/memory_object_store.h"

namespace walrus::broker_sim {

// Restores each checkpoint as soon as its manifest is written.  The contents are compared with the
// clients' history at the end of the run, when the offsets of all records are known.
class BucketChecker {
public:
    // Requests fail, lose their responses and arrive late until end_faults().
    explicit BucketChecker(SimContext& context);

    objectstore::ObjectStore& store() { return faulty_; }
    void end_faults() { has_faults_ = false; }
    // The checkers must live until finish() has returned "".
    void watch(const broker::TopicPartition& partition, RecordChecker& checker);
    void watch(TransactionChecker& checker) { transactions_.push_back(&checker); }

    // These return what they still wait for, or "" when they have finished.  The first waits for a
    // checkpoint that begins after its first call, and checks all checkpoints.  The second deletes
    // the topics, and waits until the bucket has no records.
    std::string check_checkpoints(BrokerCluster& cluster);
    std::string finish(BrokerCluster& cluster);

private:
    struct RestoredPartition {
        FetchedRange range;
        std::map<std::string, std::uint64_t> offsets;  // By consumer group.
    };
    using Restored = std::map<std::string, RestoredPartition>;

    testing::MemoryObjectStore::Fault draw_fault();
    void on_change(const std::string& key);
    Status restore(broker::CheckpointId id);
    void check(const Restored& restored);

    SimContext& context_;
    testing::MemoryObjectStore::Objects objects_;
    testing::MemoryObjectStore faulty_{objects_};
    testing::MemoryObjectStore sound_{objects_};
    bool has_faults_ = true;
    std::uint64_t outage_until_ms_ = 0;
    std::map<std::string, RecordChecker*> partitions_;
    std::vector<TransactionChecker*> transactions_;
    std::vector<Restored> restored_;
    // The keys that each manifest needs.
    std::map<std::string, std::set<std::string>> needed_;
    std::optional<std::size_t> checkpoints_before_finish_;
    std::uint64_t next_deletion_ms_ = 0;
};

}  // namespace walrus::broker_sim
