#include "harness/resilience/history/history_writer.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <iterator>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/resilience/history/operation_json.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kBufferBytes = 64 << 10;

// As a JSON text, quotes included.  Bytes that are no UTF-8 are replaced: messages of systems may
// hold anything.
std::string json_text(std::string_view text) {
    return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Returns the line of an event that has these fields.
std::string event_line(const char* op, nlohmann::json fields) {
    fields["op"] = op;
    return fields.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

Result<std::unique_ptr<HistoryWriter>> HistoryWriter::create(const std::string& path,
                                                             const HistoryHeader& header) {
    auto file = open_file(path, O_WRONLY | O_CREAT | O_EXCL);
    if (!file) return std::move(file).error();
    std::unique_ptr<HistoryWriter> writer(new HistoryWriter(std::move(*file), path));
    writer->add(
        fmt::format(R"({{"op":"begin","schema":"{}","run":{},"scenario":{},"system":{},)"
                    R"("version":{},"topics":{},"writers":{},"consumers":{},"network":{},)"
                    R"("at":{},"wall_ms":{},"partitions":{},"keys":{},"groups":{},)"
                    R"("members":{},"retention_ns":{},"churn_writers":{},"rules":{},)"
                    R"("nodes":{},"lagging_reads":{},"lacks_node_reads":{},"delivery_limit":{},)"
                    R"("durability":"{}","record_fields":{},"read_process_write":{}}})",
                    kHistorySchema, header.run_id, json_text(header.scenario),
                    json_text(header.system), json_text(header.version), header.topics,
                    header.writers, header.consumers, json_text(header.network), header.begin_ns,
                    header.wall_ms, header.partitions, header.keys, header.groups, header.members,
                    header.retention_ns, header.churn_writers, header.rules, header.nodes,
                    header.has_lagging_reads, header.lacks_node_reads, header.delivery_limit,
                    durability_name(header.durability), header.has_record_fields,
                    header.is_read_process_write),
        true);
    WALRUS_RETURN_IF_ERROR(writer->status());
    return writer;
}

void HistoryWriter::append_sent(const AppendOp& append) {
    add(fmt::format(R"({{"op":"append","w":{},"s":{},"n":{},"t":{},"due":{},"at":{}}})",
                    append.writer, append.sequence, append.records, append.topic, append.due_ns,
                    append.sent_ns),
        true);
}

void HistoryWriter::append_done(const AppendOp& append) {
    std::string line =
        fmt::format(R"({{"op":"{}","w":{},"s":{},"at":{})", outcome_name(append.outcome),
                    append.writer, append.sequence, append.done_ns);
    if (append.offset) line += fmt::format(R"(,"o":{})", *append.offset);
    if (append.ending_ns != 0) line += fmt::format(R"(,"ending":{})", append.ending_ns);
    if (!append.why.empty()) line += R"(,"why":)" + json_text(append.why);
    add(line + "}", false);
}

void HistoryWriter::poll(const PollOp& poll) {
    std::string line = fmt::format(R"({{"op":"{}","c":{},"t":{},"from":{},"at":{})",
                                   poll.final_read  ? "final"
                                   : poll.read_back ? "read-back"
                                   : poll.audit     ? "audit"
                                                    : "poll",
                                   poll.consumer, poll.topic, poll.begin_ns, poll.end_ns);
    if (poll.final_read || poll.read_back) {
        line += fmt::format(R"(,"end":{},"node":{})", poll.reached_end, json_text(poll.node));
    }
    if (poll.group) line += fmt::format(R"(,"g":{},"a":{})", *poll.group, poll.assignment);
    line += R"(,"runs":[)";
    for (const RecordRun& run : poll.runs) {
        fmt::format_to(std::back_inserter(line), "{}[{},{},{},{}]", line.back() == '[' ? "" : ",",
                       run.offset, run.writer, run.sequence, run.count);
    }
    line += "]";
    for (const auto& [name, offsets] : {std::pair{"damaged", &poll.damaged},
                                        {"foreign", &poll.foreign},
                                        {"wrong_keys", &poll.wrong_keys},
                                        {"wrong_headers", &poll.wrong_headers},
                                        {"wrong_timestamps", &poll.wrong_timestamps}}) {
        if (!offsets->empty()) line += fmt::format(R"(,"{}":[{}])", name, fmt::join(*offsets, ","));
    }
    if (poll.has_log_append_time) line += R"(,"log_append_time":true)";
    if (!poll.error.empty()) line += R"(,"why":)" + json_text(poll.error);
    add(line + "}", poll.final_read);
}

void HistoryWriter::assignment(const AssignmentOp& assignment) {
    add(fmt::format(R"({{"op":"assign","g":{},"c":{},"at":{},"t":[{}]}})", assignment.group,
                    assignment.member, assignment.at_ns, fmt::join(assignment.partitions, ",")),
        false);
}

void HistoryWriter::commit(const CommitOp& commit, bool is_confirmed) {
    add(fmt::format(R"({{"op":"{}","g":{},"t":{},"o":{},"at":{},"c":{},"a":{}}})",
                    is_confirmed ? "commit" : "commit-failed", commit.group, commit.topic,
                    commit.offset, commit.at_ns, commit.member, commit.assignment),
        false);
}

void HistoryWriter::stored_offsets(const StoredOffsets& stored) {
    add(fmt::format(R"({{"op":"offsets","g":{},"at":{},"t":[{}]}})", stored.group, stored.at_ns,
                    fmt::join(stored.offsets, ",")),
        true);
}

void HistoryWriter::final_crash(const FinalCrashRecord& record) {
    add(fmt::format(R"({{"op":"final-crash","kind":{},"why":{},"at":{}}})", json_text(record.kind),
                    json_text(record.limitation), record.at_ns),
        true);
}

void HistoryWriter::accept(const AcceptOp& accept) {
    const Acceptance& record = accept.acceptance;
    add(fmt::format(R"({{"op":"accept","g":{},"t":{},"o":{},"d":{},"outcome":"{}","at":{}}})",
                    accept.group, record.partition, record.offset, record.delivery_count,
                    record.outcome == AcceptOutcome::kConfirmed ? "ok"
                    : record.outcome == AcceptOutcome::kFailed  ? "fail"
                                                                : "unknown",
                    accept.at_ns),
        false);
}

void HistoryWriter::share_progress(const ShareProgressOp& progress) {
    nlohmann::ordered_json line = {{"op", "share-progress"}, {"g", progress.group}};
    for (const auto& [start_offset, lag] : progress.partitions)
        line["t"].push_back({start_offset, lag});
    add(line.dump(), true);
}

void HistoryWriter::leaders(const LeaderSample& sample) {
    const LeadershipView& view = sample.view;
    nlohmann::ordered_json line = {{"op", "leaders"},
                                   {"node", sample.node},
                                   {"at", sample.at_ns},
                                   {"broker", view.broker},
                                   {"replication", view.replication},
                                   {"segments", view.has_segments}};
    if (view.controller_epoch) line["epoch"] = *view.controller_epoch;
    for (const auto& [leader, version] : view.partitions) line["t"].push_back({leader, version});
    add(line.dump(), false);
}

void HistoryWriter::traffic(const TrafficSample& sample) {
    add(fmt::format(R"({{"op":"traffic","at":{},"sent":[{}]}})", sample.at_ns,
                    fmt::join(sample.sent_bytes, ",")),
        false);
}

void HistoryWriter::host_pause(TimeSpan time) {
    add(fmt::format(R"({{"op":"host-pause","from":{},"at":{}}})", time.begin_ns, time.end_ns),
        false);
}

void HistoryWriter::phase(std::string_view name, std::uint64_t now_ns) {
    add(fmt::format(R"({{"op":"phase","name":{},"at":{}}})", json_text(name), now_ns), true);
}

void HistoryWriter::fault(const FaultLine& line, std::uint64_t now_ns) {
    add(fmt::format(R"({{"op":"fault","id":{},"kind":{},"node":{},"state":{},"at":{},"what":{}}})",
                    line.id, json_text(line.kind), json_text(line.node), json_text(line.state),
                    now_ns, json_text(line.what)),
        true);
}

void HistoryWriter::fault_timing(std::uint32_t id, const FaultTiming& timing) {
    add(fmt::format(R"({{"op":"fault-timing","id":{},"at":{},"postponed":{},"late":{},)"
                    R"("max_late":{},"during":{}}})",
                    id, timing.hit_ns, timing.postponed_ns, timing.late_ns, timing.max_late_ns,
                    json_text(timing.during)),
        false);
}

void HistoryWriter::step(const StepProgress& step) {
    add(fmt::format(R"({{"op":"step","name":{},"from":{},"at":{}}})", json_text(step.name),
                    step.span.begin_ns, step.span.end_ns),
        false);
}

void HistoryWriter::sample(const ResourceSample& sample) {
    std::vector<std::string> brokers;
    for (const BrokerSample& broker : sample.brokers) {
        std::string fields = fmt::format(R"("node":{},"pid":{},"memory":{},"disk":{},"cpu":{})",
                                         json_text(broker.node), broker.pid, broker.memory_bytes,
                                         broker.disk_bytes, broker.cpu_ns);
        if (broker.replicas) fields += fmt::format(R"(,"replicas":{})", *broker.replicas);
        if (broker.segments) fields += fmt::format(R"(,"segments":{})", *broker.segments);
        brokers.push_back("{" + fields + "}");
    }
    add(fmt::format(R"({{"op":"sample","at":{},"busy":{},"harness_memory":{},"brokers":[{}]}})",
                    sample.at_ns, sample.busy, sample.harness_memory_bytes,
                    fmt::join(brokers, ",")),
        false);
}

void HistoryWriter::restart(const RestartSample& restart) {
    add(fmt::format(R"({{"op":"restart","node":{},"at":{},"wall":{},"cpu":{}}})",
                    json_text(restart.node), restart.at_ns, restart.wall_ns, restart.cpu_ns),
        false);
}

void HistoryWriter::churn(const ChurnOp& churn) {
    add(fmt::format(R"({{"op":"churn","kind":{},"at":{},"lost":{},"why":{}}})",
                    json_text(churn.kind), churn.at_ns, churn.lost, json_text(churn.error)),
        false);
}

void HistoryWriter::operation(const Operation& operation) {
    add(event_line("operation", operation), false);
}

void HistoryWriter::inspected_topic(const InspectedTopic& topic) {
    add(event_line("topic", topic), false);
}

void HistoryWriter::stall(std::string_view what) {
    add(fmt::format(R"({{"op":"stall","what":{}}})", json_text(what)), true);
}

void HistoryWriter::outage(const WriteOutage& outage) {
    add(fmt::format(R"({{"op":"outage","what":{},"rejecting":{}}})", json_text(outage.what),
                    outage.is_rejecting),
        true);
}

void HistoryWriter::copies(const CopiesRecord& copies) {
    std::vector<std::string> differ;
    for (const std::string& what : copies.differ) differ.push_back(json_text(what));
    add(fmt::format(R"({{"op":"copies","compared":{},"differ":[{}]}})", copies.compared,
                    fmt::join(differ, ",")),
        true);
}

void HistoryWriter::crash(std::string_view what) {
    add(fmt::format(R"({{"op":"crash","what":{}}})", json_text(what)), true);
}

void HistoryWriter::busy(std::string_view why) {
    add(fmt::format(R"({{"op":"busy","what":{}}})", json_text(why)), true);
}

void HistoryWriter::slow_client(std::string_view evidence) {
    add(fmt::format(R"({{"op":"slow-client","what":{}}})", json_text(evidence)), true);
}

void HistoryWriter::note(std::string_view text) {
    add(fmt::format(R"({{"op":"note","what":{}}})", json_text(text)), true);
}

void HistoryWriter::end(std::uint64_t now_ns) {
    add(fmt::format(R"({{"op":"end","at":{}}})", now_ns), true);
}

Status HistoryWriter::status() const {
    const std::lock_guard lock(mutex_);
    return status_;
}

void HistoryWriter::add(std::string_view line, bool flush) {
    const std::lock_guard lock(mutex_);
    buffer_.append(line);
    buffer_ += '\n';
    if (flush || buffer_.size() >= kBufferBytes) flush_locked();
}

void HistoryWriter::flush_locked() {
    const Status written = write_all_at(file_.get(), as_bytes(buffer_), written_, path_);
    if (!written && status_) status_ = written;
    written_ += buffer_.size();
    buffer_.clear();
}

}  // namespace walrus::harness
