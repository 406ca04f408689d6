#include <fmt/format.h>

#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/history/history.h"
#include "harness/resilience/history/operation_json.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

// Takes lines in order and builds the history.  Throws json::exception on a line of another shape.
class HistoryParser {
public:
    // "" or what is wrong with the line.
    std::string take(const json& line) {
        const auto op = line.at("op").get<std::string>();
        if (history_.header.begin_ns == 0 && op != "begin") return "does not begin with a header";
        if (op == "begin") return begin(line);
        if (op == "append") return append(line);
        if (op == "ok") return done(line, Outcome::kAcknowledged);
        if (op == "fail") return done(line, Outcome::kFailed);
        if (op == "unknown") return done(line, Outcome::kUnknown);
        if (op == "poll" || op == "final" || op == "audit" || op == "read-back")
            return poll(line, op);
        if (op == "assign") return assign(line);
        if (op == "accept") return accept(line);
        if (op == "share-progress") return share_progress(line);
        if (op == "fault") return fault(line);
        if (op == "fault-timing") return fault_timing(line);
        if (op == "sample") return sample(line);
        if (op == "leaders") return leaders(line);
        if (op == "traffic") return traffic(line);
        if (op == "power-cut") {
            auto cut = decode_power_cut(line.dump());
            if (cut) history_.power_cuts.push_back(std::move(*cut));
            return cut ? "" : "is not a valid power cut";
        }
        if (op == "commit") return commit(line, history_.commits);
        if (op == "commit-failed") return commit(line, history_.failed_commits);
        if (op == "offsets") return stored_offsets(line);
        if (op == "operation") {
            history_.operations.push_back(line.get<Operation>());
            return "";
        }
        if (op == "topic") {
            history_.inspected_topics.push_back(line.get<InspectedTopic>());
            return "";
        }
        return run_event(line, op);
    }

    History finish() && { return std::move(history_); }

private:
    using RecordKey = std::pair<std::uint32_t, std::uint64_t>;

    // Reads a line about the course of the run, as opposed to an operation of a client.
    std::string run_event(const json& line, const std::string& op) {
        if (op == "final-crash") {
            history_.final_crash = {line.at("kind"), line.at("why"), line.at("at")};
            return "";
        }
        if (op == "step") {
            history_.steps.push_back({line.at("name"), {line.at("from"), line.at("at")}});
            return "";
        }
        if (op == "host-pause") {
            history_.host_pauses.push_back({line.at("from"), line.at("at")});
            return "";
        }
        if (op == "restart") {
            history_.restarts.push_back(
                {line.at("node"), line.at("at"), line.at("wall"), line.at("cpu")});
            return "";
        }
        if (op == "churn") {
            history_.churn.push_back(
                {line.at("kind"), line.at("at"), line.at("why"), line.at("lost")});
            return "";
        }
        if (op == "stall") {
            history_.stalls.push_back(line.at("what"));
            return "";
        }
        if (op == "outage") {
            history_.outage = {.what = line.at("what"), .is_rejecting = line.at("rejecting")};
            return "";
        }
        if (op == "slow-client") {
            history_.slow_client = line.at("what");
            return "";
        }
        if (op == "phase") {
            history_.phases.push_back({line.at("name"), line.at("at")});
            return "";
        }
        if (op == "copies") {
            history_.copies = {.compared = line.at("compared"), .differ = line.at("differ")};
            return "";
        }
        if (op == "note" || op == "crash" || op == "busy") {
            auto& said = op == "note"    ? history_.notes
                         : op == "crash" ? history_.crashes
                                         : history_.busy;
            said.push_back(line.at("what"));
            return "";
        }
        if (op != "end") return "unknown op \"" + op + "\"";
        history_.complete = true;
        history_.end_ns = line.at("at");
        return "";
    }

