#include "harness/resilience/fault/command_fault.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <sstream>

#include "harness/driver/command_template.h"
#include "harness/driver/secrets.h"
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

class CommandFault final : public Fault {
public:
    CommandFault(const FaultPlan& plan, CommandFaultContext context)
        : plan_(plan),
          context_(std::move(context)),
          pending_file_(fmt::format("{}/fault-{}{}", context_.state_directory, context_.id,
                                    kPendingHealSuffix)) {}

    Result<std::string> inject() override {
        const auto heal = expand_command(plan_.heal_command, context_.placeholders);
        if (!heal) return heal.error();
        std::string record =
            fmt::format("{}", timeout_ms()) + '\0' + context_.working_directory + '\0';
        for (const std::string& argument : *heal) record += argument + '\0';
        WALRUS_RETURN_IF_ERROR(write_whole_file(pending_file_, record));
        return unlocked(context_.mutex, [&] {
            auto seen = run(plan_.inject_command);
            end_ns_ = machine_clock().monotonic_ns();
            return seen;
        });
    }
    std::uint64_t operation_end_ns() const override { return end_ns_; }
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

    const FaultPlan plan_;
    const CommandFaultContext context_;
    const std::string pending_file_;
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
