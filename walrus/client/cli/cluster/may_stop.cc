// "May I stop this node now?", for people and for scripts that restart a cluster.
#include "walrus/client/cli/cluster/may_stop.h"

#include <fmt/format.h>
#include <poll.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "walrus/base/clock.h"
#include "walrus/client/cli/admin_http.h"
#include "walrus/client/cli/print.h"

namespace walrus::client {
namespace {

constexpr int kLookMs = 200;

struct MayStopArguments {
    std::uint32_t node = 0;  // 0: the one that is asked.
    bool wait = false;
};

std::uint64_t monotonic_ms() {
    return system_clock().monotonic_ns() / 1'000'000;
}

// The answer, yes or no.
Result<Json> ask(const Context& context, const MayStopArguments& arguments) {
    const std::string query = arguments.node == 0 ? "" : fmt::format("?node={}", arguments.node);
    const auto answer = context.get("/v1/may-stop" + query);
    if (!answer) return answer.error();
    Json json = Json::parse(answer->body, nullptr, false);
    if (json.is_object() && json.contains("may_stop")) return json;
    const std::string why =
        json.is_object() && json.contains("error") && json["error"].is_string()
            ? json["error"].get<std::string>()
            : fmt::format("unexpected response (HTTP status {})", answer->status);
    const Errc code = answer->status == 404   ? Errc::kNotFound
                      : answer->status == 503 ? Errc::kClosed
                                              : Errc::kIo;
    return Error{code, context.admin_address + ": " + why};
}

bool is_yes(const Result<Json>& answer) {
    return answer && (*answer)["may_stop"] == true;
}

// A node that is being restarted does not answer for a while.
bool may_change(const Result<Json>& answer) {
    return answer || answer.error().code == Errc::kClosed || answer.error().code == Errc::kTimeout;
}

void print_answer(const Json& answer) {
    const std::string node = answer["node_id"].dump();
    const bool yes = answer["may_stop"] == true;
    print_line("broker {} {}", node, yes ? "may be stopped now" : "must not be stopped now");
    for (const char* field : {"reasons", "notes"})
        for (const Json& text : answer[field])
            print_line("  {}", text.get_ref<const std::string&>());
}

ExitCode may_stop(const Context& context, const MayStopArguments& arguments) {
    const std::uint64_t deadline_ms = monotonic_ms() + context.timeout_ms;
    Result<Json> answer = ask(context, arguments);
    while (arguments.wait && !is_yes(answer) && may_change(answer) &&
           monotonic_ms() < deadline_ms && !interrupted()) {
        ::poll(nullptr, 0, kLookMs);  // Until the next look, or a signal.
        answer = ask(context, arguments);
    }
    if (!answer) return context.fail(answer.error());
    if (context.json())
        print_json(context, *answer);
    else
        print_answer(*answer);
    if (is_yes(answer)) return context.finish();
    return context.finish(arguments.wait ? ExitCode::kUnavailable : ExitCode::kFailure);
}

}  // namespace

void add_may_stop(CLI::App& noun, Context& context) {
    CLI::App* verb = noun.add_subcommand(
        "may-stop", "Check whether a broker can be stopped without making partitions unavailable");
    verb->footer(
        "\nExamples:\n  walrus-cli cluster may-stop 2 && ssh node2 systemctl restart walrusd\n"
        "  walrus-cli --timeout 10m cluster may-stop 2 --wait\n"
        "  walrus-cli --admin 10.0.0.2:9090 cluster may-stop\n\n"
        "Run this before you stop each broker in a rolling restart.\n"
        "Exit codes: 0 safe to stop, 1 not safe, 3 unknown broker, 4 no response or --wait timed "
        "out.");
    const auto arguments = std::make_shared<MayStopArguments>();
    verb->add_option("broker", arguments->node,
                     "Broker id, as shown by `cluster brokers` (default: the broker at --admin)")
        ->check(CLI::PositiveNumber);
    verb->add_flag("--wait", arguments->wait,
                   "Wait until the broker can be stopped, for at most --timeout");
    verb->callback([&context, arguments] {
        context.work = [&context, arguments] { return may_stop(context, *arguments); };
    });
}

}  // namespace walrus::client
