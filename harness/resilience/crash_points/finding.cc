#include "harness/resilience/crash_points/finding.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <sstream>

#include "harness/driver/settings.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr const char* kTornWrites = "a crash tears or reorders writes to ";

// Returns the path as seen from the data directory.
std::string shown_path(const std::string& path) {
    if (path == kCrashDataDirectory) return ".";
    const std::string prefix = std::string(kCrashDataDirectory) + "/";
    return printable(path.starts_with(prefix) ? path.substr(prefix.size()) : "../" + path);
}

std::string shown_pattern(const std::string& path) {
    const std::string shown = shown_path(path);
    // A name such as seg12 keeps its letters, unless they could be part of a random number.
    const std::size_t name = shown.rfind('/') + 1;
    const std::size_t digits = shown.find_first_of("0123456789", name);
    const std::size_t rest = shown.find_first_not_of("0123456789", digits);
    const bool has_stem = digits != std::string::npos &&
                          shown.find_first_not_of("abcdefABCDEF", name) < digits &&
                          (rest == std::string::npos || shown[rest] == '.');
    const std::size_t split = has_stem ? digits : 0;
    const std::string pattern =
        path_pattern(shown.substr(0, split)) + path_pattern(shown.substr(split));
    if (pattern == ".") return "the data directory";
    return pattern == "*" ? "a numbered file" : pattern;
}

std::string call_text(const DiskCall& call) {
    std::string more;
    if (!call.new_path.empty()) more = ", " + shown_path(call.new_path);
    if (call.kind == CallKind::kTruncate || call.kind == CallKind::kAllocate)
        more = fmt::format(", {}", call.size);
    if (call.is_write() || call.kind == CallKind::kSyncRange)
        more = fmt::format(", {} bytes at {}", call.size, call.offset);
    return fmt::format("{}({}{})", call.name(), shown_path(call.path), more);
}

const char* failure_text(const DiskCall& call) {
    if (call.is_short) return "is cut short by a full disk";
    return call.error == EIO ? "fails with EIO" : "fails with ENOSPC";
}

// Returns a sentence about what the power cut lost.
std::string loss_text(const Crash& crash, const std::string& file) {
    using enum Crash::Kind;
    switch (crash.kind) {
        case kLoseAll: return "All unsynced changes are lost.";
        case kLoseFile: return fmt::format("The unsynced data of {} is lost.", file);
        case kLoseData:
            return fmt::format(
                "All unsynced data is lost, and so are the last {} changes of names and sizes.",
                crash.value);
        case kTornTail:
            return fmt::format("The write is torn, and its part from byte {} of the file is lost.",
                               crash.value);
        case kTornHead:
            return fmt::format(
                "The write is torn, and its part before byte {} of the file is lost.", crash.value);
        case kZeroedTail:
            return fmt::format("The new size reaches the disk, but the data from byte {} does not.",
                               crash.value);
        case kLoseWrite:
            return fmt::format("The sectors of unsynced write number {} to {} are lost.",
                               crash.value + 1, file);
        case kZeroedFile:
            return fmt::format(
                "The new size of {} reaches the disk, but its new bytes read as zeros.", file);
        case kScatter: return fmt::format("Only some unsynced sectors of {} reach the disk.", file);
        case kKeepFile:
            return fmt::format("The unsynced data of all files except {} is lost.", file);
        case kLoseChange:
            return fmt::format(
                "The last change of the name {} is lost, because its directory was not synced.",
                file);
        case kLoseMetadata:
            return fmt::format(
                "The unsynced changes of names and sizes are lost, starting with {}.", file);
        case kKeepAll:
            return "The writes up to that call reach the disk, unless their sync failed.";
        case kKill: break;
    }
    return "";
}

// Returns the index of the failed call if the crash itself loses nothing, and otherwise that of
// the last call before the crash.
std::optional<std::size_t> blamed_call(const CrashState& state) {
    const auto failed = state.recording->failed_call();
    const bool loses_nothing =
        state.crash.kind == Crash::Kind::kKill || state.crash.kind == Crash::Kind::kKeepAll;
    if (failed && *failed < state.point && loses_nothing) return failed;
    return state.point == 0 ? std::nullopt : std::optional(state.point - 1);
}

// Returns true for a kill between two writes that meet at a page boundary.  The kernel splits a
// write there, and SIGKILL can interrupt it between any two pages.
bool kills_within_write(const CrashState& state) {
    const std::vector<DiskCall>& calls = state.recording->calls;
    if (state.crash.kind != Crash::Kind::kKill || state.point == 0 || state.point == calls.size())
        return false;
    const DiskCall& last = calls[state.point - 1];
    const DiskCall& next = calls[state.point];
    return last.is_write() && next.is_write() && last.file == next.file &&
           last.offset + last.size == next.offset && next.offset % FileContent::kPageBytes == 0 &&
           last.size % FileContent::kPageBytes != 0;
}