    std::string commit(const json& line, std::vector<CommitOp>& all) const {
        all.push_back({line.at("g"), line.at("t"), line.at("o"), line.at("at"), line.value("c", 0U),
                       line.value("a", 0U)});
        return all.back().topic < history_.header.topics ? ""
                                                         : "names a topic that does not take part";
    }

    std::string stored_offsets(const json& line) {
        StoredOffsets stored{
            .group = line.at("g"), .at_ns = line.at("at"), .offsets = line.at("t")};
        if (stored.offsets.size() != history_.header.topics) return "does not list every partition";
        history_.stored_offsets.push_back(std::move(stored));
        return "";
    }

    std::string begin(const json& line) {
        if (line.value("schema", "") != kHistorySchema) {
            return fmt::format("is not {}: written by another version", kHistorySchema);
        }
        const auto durability = parse_durability(line.value("durability", "disk"));
        if (!durability) return durability.error().message;
        history_.header = {.run_id = line.at("run"),
                           .scenario = line.at("scenario"),
                           .system = line.at("system"),
                           .version = line.at("version"),
                           .topics = line.at("topics"),
                           .writers = line.at("writers"),
                           .consumers = line.at("consumers"),
                           .network = line.value("network", ""),
                           .begin_ns = line.at("at"),
                           .wall_ms = line.at("wall_ms"),
                           .partitions = line.value("partitions", 1U),
                           .keys = line.value("keys", std::uint64_t{0}),
                           .groups = line.value("groups", 0U),
                           .members = line.value("members", 0U),
                           .retention_ns = line.value("retention_ns", std::uint64_t{0}),
                           .churn_writers = line.value("churn_writers", 0U),
                           .rules = line.value("rules", 1U),
                           .nodes = line.value("nodes", 0U),
                           .has_lagging_reads = line.value("lagging_reads", false),
                           .lacks_node_reads = line.value("lacks_node_reads", false),
                           .delivery_limit = line.value("delivery_limit", 0U),
                           .durability = *durability,
                           .has_record_fields = line.value("record_fields", false),
                           .is_read_process_write = line.value("read_process_write", false)};
        const HistoryHeader& header = history_.header;
        if (header.partitions == 0 || header.topics % header.partitions != 0) {
            return "has a number of partitions that does not fit its topics";
        }
        if (header.churn_writers > header.writers) return "has more churn writers than writers";
        return "";
    }

    std::string append(const json& line) {
        AppendOp append{.writer = line.at("w"),
                        .sequence = line.at("s"),
                        .records = line.at("n"),
                        .topic = line.at("t"),
                        .due_ns = line.at("due"),
                        .sent_ns = line.at("at")};
        if (append.writer >= history_.header.writers || append.topic >= history_.header.topics) {
            return "names a writer or topic that does not take part";
        }
        const RecordKey key{append.writer, append.sequence};
        if (!open_.try_emplace(key, history_.appends.size()).second) return "is sent twice";
        note_time(append.sent_ns);
        history_.appends.push_back(std::move(append));
        return "";
    }

    std::string done(const json& line, Outcome outcome) {
        const auto found = open_.find({line.at("w"), line.at("s")});
        if (found == open_.end()) return "is the outcome of an append that was never sent";
        AppendOp& append = history_.appends[found->second];
        if (append.done_ns != 0) return "is a second outcome";
        append.outcome = outcome;
        append.done_ns = line.at("at");
        if (line.contains("o")) append.offset = line.at("o").get<std::uint64_t>();
        append.why = line.value("why", "");
        append.ending_ns = line.value("ending", std::uint64_t{0});
        note_time(append.done_ns);
        return "";
    }

