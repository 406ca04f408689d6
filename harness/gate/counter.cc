#include "harness/gate/counter.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <sstream>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/gate/engine_program.h"
#include "harness/gate/meter.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kEngineRecords = 5'000;
constexpr std::uint64_t kServerRecords = 2'000;
constexpr std::uint64_t kFewRecords = 200;
constexpr std::uint64_t kFirstRecords = 50;  // Until caches and tables have their size.
constexpr std::uint64_t kPayloadBytes = 800;
constexpr std::uint64_t kToolPatienceMs = 180'000;  // Programs run fifty times slower.
constexpr std::uint64_t kLongestNs = 120'000'000'000;
// Writes go through system calls, where each can be seen.
constexpr const char* kBackend = "direct";

std::string command_of(bool profiles, const std::string& output) {
    // A program may be a script that starts the real one.
    if (profiles) {
        return fmt::format(
            "valgrind -q --tool=callgrind --trace-children=yes --instr-atstart=no "
            "--vgdb-prefix='{0}-vgdb' --callgrind-out-file='{0}'",
            output);
    }
    // -D: the program stays the child of whoever started it.
    return fmt::format("strace -D -f -s 0 -e signal=none -o '{}'", output);
}

}  // namespace

// A program under a tool that only looks between begin() and end().
struct Counter::Observer {
    bool profiles;  // By callgrind; otherwise strace shows its calls.
    std::string output;
    std::uint64_t begin_bytes = 0;
    int dumps = 0;

    Status tell(pid_t pid, const std::vector<std::string>& words) const {
        std::vector<std::string> command = {"vgdb", "--vgdb-prefix=" + output + "-vgdb",
                                            fmt::format("--pid={}", pid)};
        command.insert(command.end(), words.begin(), words.end());
        const auto told = run_program(command);
        return told ? Status() : told.error();
    }

    Status begin(pid_t pid) {
        if (profiles) return tell(pid, {"instrumentation", "on"});
        std::error_code error;
        begin_bytes = std::filesystem::file_size(output, error);
        return error ? os_error("read", output, error.value()) : Status();
    }

    // What it saw; the costs that the other tool sees are 0.
    Result<Costs> end(pid_t pid) {
        Costs costs{};
        const auto set = [&](Cost cost, std::uint64_t count) {
            costs[static_cast<std::size_t>(cost)] = static_cast<double>(count);
        };
        if (profiles) {
            WALRUS_RETURN_IF_ERROR(tell(pid, {"instrumentation", "off"}));
            WALRUS_RETURN_IF_ERROR(tell(pid, {"dump"}));
            const auto profile = read_whole_file(fmt::format("{}.{}", output, ++dumps));
            if (!profile) return profile.error();
            const Work work = read_callgrind(*profile);
            set(Cost::kInstructions, work.instructions);
            set(Cost::kAllocations, work.allocations);
            return costs;
        }
        const auto trace = read_whole_file(output);
        if (!trace) return trace.error();
        const SystemCalls calls = read_system_calls(std::string_view(*trace).substr(begin_bytes));
        set(Cost::kSystemCalls, calls.calls);
        set(Cost::kFlushes, calls.flushes);
        set(Cost::kWrittenBytes, calls.written_bytes);
        return costs;
    }

    // Adds what a record costs when `append(n)` appends n of them and returns how many.  It is
    // called with few and with many: what comes with every call is in both, and left out.
    template <class Append>
    Status observe(pid_t pid, std::uint64_t many, const Append& append, Costs& costs) {
        std::array<Costs, 2> seen{};
        std::array<double, 2> records{};
        for (const std::size_t i : {0, 1}) {
            WALRUS_RETURN_IF_ERROR(begin(pid));
            const Result<std::uint64_t> appended = append(i == 0 ? kFewRecords : many);
            if (!appended) return appended.error();
            auto now = end(pid);
            if (!now) return now.error();
            seen[i] = *now;
            records[i] = static_cast<double>(*appended);
        }
        for (std::size_t i = 0; i < costs.size(); ++i)
            costs[i] += std::max(0.0, seen[1][i] - seen[0][i]) / (records[1] - records[0]);
        return {};
    }
};

