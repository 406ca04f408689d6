#include "harness/resilience/crash_points/crash_job.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <tuple>

#include "harness/driver/external_cluster.h"
#include "harness/driver/shell_word.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/data_fault.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/driver_file.h"
#include "harness/scenario/json_keys.h"
#include "harness/scenario/resilience_secrets.h"
#include "harness/workload/payload.h"

namespace walrus::harness {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CrashFaults, kills, power_cuts, eio, enospc)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CrashSearchLimits, faults, model, seed, records, max_states,
                                   duration_ns, preferred_ns, may_refuse)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CoverageCount, checked, total)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CrashFinding, symptom, summary, cause, call, file, disk_models,
                                   events, calls, error, log, other_symptoms, other_causes, states,
                                   is_warning, directory, replay)

WALRUS_JSON_KEYS(CrashOrder) {
    io("limits", v.limits);
    io("max_record_bytes", v.max_record_bytes);
    io("output", v.output);
    io("replay", v.replay);
    io("serves_engine", v.serves_engine);
}

WALRUS_JSON_KEYS(CrashSearchResult) {
    io("records", v.records);
    io("calls", v.calls);
    io("states", v.states);
    io("kinds", v.kinds);
    io("states_by_fault", v.states_by_fault);
    io("unreached_faults", v.unreached_faults);
    io("refusals", v.refusals);
    io("skips_syncs", v.skips_syncs);
    io("has_mapped_writes", v.has_mapped_writes);
    io("checking_ns", v.checking_ns);
    io("findings", v.findings);
    io("problems", v.problems);
}

namespace {

// Files are sparse, so the disk uses little of this.  Some systems refuse a small disk.
constexpr std::uint64_t kCrashDiskBytes = std::uint64_t{64} << 30;
constexpr std::uint64_t kCrashProgressNs = 200'000'000;

// The file state.json of a finding.
struct SavedState {
    std::uint64_t seed = 0;
    std::uint64_t max_record_bytes = 0;
    std::vector<std::string> topics = {};
    RecordNumbers acknowledged = {};
    std::uint64_t next_record = 0;
    bool creates_topic = false;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(SavedState, seed, max_record_bytes, topics, acknowledged,
                                   next_record, creates_topic)

Status send_crash_result(char mark, const CrashSearchResult& result) {
    return write_all(
        kAnswerDescriptor,
        mark +
            nlohmann::json(result).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) +
            "\n");
}

Status save_finding(const Job& job, const CrashOrder& order, const std::string& directory,
                    const CrashState& state, const Recording& failed) {
    std::error_code ignored;
    std::filesystem::remove_all(directory + "/disk", ignored);
    const auto written = write_image(failed.plan.disks.front().image({}), directory + "/disk");
    if (!written) return written.error();
    const nlohmann::json saved =
        SavedState{order.limits.seed,
                   order.max_record_bytes,
                   recorded_topics(job.directory).value_or(std::vector<std::string>()),
                   state.acknowledged(),
                   failed.plan.first_record,
                   failed.plan.creates_topic};
    SecretValues secrets;
    secrets.add_settings(job.system.settings);
    const Settings files = {
        {"/state.json", saved.dump() + "\n"},
        {"/scenario.toml", mask_scenario_text(job.proof.text, secrets)},
        {"/calls.txt",
         fmt::format("{}\n",
                     fmt::join(list_calls(state, 2 * state.recording->calls.size() + 1), "\n"))},
        {"/system.log", secrets.mask(failed.log)}};
    for (const auto& [name, text] : files)
        WALRUS_RETURN_IF_ERROR(write_whole_file(directory + name, text));
    return {};
}

// Reads the finding that `order` names, and gives the order and the driver its records and topics.
Result<RecordingPlan> load_finding(const Job& job, CrashOrder& order) {
    const std::string path = order.replay + "/state.json";
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    SavedState saved;
    try {
        nlohmann::json::parse(*text).get_to(saved);
    } catch (const nlohmann::json::exception& error) {
        return Error{Errc::kInvalidArgument, fmt::format("cannot read {}: {}", path, error.what())};
    }
    const auto image = read_image(order.replay + "/disk");
    if (!image) return image.error();
    order.limits.seed = saved.seed;
    order.max_record_bytes = std::max<std::uint64_t>(saved.max_record_bytes, kPayloadHeaderBytes);
    WALRUS_RETURN_IF_ERROR(record_topics(job.directory, saved.topics));
    return RecordingPlan{.disks = {{order.limits.model, *image}},
                         .acknowledged = saved.acknowledged,
                         .first_record = saved.next_record,
                         .creates_topic = saved.creates_topic};
}

std::unique_ptr<Subject> make_subject(const Registry& registry, Job job, CrashOrder order,
                                      const std::string& mount) {
    const std::string data = fmt::format("{}/{}", mount, kCrashDataDirectory);
    const auto driver = registry.find(job.system.driver);
    if (driver && (*driver)->describe().level == Level::kEngine) {
        const std::string log = std::exchange(job.directory, data) + "/engine.log";
        order.serves_engine = true;
        job.proof.crash_points = nlohmann::json(order).dump();
        return make_engine_subject(job, log);
    }
    if (has_kafka_client(job.system)) job.system.settings.try_emplace("warm_up", "0s");
    job.places = {{.data = data}};
    return make_server_subject(registry, std::move(job),
                               {order.limits.seed, order.max_record_bytes});
}

CrashSearch::Listener make_listener(const Job& job, const CrashOrder& order) {
    CrashSearch::Listener listener;
    listener.on_progress = [due_ns = std::uint64_t{0}](const CrashSearchResult& result) mutable {
        if (machine_clock().monotonic_ns() < due_ns) return;
        due_ns = machine_clock().monotonic_ns() + kCrashProgressNs;
        std::ignore = send_crash_result(kProgressMark, result);
    };
    listener.on_finding = [&](std::size_t index, CrashFinding& finding, const CrashState& state,
                              const Recording& failed) {
        finding.directory = fmt::format("{}/finding-{}", order.output, index + 1);
        finding.replay = "walrus-harness replay " + quoted_for_shell(finding.directory);
        return save_finding(job, order, finding.directory, state, failed);
    };
    return listener;
}

}  // namespace

