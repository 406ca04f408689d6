// BucketOperator: restores topics into the running cluster, and turns tiering off and on.
#pragma once

#include <deque>

#include "walrus/simulator/broker/checkers/bucket_checker.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// It restores the topics of other workloads under new names, whether or not they still exist.  It
// then reads the restored topics, appends to them, deletes them, and restores them under their own
// names.  One operation runs at a time.
class BucketOperator final : public Workload {
public:
    // Requires a cluster with an object store.
    explicit BucketOperator(BrokerCluster& cluster);

    // Waits until all records are where their configs put them, and reads each restored topic.
    std::string finish() override;

private:
    struct Target {
        std::string name = {};
        TopicImage origin = {};
        bool has_groups = false;
        TopicModel model = {};  // It has the restores, as creations, and the deletions.

        // Returns true if the last request was a restore and has succeeded.
        bool exists() const;
    };

    void step();
    void step_later();
    void switch_tiering();
    void restore_under_new_name();
    // Repeats the request after a timeout, up to `retries` times.
    void restore(Target& target, const std::string& source, broker::CheckpointId checkpoint,
                 int retries = 5);
    // Deletes the topic if a checkpoint has it, and then restores it.
    void delete_and_restore(Target& target);
    // Returns a checkpoint in which the topic is complete, or null.
    const CheckpointImage* draw_checkpoint(const std::string& topic);
    // Compares a random partition with its origin, and sometimes appends a record to it.
    void verify(const Target& target);
    // Continues to read the partition after `range`.
    void read(const Target& target, std::int32_t index, const FetchedRange& range);
    void append(const Target& target, std::int32_t index);

    BrokerCluster& cluster_;
    SimContext& context_;
    BucketChecker& bucket_;
    ClientConnection admin_{cluster_, AnyBroker()};
    std::optional<ClientConnection> leader_;
    std::deque<Target> targets_;
    std::size_t verified_ = 0;  // The progress of the final check.
    bool is_busy_ = false;
    bool is_stopped_ = false;
};

}  // namespace walrus::broker_sim