    std::string poll(const json& line, std::string_view op) {
        PollOp poll{.consumer = line.at("c"),
                    .topic = line.at("t"),
                    .begin_ns = line.at("from"),
                    .end_ns = line.at("at")};
        for (const json& run : line.at("runs")) {
            poll.runs.push_back({run.at(0), run.at(1), run.at(2), run.at(3)});
        }
        if (line.contains("damaged")) line.at("damaged").get_to(poll.damaged);
        if (line.contains("foreign")) line.at("foreign").get_to(poll.foreign);
        if (line.contains("wrong_keys")) line.at("wrong_keys").get_to(poll.wrong_keys);
        if (line.contains("wrong_headers")) line.at("wrong_headers").get_to(poll.wrong_headers);
        if (line.contains("wrong_timestamps"))
            line.at("wrong_timestamps").get_to(poll.wrong_timestamps);
        poll.has_log_append_time = line.value("log_append_time", false);
        poll.read_back = op == "read-back";
        poll.error = line.value("why", "");
        poll.final_read = op == "final";
        poll.audit = op == "audit";
        poll.reached_end = line.value("end", false);
        poll.node = line.value("node", "");
        if (poll.topic >= history_.header.topics) return "names a topic that does not take part";
        if (line.contains("g")) poll.group = line.at("g").get<std::uint32_t>();
        poll.assignment = line.value("a", 0U);
        if (poll.group && *poll.group >= history_.header.groups) {
            return "names a consumer group that does not take part";
        }
        note_time(poll.end_ns);
        std::vector<PollOp>& polls = poll.audit        ? history_.audits
                                     : !poll.read_back ? history_.polls
                                     : poll.group      ? history_.outputs
                                                       : history_.read_backs;
        polls.push_back(std::move(poll));
        return "";
    }

    std::string sample(const json& line) {
        ResourceSample sample{.at_ns = line.at("at"),
                              .busy = line.at("busy"),
                              .harness_memory_bytes = line.at("harness_memory")};
        for (const json& fields : line.at("brokers")) {
            BrokerSample broker{.node = fields.at("node"),
                                .pid = fields.at("pid"),
                                .memory_bytes = fields.at("memory"),
                                .disk_bytes = fields.at("disk"),
                                .cpu_ns = fields.at("cpu")};
            if (fields.contains("replicas"))
                broker.replicas = fields["replicas"].get<std::uint64_t>();
            if (fields.contains("segments"))
                broker.segments = fields["segments"].get<std::uint64_t>();
            sample.brokers.push_back(std::move(broker));
        }
        note_time(sample.at_ns);
        history_.samples.push_back(std::move(sample));
        return "";
    }

    std::string leaders(const json& line) {
        LeadershipView view{.broker = line.at("broker"),
                            .has_segments = line.at("segments"),
                            .replication = line.at("replication")};
        if (line.contains("epoch")) view.controller_epoch = line["epoch"].get<std::uint64_t>();
        for (const json& pair : line.at("t")) view.partitions.push_back({pair.at(0), pair.at(1)});
        if (view.partitions.size() != history_.header.topics)
            return "does not list every partition";
        history_.leaders.push_back({line.at("node"), line.at("at"), std::move(view)});
        return "";
    }

    std::string traffic(const json& line) {
        std::vector<TrafficSample>& all = history_.traffic;
        all.push_back({.at_ns = line.at("at"), .sent_bytes = line.at("sent")});
        return all.back().sent_bytes.size() == all.front().sent_bytes.size()
                   ? ""
                   : "does not list every node";
    }

    std::string assign(const json& line) {
        AssignmentOp assignment{.group = line.at("g"),
                                .member = line.at("c"),
                                .at_ns = line.at("at"),
                                .partitions = line.at("t")};
        if (assignment.group >= history_.header.groups) {
            return "names a consumer group that does not take part";
        }
        note_time(assignment.at_ns);
        history_.assignments.push_back(std::move(assignment));
        return "";
    }

