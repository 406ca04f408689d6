#include "harness/driver/program.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/shipped_files.h"
#include "harness/driver/supervised_process.h"

namespace walrus::harness {
Result<std::string> find_tool(const std::string& name) {
    std::string path = find_program(name, "/usr/sbin:/sbin:/usr/bin:/bin");
    if (!path.empty()) return path;
    return Error{Errc::kUnsupported,
                 fmt::format("{} is not installed (run scripts/setup.sh)", name)};
}

Result<std::string> run_program(const std::vector<std::string>& arguments,
                                const std::string& input) {
    const auto path = find_tool(arguments.front());
    if (!path) return path.error();
    const auto in = make_memory_file();
    const auto out = make_memory_file();
    const auto err = make_memory_file();
    if (!in || !out || !err) return Error{Errc::kIo, "cannot make files in memory"};
    WALRUS_RETURN_IF_ERROR(write_all_at(in->get(), as_bytes(input), 0, "memory"));
    ProcessCommand command{
        .arguments = arguments, .input = in->get(), .output = out->get(), .error = err->get()};
    command.arguments.front() = *path;
    const auto process = SupervisedProcess::start(command);
    if (!process) return process.error();
    std::optional<ProcessExit> ended;
    while (!ended) ended = (*process)->wait(UINT64_MAX);
    if (ended->succeeded()) return read_descriptor(*out);
    return Error{Errc::kIo,
                 fmt::format("{}: {}", fmt::join(arguments, " "), read_descriptor(*err))};
}

}  // namespace walrus::harness
