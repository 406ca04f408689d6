#include "harness/resilience/fault/command_fault.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "harness/driver/command_template.h"
#include "harness/driver/secrets.h"
#include "harness/driver/settings.h"
#include "harness/driver/supervised_process.h"
#include "harness/metrics/paced_clock.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// The file holds the timeout in milliseconds, the working directory and the arguments.  A zero byte
// ends each of them.
constexpr std::string_view kPendingHealSuffix = ".heal";

Result<std::string> run_user_command(const std::vector<std::string>& arguments,
                                     const std::string& directory, std::uint64_t timeout_ms) {
    // A heal command may start the user's broker, which must outlive the run.
    auto output = run_to_end(
        {.arguments = arguments, .directory = directory, .keep_descendants = true}, timeout_ms);
    if (!output) return output;
    return fmt::format("{} exited with code 0{}{}", arguments.front(), output->empty() ? "" : ": ",
                       output_excerpt(*output));
}

// An inject command that runs at least this long counts as an operation that clients need not
// notice.
constexpr std::uint64_t kMinOperationNs = 1'000'000'000;

// What the harness can see of the nodes that it started.
struct ClusterSnapshot {
    std::vector<bool> is_running = {};       // By node: it has neither exited nor been stopped.
    std::vector<std::int64_t> leaders = {};  // By partition.  It is empty if no node reports them.

    bool differs_from(const ClusterSnapshot& other) const {
        return is_running != other.is_running ||
               (!leaders.empty() && !other.leaders.empty() && leaders != other.leaders);
    }
};

ClusterSnapshot take_snapshot(const Nodes* nodes) {
    ClusterSnapshot snapshot;
    for (std::uint32_t node = 0; nodes != nullptr && node < nodes->count(); ++node) {
        const pid_t pid = nodes->facts(node).pid;
        const auto is_stopped = [](pid_t each) { return process_state(each) == 'T'; };
        snapshot.is_running.push_back(!has_ended(pid) &&
                                      std::ranges::none_of(process_tree(pid), is_stopped));
        if (!snapshot.is_running.back() || !snapshot.leaders.empty()) continue;
        const LeadershipView view = nodes->leadership(node).value_or(LeadershipView{});
        for (const PartitionLeader& partition : view.partitions)
            snapshot.leaders.push_back(partition.leader);
    }
    return snapshot;
}

class CommandFault final : public Fault {
public:
    CommandFault(const FaultPlan& plan, CommandFaultContext context)
        : plan_(plan),
          context_(std::move(context)),
          pending_file_(fmt::format("{}/fault-{}{}", context_.state_directory, context_.id,
                                    kPendingHealSuffix)) {}

    // Looks at the system before the step begins, so that the time for this is not part of the
    // step.
    ProcessSignal* prepare() override {
        if (plan_.is_setup) return nullptr;
        unlocked(context_.mutex, [&] {
            if (plan_.verify_command.empty()) {
                before_ = take_snapshot(context_.nodes);
            } else {
                was_verified_before_ = run(plan_.verify_command).has_value();
            }
        });
        return nullptr;
    }
    Result<std::string> inject() override {
        const auto heal = expand_command(plan_.heal_command, context_.placeholders);
        if (!heal) return heal.error();
        std::string record =
            fmt::format("{}", timeout_ms()) + '\0' + context_.working_directory + '\0';
        for (const std::string& argument : *heal) record += argument + '\0';
        WALRUS_RETURN_IF_ERROR(write_whole_file(pending_file_, record));
        return unlocked(context_.mutex, [&] {
            begin_ns_ = machine_clock().monotonic_ns();
            auto seen = run(plan_.inject_command);
            end_ns_ = machine_clock().monotonic_ns();
            return seen && !plan_.verify_command.empty() ? verify(*seen) : seen;
        });
    }
    std::optional<EffectDoubt> doubt() override {
        if (plan_.is_setup)
            return EffectDoubt{"it has setup = true, so its effect was not checked"};
        if (!plan_.verify_command.empty()) return std::nullopt;
        const auto after = unlocked(context_.mutex, [&] { return take_snapshot(context_.nodes); });
        if (context_.is_alone() && after.differs_from(before_)) return std::nullopt;
        const std::uint64_t took_ns = end_ns_ - begin_ns_;
        return EffectDoubt{
            .what = fmt::format("inject exited with code 0 after {}, and the harness saw no change "
                                "that it caused; set verify to a command that succeeds only after "
                                "inject has taken effect",
                                format_duration(took_ns)),
            .invalidates = took_ns < kMinOperationNs};
    }
    std::uint64_t last_unfinished_ns() const override { return end_ns_; }
    Result<std::string> heal() override {
        healed_ = unlocked(context_.mutex, [&] { return run(plan_.heal_command); });
        std::error_code ignored;
        if (healed_) std::filesystem::remove(pending_file_, ignored);
        return healed_;
    }
    // The heal command returns when the fault is healed.
    Result<std::string> await_healed() override { return healed_ ? std::string() : healed_; }

private:
    std::uint64_t timeout_ms() const { return plan_.command_timeout_ns / 1'000'000; }

    Result<std::string> run(const std::string& command) const {
        const auto arguments = expand_command(command, context_.placeholders);
        if (!arguments) return arguments.error();
        return run_user_command(*arguments, context_.working_directory, timeout_ms());
    }

    // Fails unless the verify command has turned from failure to success.
    Result<std::string> verify(const std::string& injected) const {
        if (was_verified_before_) {
            return Error{Errc::kInvalidArgument,
                         "verify succeeded before inject ran, so it proves nothing; make it fail "
                         "while the fault is not in effect"};
        }
        const auto verified = run(plan_.verify_command);
        if (verified) return fmt::format("{}; verify: {}", injected, *verified);
        return Error{verified.error().code,
                     "verify failed after inject: " + verified.error().message};
    }

    const FaultPlan plan_;
    const CommandFaultContext context_;
    const std::string pending_file_;
    ClusterSnapshot before_;
    bool was_verified_before_ = false;
    std::uint64_t begin_ns_ = 0;
    std::uint64_t end_ns_ = 0;
    Result<std::string> healed_ = std::string();
};

}  // namespace

std::unique_ptr<Fault> make_command_fault(const FaultPlan& plan, CommandFaultContext context) {
    return std::make_unique<CommandFault>(plan, std::move(context));
}

std::vector<std::string> heal_remaining_faults(const std::string& state_directory) {
    std::vector<std::string> messages;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(state_directory, error)) {
        if (entry.path().extension() != kPendingHealSuffix) continue;
        std::istringstream record(read_whole_file(entry.path()).value_or(""));
        std::vector<std::string> fields;
        for (std::string field; std::getline(record, field, '\0');) fields.push_back(field);
        if (fields.size() < 3) continue;
        const std::vector<std::string> arguments(fields.begin() + 2, fields.end());
        const std::string shown =
            mask_secret_argument(fmt::format("{}", fmt::join(arguments, " ")));
        const auto healed = run_user_command(arguments, fields[1], leading_number(fields[0]));
        messages.push_back(
            healed
                ? fmt::format("the run left a fault injected, so `{}` was run to heal it", shown)
                : fmt::format("a fault is still injected; heal it by hand, because `{}` failed: {}",
                              shown, healed.error().message));
    }
    return messages;
}

}  // namespace walrus::harness
