// History: what clients did and saw, and what was done to the system meanwhile, as it happened.
//
// One file of JSON lines (harness/resilience/history/README.md), written by HistoryWriter and read
// by read_history.  Times are of the monotonic clock of the machine that ran the clients.
//
// Every field called `topic` identifies one partition, as topic * partitions + partition.
#pragma once

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/driver/leadership.h"
#include "harness/driver/operator_client.h"
#include "harness/driver/share_group.h"
#include "harness/resilience/history/power_cut.h"
#include "harness/workload/journal.h"
#include "walrus/base/result.h"

namespace walrus::harness {

inline constexpr const char* kHistorySchema = "walrus.history/v1";

// An entry of History::crashes has this text after the name of a node that could not restart.
inline constexpr const char* kExitedInRecovery = " exited during recovery: ";

// The AppendOp::why of the records whose transaction the writer aborted on purpose.
inline constexpr const char* kAbortedOnPurpose = "its transaction was aborted";

// Records [sequence, sequence + count) of a writer, at [offset, offset + count) of a topic.
struct RecordRun {
    std::uint64_t offset = 0;
    std::uint32_t writer = 0;
    std::uint64_t sequence = 0;
    std::uint64_t count = 0;

    bool operator==(const RecordRun&) const = default;
};

// One append: records [sequence, sequence + records) of a writer, to one topic.
struct AppendOp {
    std::uint32_t writer = 0;
    std::uint64_t sequence = 0;
    std::uint64_t records = 1;
    std::uint32_t topic = 0;
    std::uint64_t due_ns = 0;   // When it should have been sent.
    std::uint64_t sent_ns = 0;  // The call.
    std::uint64_t done_ns = 0;  // The outcome; 0: none ever came, so it is unknown.
    Outcome outcome = Outcome::kUnknown;
    std::optional<std::uint64_t> offset = {};  // Of its first record, where the system told it.
    std::string why = {};                      // Of an outcome other than kAcknowledged.
    // When its transaction was asked to end, which names that among its writer's; 0: it has none.
    std::uint64_t ending_ns = 0;

    bool is_aborted() const { return outcome == Outcome::kFailed && why == kAbortedOnPurpose; }
};

// One read of one topic.  Polls of a consumer follow each other in the file.
struct PollOp {
    std::uint32_t consumer = 0;
    std::uint32_t topic = 0;
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    std::vector<RecordRun> runs = {};
    std::vector<std::uint64_t> damaged = {};  // Offsets of records whose checksum does not fit.
    std::vector<std::uint64_t> foreign = {};  // Offsets of records that are not of this run.
    std::string error = {};                   // "" when the read was answered.
    // The read of a whole topic after everything was healed.
    bool final_read = false;
    bool reached_end = false;  // final_read: up to the high watermark.
    std::string node = {};     // final_read: who was asked; "" where the system decides.
    // Set if the consumer is a member of a consumer group.  `consumer` is then unique in the group.
    std::optional<std::uint32_t> group = {};
    std::uint32_t assignment = 0;  // The number of assignments that the member had received.
    // A periodic read of all retained records of the partition, from its log start offset.
    bool audit = false;
    // The offsets of intact values whose other fields are not those that the writer sent.
    std::vector<std::uint64_t> wrong_keys = {};
    std::vector<std::uint64_t> wrong_headers = {};
    std::vector<std::uint64_t> wrong_timestamps = {};
    bool has_log_append_time = false;  // The broker sets the timestamps, so they were not checked.
    // A read of a whole partition after the final crash.  With a `group`, it read that group's
    // output for the partition.
    bool read_back = false;
};

// A rebalance gave a member of a consumer group its partitions.
struct AssignmentOp {
    std::uint32_t group = 0;
    std::uint32_t member = 0;
    std::uint64_t at_ns = 0;
    std::vector<std::uint32_t> partitions = {};
};

// The broker confirmed a consumer group's commit of `offset`, the next offset to read.
struct CommitOp {
    std::uint32_t group = 0;
    std::uint32_t topic = 0;
    std::uint64_t offset = 0;
    std::uint64_t at_ns = 0;
    std::uint32_t member = 0;
    std::uint32_t assignment = 0;  // As in PollOp.
};

// The committed offsets of a consumer group, as its coordinator reported them at the end.
struct StoredOffsets {
    std::uint32_t group = 0;
    std::uint64_t at_ns = 0;
    std::vector<std::int64_t> offsets = {};  // By partition.  -1 means that there is none.
};

// The crash of all nodes that followed the final reads.
struct FinalCrashRecord {
    std::string kind = {};        // "power-loss", "kill" or "none".
    std::string limitation = {};  // Why the crash was no power cut, or why there was none.
    std::uint64_t at_ns = 0;
};

// A member of a share group learned the outcome of an ACCEPT at `at_ns`.
struct AcceptOp {
    std::uint32_t group = 0;
    std::uint64_t at_ns = 0;
    Acceptance acceptance = {};
};

// The coordinator's report about a share group at the end of the run.
struct ShareProgressOp {
    std::uint32_t group = 0;
    std::vector<ShareProgress> partitions = {};
};

struct LeaderSample {
    std::uint32_t node = 0;
    std::uint64_t at_ns = 0;
    LeadershipView view = {};
};

struct TrafficSample {
    std::uint64_t at_ns = 0;
    std::vector<std::uint64_t> sent_bytes = {};  // What each node has sent to other nodes so far.

