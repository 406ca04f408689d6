#include "walrus/wal/tool/wal_verbs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <system_error>
#include <vector>

#include "walrus/base/printable.h"
#include "walrus/wal/format.h"
#include "walrus/wal/verify.h"

namespace walrus::wal_tool {
namespace {

using namespace wal;  // This room is the engine's face.
using Json = nlohmann::ordered_json;

enum class Payload { kNone, kText, kHex };

struct DumpArguments {
    DumpRange range;
    std::uint64_t from_lsn = 0;
    std::string topic;
    std::uint64_t limit = 0;  // 0: all.
    Payload payload = Payload::kNone;
    std::size_t payload_bytes = 64;
};

// --- trouble ---

const char* advice(Errc code) {
    switch (code) {
        case Errc::kNotFound:
            return "specify the directory of an existing WAL (--data-dir), and its --key if it has "
                   "one";
        case Errc::kBusy: return "stop the process that has the WAL open, then try again";
        case Errc::kCorruption:
            return "`verify` lists the corruption, and `repair` truncates the WAL before it";
        case Errc::kUnsupported:
            return "use the release of Walrus that wrote this WAL, or a newer one";
        case Errc::kIo:
            return "check the system log for disk errors; the WAL could not be verified";
        case Errc::kNoSpace: return "free some disk space, then try again";
        case Errc::kInvalidArgument:
        case Errc::kAlreadyExists:
        case Errc::kOutOfRange:
        case Errc::kTooLarge:
        case Errc::kResourceExhausted:
        case Errc::kPoisoned:
        case Errc::kClosed:
        case Errc::kTimeout:
        case Errc::kFenced:
        case Errc::kNotLeader: break;
    }
    return "run with --help for usage";
}

// A server keeps its logs some levels below its data directory.
std::vector<std::string> logs_below(const std::string& directory) {
    constexpr int kMostLevels = 5;
    std::vector<std::string> logs;
    std::error_code error;
    std::filesystem::recursive_directory_iterator at(
        directory, std::filesystem::directory_options::skip_permission_denied, error);
    for (; !error && at != std::filesystem::recursive_directory_iterator(); at.increment(error)) {
        if (at.depth() >= kMostLevels) at.disable_recursion_pending();
        if (at->path().filename() == kFormatFileName) logs.push_back(at->path().parent_path());
    }
    std::ranges::sort(logs);
    return logs;
}

int fail(const Choices& choices, const Error& error) {
    std::cerr << choices.program << ": " << printable(error.to_string()) << "\n";
    const std::vector<std::string> logs = error.code == Errc::kNotFound
                                              ? logs_below(choices.options.data_dir)
                                              : std::vector<std::string>();
    if (logs.empty())
        std::cerr << "  " << advice(error.code) << '\n';
    else
        std::cerr << "  these directories contain a WAL: "
                  << printable(fmt::format("{}", fmt::join(logs, ", "))) << '\n';
    if (error.code == Errc::kNotFound) return kNotFound;
    return error.code == Errc::kInvalidArgument ? kUsage : kFailure;
}

// What was printed must have arrived, or a script takes half a report for a whole one.
int finish_output(const Choices& choices, int code) {
    std::cout.flush();
    if (std::cout.good()) return code;
    std::cerr << choices.program << ": could not write to standard output\n";
    return kFailure;
}

void print_json(const Json& json, int indent) {
    // Topic names are bytes; what is not UTF-8 is shown with a replacement character.
    std::cout << json.dump(indent, ' ', false, Json::error_handler_t::replace) << '\n';
}

// --- reports ---

Json to_json(const Damage& damage) {
    return {{"shard", damage.shard},
            {"file", damage.file},
            {"position", damage.position},
            {"lsn", damage.lsn.value},
            {"acknowledged", damage.acknowledged},
            {"what", damage.what}};
}

Json to_json(const Cut& cut) {
    Json topics = Json::array();
    for (const CutTopic& topic : cut.topics)
        topics.push_back({{"topic", topic.topic},
                          {"end_offset", topic.end.value},
                          {"lost_end_offset", topic.lost_end.value}});
    return {{"shard", cut.shard},
            {"file", cut.file},
            {"position", cut.position},
            {"lsn", cut.lsn.value},
            {"files_removed", cut.files_removed},
            {"topics", topics}};
}

Json summary_json(const VerifyReport& report, bool repaired) {
    return {{"directory", report.directory},
            {"ok", report.ok() || repaired},
            {"repaired", repaired && !report.ok()},
            {"shards", report.shards},
            {"files", report.files},
            {"bytes", report.bytes},
            {"frames", report.frames},
            {"records", report.records},
            {"topics", report.topics}};
}

void print_report_json(const VerifyReport& report, bool repaired, Output output) {
    Json whole = summary_json(report, repaired);
    if (output == Output::kJson) {
        whole["damage"] = Json::array();
        whole["cuts"] = Json::array();
        for (const Damage& damage : report.damage) whole["damage"].push_back(to_json(damage));
        for (const Cut& cut : report.cuts) whole["cuts"].push_back(to_json(cut));
        return print_json(whole, 2);
    }
    const auto line = [](const char* kind, const Json& fields) {
        Json json = {{"kind", kind}};
        json.update(fields);
        print_json(json, -1);
    };
    for (const Damage& damage : report.damage) line("damage", to_json(damage));
    for (const Cut& cut : report.cuts) line("cut", to_json(cut));
    line("summary", whole);
}

void print_cuts(const VerifyReport& report, const char* verb) {
    for (const Cut& cut : report.cuts) {
        std::cout << fmt::format("{} shard {} {} {} (LSN {}); WAL files removed: {}\n", verb,
                                 cut.shard, cut.position == 0 ? "before" : "in", cut.file,
                                 cut.lsn.value, cut.files_removed);
        for (const CutTopic& topic : cut.topics)
            std::cout << fmt::format("  topic {}: offsets {} to {} are lost\n",
                                     printable(topic.topic), topic.end.value,
                                     topic.lost_end.value - 1);
        if (cut.topics.empty())
            std::cout << "  the remaining data does not show which records are lost\n";
    }
}

void print_report_text(const VerifyReport& report, bool repaired) {
    const char* state = report.ok() ? "ok" : repaired ? "repaired" : "CORRUPT";
    std::cout << fmt::format(
        "{}: {}\n"
        "  shards {}, WAL files {}, bytes {}, frames {}, records {}, topics {}\n",
        printable(report.directory), state, report.shards, report.files, report.bytes,
        report.frames, report.records, report.topics);
    for (const Damage& damage : report.damage)
        std::cout << fmt::format(
            "{}: {} at {} (LSN {}): {}\n", damage.acknowledged ? "corruption" : "harmless",
            printable(damage.file), damage.position, damage.lsn.value, printable(damage.what));
    print_cuts(report, repaired ? "truncated" : "repair would truncate");
}

void print_report(const VerifyReport& report, bool repaired, Output output) {
    if (output == Output::kText) return print_report_text(report, repaired);
    print_report_json(report, repaired, output);
}

int run_verify(const Choices& choices) {
    const Result<VerifyReport> report = verify(choices.options);
    if (!report) return fail(choices, report.error());
    print_report(*report, false, choices.output);
    if (!report->ok())
        std::cerr << fmt::format(
            "{0}: acknowledged data is corrupt; restore it from a replica or a backup, or discard "
            "it with `{0} repair`\n",
            choices.program);
    return finish_output(choices, report->ok() ? kOk : kFailure);
}

// True: the user agrees to what `verify` says would be cut.
bool confirmed(const Choices& choices, const VerifyReport& report) {
    if (isatty(STDIN_FILENO) == 0) {
        std::cerr << fmt::format(
            "{0}: repair permanently discards records; run `{0} verify` to see which ones, and "
            "pass --yes to confirm\n",
            choices.program);
        return false;
    }
    print_cuts(report, "repair will truncate");
    std::cout << "Permanently discard these records? [y/N] " << std::flush;
    std::string answer;
    std::getline(std::cin, answer);
    return answer == "y" || answer == "yes";
}

int run_repair(const Choices& choices) {
    if (!choices.yes) {
        const Result<VerifyReport> report = verify(choices.options);
        if (!report) return fail(choices, report.error());
        if (!report->ok() && !confirmed(choices, *report)) return kUsage;
    }
    const Result<VerifyReport> report = repair(choices.options);
    if (!report) return fail(choices, report.error());
    print_report(*report, true, choices.output);
    return finish_output(choices, kOk);
}

// --- dump ---

std::string escaped(Bytes bytes) {
    std::string text;
    for (const char c : as_text(bytes)) {
        const auto byte = static_cast<unsigned char>(c);
        if (c == '\\' || c == '"')
            text.append(1, '\\').append(1, c);
        else if (byte < 0x20 || byte >= 0x7F)
            text += fmt::format("\\x{:02x}", byte);
        else
            text.push_back(c);
    }
    return text;
}

std::string hex(Bytes bytes) {
    std::string text;
    for (const std::byte byte : bytes) text += fmt::format("{:02x}", static_cast<unsigned>(byte));
    return text;
}

std::string preview(Bytes bytes, const DumpArguments& arguments) {
    const Bytes shown = bytes.first(std::min(bytes.size(), arguments.payload_bytes));
    const std::string text = arguments.payload == Payload::kHex ? hex(shown) : escaped(shown);
    return shown.size() < bytes.size() ? text + "..." : text;
}

Json frame_json(const DumpedFrame& frame, const DumpArguments& arguments) {
    Json json = {{"shard", frame.shard},
                 {"file", frame.file},
                 {"position", frame.position},
                 {"lsn", frame.lsn.value},
                 {"size_bytes", frame.size_bytes},
                 {"type", frame.type},
                 {"short", frame.short_form},
                 {"opaque", frame.opaque},
                 {"from_ring", frame.from_ring},
                 {"topic", frame.topic},
                 {"epoch", frame.epoch},
                 {"first_offset", frame.first_offset.value},
                 {"record_count", frame.record_count},
                 {"body_bytes", frame.body_bytes},
                 {"durable_upto", frame.durable_upto.value}};
    if (arguments.payload == Payload::kNone) return json;
    if (!frame.body.empty()) json["body"] = preview(frame.body, arguments);
    for (const Bytes record : frame.records) json["records"].push_back(preview(record, arguments));
    return json;
}

std::string form_of(const DumpedFrame& frame) {
    return frame.short_form ? " (short)" : frame.opaque ? " (opaque)" : "";
}

void print_frame_text(const DumpedFrame& frame, const DumpArguments& arguments) {
    std::cout << fmt::format("{:3} {:>14} {:14} {:>12} {:>6} {:>9}  {}{}\n", frame.shard,
                             frame.lsn.value, frame.type + form_of(frame), frame.first_offset.value,
                             frame.record_count, frame.body_bytes, printable(frame.topic),
                             frame.from_ring ? "  [ring]" : "");
    if (arguments.payload == Payload::kNone) return;
    if (!frame.body.empty())
        std::cout << "      body \"" << preview(frame.body, arguments) << "\"\n";
    for (std::size_t i = 0; i < frame.records.size(); ++i)
        std::cout << fmt::format("      {} \"{}\"\n", frame.first_offset.value + i,
                                 preview(frame.records[i], arguments));
}

// A server's log knows a copy as "<id of its topic>.<segment>.<life>"; one of format 1 without a
// cluster knows a partition as "<number>:<partition>:<topic>".
bool is_topic(std::string_view name, std::string_view wanted) {
    const std::size_t dot = name.find_first_not_of("0123456789");
    if (dot != name.npos && name[dot] == '.' && name.substr(0, dot) == wanted) return true;
    const std::size_t colon = name.find(':');
    const std::size_t second = colon == name.npos ? colon : name.find(':', colon + 1);
    return name == wanted || (second != name.npos && name.substr(second + 1) == wanted);
}

int run_dump(const Choices& choices, const DumpArguments& arguments) {
    const Output output = choices.output;
    std::uint64_t shown = 0;
    if (output == Output::kText)
        std::cout << fmt::format("{:>3} {:>14} {:14} {:>12} {:>6} {:>9}  {}\n", "sh", "lsn", "type",
                                 "offset", "count", "bytes", "topic");
    if (output == Output::kJson) std::cout << "[";
    const Status status = dump(choices.options, arguments.range, [&](const DumpedFrame& frame) {
        if (!arguments.topic.empty() && !is_topic(frame.topic, arguments.topic)) return true;
        if (output == Output::kText) {
            print_frame_text(frame, arguments);
        } else {
            if (output == Output::kJson) std::cout << (shown == 0 ? "\n" : ",\n");
            std::cout << frame_json(frame, arguments)
                             .dump(-1, ' ', false, Json::error_handler_t::replace);
            if (output == Output::kJsonLines) std::cout << '\n';
        }
        ++shown;
        return std::cout.good() && (arguments.limit == 0 || shown < arguments.limit);
    });
    if (output == Output::kJson) std::cout << "\n]\n";
    if (status && shown == 0 && !arguments.topic.empty())
        std::cerr << fmt::format(
            "{}: the WAL has no frames of topic {}\n"
            "  a broker's WAL identifies a partition by its ID; see "
            "`walrus-cli cluster partitions`\n",
            choices.program, printable(arguments.topic));
    const int written = finish_output(choices, kOk);
    return status ? written : fail(choices, status.error());
}

// --- the command line ---

std::shared_ptr<DumpArguments> add_dump_options(CLI::App* dump) {
    auto arguments = std::make_shared<DumpArguments>();
    dump->add_option("--topic", arguments->topic,
                     "Print only frames of this topic; in a broker's WAL, give the partition's ID");
    dump->add_option("--limit", arguments->limit,
                     "Stop after this many frames (default: 0, no limit)");
    dump->add_option("--shard", arguments->range.shard, "Print only frames of this shard");
    dump->add_option("--from-lsn", arguments->from_lsn,
                     "Start at this log sequence number (LSN), a byte position in the WAL");
    const std::map<std::string, Payload> payloads = {
        {"none", Payload::kNone}, {"text", Payload::kText}, {"hex", Payload::kHex}};
    dump->add_option("--payload", arguments->payload,
                     "Print record contents: none (default), text (escaped) or hex")
        ->transform(CLI::CheckedTransformer(payloads).description(""))
        ->type_name("FORMAT");
    dump->add_option("--payload-bytes", arguments->payload_bytes,
                     "Maximum number of bytes to print per record (default: 64)");
    return arguments;
}

}  // namespace

void add_wal_verbs(CLI::App& app,
                   const std::function<void(std::function<int(const Choices&)>)>& chosen) {
    app.add_subcommand("verify",
                       "Check every frame and index for corruption, without changing anything")
        ->callback([chosen] { chosen(run_verify); });

    CLI::App* dump = app.add_subcommand("dump", "Print the frames of the WAL in order");
    const auto arguments = add_dump_options(dump);
    dump->callback([chosen, arguments] {
        arguments->range.from = Lsn{arguments->from_lsn};
        chosen([arguments](const Choices& choices) { return run_dump(choices, *arguments); });
    });

    app.add_subcommand("repair",
                       "Truncate the WAL before corrupt acknowledged data, so that it opens again")
        ->callback([chosen] { chosen(run_repair); });
}

}  // namespace walrus::wal_tool
