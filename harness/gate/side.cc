#include "harness/gate/side.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "harness/gate/engine_program.h"
#include "harness/gate/sides/side_environment.h"
#include "harness/runner/runner.h"
#include "harness/runner/topic_cleanup.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kPatienceMs = 120'000;

Result<Reading> reading_of(Result<Answer> answer) {
    if (!answer) return std::move(answer).error();
    Reading reading;
    reading.measured.write = std::move(answer->write);
    reading.measured.read = std::move(answer->read);
    return reading;
}

// What both kinds of running sides have.
class RunningSide : public Side {
public:
    ~RunningSide() override { ChildJobs::remove_if_empty(log_); }

protected:
    RunningSide(const SidePlan& plan, const SideTools& tools)
        : row_(plan.row), log_(tools.workspace.log_path(plan.label + ".log")) {}

    const GateRow& row_;
    const std::string log_;
};

// The directory of one side.  Destroy it after the side's process has ended.  The destructor
// deletes the topics that the job created on an external cluster, and then the directory.
class Directory {
public:
    Directory(Job job, const SideTools& tools) : job_(std::move(job)), tools_(tools) {}
    Directory(Directory&& other) noexcept
        : job_(std::exchange(other.job_, {})), tools_(other.tools_) {}
    Directory& operator=(Directory&&) = delete;
    ~Directory() {
        if (path().empty()) return;
        delete_created_topics(tools_.jobs, tools_.workspace, job_);
        std::error_code ignored;
        std::filesystem::remove_all(path(), ignored);
    }
    const std::string& path() const { return job_.directory; }

private:
    Job job_;
    const SideTools tools_;
};

class EngineSide final : public RunningSide {
public:
    static Result<std::unique_ptr<Side>> start(const SidePlan& plan, const SystemSpec& system,
                                               const SideTools& tools, Directory directory) {
        WALRUS_RETURN_IF_ERROR(engine_takes(plan.row.row));
        const std::string log = tools.workspace.log_path(plan.label + ".log");
        auto engine = EngineProgram::start(
            {.program = plan.build.engine_load,
             .directory = directory.path(),
             .log = log,
             .durability = plan.row.row.durability,
             .settings = merged_settings(system.settings, plan.row.row.settings)});
        if (!engine) return ChildJobs::with_last_words(engine.error(), log);
        return std::unique_ptr<Side>(
            new EngineSide(plan, tools, std::move(directory), std::move(*engine)));
    }

    Result<Reading> turn(std::uint64_t duration_ns) override {
        auto appended = engine_.load(row_.row, duration_ns, row_.slower_percent);
        if (!appended) return ChildJobs::with_last_words(appended.error(), log_);
        Reading reading;
        reading.measured.write.records = appended->records;
        reading.measured.write.window_ns = appended->ns;
        reading.measured.write.latency_ns = std::move(appended->latency_ns);
        return reading;
    }

private:
    EngineSide(const SidePlan& plan, const SideTools& tools, Directory directory,
               EngineProgram engine)
        : RunningSide(plan, tools), directory_(std::move(directory)), engine_(std::move(engine)) {}

    const Directory directory_;
    EngineProgram engine_;
};

Job job_of(const SidePlan& plan, const SystemSpec& system, const std::string& directory) {
    Job job;
    job.directory = directory;
    job.system = system;
    job.row = plan.row.row;
    job.seed = plan.seed;
    job.run_id = plan.seed;
    job.slower_percent = plan.row.slower_percent;
    return job;
}

// A system under its driver, in a child that keeps it open between turns.
class SystemSide final : public RunningSide {
public:
    static Result<std::unique_ptr<Side>> start(const SidePlan& plan, const SystemSpec& system,
                                               const SideTools& tools, Directory directory) {
        Job job = job_of(plan, system, directory.path());
        job.kind = JobKind::kTurns;
        const std::string log = tools.workspace.log_path(plan.label + ".log");
        auto child = tools.jobs.start(job, log);
        if (!child) return std::move(child).error();
        WALRUS_RETURN_IF_ERROR(ChildJobs::read_success(*child, log, kPatienceMs));
        return std::unique_ptr<Side>(
            new SystemSide(plan, tools, std::move(directory), std::move(*child)));
    }

    Result<Reading> turn(std::uint64_t duration_ns) override {
        WALRUS_RETURN_IF_ERROR(child_.send_line(turn_line({.duration_ns = duration_ns})));
        return reading_of(
            ChildJobs::read_success(child_, log_, duration_ns / 1'000'000 + kPatienceMs));
    }

private:
    SystemSide(const SidePlan& plan, const SideTools& tools, Directory directory,
               ChildProcess child)
        : RunningSide(plan, tools), directory_(std::move(directory)), child_(std::move(child)) {}

    const Directory directory_;
    ChildProcess child_;
};

// For measures that are more than one window: everything is done in the only turn.
class WholeSide final : public Side {
public:
    WholeSide(const SidePlan& plan, const SystemSpec& system, const SideTools& tools)
        : row_(plan.row),
          variables_(plan.build.variables),
          job_(job_of(plan, system, "")),
          label_(plan.label),
          tools_(tools) {}

    Result<Reading> turn(std::uint64_t) override {
        export_variables(variables_);
        const Measure measure = row_.row.measure;
        // Their figure comes from the process that opens what the writer left.
        if (measure != Measure::kScan && measure != Measure::kRestart) return write_only();
        Repetition repetition;
        repetition.seed = job_.seed;
        tools_.taker.take(job_, label_, repetition);
        if (!repetition.error.empty()) return Error{Errc::kIo, repetition.error};
        return Reading{.measured = std::move(repetition)};
    }

private:
    Result<Reading> write_only() const {
        auto path = tools_.workspace.make_directory(label_);
        if (!path) return std::move(path).error();
        Job job = job_;
        job.directory = std::move(*path);
        const Directory directory(job, tools_);
        auto answer = tools_.jobs.ask(job, tools_.workspace.log_path(label_ + ".log"),
                                      longest_load_ns(row_.row) / 1'000'000 + kPatienceMs);
        return reading_of(std::move(answer));
    }

    const GateRow& row_;
    const Variables variables_;
    const Job job_;
    const std::string label_;
    const SideTools tools_;
};

}  // namespace

Result<std::unique_ptr<Side>> start_side(const SidePlan& plan, const SideTools& tools) {
    const auto system = system_on(plan.row.system, plan.build);
    if (!system) return system.error();
    if (!is_engine(*system) && !is_one_window(plan.row.row))
        return std::unique_ptr<Side>(new WholeSide(plan, *system, tools));
    auto path = tools.workspace.make_directory(plan.label);
    if (!path) return std::move(path).error();
    Directory directory(job_of(plan, *system, *path), tools);
    export_variables(plan.build.variables);
    return is_engine(*system) ? EngineSide::start(plan, *system, tools, std::move(directory))
                              : SystemSide::start(plan, *system, tools, std::move(directory));
}

}  // namespace walrus::harness