    std::uint64_t total_bytes() const { return std::reduce(sent_bytes.begin(), sent_bytes.end()); }
};

// The time [begin_ns, end_ns).  It is empty if it ends before it begins.
struct TimeSpan {
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;

    std::uint64_t length_ns() const { return end_ns - std::min(begin_ns, end_ns); }
    bool contains(std::uint64_t at_ns) const { return at_ns >= begin_ns && at_ns < end_ns; }
    TimeSpan overlap(TimeSpan other) const {
        return {std::max(begin_ns, other.begin_ns), std::min(end_ns, other.end_ns)};
    }
};

// What the nodes hold on their disks, compared after they were stopped.
struct CopiesRecord {
    std::uint64_t compared = 0;            // Pairs of copies.
    std::vector<std::string> differ = {};  // One sentence each.
};

struct PhaseMark {
    std::string name = {};
    std::uint64_t begin_ns = 0;
};

// When a fault hit, compared with its schedule.
struct FaultTiming {
    std::uint64_t hit_ns = 0;        // When the fault reached the system.  0 in earlier releases.
    std::uint64_t postponed_ns = 0;  // How long after its `at` it waited for earlier steps.
    std::uint64_t late_ns = 0;       // How long after it was due and free to begin it began.
    std::uint64_t max_late_ns = 0;   // The tolerance for `late_ns`.
    std::string during = {};         // The name of the step that it was meant to hit, or "".
};

// A time in which a step with a name was in progress.
struct StepProgress {
    std::string name = {};
    TimeSpan span = {};
};

// A fault, once.  A moment that is 0 never came.
struct FaultRecord {
    std::uint32_t id = 0;
    std::string kind = {};
    std::string node = {};
    std::uint64_t begun_ns = 0;          // Just before it was done.
    std::uint64_t witnessed_ns = 0;      // It was seen to have happened.
    std::uint64_t healing_ns = 0;        // Just before it was undone.
    std::uint64_t healed_ns = 0;         // The node was seen to be back.
    std::vector<std::string> what = {};  // What was seen, and what went wrong.
    FaultTiming timing = {};
    std::string doubt = {};       // Why the harness could not prove the fault's effect, or "".
    bool needs_evidence = false;  // The fault counts only if the clients noticed it.
};

// The resources of one running broker.
struct BrokerSample {
    std::string node = {};
    std::uint64_t pid = 0;
    std::uint64_t memory_bytes = 0;              // RssAnon.
    std::uint64_t disk_bytes = 0;                // The allocated blocks of its data directory.
    std::uint64_t cpu_ns = 0;                    // Since the process started.
    std::optional<std::uint64_t> replicas = {};  // Segment replicas on this broker.
    std::optional<std::uint64_t> segments = {};  // Segments of the whole cluster.
};

// The resources of all running brokers at one time.
struct ResourceSample {
    std::uint64_t at_ns = 0;
    bool busy = false;  // Other processes disturbed the machine since the previous sample.
    std::uint64_t harness_memory_bytes = 0;  // RssAnon of the process that runs the clients.
    std::vector<BrokerSample> brokers = {};
};

// A broker was started again with its data, and became ready at `at_ns`.
struct RestartSample {
    std::string node = {};
    std::uint64_t at_ns = 0;
    std::uint64_t wall_ns = 0;
    std::uint64_t cpu_ns = 0;
};

// The life of one short-lived client or topic ended.
struct ChurnOp {
    std::string kind = {};  // "group", "producer", "transactional-id" or "topic".
    std::uint64_t at_ns = 0;
    std::string error = {};  // Empty if it did all its work.
    // The acknowledged records that a topic no longer had before its deletion.  The records of
    // short-lived producers are appends of the history instead.
    std::uint64_t lost = 0;
};

// Partitions still acknowledged nothing when the recovery timeout had passed.
struct WriteOutage {
    std::string what = {};
    bool is_rejecting = false;  // The system responds and rejects appends, so it is not just slow.
};

// Who takes part.
struct HistoryHeader {
    std::uint64_t run_id = 0;
    std::string scenario = {};
    std::string system = {};
    std::string version = {};
    std::uint32_t topics = 0;  // The number of partitions of all topics together.
    std::uint32_t writers = 0;
    std::uint32_t consumers = 0;  // Consumers without a group.  Each reads every partition.
    std::string network = {};     // What its links could be cut with; "": nothing.
    std::uint64_t begin_ns = 0;
    std::uint64_t wall_ms = 0;
    std::uint32_t partitions = 1;  // Per topic.
    std::uint64_t keys = 0;        // The number of distinct keys.
    std::uint32_t groups = 0;
    std::uint32_t members = 0;        // Per group.
    std::uint64_t retention_ns = 0;   // The topics' retention.  0 means that no record expires.
    std::uint32_t churn_writers = 0;  // The last so many writers use short-lived producers.
    // A history is judged by the rules under which it was recorded, so that its bundle stays
    // verifiable.  README.md lists the differences.
    std::uint32_t rules = 5;
    std::uint32_t nodes = 0;  // 0 if the harness did not start them, or in an earlier release.
    // The system's protocol does not promise that every node serves all acknowledged records.
    bool has_lagging_reads = false;
    // The system has several nodes, but its client cannot be directed to one of them.
    bool lacks_node_reads = false;
    // The delivery count at which a share group gives a record up.  0: they are consumer groups.
    std::uint32_t delivery_limit = 0;
    Durability durability = Durability::kDisk;  // The class that the system claims.
    bool has_record_fields = false;  // Records have a header and a timestamp, and can have a key.
    bool is_read_process_write = false;

