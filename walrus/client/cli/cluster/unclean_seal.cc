#include "walrus/client/cli/cluster/unclean_seal.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/text.h"
#include "walrus/client/cli/admin_http.h"
#include "walrus/client/cli/cluster/cluster_operate.h"
#include "walrus/client/cli/print.h"
#include "walrus/http/url.h"

namespace walrus::client {
namespace {

using BrokerIds = std::vector<std::uint64_t>;

struct UncleanSealArguments {
    std::string topic;
    std::uint32_t partition = 0;
    BrokerIds brokers;
    std::string reason;
    bool is_dry_run = false;
};

const char* describe_range_outcome(const std::string& outcome) {
    if (outcome == "lost") return "lost";
    if (outcome == "lost_if_written") return "lost, if any were written";
    if (outcome == "in_object_store") return "kept: only in the object store";
    return "kept: unavailable until the broker returns";
}

void print_seal_preview(const Context& context, const Json& preview) {
    if (preview["ranges"].empty()) return print_line("No records would be discarded.");
    Table table({"SEGMENTS", "BROKERS", "FIRST OFFSET>", "LAST OFFSET>", "RECORDS"});
    for (const Json& range : preview["ranges"]) {
        std::string segments = field_text(range, "first_segment");
        if (range["last_segment"] != range["first_segment"])
            segments += "-" + field_text(range, "last_segment");
        const std::string brokers =
            fmt::format("{}", fmt::join(range["brokers"].get<BrokerIds>(), ","));
        table.add({range["compacted"] == true ? "compacted " + segments : segments,
                   brokers.empty() ? "-" : brokers, field_text(range, "start_offset"),
                   std::to_string(range["end_offset"].get<std::uint64_t>() - 1),
                   describe_range_outcome(field_text(range, "outcome"))});
    }
    table.print(context);
    if (preview["omitted_ranges"] != 0)
        print_line("{} later ranges are not shown; see `walrus-cli cluster segments`.",
                   field_text(preview, "omitted_ranges"));
    std::cout.flush();
}

std::string seal_question(const UncleanSealArguments& arguments, const BrokerIds& brokers) {
    if (brokers.empty())
        return fmt::format(
            "Permanently give up the records of topic {}, partition {}, that no replica has?",
            arguments.topic, arguments.partition);
    return fmt::format(
        "Permanently discard the records of topic {}, partition {}, that are only on broker {}?",
        arguments.topic, arguments.partition, fmt::join(brokers, " or broker "));
}

ExitCode run_unclean_seal(const Context& context, UncleanSealArguments arguments) {
    // Other commands show a partition as TOPIC/PARTITION.
    if (const std::size_t slash = arguments.topic.find('/'); slash != std::string::npos) {
        const auto number = parse_number<std::uint32_t>(arguments.topic.substr(slash + 1));
        if (!number || (arguments.partition != 0 && arguments.partition != *number))
            return context.usage("name the partition as TOPIC --partition N, or as TOPIC/N");
        arguments.partition = *number;
        arguments.topic.resize(slash);
    }
    if (arguments.topic == "@coordinator" && arguments.partition == 0)
        return context.usage(
            "name one coordinator log with --partition N; `walrus-cli cluster partitions` shows "
            "which ones have no leader");
    if (arguments.reason.empty() && !arguments.is_dry_run)
        return context.usage("cluster unclean-seal requires --reason TEXT, or --dry-run");
    const auto path = [&](const char* operation) {
        return fmt::format("/v1/topics/{}/{}?partition={}", http::uri_encode(arguments.topic),
                           operation, arguments.partition);
    };
    const auto naming = [](const BrokerIds& brokers) {
        return "&brokers=" + http::uri_encode(fmt::format("{}", fmt::join(brokers, ",")));
    };
    Result<Json> preview =
        post_operation(context, path("unclean-seal-preview") +
                                    (arguments.brokers.empty() ? "" : naming(arguments.brokers)));
    if (!preview) return context.fail(preview.error());
    if (!preview->is_object() || !preview->contains("brokers") || !preview->contains("ranges") ||
        !preview->contains("omitted_ranges"))
        return context.fail({Errc::kCorruption,
                             "cannot preview the unclean seal: the response is no preview; check "
                             "that --admin names a broker's admin listener"});
    if (!context.json()) print_seal_preview(context, *preview);
    // The request names the brokers of the preview, so a broker that stops meanwhile loses nothing.
    const auto brokers = (*preview)["brokers"].get<BrokerIds>();
    if (arguments.is_dry_run || !context.confirmed(seal_question(arguments, brokers))) {
        if (context.json()) print_json(context, *preview);
        return context.finish(arguments.is_dry_run ? ExitCode::kOk : ExitCode::kUsage);
    }
    const Result<Json> done =
        post_operation(context, path("unclean-seal") + naming(brokers) +
                                    "&reason=" + http::uri_encode(arguments.reason));
    if (!done) return context.fail(done.error());
    (*preview)["message"] = field_text(*done, "message");
    context.json() ? print_json(context, *preview) : print_line("{}", field_text(*done, "message"));
    return context.finish();
}

}  // namespace

void add_cluster_unclean_seal(CLI::App& cluster, Context& context) {
    const auto arguments = std::make_shared<UncleanSealArguments>();
    CLI::App* app = cluster.add_subcommand(
        "unclean-seal",
        "Bring a partition back by discarding the records that only lost brokers have");
    app->add_option("topic", arguments->topic, "Topic of the partition, or TOPIC/PARTITION")
        ->required();
    app->add_option("--partition", arguments->partition, "Partition number (default: 0)");
    app->add_option("--broker", arguments->brokers,
                    "Id of a broker whose records are given up. Can be repeated (default: the "
                    "brokers that the offline partition waits for)")
        ->type_name("ID")
        ->allow_extra_args(false)
        ->delimiter(',');
    app->add_option("--reason", arguments->reason,
                    "Explanation that is recorded with the data loss. Required without --dry-run");
    app->add_flag("--dry-run", arguments->is_dry_run,
                  "Only show the brokers, segments and offsets that would be given up");
    app->footer(
        "\nExamples:\n"
        "  walrus-cli cluster unclean-seal logs --dry-run\n"
        "  walrus-cli cluster unclean-seal @coordinator --partition 18 --dry-run\n"
        "  walrus-cli -o json --yes cluster unclean-seal logs --broker 2 --reason \"disk failed\"");
    app->callback([&context, arguments] {
        context.work = [&context, arguments] { return run_unclean_seal(context, *arguments); };
    });
}

}  // namespace walrus::client
