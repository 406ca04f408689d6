// BucketChecker: the object store of a simulated cluster, its faults, and the checks of its
// content.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "walrus/simulator/broker/checkers/checkpoint_checker.h"
#include "walrus/testing/memory_object_store.h"

namespace walrus::broker_sim {

// Restores each checkpoint as soon as its manifest is written.  The contents are compared with the
// clients' history at the end of the run, when the offsets of all records are known.
class BucketChecker {
public:
    // Requests fail, lose their responses and arrive late until end_faults().
    explicit BucketChecker(SimContext& context);

    // Makes the brokers use this store, with drawn intervals and limits.
    void configure(BrokerSettings& settings);
    void end_faults() { has_faults_ = false; }
    CheckpointChecker& checkpoints() { return checker_; }
    // Returns the checkpoints that the bucket has now.
    std::vector<const CheckpointImage*> kept() const;

    // These four return what they still wait for, or "" when they have finished.
    // Waits until the records are on the disks or only in the bucket, as their configs require.
    std::string check_placement(BrokerCluster& cluster) const;
    // Waits for a complete checkpoint that begins after the first call, and checks all checkpoints.
    // With a short erasure deadline, it also waits until the deleted records have left the bucket.
    std::string check_checkpoints(BrokerCluster& cluster);
    // Waits until the lost coordinator logs are refilled, and checks a checkpoint from after that.
    std::string check_refills(BrokerCluster& cluster);
    // Deletes the topics, and waits until the bucket has no records.
    std::string finish(BrokerCluster& cluster);

private:
    testing::MemoryObjectStore::Fault draw_fault();
    void on_change(const std::string& key);
    // Loads the checkpoint whose manifest has just been written.
    void restore(broker::CheckpointId id);
    // Checks the checkpoints since the last call.  Returns false if there are none.
    bool check_new_images();
    // Returns a deleted record that the bucket still has, or "".
    std::string check_erasure();

    SimContext& context_;
    const bool erases_soon_ = context_.one_in(2);
    const bool offloads_quiet_ = context_.one_in(2);
    CheckpointChecker checker_{context_};
    testing::MemoryObjectStore::Objects objects_;
    testing::MemoryObjectStore faulty_{objects_};
    testing::MemoryObjectStore sound_{objects_};
    bool has_faults_ = true;
    std::uint64_t outage_until_ms_ = 0;
    std::deque<CheckpointImage> images_;
    std::size_t checked_images_ = 0;
    // The keys that each manifest needs.
    std::map<std::string, std::set<std::string>> needed_;
    std::uint64_t at_rest_ms_ = UINT64_MAX;
    std::uint64_t refilling_ms_ = 0;  // When check_refills() has last found a lost log.
    std::string awaited_ = "no checkpoint completes";  // The result of check_checkpoints().
    std::uint64_t next_deletion_ms_ = 0;
};

}  // namespace walrus::broker_sim