    std::string accept(const json& line) {
        const auto outcome = line.at("outcome").get<std::string>();
        const AcceptOp accept{
            .group = line.at("g"),
            .at_ns = line.at("at"),
            .acceptance = {.partition = line.at("t"),
                           .offset = line.at("o"),
                           .delivery_count = line.at("d"),
                           .outcome = outcome == "ok"     ? AcceptOutcome::kConfirmed
                                      : outcome == "fail" ? AcceptOutcome::kFailed
                                                          : AcceptOutcome::kUnknown}};
        if (accept.group >= history_.header.groups ||
            accept.acceptance.partition >= history_.header.topics)
            return "names a share group or topic that does not take part";
        note_time(accept.at_ns);
        history_.accepts.push_back(accept);
        return "";
    }

    std::string share_progress(const json& line) {
        ShareProgressOp progress{.group = line.at("g")};
        for (const json& pair : line.at("t"))
            progress.partitions.push_back({pair.at(0), pair.at(1)});
        if (progress.partitions.size() != history_.header.topics)
            return "does not list every partition";
        history_.share_progress.push_back(std::move(progress));
        return "";
    }

    std::string fault(const json& line) {
        const std::size_t id = line.at("id");
        const auto state = line.at("state").get<std::string>();
        // A step numbers all its faults at once, so a concurrent step can overtake some of them.
        constexpr std::size_t kMaxOvertaken = 1'000;
        if (id > history_.faults.size() + (state == "begun" ? kMaxOvertaken : 0))
            return "is about a fault that never began";
        while (id >= history_.faults.size())
            history_.faults.push_back({.id = static_cast<std::uint32_t>(history_.faults.size())});
        FaultRecord& fault = history_.faults[id];
        fault.kind = line.at("kind");
        fault.node = line.at("node");
        const std::uint64_t at_ns = line.at("at");
        if (state == "begun") fault.begun_ns = at_ns;
        if (state == "witnessed") fault.witnessed_ns = at_ns;
        if (state == "healing") fault.healing_ns = at_ns;
        if (state == "healed") fault.healed_ns = at_ns;
        const std::string what = line.value("what", "");
        if (state == "unproved" || state == "unseen") {
            fault.doubt = what;
            fault.needs_evidence = state == "unseen";
        } else if (!what.empty()) {
            fault.what.push_back(what);
        }
        note_time(at_ns);
        return "";
    }

    std::string fault_timing(const json& line) {
        const std::size_t id = line.at("id");
        if (id >= history_.faults.size()) return "is about a fault that never began";
        history_.faults[id].timing = {.hit_ns = line.at("at"),
                                      .postponed_ns = line.at("postponed"),
                                      .late_ns = line.at("late"),
                                      .max_late_ns = line.at("max_late"),
                                      .during = line.at("during")};
        return "";
    }

    void note_time(std::uint64_t at_ns) { history_.end_ns = std::max(history_.end_ns, at_ns); }

    History history_;
    std::map<RecordKey, std::size_t> open_;  // Appends by their first record.
};

}  // namespace

std::string partition_name(const HistoryHeader& header, std::uint32_t topic) {
    if (header.partitions == 1) return fmt::format("topic {}", topic);
    return fmt::format("topic {} partition {}", topic / header.partitions,
                       topic % header.partitions);
}

Result<History> read_history(const std::string& path) {
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    return parse_history(*text, path);
}

Result<History> parse_history(std::string_view text, const std::string& path) {
    HistoryParser parser;
    std::uint64_t number = 0;
    while (!text.empty()) {
        const auto end = text.find('\n');
        if (end == std::string_view::npos) break;  // Cut off.
        ++number;
        const auto wrong = [&](const std::string& what) {
            return Error{Errc::kCorruption, fmt::format("{}:{}: {}", path, number, what)};
        };
        try {
            const std::string what = parser.take(json::parse(text.substr(0, end)));
            if (!what.empty()) return wrong(what);
        } catch (const json::exception& error) {
            return wrong(fmt::format("is not a valid history line: {}", error.what()));
        }
        text.remove_prefix(end + 1);
    }
    History history = std::move(parser).finish();
    if (history.header.begin_ns == 0) {
        return Error{Errc::kCorruption, path + ": the history file is empty"};
    }
    return history;
}

}  // namespace walrus::harness
