#include "harness/resilience/fault/restart_fault.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/wait.h>
#include <sysexits.h>

#include <filesystem>
#include <set>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/hosts/remote_process.h"
#include "harness/resilience/fault/node_fault.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::uintmax_t kMaxConfigFileBytes = 64 << 10;
constexpr int kUsageExitCode = 2;  // The convention of getopt and of most libraries like it.

// What a running node was started from, as the kernel and its directory show it.
struct NodeImage {
    std::set<std::string> programs = {};  // The executable of each of its processes.
    std::set<std::string> inputs = {};    // Command lines, environments and configuration files.

    bool operator==(const NodeImage&) const = default;
};

NodeImage image_of(const NodeFacts& node) {
    NodeImage image;
    std::error_code error;
    if (node.remote) {
        image.programs.insert(node.remote->executable().value_or("an unknown program"));
        image.inputs.insert(node.remote->command());
    }
    for (const pid_t pid : node.remote ? std::vector<pid_t>() : process_tree(node.pid)) {
        const fs::path process = fmt::format("/proc/{}", pid);
        const fs::path program = fs::read_symlink(process / "exe", error);
        if (!error) image.programs.insert(program);
        for (const char* file : {"cmdline", "environ"})
            image.inputs.insert(read_whole_file(process / file).value_or(""));
    }
    for (const auto& entry : fs::directory_iterator(fs::path(node.log).parent_path(), error)) {
        if (entry.path() != node.log && entry.file_size(error) <= kMaxConfigFileBytes)
            image.inputs.insert(read_whole_file(entry.path()).value_or(""));
    }
    return image;
}

class RestartFault final : public SignalFault<SIGTERM> {
public:
    RestartFault(const FaultPlan& plan, const FaultTools& tools, std::uint32_t node)
        : SignalFault(tools, node), plan_(plan), before_(image_of(facts())) {}

    Result<std::string> heal() override {
        if (plan_.changes.empty()) return SignalFault::heal();
        WALRUS_RETURN_IF_ERROR(tools_.nodes.change_settings(node_, plan_.changes));
        for (const auto& [name, value] : plan_.changes) {
            const auto [known, is_added] = tools_.node_settings->try_emplace(name, value);
            if (is_added || std::exchange(known->second, value) != value) changed_.insert(name);
        }
        return SignalFault::heal();
    }
    Result<std::string> await_healed() override {
        auto ready = SignalFault::await_healed();
        if (!ready || plan_.changes.empty()) return ready;
        after_ = image_of(facts());
        return fmt::format("{}, and runs {}", *ready, fmt::join(after_.programs, " and "));
    }
    Status check_healed() override {
        if (plan_.changes.empty() || tools_.is_destroyed(node_)) return {};
        if (after_.inputs.empty()) return check_accepted();
        if (changed_.contains("binary") && after_.programs == before_.programs) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("the node runs {} before and after the restart; set binary to "
                                     "another program, or remove it from the step",
                                     fmt::join(after_.programs, " and "))};
        }
        if (!changed_.empty() && after_ != before_) return {};
        return Error{Errc::kInvalidArgument,
                     "the node has the same program and configuration as before; give the step "
                     "settings that differ from those of the system"};
    }

private:
    // Fails if the node did not start because it rejected the new settings as a user's mistake.
    Status check_accepted() const {
        const auto status =
            has_ended(facts().pid) ? tools_.nodes.collected_status(node_) : std::nullopt;
        const int code = status && WIFEXITED(*status) ? WEXITSTATUS(*status) : 0;
        if (code != kUsageExitCode && code != EX_USAGE && code != EX_CONFIG) return {};
        return Error{
            Errc::kInvalidArgument,
            fmt::format("the node rejected its new settings with exit code {}; correct the "
                        "settings of the step",
                        code)};
    }

    const FaultPlan plan_;
    const NodeImage before_;
    NodeImage after_;                // It is empty unless the node became ready.
    std::set<std::string> changed_;  // The names of the settings that got a new value.
};

}  // namespace

std::unique_ptr<Fault> make_restart_fault(const FaultPlan& plan, const FaultTools& tools,
                                          std::uint32_t node) {
    return std::make_unique<RestartFault>(plan, tools, node);
}

}  // namespace walrus::harness