// Returns the mapped file whose changes are lost although the power cut keeps all traced writes,
// or "".  Of several such files it returns the most written one, which is not a lock file.
std::string unsynced_mapping(const CrashState& state) {
    const Recording& recording = *state.recording;
    const std::vector<DiskCall>& calls = recording.calls;
    if (state.crash.kind != Crash::Kind::kKeepAll ||
        recording.failed_call().value_or(state.point) < state.point ||
        recording.count_acknowledged(state.point, state.crash) ==
            recording.count_acknowledged(state.point, {}))
        return "";
    std::map<std::string, std::uint64_t> written;
    for (const DiskCall& call : calls) {
        if (call.kind == CallKind::kMappedWrite) written[call.path] += call.size;
    }
    std::string path;
    for (std::size_t i = state.point; i < calls.size() && calls[i].kind == CallKind::kMappedWrite;
         ++i) {
        if (written[calls[i].path] > written[path]) path = calls[i].path;
    }
    return path;
}

// Torn writes and I/O errors get no fingerprint.  They need different fixes, although a system
// often reports them with one message.
std::string fingerprint_of(const CrashState& state, const Recording& failed,
                           const std::string& file) {
    if (failed.log.empty() || failed.symptom->error.empty() || failed.symptom->is_timeout ||
        state.crash.tears() || kills_within_write(state))
        return "";
    const auto failed_call = state.recording->failed_call();
    if (failed_call && blamed_call(state) == failed_call &&
        state.disk().path_of(state.crash).empty())
        return "";
    return path_pattern(fmt::format(
        "{}\n{}", state.crash.kind == Crash::Kind::kLoseFile ? file : "", log_excerpt(failed.log)));
}

}  // namespace

bool belongs_to(const CrashFinding& failure, const CrashFinding& known) {
    if (known.is_warning) return failure.is_warning;
    if (failure.symptom != known.symptom) return false;
    if (!failure.fingerprint.empty() && failure.fingerprint == known.fingerprint) return true;
    return failure.cause == known.cause;
}

void merge_finding(CrashFinding& finding, const CrashFinding& other) {
    const auto add = [](std::vector<std::string>& list, const std::string& first,
                        const std::string& text) {
        if (text != first && std::ranges::count(list, text) == 0) list.push_back(text);
    };
    finding.states += other.states;
    add(finding.other_symptoms, finding.symptom, other.symptom);
    for (const std::string& each : other.other_symptoms)
        add(finding.other_symptoms, finding.symptom, each);
    add(finding.other_causes, finding.cause, other.cause);
    for (const std::string& each : other.other_causes)
        add(finding.other_causes, finding.cause, each);
}

std::string cause_of(const CrashState& state) {
    using enum Crash::Kind;
    const Recording& recording = *state.recording;
    const Crash& crash = state.crash;
    const std::string file = shown_pattern(state.disk().path_of(crash));
    if (crash.kind == kLoseChange || crash.kind == kLoseMetadata)
        return "a power cut reverts an unsynced name or size of " + file;
    if (crash.tears()) return kTornWrites + file;
    if (crash.kind == kLoseFile) {
        std::size_t point = state.point;
        while (point > 0 && !(recording.calls[point - 1].is_write() &&
                              recording.calls[point - 1].file == crash.file))
            --point;
        const bool is_from_start =
            point > 0 && recording.activity_at(point) <= SystemActivity::kStarting;
        return fmt::format("a power cut loses unsynced data {} {}",
                           is_from_start ? "that its start wrote to" : "of", file);
    }
    if (const std::string mapped = unsynced_mapping(state); !mapped.empty())
        return "a power cut loses unsynced data of " + shown_pattern(mapped);
    const auto index = blamed_call(state);
    if (!index) return "it is restarted";
    const DiskCall& call = recording.calls[*index];
    const std::string used = shown_pattern(call.path);
    if (index == recording.failed_call())
        return fmt::format("{}({}) {}", call.name(), used,
                           call.is_write() ? "fails or is cut short" : "fails");
    if (kills_within_write(state)) return kTornWrites + used;
    if (crash.kind != kKill && crash.kind != kKeepAll)
        return "a power cut loses several unsynced changes";
    if (state.point == recording.calls.size() && !recording.plan.fault &&
        !recording.plan.is_precise)
        return "it recovers, appends and is restarted again";
    return fmt::format("it crashes {}, after a call on {}",
                       activity_text(recording.activity_at(state.point)), used);
}

