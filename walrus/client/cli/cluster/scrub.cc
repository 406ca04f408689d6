#include "walrus/client/cli/cluster/scrub.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "walrus/base/amount.h"
#include "walrus/base/clock.h"
#include "walrus/client/cli/print.h"

namespace walrus::client {
namespace {

struct ScrubArguments {
    std::vector<std::uint64_t> brokers;
    std::string rate;
    bool only_status = false;
};

Result<Json> scrub_response(const Result<HttpAnswer>& response) {
    if (!response) return response.error();
    Json json = Json::parse(response->body, nullptr, false);
    if (response->status != 200 || !json.is_object()) return response_error(*response);
    return json;
}

// Follows the pass of one broker.
class BrokerScrub {
public:
    BrokerScrub(const Context& context, std::uint64_t id)
        : context_(context), id_(id), path_(fmt::format("/v1/nodes/{}/scrub", id)) {}

    // Starts a pass with the query parameters `start`, or else only fetches the status.
    void begin(const std::optional<std::string>& start) {
        const auto response =
            scrub_response(start ? context_.post(path_ + *start) : context_.get(path_));
        if (!response) return fail(response.error().message);
        update(*response);
        is_waiting_ = start.has_value();
    }

    void poll() {
        if (!is_waiting_) return;
        const auto response = scrub_response(context_.get(path_));
        if (response && field_text(*response, "boot_id") != field_text(status_, "boot_id"))
            return fail("the broker restarted during the pass");
        if (response && *response != status_) update(*response);
        if (!is_running() && number("unrepaired_replicas") == 0) is_waiting_ = false;
        if (!is_waiting_ || system_clock().monotonic_ns() < deadline_ns_) return;
        is_waiting_ = false;
        if (!response) return fail(response.error().message);
        if (is_running())
            fail("the pass makes no progress; check the broker's disks, or increase --timeout");
    }

    void fail(const std::string& message) {
        is_waiting_ = false;
        status_["error"] = message;
    }

    bool is_waiting() const { return is_waiting_; }
    std::uint64_t number(const char* field) const { return status_.value(field, std::uint64_t{0}); }
    Json report() const {
        Json json = {{"node_id", id_}, {"state", state()}};
        json.update(status_);
        return json;
    }

private:
    bool is_running() const { return status_.value("running", false); }

    const char* state() const {
        if (status_.contains("error")) return "unknown";
        if (is_running()) return "running";
        if (number("unrepaired_replicas") > 0) return "corrupt";
        if (number("corrupt_replicas") > 0) return "repaired";
        return number("last_completed_ms") == 0 ? "not scrubbed" : "ok";
    }

    // Notes progress.  A repair shows none until a whole segment has been verified and copied.
    void update(const Json& status) {
        constexpr std::uint64_t kMinWaitMs = 30'000;
        constexpr std::uint64_t kSlowRepairBytesPerMs = 4 << 10;
        constexpr std::uint64_t kSegmentBytes = 1 << 30;
        status_ = status;
        const std::uint64_t wait_ms =
            std::max<std::uint64_t>(context_.timeout_ms, kMinWaitMs) +
            std::min(number("unrepaired_bytes"), kSegmentBytes) / kSlowRepairBytesPerMs;
        deadline_ns_ = system_clock().monotonic_ns() + wait_ms * 1'000'000;
    }

