// GroupMember: one member of a consumer group or a share group in a resilience run.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "harness/driver/share_group.h"
#include "harness/driver/streams.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/clients/record_processor.h"
#include "harness/resilience/clients/run_builder.h"
#include "harness/resilience/history/history_writer.h"

namespace walrus::harness {

struct GroupMemberPlan {
    std::uint32_t group = 0;
    std::uint32_t member = 0;
    std::uint32_t members = 1;
    // The members of a group take turns, so that one of them leaves at this interval.  0: never.
    std::uint64_t rebalance_every_ns = 0;
    std::uint64_t run_id = 0;
    bool records_accepts_as_commits = false;              // For the availability of a share group.
    const ShareGroup* share_group = nullptr;              // Null for a consumer group.
    std::optional<RecordProcessor::Plan> processor = {};  // Set in a read-process-write load.
};

// Polls on its own thread and writes its assignments and records to the history.  When its turn
// comes, and after an error, it leaves the group and joins again as a new client.  The new client
// has the id member + members in the history, and knows only the committed offsets.  All
// constructor arguments must outlive the member.
//
// A member of a share group also writes the outcome of each ACCEPT, and keeps its client after an
// error.
class GroupMember final : private ConsumerListener {
public:
    GroupMember(Streams& streams, const TopicSet& topics, HistoryWriter& history, PacedClock& clock,
                const GroupMemberPlan& plan);
    ~GroupMember() override;
    GroupMember(const GroupMember&) = delete;
    GroupMember& operator=(const GroupMember&) = delete;

    // Starts the thread.  Fails if the client cannot be created.
    Status start();
    // Ends the periodic leaving and joining.
    void stay() { staying_ = true; }
    // Asks the member to leave for good, without waiting for it.
    void begin_stop() { stopping_ = true; }
    // Returns when the member has left.
    void stop();

    std::uint32_t group() const { return plan_.group; }
    // Returns one past the highest offset that the member has received from the partition.
    // In a read-process-write load, only committed records count.
    std::uint64_t next_offset(std::uint32_t partition) const { return next_offsets_[partition]; }

private:
    // The records of one partition that are not in the history yet.
    struct Received {
        explicit Received(std::uint64_t run_id) : runs(run_id, poll) {}

        PollOp poll;
        RunBuilder runs;
    };

    void run();
    // Creates the client, which then joins the group.
    Status join();
    // Destroys the client, which commits its offsets and leaves the group.
    void leave();
    // Writes the received records to the history, as one poll for each partition.
    void flush();
    // Processes the received records.  A member that is about to leave does not commit them.
    Status process(bool is_leaving);
    void record_commit(std::uint32_t partition, std::int64_t offset, bool is_confirmed);

    void received(const IncomingRecord& record) override;
    void assigned(const std::vector<std::uint32_t>& partitions) override;
    void revoked() override;
    void joined(std::string_view group_metadata) override;
    bool commits_in_transactions() const override { return processor_.has_value(); }
    void commit_failed(std::uint32_t partition, std::int64_t offset) override;
    bool needs_details() const override { return true; }
    void committed(std::uint32_t partition, std::int64_t offset) override;
    void accepted(const Acceptance& acceptance) override;

    Streams& streams_;
    const TopicSet& topics_;
    HistoryWriter& history_;
    PacedClock& clock_;
    const GroupMemberPlan plan_;
    std::uint32_t id_;
    std::uint32_t assignments_ = 0;  // Those of the present client.
    std::uint64_t poll_begin_ns_ = 0;
    std::map<std::uint32_t, Received> received_;
    std::vector<std::atomic<std::uint64_t>> next_offsets_;
    std::optional<RecordProcessor> processor_;
    bool has_processed_ = false;  // The present client has committed a transaction.
    std::unique_ptr<GroupConsumer> client_;
    std::atomic<bool> staying_{false};
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

}  // namespace walrus::harness
