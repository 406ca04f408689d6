#include "harness/gate/engine_program.h"

#include <fmt/format.h>

#include <sstream>
#include <utility>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kEnginePatienceMs = 120'000;
constexpr std::string_view kError = "error ";
// Small files are soon ready, and a window needs no more of them.
constexpr std::uint64_t kFileBytes = 64 << 20;
constexpr std::uint64_t kRingBytes = 32 << 20;

// "file_size=67108864 ...", with the names of the driver `walrus`.
Result<std::string> open_order(const EngineOrder& order) {
    SettingsReader reader(order.settings);
    std::string text =
        fmt::format("open {} {} {}", order.directory, durability_name(order.durability),
                    reader.text("backend", "auto"));
    const auto add = [&](const char* name, std::uint64_t value) {
        if (value > 0) text += fmt::format(" {}={}", name, value);
    };
    add("file_size", reader.bytes("file_size", kFileBytes));
    add("ring_size", reader.bytes("ring_size", kRingBytes));
    add("read_ahead", reader.bytes("read_ahead", 0));
    add("index_cache", reader.bytes("index_cache", 0));
    for (const char* name : {"shards", "prepared_files", "spare_files", "sync_interval_ms"}) {
        add(name, reader.number(name, 0));
    }
    WALRUS_RETURN_IF_ERROR(reader.finish());
    return text;
}

}  // namespace

Status engine_takes(const Row& row) {
    const Workload& workload = row.workload;
    const bool takes = row.measure == Measure::kAppend && workload.load != Load::kBurst &&
                       workload.arrivals == Arrivals::kUniform && workload.readers == 0 &&
                       workload.max_bytes == 0 && row.durability != Durability::kQuorumDisk;
    if (takes) return {};
    return Error{Errc::kUnsupported,
                 "driver = \"walrus\" in the gate supports only measure = \"append\", load = "
                 "\"closed\", \"window\" or \"open\" and uniform arrivals, for a duration; for "
                 "other workloads use driver = \"walrusd\""};
}

bool engine_times_appends(const Row& row) {
    return row.workload.load != Load::kClosed || row.durability >= Durability::kDisk ||
           !row.expect.empty();
}

Result<EngineProgram> EngineProgram::start(const EngineOrder& order) {
    const auto open = open_order(order);
    if (!open) return open.error();
    auto child = ChildProcess::start(order.program, order.log);
    if (!child) return std::move(child).error();
    EngineProgram program(std::move(*child));
    auto ready = program.ask(*open, kEnginePatienceMs);
    if (!ready) return std::move(ready).error();
    std::string word;
    std::istringstream(*ready) >> word >> program.pid_;
    return program;
}

Result<std::string> EngineProgram::ask(const std::string& order, std::uint64_t timeout_ms) {
    WALRUS_RETURN_IF_ERROR(child_.send_line(order + "\n"));
    auto line = child_.read_line(timeout_ms);
    if (line && line->starts_with(kError)) return Error{Errc::kIo, line->substr(kError.size())};
    return line;
}

Result<Appended> EngineProgram::appended(const std::string& order, std::uint64_t timeout_ms) {
    const auto line = ask(order, timeout_ms);
    if (!line) return line.error();
    Appended appended;
    std::string word;
    std::istringstream words(*line);
    std::string skipped;  // The histogram follows its median and the word "all".
    words >> word >> appended.records >> appended.ns >> skipped >> skipped;
    for (std::uint64_t ns = 0, count = 0; words >> ns >> count;) {
        for (; count > 0; --count) appended.latency_ns.record(ns);
    }
    if (word == "done" && appended.ns > 0) return appended;
    return Error{Errc::kIo, "walrus-engine-load responded with \"" + *line + "\""};
}

Result<Appended> EngineProgram::append(std::uint64_t records, std::uint64_t payload_bytes) {
    return appended(fmt::format("append {} {}", records, payload_bytes), kEnginePatienceMs);
}

Result<Appended> EngineProgram::load(const Row& row, std::uint64_t duration_ns,
                                     std::uint32_t slower_percent) {
    const Workload& workload = row.workload;
    return appended(
        fmt::format("load {} writers={} batch={} payload_bytes={} payload_bytes_max={} topics={} "
                    "outstanding={} rate_per_s={} timed={:d} duration_ns={} slower_percent={}",
                    load_name(workload.load), workload.writers, workload.batch,
                    workload.payload_bytes, workload.payload_bytes_max, workload.topics,
                    workload.outstanding, workload.rate_per_s, engine_times_appends(row),
                    duration_ns, slower_percent),
        kEnginePatienceMs + duration_ns / 1'000'000);
}

}  // namespace walrus::harness