std::vector<std::string> events_of(const CrashState& state, const ModelDisk& disk) {
    const Recording& recording = *state.recording;
    std::vector<std::string> events = recording.plan.history;
    if (const auto failed = recording.failed_call(); failed && *failed < state.point) {
        const DiskCall& call = recording.calls[*failed];
        events.push_back(fmt::format("The call {} {} {}.", call_text(call), failure_text(call),
                                     activity_text(recording.activity_at(*failed + 1))));
    }
    const bool is_kill = state.crash.kind == Crash::Kind::kKill;
    events.push_back(
        fmt::format("{} {}, {}.", is_kill ? "The process is killed" : "The power fails",
                    activity_text(recording.activity_at(state.point)),
                    state.point == 0 ? "before the first call"
                                     : "after " + call_text(recording.calls[state.point - 1])));
    if (kills_within_write(state))
        events.emplace_back(
            "The next write may be the rest of the same system call, which SIGKILL can interrupt "
            "between two pages.");
    if (is_kill) return events;
    if (const std::string mapped = unsynced_mapping(state); !mapped.empty()) {
        events.push_back(
            fmt::format("The changes to the mapping of {} that were not yet written back are lost.",
                        shown_path(mapped)));
        return events;
    }
    const DiskImage image = disk.image(state.crash);
    for (const auto& [path, file] : image) {
        if (!state.crash.tears() || file.id != state.crash.file ||
            file.content.size() == disk.size_of(file.id))
            continue;
        events.push_back(fmt::format("The append is torn, and {} keeps {} of its {} bytes.",
                                     shown_path(path), format_count(file.content.size()),
                                     format_count(disk.size_of(file.id))));
        return events;
    }
    events.push_back(loss_text(state.crash, shown_path(disk.path_of(state.crash))));
    return events;
}

std::vector<std::string> list_calls(const CrashState& state, std::size_t distance) {
    const Recording& recording = *state.recording;
    const std::size_t failed = recording.failed_call().value_or(state.point);
    std::vector<std::string> lines;
    for (std::size_t point = 0; point <= recording.calls.size(); ++point) {
        const auto is_near = [&](std::size_t other) {
            return point + distance > other && point <= other + distance / 2;
        };
        if (!is_near(state.point) && !is_near(failed)) {
            if (!lines.empty() && point < state.point && lines.back() != "  ...")
                lines.emplace_back("  ...");
            continue;
        }
        if (point > 0) {
            const DiskCall& call = recording.calls[point - 1];
            lines.push_back(
                call.error != 0 || call.is_short
                    ? fmt::format("> {:5} {} {}", point, call_text(call), failure_text(call))
                    : fmt::format("  {:5} {}", point, call_text(call)));
        }
        const auto records = std::ranges::equal_range(recording.acknowledgements, point, {},
                                                      &Recording::Acknowledgement::point);
        if (records.size() == 1)
            lines.push_back(
                fmt::format("          record {} is acknowledged", records.front().record));
        if (records.size() > 1)
            lines.push_back(fmt::format("          {} records are acknowledged", records.size()));
        if (point == state.point)
            lines.push_back(fmt::format(
                "> ----- {} -----{}", state.crash.kind == Crash::Kind::kKill ? "kill" : "power cut",
                point < recording.calls.size() ? " (the calls below would have followed)" : ""));
    }
    return lines;
}

std::string log_excerpt(const std::string& log) {
    constexpr std::size_t kLinesAtEachEnd = 8;
    constexpr std::size_t kLineBytes = 300;
    std::vector<std::string> lines;
    std::istringstream stream(log);
    for (std::string line; std::getline(stream, line);) {
        std::ranges::replace(line, '\t', ' ');
        lines.push_back(printable(line.substr(0, kLineBytes)) + "\n");
    }
    std::string text;
    for (std::size_t i = 0; i < lines.size(); ++i) {
        const bool is_shown = i < kLinesAtEachEnd || i + kLinesAtEachEnd >= lines.size();
        if (is_shown || i == kLinesAtEachEnd) text += is_shown ? lines[i] : "...\n";
    }
    return text;
}

CrashFinding describe_finding(const CrashState& state, const Recording& failed) {
    constexpr std::size_t kShownCalls = 6;
    const Recording& recording = *state.recording;
    const ModelDisk disk = state.disk();
    const bool is_kill = state.crash.kind == Crash::Kind::kKill;
    CrashFinding finding{.symptom = failed.symptom->name,
                         .summary = failed.symptom->text,
                         .cause = cause_of(state),
                         .disk_models = {"ext4", "posix"},
                         .events = events_of(state, disk),
                         .calls = list_calls(state, kShownCalls),
                         .error = printable(failed.symptom->error),
                         .log = log_excerpt(failed.log)};
    // A kill gives the same disk in all models of its recording.
    if ((is_kill ? recording.plan.disks.front() : disk).model() == DiskModel::kPosix)
        finding.disk_models = {"posix"};
    if (const auto index = blamed_call(state)) {
        finding.call = call_text(recording.calls[*index]);
        finding.file = shown_path(recording.calls[*index].path);
    }
    if (const std::string path = disk.path_of(state.crash); !path.empty())
        finding.file = shown_path(path);
    if (const std::string path = unsynced_mapping(state); !path.empty())
        finding.file = shown_path(path);
    finding.fingerprint = fingerprint_of(state, failed, finding.file);
    finding.is_warning = state.hits_new_store() &&
                         (!is_kill || recording.failed_call() || kills_within_write(state));
    return finding;
}

}  // namespace walrus::harness
