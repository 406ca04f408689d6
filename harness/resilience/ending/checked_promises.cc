#include "harness/resilience/ending/checked_promises.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <initializer_list>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// A condition that prevents a check, and its description.
using CheckObstacle = std::pair<bool, std::string>;

// Returns a promise that was checked unless one of the obstacles applies.
PromiseCheck promise_unless(const char* name, const char* title,
                            std::initializer_list<CheckObstacle> obstacles,
                            std::string extent = "") {
    for (const auto& [applies, reason] : obstacles) {
        if (applies) return {name, title, false, reason};
    }
    return {name, title, true, std::move(extent)};
}

bool are_all_read(const std::vector<PollOp>& reads, std::uint32_t count) {
    return reads.size() == count && std::ranges::all_of(reads, &PollOp::reached_end);
}

std::string commits_extent(const History& history, const HistoryVerdict& verdict) {
    std::string text = format_count(verdict.checked_positions) + " positions";
    if (history.stored_offsets.size() < history.header.groups) text += ", not read back at the end";
    if (verdict.excused_positions == 0) return text;
    return fmt::format(
        "{}, of which {} fell back in a fault that the durability class need not survive", text,
        format_count(verdict.excused_positions));
}

}  // namespace

std::vector<PromiseCheck> checked_promises(const History& history, const HistoryVerdict& verdict) {
    const HistoryHeader& header = history.header;
    if (header.rules < 4) return {};
    const FinalCrashRecord crash = history.final_crash.value_or(
        FinalCrashRecord{.kind = "none", .limitation = "the run ended early"});
    const std::string absent = "not part of the load";
    const CheckObstacle unread{!verdict.unread_topics.empty(), "not every partition could be read"};
    const CheckObstacle no_fields{!header.has_record_fields, "not supported by the driver"};
    const CheckObstacle no_header{verdict[AnomalyKind::kWrongHeader].count > 0,
                                  "the header with their checksum was changed"};
    const CheckObstacle not_read_back{!are_all_read(history.read_backs, header.topics),
                                      "the log could not be read after the final crash"};
    const CheckObstacle broker_time{
        std::ranges::any_of(history.polls, &PollOp::has_log_append_time),
        "the topic uses LogAppendTime"};
    const CheckObstacle no_transactions{std::ranges::none_of(history.appends, &AppendOp::ending_ns),
                                        absent};
    const CheckObstacle no_groups{header.groups == 0 || header.has_share_groups(), absent};
    const CheckObstacle no_commits{verdict.checked_positions == 0,
                                   "no confirmed commit was read again"};
    const CheckObstacle no_output{!are_all_read(history.outputs, header.groups * header.topics),
                                  "the output could not be read"};
    return {
        promise_unless("values", "values", {unread}),
        promise_unless("order", "order", {unread}),
        promise_unless("partitions", "partitions", {{header.topics == 1, absent}, unread}),
        promise_unless("keys", "keys", {no_fields, {header.keys == 0, absent}, unread, no_header}),
        promise_unless("headers", "headers", {no_fields, unread}),
        promise_unless("timestamps", "timestamps", {no_fields, broker_time, unread, no_header}),
        promise_unless("delivery", "delivery to consumers",
                       {{header.readers() == 0, absent}, unread}),
        promise_unless("committed_offsets", "committed offsets", {no_fields, no_groups, no_commits},
                       commits_extent(history, verdict)),
        promise_unless("share_acknowledgements", "share acknowledgements",
                       {no_fields, {!header.has_share_groups(), absent}}, "until the final crash"),
        promise_unless("transactions", "transactions", {no_transactions, unread}),
        promise_unless("exactly_once", "exactly-once processing",
                       {no_fields, {!header.is_read_process_write, absent}, no_output},
                       format_count(verdict.processed_once) + " records with one output"),
        promise_unless("final_kill", "survival of a final kill",
                       {{crash.kind == "none", crash.limitation}, not_read_back}),
        promise_unless("final_power_cut", "survival of a final power cut",
                       {{crash.kind != "power-loss", crash.limitation}, not_read_back}),
    };
}

std::string promises_text(const History& history, const HistoryVerdict& verdict) {
    std::string text;
    if (history.final_crash && history.final_crash->kind != "none") {
        text = fmt::format("  final crash: {} of all running nodes",
                           history.final_crash->kind == "kill" ? "only a kill" : "power cut");
        if (!history.power_cuts.empty() && history.power_cuts.back().fault == history.faults.size())
            text += fmt::format(" (fault {})", history.faults.size());
        if (verdict.lost_in_final_crash > 0)
            text += fmt::format("; {} acknowledged records were missing after the restart",
                                format_count(verdict.lost_in_final_crash));
        text += "\n";
    }
    std::vector<std::string> checked;
    std::map<std::string, std::vector<std::string>> unchecked;  // By the reason.
    for (const PromiseCheck& promise : checked_promises(history, verdict)) {
        if (!promise.is_checked) {
            unchecked[promise.detail].push_back(promise.title);
        } else {
            checked.push_back(promise.detail.empty()
                                  ? promise.title
                                  : fmt::format("{} ({})", promise.title, promise.detail));
        }
    }
    if (!checked.empty())
        text += fmt::format("  checked for durability class {}: {}\n",
                            durability_name(history.header.durability), fmt::join(checked, ", "));
    for (const auto& [reason, titles] : unchecked)
        text += fmt::format("  not checked: {} ({})\n", fmt::join(titles, ", "), reason);
    return text;
}

}  // namespace walrus::harness
