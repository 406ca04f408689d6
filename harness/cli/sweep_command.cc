#include "harness/cli/sweep_command.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <optional>
#include <utility>

#include "harness/cli/bundle_claim.h"
#include "harness/cli/sweep_run.h"
#include "harness/driver/external_cluster.h"
#include "harness/metrics/paced_clock.h"
#include "harness/runner/capacity.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/expectation.h"

namespace walrus::harness {
namespace {

constexpr const char* kSweepExamples = R"(
Examples:
  walrus-harness sweep --start walrusd --expect 'p99<50ms' --vary brokers=1,3,5 --target 50k
  walrus-harness sweep --start walrusd,kafka --expect 'p99<50ms' --out sizing \
      --vary payload_bytes=100,1000,10000 --vary partitions=4,16 --vary linger.ms=0,5
  walrus-harness sweep broker:9093 -F client.properties --metrics b1:9090,b2:9090,b3:9090 \
      --expect 'e2e-p99<100ms' --vary compression.type=none,lz4 --max-rate 200k
  walrus-harness sweep scenario.toml --row appends --expect 'p99<5ms' --vary writers=1,8

A cell is one system with one combination of values. To resume a sweep, run the same command with
the same --out. The search overloads the systems on purpose, unless --max-rate is lower.

Exit codes: 0 ok, 1 a cell had an error, 2 usage, 11 a cell is inconclusive, 13 no cell held the
target or any rate, 20 records were lost, duplicated, reordered or skipped, 22 the sweep could not
start or continue, 130 interrupted.)";

// Returns the checked plan.  Fails with kInvalidArgument unless a system is not installed.
Result<SweepPlan> plan_sweep(const SweepArguments& arguments,
                             const std::vector<TopicFacts>& clusters, const Registry& registry) {
    SweepPlan plan{.target_per_s = parse_whole_count(arguments.target).value_or(0),
                   .command_line = arguments.run.command_line};
    const std::uint64_t max_rate_per_s = arguments.bench.max_rate_per_s;
    if (!arguments.target.empty() && plan.target_per_s == 0)
        return Error{Errc::kInvalidArgument, "--target: must be a rate such as 500 or 50k"};
    if (max_rate_per_s > 0 && plan.target_per_s > max_rate_per_s)
        return Error{Errc::kInvalidArgument, "--target: must not be above --max-rate"};
    auto parameters = parse_sweep_parameters(arguments.vary);
    if (!parameters) return std::move(parameters).error();
    plan.parameters = std::move(*parameters);
    const auto source = make_sweep_source(arguments, plan.parameters, clusters, registry);
    if (!source) return source.error();
    auto cells = plan_sweep_cells(plan.parameters, *source, registry);
    if (!cells) return std::move(cells).error();
    plan.cells = std::move(*cells);
    for (const SweepCell& cell : plan.cells) {
        if (arguments.run.workers.empty() || (cell.row().workload.stream.enabled() &&
                                              !external_address(cell.system().settings).empty()))
            continue;
        return Error{Errc::kInvalidArgument,
                     "--workers: needs a Kafka workload on an existing cluster"};
    }
    plan.inputs = sweep_inputs(arguments, plan.cells);
    return plan;
}

Status check_cells_fit(const SweepPlan& plan, const RunArguments& run) {
    const std::string& place = run.data.empty() ? run.out : run.data;
    const MachineCapacity capacity =
        machine_capacity(place.empty() ? "." : place, run.workers.size());
    for (const SweepCell& cell : plan.cells)
        WALRUS_RETURN_IF_ERROR(check_capacity(cell.scenario, capacity));
    return {};
}

// Returns the defaults of a new topic on each existing cluster.
Result<std::vector<TopicFacts>> inspect_sweep_clusters(const SweepArguments& arguments) {
    const auto systems = bench_systems(arguments.bench);
    if (!systems) return systems.error();
    return inspect_clusters(*systems, "");
}

}  // namespace

SweepCommand::SweepCommand(CLI::App& app, std::string command_line, bool& quiet)
    : command_(*app.add_subcommand("sweep",
                                   "Size a cluster: find the highest rate within a latency limit "
                                   "for each combination of settings")) {
    arguments_.run.command_line = std::move(command_line);
    // A search is too long to repeat, so a disturbed cell is kept and marked.
    arguments_.run.keep_disturbed = true;
    arguments_.run.gate_budget = "0s";
    arguments_.bench.duration.clear();  // A scenario file has its own.
    command_.footer(kSweepExamples);
    add_search_options();
    const std::size_t own_options = command_.get_options().size();
    add_bench_options(command_, arguments_.bench);
    for (const char* name : {"--topic", "--rate", "--backlog"})
        command_.remove_option(command_.get_option(name));
    command_.get_option("address")->required(false)->description(
        "Bootstrap servers of each existing cluster, as HOST:PORT[,HOST:PORT], or one scenario "
        "file");
    const std::vector<CLI::Option*> options = command_.get_options();
    for (std::size_t i = own_options; i < options.size(); ++i) {
        const std::string name = options[i]->get_name();
        if (name != "address" && name != "--max-rate") load_options_.push_back(name);
    }
    for (const char* name : {"address", "--metrics", "--broker-pid"})
        command_.get_option("--start")->excludes(command_.get_option(name));
    add_run_options(quiet);
}

