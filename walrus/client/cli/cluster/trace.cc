// "Where does the time go?", for each of the last batches that a node took.
#include <fmt/format.h>
#include <poll.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/client/cli/admin_http.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"

namespace walrus::client {
namespace {

constexpr std::size_t kBarWidth = 40;

struct TraceArguments {
    std::uint32_t limit = 10;
    bool slowest = false;
    std::string wait = "3s";
};

Result<Json> ask(const Context& context, const TraceArguments& arguments) {
    const std::string path = fmt::format("/v1/trace?limit={}&order={}", arguments.limit,
                                         arguments.slowest ? "slowest" : "last");
    const auto answer = context.get(path);
    if (!answer) return answer.error();
    Json json = Json::parse(answer->body, nullptr, false);
    if (answer->status == 200 && json.is_object() && json.contains("batches")) return json;
    const std::string why =
        json.is_object() && json.contains("error") && json["error"].is_string()
            ? json["error"].get<std::string>()
            : fmt::format("unexpected response (HTTP status {})", answer->status);
    return Error{Errc::kIo, context.admin_address + ": " + why};
}

// Microseconds since the batch came.
std::optional<double> time_of(const Json& value) {
    return value.is_number() ? std::optional(value.get<double>()) : std::nullopt;
}

std::string duration(std::optional<double> us) {
    if (!us) return "-";
    if (*us < 1000) return fmt::format("{:.0f} us", *us);
    return *us < 100'000 ? fmt::format("{:.1f} ms", *us / 1000)
                         : fmt::format("{:.2f} s", *us / 1e6);
}

// What the server did between two points.
struct Step {
    char sign;
    const char* what;
    std::optional<double> until;
};

std::vector<Step> steps_of(const Json& batch, const std::string& node) {
    const Json& durable = batch["durable_us"];
    const auto here = durable.contains(node) ? time_of(durable[node]) : std::nullopt;
    return {{'.', "waiting to be appended to the WAL", time_of(batch["staged_us"])},
            {'-', "writing to the leader's disk", here},
            {'=', "waiting for replicas", time_of(batch["committed_us"])},
            {'#', "sending the response", time_of(batch["answered_us"])}};
}

// Each sign is a share of the slowest batch that is shown.
std::string bar(const std::vector<Step>& steps, double slowest_us) {
    std::string text;
    for (const Step& step : steps) {
        if (!step.until || slowest_us <= 0) continue;
        const auto upto = static_cast<std::size_t>(
            std::min(*step.until / slowest_us, 1.0) * static_cast<double>(kBarWidth) + 0.5);
        if (upto > text.size()) text.append(upto - text.size(), step.sign);
    }
    return text.empty() ? "." : text;
}

// The longest step, and which copy was waited for.
std::string explain(const Json& batch, const std::string& node) {
    double from = 0;
    double longest = 0;
    std::string what;
    for (const Step& step : steps_of(batch, node)) {
        if (!step.until || *step.until - from < longest) {
            from = std::max(from, step.until.value_or(0));
            continue;
        }
        longest = *step.until - from;
        what = step.what;
        from = *step.until;
        if (step.sign != '=') continue;
        std::pair<double, std::string> last;  // Of the copies that count.
        for (const auto& [copy, at] : batch["durable_us"].items())
            if (copy != node && time_of(at) && *time_of(at) <= *step.until)
                last = std::max(last, {*time_of(at), copy});
        if (!last.second.empty()) what += fmt::format(" (slowest: broker {})", last.second);
    }
    return fmt::format("{} of {}: {}", duration(longest), duration(time_of(batch["answered_us"])),
                       what);
}

void print_trace(const Context& context, const Json& answer) {
    const std::string node = answer["node_id"].dump();
    double slowest_us = 0;
    for (const Json& batch : answer["batches"])
        slowest_us = std::max(slowest_us, time_of(batch["answered_us"]).value_or(0));
    Table table({"TOPIC", "OFFSET>", "RECORDS>", "TOOK>", "WAY", "MOST OF IT"});
    for (const Json& batch : answer["batches"])
        table.add(
            {fmt::format("{}/{}", batch["topic"].get<std::string>(), batch["partition"].get<int>()),
             batch["offset"].dump(), batch["records"].dump(),
             duration(time_of(batch["answered_us"])), bar(steps_of(batch, node), slowest_us),
             explain(batch, node)});
    table.print(context);
    if (context.quiet) return;
    for (const Step& step : steps_of(answer["batches"][0], node))
        std::cout << fmt::format("  {} {}\n", step.sign, step.what);
}

ExitCode trace(const Context& context, const TraceArguments& arguments) {
    const auto wait_ms = parse_timeout_ms(arguments.wait);
    if (!wait_ms) return context.fail(wait_ms.error());
    Result<Json> answer = ask(context, arguments);
    if (answer && (*answer)["was_watching"] == false) {
        if (!context.quiet)
            fmt::print(stderr, "tracing is now enabled on the broker; collecting batches for {}\n",
                       arguments.wait);
        ::poll(nullptr, 0, static_cast<int>(*wait_ms));  // Or until a signal.
        answer = ask(context, arguments);
    }
    if (!answer) return context.fail(answer.error());
    if (context.json()) {
        print_json(context, *answer);
    } else if ((*answer)["batches"].empty()) {
        if (!context.quiet)
            fmt::print(stderr,
                       "nothing was produced to the partitions that broker {} leads; `walrus-cli "
                       "cluster partitions` shows the leader of each partition\n",
                       (*answer)["node_id"].dump());
    } else {
        print_trace(context, *answer);
    }
    return context.finish();
}

}  // namespace

void add_trace(CLI::App& app, Context& context) {
    CLI::App* verb =
        app.add_subcommand("trace", "Show a latency breakdown of recent produce requests");
    verb->footer(
        "\nExamples:\n"
        "  walrus-cli trace\n"
        "  walrus-cli trace --slowest -n 5\n"
        "  walrus-cli --admin 10.0.0.2:9090 -o json trace --for 10s\n\n"
        "A broker traces the record batches of the partitions that it leads. This command enables\n"
        "tracing, which stays enabled for one minute after the last request. TOOK is the total\n"
        "latency, WAY draws its stages, and MOST OF IT names the longest stage.");
    const auto arguments = std::make_shared<TraceArguments>();
    verb->add_option("-n,--limit", arguments->limit, "Number of record batches to show")
        ->check(CLI::Range(1, 200))
        ->capture_default_str();
    verb->add_flag("--slowest", arguments->slowest,
                   "Show the slowest batches instead of the most recent ones");
    verb->add_option("--for", arguments->wait,
                     "Time to collect batches if tracing was not yet enabled, such as 3s or 1m")
        ->capture_default_str();
    verb->callback([&context, arguments] {
        context.work = [&context, arguments] { return trace(context, *arguments); };
    });
}

}  // namespace walrus::client