// `run` starts what it is given, calls the observer around the records, and ends it.
template <class Run>
Result<Costs> Counter::count(const std::string& program, const std::string& label,
                             const Run& run) const {
    Costs costs{};
    for (const bool profiles : {true, false}) {
        const char* name = profiles ? "valgrind" : "strace";
        if (const auto path = find_tool(name); !path) return path.error();
        const auto directory = workspace_.make_directory(label);
        if (!directory) return directory.error();
        Observer observer{.profiles = profiles, .output = *directory + "/seen"};
        const std::string wrapper = *directory + "/program";
        const std::string data = *directory + "/data";
        std::error_code error;
        std::filesystem::create_directory(data, error);
        Status status =
            write_whole_file(wrapper, fmt::format("#!/bin/sh\nexec {} '{}' \"$@\"\n",
                                                  command_of(profiles, observer.output), program));
        if (status && ::chmod(wrapper.c_str(), 0755) != 0)
            status = os_error("change", wrapper, errno);
        if (status) status = run(wrapper, data, observer, costs);
        std::filesystem::remove_all(*directory, error);
        if (!status)
            return Error{status.error().code, std::string(name) + ": " + status.error().message};
    }
    return costs;
}

Result<Costs> Counter::engine(const Build& build) const {
    if (build.engine_load.empty()) {
        return Error{Errc::kNotFound, build.typed + " has no walrus-engine-load"};
    }
    const std::string log = workspace_.log_path("count-engine.log");
    return count(build.engine_load, "count-engine",
                 [&](const std::string& wrapper, const std::string& data, Observer& observer,
                     Costs& costs) -> Status {
                     auto engine = EngineProgram::start({.program = wrapper,
                                                         .directory = data,
                                                         .log = log,
                                                         .settings = {{"backend", kBackend}}});
                     if (!engine) return ChildJobs::with_last_words(engine.error(), log);
                     const auto first = engine->append(kFirstRecords, kPayloadBytes);
                     if (!first) return first.error();
                     const auto append = [&](std::uint64_t records) -> Result<std::uint64_t> {
                         const auto appended = engine->append(records, kPayloadBytes);
                         if (!appended) return appended.error();
                         return appended->records;
                     };
                     return observer.observe(engine->pid(), kEngineRecords, append, costs);
                 });
}

// The driver's own client, attached to a server that another child keeps.
Result<Costs> Counter::server(const Build& build) const {
    if (build.walrusd.empty()) return Error{Errc::kNotFound, build.typed + " has no walrusd"};
    const std::string log = workspace_.log_path("count-server.log");
    return count(build.walrusd, "count-server",
                 [&](const std::string& wrapper, const std::string& data, Observer& observer,
                     Costs& costs) -> Status {
                     Job job;
                     job.kind = JobKind::kServe;
                     job.directory = data;
                     job.system = {
                         .name = "walrusd",
                         .driver = "walrusd",
                         .settings = {{"binary", wrapper},
                                      {"arguments", std::string("--io-backend ") + kBackend},
                                      {"warm_up", "0s"}}};
                     auto server = jobs_.start(job, log);
                     if (!server) return std::move(server).error();
                     auto serving = ChildJobs::read_success(*server, log, kToolPatienceMs);
                     if (!serving) return std::move(serving).error();
                     pid_t pid = 0;
                     std::istringstream(serving->attachment["pid"]) >> pid;

                     job.kind = JobKind::kWrite;
                     job.attachment = serving->attachment;
                     const auto write = [&](std::uint64_t records) -> Result<std::uint64_t> {
                         job.directory = fmt::format("{}/client-{}", data, records);
                         std::error_code error;
                         std::filesystem::create_directory(job.directory, error);
                         Workload& workload = job.row.workload;
                         workload.payload_bytes = kPayloadBytes;
                         workload.warmup_ns = 0;
                         workload.duration_ns = kLongestNs;
                         workload.max_bytes = records * kPayloadBytes;
                         const auto answer = jobs_.ask(job, log, kToolPatienceMs);
                         if (!answer) return answer.error();
                         return answer->write.sent;
                     };
                     const auto first = write(kFirstRecords);
                     if (!first) return first.error();
                     return observer.observe(pid, kServerRecords, write, costs);
                 });
}

}  // namespace walrus::harness