void SweepCommand::add_search_options() {
    command_
        .add_option("--expect", arguments_.expect,
                    "Latency limit, such as 'p99<20ms' for produce latency or 'e2e-p99<50ms' for "
                    "end-to-end latency")
        ->required();
    command_
        .add_option(
            "--vary", arguments_.vary,
            "Parameter and its values, as NAME=VALUE,VALUE (repeatable). NAME is a workload "
            "key such as partitions, a client property such as linger.ms, topic.CONFIG, "
            "broker.SETTING, brokers, durability, or another setting of the driver")
        ->allow_extra_args(false);
    command_
        .add_option("--start", arguments_.start,
                    "Start these systems for each cell instead of using an existing cluster: "
                    "drivers such as walrusd,kafka, or driver files")
        ->delimiter(',')
        ->allow_extra_args(false);
    command_.add_option(
        "--target", arguments_.target,
        "Records per second that you need. The report names the cells that hold it");
    command_.add_option("--first-rate", arguments_.first_rate,
                        "Records per second at which each search starts (default: 1k)");
}

void SweepCommand::add_run_options(bool& quiet) {
    RunArguments& run = arguments_.run;
    command_.add_option("--duration", arguments_.bench.duration,
                        "Time for which the highest rate is confirmed (default: 30s, or 5s without "
                        "the Kafka protocol, or the scenario's)");
    command_.add_option("--warmup,--warm-up", arguments_.bench.warmup,
                        "Unmeasured load before each step (default: as for bench, or the "
                        "scenario's)");
    command_
        .add_option("--repetitions", arguments_.bench.repetitions,
                    "Searches for each cell. The cell's range covers all of them (default: 1)")
        ->check(CLI::Range(1, 100));
    command_
        .add_option("--set", run.overrides,
                    "Override one scenario value in all cells, as key=value")
        ->allow_extra_args(false);
    command_.add_option("--row", run.rows, "Name of the scenario file's row to use")
        ->allow_extra_args(false);
    command_.add_option("--out", run.out,
                        "Directory for the results. A sweep that is already there is resumed "
                        "(default: bundles/<date>-sweep)");
    command_.add_option("--data", run.data,
                        "Data directory for the systems that the harness starts (default: inside "
                        "--out)");
    add_worker_options(command_, run);
    command_.add_flag("--dry-run", arguments_.is_dry_run,
                      "Check and list the cells, show the expected time, and run no cell");
    command_.add_flag("--no-gate", run.no_gate,
                      "Do not call a cell inconclusive because other load ran on this host");
    command_.add_flag("--quiet", quiet, "Do not show progress");
}

ExitCode SweepCommand::run(const Registry& registry, Prover* prover,
                           const Terminal& terminal) const {
    const auto fail = [](const Error& error, ExitCode code) {
        complain(error);
        return code;
    };
    SweepArguments arguments = arguments_;
    for (const std::string& name : load_options_)
        if (command_.count(name) > 0) arguments.load_options.push_back(name);
    if (arguments.bench.addresses.empty() && arguments.start.empty()) {
        return fail({Errc::kInvalidArgument,
                     "sweep: give the address of a cluster, a scenario file, or --start walrusd"},
                    ExitCode::kUsage);
    }
    // All cells are checked before any cluster is contacted.
    auto plan = plan_sweep(arguments, {}, registry);
    note_signals_instead_of_dying();
    if (plan && arguments.has_addresses()) {
        const auto clusters = inspect_sweep_clusters(arguments);
        if (const ExitCode code = exit_code_of_signal(); code != ExitCode::kOk) return code;
        if (!clusters) return fail(clusters.error(), ExitCode::kSetupFailed);
        plan = plan_sweep(arguments, *clusters, registry);
    }
    if (!plan) {
        const bool is_missing = plan.error().code == Errc::kUnsupported;
        return fail(plan.error(), is_missing ? ExitCode::kSetupFailed : ExitCode::kUsage);
    }
    RunArguments& run = arguments.run;
    if (const Status fits = check_cells_fit(*plan, run); !fits)
        return fail(fits.error(), ExitCode::kSetupFailed);
    if (arguments.is_dry_run) return preview_sweep(run, std::move(*plan), terminal.output);
    std::optional<BundleClaim> claim;
    if (run.out.empty()) {
        const auto seconds = static_cast<std::time_t>(machine_clock().wall_ms() / 1000);
        claim.emplace(fmt::format("bundles/{:%Y%m%d-%H%M%S}-sweep", fmt::gmtime(seconds)));
        run.out = claim->directory();
    }
    return run_sweep(run, std::move(*plan), registry, prover, terminal);
}

}  // namespace walrus::harness