    const Context& context_;
    std::uint64_t id_;
    std::string path_;
    Json status_ = Json::object();
    std::uint64_t deadline_ns_ = 0;
    bool is_waiting_ = false;
};

Result<std::vector<BrokerScrub>> begin_scrubs(const Context& context,
                                              const ScrubArguments& arguments) {
    std::optional<std::string> start;
    if (!arguments.only_status) start.emplace();
    if (!arguments.rate.empty()) {
        const auto rate = parse_amount(arguments.rate, AmountKind::kBytes);
        if (!rate)
            return Error{
                Errc::kInvalidArgument,
                fmt::format("--rate '{}' is invalid: expected bytes per second, such as 100MiB",
                            arguments.rate)};
        start = fmt::format("?rate_bytes={}", *rate);
    }
    const auto cluster = scrub_response(context.get("/v1/nodes"));
    if (!cluster) return cluster.error();
    std::map<std::uint64_t, std::string> states;
    std::set<std::uint64_t> ids(arguments.brokers.begin(), arguments.brokers.end());
    for (const Json& node : cluster->value("nodes", Json::array())) {
        if (field_text(node, "state") == "removed") continue;
        const auto id = node.value("node_id", std::uint64_t{0});
        states[id] = field_text(node, "state");
        if (arguments.brokers.empty()) ids.insert(id);
    }
    if (ids.empty()) return Error{Errc::kNotLeader, "the broker does not know its cluster yet"};
    for (const std::uint64_t id : ids)
        if (!states.contains(id))
            return Error{Errc::kNotFound, fmt::format("there is no broker {}", id)};
    std::vector<BrokerScrub> scrubs;
    for (const std::uint64_t id : ids) {
        BrokerScrub& scrub = scrubs.emplace_back(context, id);
        states[id] == "down" ? scrub.fail("the broker is down") : scrub.begin(start);
    }
    return scrubs;
}

std::uint64_t scrub_total(const std::vector<BrokerScrub>& scrubs, const char* field) {
    std::uint64_t sum = 0;
    for (const BrokerScrub& scrub : scrubs) sum += scrub.number(field);
    return sum;
}

void wait_for_scrubs(const Context& context, std::vector<BrokerScrub>& scrubs) {
    constexpr int kScrubPollMs = 200;
    while (std::ranges::any_of(scrubs, &BrokerScrub::is_waiting) && !interrupted()) {
        ::poll(nullptr, 0, kScrubPollMs);
        for (BrokerScrub& scrub : scrubs) scrub.poll();
        if (context.progress)
            fmt::print(
                stderr, "\rscrubbing: {} replicas, {} MiB, {} corrupt, {} waiting for repair\x1b[K",
                scrub_total(scrubs, "checked_replicas"), scrub_total(scrubs, "read_bytes") >> 20,
                scrub_total(scrubs, "corrupt_replicas"),
                scrub_total(scrubs, "unrepaired_replicas"));
    }
    if (context.progress) fmt::print(stderr, "\r\x1b[K");
}

ExitCode report_scrubs(const Context& context, const std::vector<BrokerScrub>& scrubs) {
    Json all = Json::array();
    Table table({"BROKER>", "STATE", "REPLICAS>", "BYTES READ>", "CORRUPT>", "UNREPAIRED>"});
    for (const BrokerScrub& scrub : scrubs) {
        const Json& row = all.emplace_back(scrub.report());
        table.add({field_text(row, "node_id"), field_text(row, "state"),
                   field_text(row, "checked_replicas"), field_text(row, "read_bytes"),
                   field_text(row, "corrupt_replicas"), field_text(row, "unrepaired_replicas")});
    }
    context.json() ? print_json_list(context, all) : table.print(context);
    ExitCode code = ExitCode::kOk;
    for (const Json& row : all) {
        if (!row.contains("error")) continue;
        context.warn(fmt::format(
            "broker {0} was not checked completely: {1}. Repeat the command with --broker {0}.",
            field_text(row, "node_id"), field_text(row, "error")));
        code = ExitCode::kUnavailable;
    }
    if (scrub_total(scrubs, "unrepaired_replicas") == 0) return context.finish(code);
    context.warn(
        "some corrupt replicas are not repaired; the server logs name them. The brokers keep "
        "trying, and need a sound replica on a live broker. Start the brokers that are down, or "
        "restore the topic from a backup.");
    return context.finish(ExitCode::kFailure);
}

ExitCode run_scrub(const Context& context, const ScrubArguments& arguments) {
    auto scrubs = begin_scrubs(context, arguments);
    if (!scrubs) return context.fail(scrubs.error());
    catch_interrupts();
    wait_for_scrubs(context, *scrubs);
    if (!interrupted()) return report_scrubs(context, *scrubs);
    context.note(
        "the brokers continue the pass; `walrus-cli cluster scrub --status` shows its progress");
    return ExitCode::kInterrupted;
}

}  // namespace

void add_cluster_scrub(CLI::App& cluster, Context& context) {
    const auto arguments = std::make_shared<ScrubArguments>();
    CLI::App* app = cluster.add_subcommand(
        "scrub", "Verify all replicas on disk now, and wait until corrupt ones are repaired");
    app->add_option("--broker", arguments->brokers, "Scrub only this broker. Can be repeated")
        ->type_name("ID");
    CLI::Option* rate = app->add_option("--rate", arguments->rate,
                                        "Bytes per second that each broker reads in this pass, or "
                                        "0 for no limit (default: the broker's scrub_rate_bytes)")
                            ->type_name("BYTES");
    app->add_flag("--status", arguments->only_status, "Show the latest pass without starting one")
        ->excludes(rate);
    app->footer(
        "\nExamples:\n"
        "  walrus-cli cluster scrub\n"
        "  walrus-cli cluster scrub --broker 2 --rate 100MiB\n"
        "  walrus-cli -o json cluster scrub --status\n\n"
        "The command waits while the brokers make progress. It gives up after --timeout without\n"
        "progress, but not before 30 seconds.\n\n"
        "Exit codes: 0 all replicas are sound or repaired, 1 corruption remains, 2 usage error,\n"
        "3 unknown broker, 4 a broker could not be checked.");
    app->callback([&context, arguments] {
        context.work = [&context, arguments] { return run_scrub(context, *arguments); };
    });
}

}  // namespace walrus::client
