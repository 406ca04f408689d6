#include "harness/gate/command/command_meter.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/command_template.h"
#include "harness/driver/program.h"
#include "harness/driver/settings.h"
#include "harness/driver/supervised_process.h"
#include "harness/gate/counts.h"
#include "harness/gate/side_check.h"
#include "harness/gate/sides/side_environment.h"
#include "harness/metrics/paced_clock.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kSignalCheckMs = 100;

Result<std::vector<std::string>> arguments_for(const BenchmarkCommand& command,
                                               const std::string& side, const std::string& result) {
    return expand_command(command.text, {{"side", side}, {"result", result}});
}

// Returns the reciprocal of an amount of which less is better.
double reciprocal_of(std::uint64_t amount, double per_unit) {
    return per_unit / static_cast<double>(std::max<std::uint64_t>(amount, 1));
}

// Returns the id of a pytest test relative to the build.  Without a configuration file in the
// build, pytest names tests from a directory above it, so the two builds would share no name.
std::string test_within(const std::filesystem::path& place, const std::string& id) {
    const std::string file = id.substr(0, id.find("::"));
    std::error_code error;
    if (std::filesystem::exists(place / file, error)) return id;
    for (std::size_t slash = file.find('/'); slash != file.npos;
         slash = file.find('/', slash + 1)) {
        const std::filesystem::path directory = (place / "").lexically_normal();
        if (directory.string().ends_with("/" + file.substr(0, slash + 1)))
            return id.substr(slash + 1);
    }
    return id;
}

}  // namespace

struct CommandMeter::Execution {
    ProcessExit exit;
    std::uint64_t wall_ns = 0;
};

Status check_benchmark_command(const BenchmarkCommand& command) {
    const auto one = arguments_for(command, "one", "");
    if (!one) return Error{Errc::kInvalidArgument, "--run: " + one.error().message};
    if (*one != *arguments_for(command, "other", "")) return {};
    return Error{Errc::kInvalidArgument,
                 "--run: the command has no {side}, so it would measure the same program twice; "
                 "{side} stands for the path of the base or the head"};
}

Result<CommandMeter::Execution> CommandMeter::execute(std::vector<std::string> prefix,
                                                      const BenchmarkCommand& command,
                                                      const Build& build,
                                                      const BenchmarkSelection* selection) const {
    std::error_code ignored;
    std::filesystem::remove(directory_ + "/result", ignored);
    const auto arguments = arguments_for(command, build.place, directory_ + "/result");
    if (!arguments) return arguments.error();
    const std::vector<std::string> words =
        selection == nullptr ? *arguments : with_selection(command.format, *arguments, *selection);
    prefix.insert(prefix.end(), words.begin(), words.end());
    const auto output = open_file(directory_ + "/output", O_WRONLY | O_CREAT | O_TRUNC);
    const auto errors = open_file(directory_ + "/errors", O_WRONLY | O_CREAT | O_TRUNC);
    if (!output || !errors) return output ? errors.error() : output.error();
    // The output of a command that is only timed may be huge, and storing it would distort the
    // time.
    const bool keeps_output = command.format != OutputFormat::kTime;
    export_variables(build.variables);
    PacedClock& clock = machine_clock();
    const std::uint64_t begin_ns = clock.monotonic_ns();
    const auto process = SupervisedProcess::start({.arguments = std::move(prefix),
                                                   .output = keeps_output ? output->get() : -1,
                                                   .error = errors->get()});
    if (!process) return process.error();
    std::optional<ProcessExit> ended;
    while (!(ended = (*process)->wait(kSignalCheckMs))) {
        if (noted_signal() != 0) return Error{Errc::kFenced, "interrupted"};
        if (clock.monotonic_ns() - begin_ns < timeout_ns_) continue;
        return Error{Errc::kTimeout, fmt::format("{} did not finish within the --budget of {}",
                                                 arguments->front(), format_duration(timeout_ns_))};
    }
    if (ended->succeeded()) return Execution{*ended, clock.monotonic_ns() - begin_ns};
    std::string said = output_excerpt(read_whole_file(directory_ + "/errors").value_or(""));
    if (said.empty()) said = output_excerpt(read_whole_file(directory_ + "/output").value_or(""));
    return Error{Errc::kIo, fmt::format("{} {}{}{}", arguments->front(), ended->text(),
                                        said.empty() ? "" : ": ", said)};
}

Result<std::vector<BenchmarkFigure>> CommandMeter::measure(const BenchmarkCommand& command,
                                                           const Build& build,
                                                           const BenchmarkSelection* selection,
                                                           std::string* text) const {
    std::vector<std::string> prefix;
    if (check_ != nullptr) prefix = check_->begin_run();
    if (command.format == OutputFormat::kGoogleBenchmark) {
        prefix.insert(prefix.end(), {"/usr/bin/env", "BENCHMARK_FORMAT=json"});
    }
    const auto run = execute(std::move(prefix), command, build, selection);
    if (check_ != nullptr) check_->end_run(build);
    if (!run) return run.error();
    if (command.format == OutputFormat::kTime) {
        return std::vector<BenchmarkFigure>{
            {"wall time", reciprocal_of(run->wall_ns, kNsPerSecond)},
            {"CPU time", reciprocal_of(run->exit.cpu_ns, kNsPerSecond)},
            {"peak memory", reciprocal_of(run->exit.peak_memory_bytes, 1),
             FigureUnit::kInverseBytes}};
    }
    const bool has_file = command.text.find("{result}") != std::string::npos;
    const std::string printed = read_whole_file(directory_ + "/output").value_or("");
    const std::string results =
        has_file ? read_whole_file(directory_ + "/result").value_or("") : printed;
    WALRUS_RETURN_IF_ERROR(check_all_programs_reported(command.format, printed, results));
    if (text != nullptr) *text = results;
    auto figures = parse_benchmark_output(command.format, results, build.place);
    if (figures && command.format == OutputFormat::kPytestBenchmark) {
        for (BenchmarkFigure& figure : *figures)
            figure.name = test_within(build.place, figure.name);
    }
    return figures;
}

Result<std::uint64_t> CommandMeter::count_instructions(const BenchmarkCommand& command,
                                                       const Build& build) const {
    const auto valgrind = find_tool("valgrind");
    if (!valgrind) return valgrind.error();
    const std::string profiles = directory_ + "/profiles";
    std::error_code error;
    std::filesystem::remove_all(profiles, error);
    std::filesystem::create_directories(profiles, error);
    std::string pattern;
    for (const char c : profiles) pattern.append(c == '%' ? 2 : 1, c);
    WALRUS_RETURN_IF_ERROR(execute({*valgrind, "-q", "--tool=callgrind", "--trace-children=yes",
                                    "--callgrind-out-file=" + pattern + "/%p"},
                                   command, build));
    std::uint64_t instructions = 0;
    for (const auto& entry : std::filesystem::directory_iterator(profiles, error)) {
        instructions += read_callgrind(read_whole_file(entry.path()).value_or("")).instructions;
    }
    if (instructions > 0) return instructions;
    return Error{Errc::kIo, "callgrind counted no instructions"};
}

}  // namespace walrus::harness
