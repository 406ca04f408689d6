#include "harness/runner/profiled_round.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "harness/driver/external_cluster.h"
#include "harness/runner/run_identity.h"

namespace walrus::harness {
namespace {

// Returns the job that repeats the measurement.  A rate search is repeated only at the rate that it
// found.
Job job_for(const ProfiledRound& round, Row row, const std::string& system,
            const Repetition& measured) {
    if (row.measure == Measure::kMaxRate) {
        row.measure = Measure::kAppend;
        row.workload.load = Load::kOpen;
        row.workload.rate_per_s = measured.write.sustained_rate_per_s;
    }
    Job job;
    job.system = *round.scenario.find_system(system);
    job.row = std::move(row);
    job.seed = measured.seed;
    job.run_id = round.random.next();
    job.workers = round.workers;
    return job;
}

struct PlannedProfile {
    std::size_t position = 0;  // In the list of all profiles.
    Job job;
    std::uint64_t window_ns = 0;  // As it was measured.
};

Profile empty_profile(const Job& job) {
    Profile profile{.row = job.row.name, .system = job.system.name, .unit = work_unit_of(job.row)};
    if (!external_address(scenario_settings(job)).empty()) {
        profile.notes.emplace_back(
            "The run did not start these brokers, so the profile shows only the clients on this "
            "host.");
    }
    return profile;
}

// Takes the repetitions in one recording, so that they can share kept servers.
std::vector<Profile> record_together(const ProfiledRound& round,
                                     const std::vector<PlannedProfile>& plans) {
    std::vector<Profile> profiles;
    profiles.reserve(plans.size());
    for (const PlannedProfile& plan : plans) profiles.push_back(empty_profile(plan.job));
    const auto longest = std::ranges::max_element(plans, {}, &PlannedProfile::window_ns);
    const auto recorder = Recorder::start(sampling_period_ns(longest->window_ns));
    if (!recorder) {
        for (Profile& profile : profiles) profile.error = recorder.error().message;
        return profiles;
    }
    {
        RepetitionTaker taker(round.registry, round.workspace, round.jobs, round.options);
        for (std::size_t i = 0; i < plans.size() && noted_signal() == 0; ++i) {
            const std::string what = fmt::format("{} / {}", profiles[i].row, profiles[i].system);
            round.on_begin(what);
            const Status taken = take_profiled_repetition(
                taker, plans[i].job, "profile-" + as_file_name(what), **recorder, i);
            if (!taken) profiles[i].error = taken.error().message;
        }
    }
    if (round.options.progress) round.options.progress("unwinding the stacks");
    (*recorder)->finish(profiles, [] { return noted_signal() != 0; });
    return profiles;
}

}  // namespace

std::string work_unit_of(const Row& row) {
    const bool counts_records = row.steps.empty() && row.measure != Measure::kScan &&
                                row.measure != Measure::kRestart &&
                                row.measure != Measure::kFootprint;
    return counts_records ? "record" : "run";
}

Status take_profiled_repetition(RepetitionTaker& taker, Job job, const std::string& label,
                                Recorder& recorder, std::size_t profile) {
    job.recorder = recorder.directory();
    Repetition repetition;
    taker.take(std::move(job), label, repetition);
    Status recorded = recorder.take_child_window(profile);
    if (!repetition.error.empty()) return Error{Errc::kIo, repetition.error};
    const auto has_occurred = [](const Anomaly& anomaly) { return anomaly.count > 0; };
    if (std::ranges::any_of(repetition.read_back.verdict.anomalies, has_occurred))
        return Error{Errc::kCorruption, "the records of the profiled round failed their check"};
    return recorded;
}

std::vector<Profile> take_profiled_round(const ProfiledRound& round) {
    std::vector<std::vector<PlannedProfile>> recordings;
    std::map<std::string, std::size_t> kept;  // The recording of each system's kept servers.
    std::size_t count = 0;
    for (std::size_t i = 0; i < round.measured.rows.size(); ++i) {
        const Row& row = round.scenario.rows[i];
        for (const SystemResult& system : round.measured.rows[i].systems) {
            const auto measured = std::ranges::find_if(system.repetitions, [](const auto& each) {
                return each.error.empty() && !each.write.has_unconfirmed_search();
            });
            if (measured == system.repetitions.end()) continue;
            const std::size_t recording =
                keeps_servers(row)
                    ? kept.try_emplace(system.system, recordings.size()).first->second
                    : recordings.size();
            if (recording == recordings.size()) recordings.emplace_back();
            recordings[recording].push_back(
                {.position = count++,
                 .job = job_for(round, row, system.system, *measured),
                 .window_ns = std::max(measured->write.window_ns, measured->read.ns)});
        }
    }
    std::vector<Profile> profiles(count);
    for (const std::vector<PlannedProfile>& plans : recordings) {
        if (noted_signal() != 0) break;
        std::vector<Profile> recorded = record_together(round, plans);
        for (std::size_t i = 0; i < plans.size(); ++i)
            profiles[plans[i].position] = std::move(recorded[i]);
    }
    std::erase_if(profiles, [](const Profile& profile) { return profile.system.empty(); });
    return profiles;
}

}  // namespace walrus::harness
