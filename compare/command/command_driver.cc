#include "compare/command/command_driver.h"

#include <fmt/format.h>

#include <cstring>

#include "compare/command/command_starter.h"
#include "compare/command/command_system.h"
#include "compare/command/native/native_clients.h"
#include "harness/driver/command_template.h"
#include "harness/driver/supervised_process.h"

namespace walrus::compare {
namespace {

// Each reader of a topic is a process of the client program.
constexpr std::uint32_t kMaxCommandTopics = 64;
constexpr std::uint64_t kVersionTimeoutMs = 30'000;

class CommandDriver final : public harness::Driver {
public:
    CommandDriver(std::string path, std::unique_ptr<harness::ProtocolClient> kafka)
        : path_(std::move(path)), kafka_(std::move(kafka)) {}

    harness::Description describe() const override {
        return {.name = "command",
                .version = "-",
                .summary = "any system, described by a start command and a client",
                .level = harness::Level::kServer};
    }

    Result<harness::Capabilities> capabilities(const harness::Settings& settings) const override {
        const auto options = parse_command_options(settings);
        if (!options) return options.error();
        harness::Capabilities offered{.async_append = true,
                                      .live_read = true,
                                      .max_topics = kMaxCommandTopics,
                                      .durabilities = {}};
        // A trial expansion finds wrong placeholders and missing programs before anything runs.
        for (const auto& [durability, text] : options->durabilities) {
            auto plan = make_launch_plan(
                *options, {.directory = "", .durability = durability, .settings = {}},
                [] { return std::uint16_t{1}; });
            if (!plan) return std::move(plan).error();
            WALRUS_RETURN_IF_ERROR(locate_programs(*plan, path_));
            offered.durabilities.push_back(durability);
        }
        if (options->uses_kafka_client()) {
            if (kafka_ == nullptr) {
                return Error{
                    Errc::kUnsupported,
                    "this build has no Kafka client; install librdkafka-dev and build again"};
            }
            auto of_client = kafka_->capabilities(options->kafka_settings, offered.durabilities);
            if (!of_client) return of_client;
            offered = std::move(*of_client);
        } else if (!options->native_client.empty()) {
            WALRUS_RETURN_IF_ERROR(check_native_client(options->native_client));
        }
        if (!options->min_version.empty() && options->addresses.empty()) {
            WALRUS_RETURN_IF_ERROR(check_version(*options, version(settings)));
        }
        return offered;
    }

    Status check_changes(const harness::Settings& settings,
                         const harness::Settings& changes) const override {
        const auto changed = changed_node_settings(settings, changes);
        if (!changed) return changed.error();
        WALRUS_RETURN_IF_ERROR(capabilities(*changed));
        return {};
    }

    std::string version(const harness::Settings& settings) const override {
        const auto options = parse_command_options(settings);
        if (!options) return "unknown";
        auto command = harness::expand_command(options->version_command,
                                               {{"driver_dir", options->driver_directory}});
        if (!command) return "unknown";
        LaunchPlan plan;
        plan.client = std::move(*command);
        if (!locate_programs(plan, path_)) return "unknown";
        const auto output = harness::run_to_end({.arguments = plan.client}, kVersionTimeoutMs);
        return output ? version_in(*output) : "unknown";
    }

    Result<std::unique_ptr<harness::System>> open(
        const harness::OpenRequest& request) const override {
        auto options = parse_command_options(request.settings);
        if (!options) return std::move(options).error();
        return open_command_system(std::move(*options), request, path_, kafka_.get());
    }

private:
    // Fails with kUnsupported unless `installed` is a version number of at least `min_version`.
    static Status check_version(const CommandOptions& options, const std::string& installed) {
        const bool is_number = installed.find_first_of("0123456789") == 0;
        if (is_number && ::strverscmp(installed.c_str(), options.min_version.c_str()) >= 0)
            return {};
        return Error{Errc::kUnsupported,
                     fmt::format("these settings need version {} or newer, but '{}' reports {}; "
                                 "put a newer version first on PATH",
                                 options.min_version, options.version_command, installed)};
    }

    // Returns the first number with a dot in it, such as "2.9.10", or else the first line.
    static std::string version_in(std::string_view output) {
        constexpr std::string_view kDigits = "0123456789";
        for (std::string_view rest = output; rest.find_first_of(kDigits) != rest.npos;) {
            rest.remove_prefix(rest.find_first_of(kDigits));
            std::string_view number = rest.substr(0, rest.find_first_not_of("0123456789."));
            rest.remove_prefix(number.size());
            number = number.substr(0, number.find_last_of(kDigits) + 1);
            if (number.find('.') != number.npos) return std::string(number);
        }
        return harness::output_excerpt(output.substr(0, output.find('\n')));
    }

    const std::string path_;
    const std::unique_ptr<harness::ProtocolClient> kafka_;
};

}  // namespace

std::unique_ptr<harness::Driver> make_command_driver(
    std::string path, std::unique_ptr<harness::ProtocolClient> kafka) {
    return std::make_unique<CommandDriver>(std::move(path), std::move(kafka));
}

}  // namespace walrus::compare