    // Returns the number of the partition to which the group writes its output for partition 0.
    std::uint32_t first_output(std::uint32_t group) const { return (group + 1) * topics; }
    bool has_share_groups() const { return delivery_limit > 0; }
    // Returns the number of consumers and groups that must each receive every record.
    std::uint32_t readers() const { return consumers + groups; }
    // Returns the number, below readers(), of the consumer or group that made the poll.
    std::uint32_t reader_of(const PollOp& poll) const {
        return poll.group ? consumers + *poll.group : poll.consumer % consumers;
    }
    // Returns true if a partition can go without appends for a while although the load runs.
    bool has_idle_partitions() const { return partitions > 1 || keys > 0; }
};

// Returns "topic 2 partition 5", or "topic 2" if each topic has one partition.
std::string partition_name(const HistoryHeader& header, std::uint32_t topic);

struct History {
    HistoryHeader header = {};
    std::vector<AppendOp> appends = {};  // In the order of their calls.
    std::vector<PollOp> polls = {};
    std::vector<PollOp> audits = {};
    std::vector<AssignmentOp> assignments = {};
    std::vector<CommitOp> commits = {};
    std::vector<CommitOp> failed_commits = {};  // The broker may have applied them.
    std::vector<StoredOffsets> stored_offsets = {};
    std::optional<FinalCrashRecord> final_crash = {};
    std::vector<PollOp> read_backs = {};  // The reads after the final crash.
    std::vector<PollOp> outputs = {};     // The reads of a read-process-write load's output.
    std::vector<AcceptOp> accepts = {};
    std::vector<ShareProgressOp> share_progress = {};
    std::vector<LeaderSample> leaders = {};
    std::vector<TrafficSample> traffic = {};
    std::vector<TimeSpan> host_pauses = {};  // Times in which the harness itself could not run.
    std::vector<ResourceSample> samples = {};
    std::vector<RestartSample> restarts = {};
    std::vector<ChurnOp> churn = {};
    std::vector<Operation> operations = {};
    std::vector<InspectedTopic> inspected_topics = {};  // They follow the last operation.
    std::vector<std::string> stalls = {};  // Steps for which the harness waited in vain.
    std::optional<WriteOutage> outage = {};
    std::vector<PhaseMark> phases = {};
    std::vector<FaultRecord> faults = {};  // By id.
    std::vector<StepProgress> steps = {};
    std::vector<PowerCutRecord> power_cuts = {};  // In the order of their times.
    std::optional<CopiesRecord> copies = {};
    std::vector<std::string> crashes = {};  // Servers that ended by themselves, or said so.
    std::vector<std::string> notes = {};    // What else went wrong in the harness.
    // Phases in which others had so much of the machine that being late proves nothing, and why.
    std::vector<std::string> busy = {};
    std::string slow_client = {};  // The evidence that a client program could not keep up, if any.
    // It was written to its end.  Otherwise the harness ended early, and what it had not written
    // yet is not there (history_writer.h says what that can be).
    bool complete = false;
    std::uint64_t end_ns = 0;
};

// kNotFound: no such file.  kCorruption: not a history, with the line.  A last line that is cut off
// is left out: that is how a killed harness ends.
Result<History> read_history(const std::string& path);
Result<History> parse_history(std::string_view text, const std::string& path);

}  // namespace walrus::harness
