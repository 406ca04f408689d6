// CheckpointChecker: compares the contents of checkpoints with the clients' history.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "walrus/simulator/broker/checkers/checkpoint_image.h"
#include "walrus/simulator/broker/checkers/topic_model.h"
#include "walrus/simulator/broker/checkers/transaction_checker.h"

namespace walrus::broker_sim {

// A checkpoint must show every request that ended before it began, and none that was sent after its
// cut.  Everything that is watched must live until the last check().
class CheckpointChecker {
public:
    explicit CheckpointChecker(SimContext& context) : context_(context) {}

    // Watches an existing partition, which keeps its config and all of its offsets.
    void watch(BrokerCluster& cluster, const broker::TopicPartition& partition,
               RecordChecker& checker);
    void watch(TransactionChecker& checker) { transactions_.push_back(&checker); }
    // Watches a topic that the requests of `model` change.  A restored topic has an `origin`.
    void watch(const std::string& topic, const TopicModel& model,
               const TopicImage* origin = nullptr);
    bool is_watched(const std::string& topic) const;
    // Allows any topic to be missing from the checkpoints that are written from now on.
    void expect_deletions() { deletions_ms_ = std::min(deletions_ms_, context_.now_ms()); }

    // Requires that the clients have stopped, so that the offsets of all records are known.
    void check(const CheckpointImage& checkpoint);

private:
    struct FixedPartition {
        RecordChecker* checker = nullptr;
        cluster::TopicConfig config = {};
        std::uint64_t created_ms = 0;
    };
    struct ChangingTopic {
        const TopicModel* model = nullptr;
        const TopicImage* origin = nullptr;
    };

    // Checks that no topic has a gap, and that no partition is incomplete without need.
    void check_shape(const CheckpointImage& checkpoint);
    void check_fixed(const CheckpointImage& checkpoint, const broker::TopicPartition& name,
                     const FixedPartition& expected, TransactionFates& fates);
    void check_transactions(const CheckpointImage& checkpoint, const TransactionFates& fates);
    // Returns a time by which the log start offsets, configs and group offsets had been taken.
    std::uint64_t latest_cut_ms(const CheckpointImage& checkpoint) const;
    // These check one topic against `past`, which is its model as of the cut.
    void check_requests(const CheckpointImage& checkpoint, const std::string& name,
                        const TopicModel& past);
    void check_records(const CheckpointImage& checkpoint, const std::string& name, TopicModel past,
                       std::uint64_t cut_ms);
    void check_commits(const CheckpointImage& checkpoint, const std::string& name,
                       const TopicModel& past);
    void check_origin(const CheckpointImage& checkpoint, const std::string& name,
                      const TopicImage& origin);
    void fail(std::string_view invariant, const CheckpointImage& checkpoint,
              const broker::TopicPartition& partition, const std::string& problem);

    SimContext& context_;
    std::map<std::string, std::map<std::int32_t, FixedPartition>> fixed_;
    std::map<std::string, ChangingTopic> changing_;
    std::vector<TransactionChecker*> transactions_;
    std::uint64_t deletions_ms_ = UINT64_MAX;
};

}  // namespace walrus::broker_sim