Status do_crash_job(const Registry& registry, Job job) {
    auto order = nlohmann::json::parse(job.proof.crash_points).get<CrashOrder>();
    if (order.serves_engine)
        return serve_engine(registry, job, {order.limits.seed, order.max_record_bytes});
    note_signals_instead_of_dying();
    const auto scenario = parse_resilience(job.proof.text, job.proof.path);
    if (!scenario) return scenario.error();
    WALRUS_RETURN_IF_ERROR(mount_private_disk(job.directory, kCrashDiskBytes));
    ::chmod(job.directory.c_str(), 0755);  // A node may switch to another user.
    const std::string mount = job.directory + "/disk";
    job.directory +=
        "/node";  // Kafka's topics are named after it, so a replay needs the same name.
    for (const std::string& directory : {mount, job.directory})
        WALRUS_RETURN_IF_ERROR(make_directories(directory));
    auto saved = order.replay.empty() ? RecordingPlan() : load_finding(job, order);
    if (!saved) return std::move(saved).error();
    const auto disk = FaultDisk::mount(mount);
    if (!disk) return disk.error();
    auto trace = make_memory_file();
    if (!trace) return std::move(trace).error();
    const auto subject = make_subject(registry, job, order, mount);
    const ResilienceCheck& check = scenario->check;
    order.limits.may_refuse = check.may_refuse;
    const bool claims_syncs = job.row.durability >= Durability::kDisk;
    const bool is_waived =
        check.final_crash == FinalCrashKind::kKill || check.final_crash == FinalCrashKind::kNone;
    order.limits.ends_with_power_cut =
        order.limits.faults.power_cuts || (claims_syncs && !is_waived);
    CallRecorder recorder(
        **disk, std::move(*trace), *subject,
        {mount, check.allow, check.recovery_timeout_ns / 1'000'000 * check.timeout_multiplier});
    CrashSearch search(recorder, order.limits, make_listener(job, order));
    auto result = order.replay.empty() ? search.run() : search.replay(std::move(*saved));
    if (!result) return result.error();
    result->skips_syncs = claims_syncs && !order.limits.ends_with_power_cut;
    return send_crash_result(kCrashResultMark, *result);
}

}  // namespace walrus::harness
