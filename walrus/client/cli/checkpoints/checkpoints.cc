// `walrus-cli checkpoints list`, `describe` and `verify`.
#include <fmt/chrono.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "walrus/client/cli/checkpoints/polled_operation.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/http/url.h"

namespace walrus::client {
namespace {

struct CheckpointArguments {
    std::string checkpoint = "latest";
    std::string topic;
    bool is_presence_only = false;

    std::string path() const { return "/v1/checkpoints/" + http::uri_encode(checkpoint); }
};

std::string checkpoint_time(const Json& checkpoint) {
    return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z",
                       fmt::gmtime(checkpoint.value("time_ms", std::time_t{0}) / 1000));
}

std::string unreadable_text(const Json& checkpoint) {
    return fmt::format("checkpoint {} is unreadable: {}", field_text(checkpoint, "name"),
                       field_text(checkpoint, "error"));
}

void print_incomplete(const Json& checkpoint) {
    const Json listed = checkpoint.value("incomplete", Json::array());
    for (const Json& each : listed)
        print_line("partition {} is incomplete: {}", field_text(each, "partition"),
                   field_text(each, "reason"));
    const auto count = checkpoint.value("incomplete_partitions", std::size_t{0});
    if (count > listed.size())
        print_line("{} further partitions are incomplete", count - listed.size());
}

ExitCode list_checkpoints(const Context& context, const CheckpointArguments& arguments) {
    const std::string query =
        arguments.topic.empty() ? "" : "?topic=" + http::uri_encode(arguments.topic);
    const Result<Json> result =
        await_operation(context, context.get("/v1/checkpoints" + query), "reading the checkpoints");
    if (!result) return fail_operation(context, result.error());
    const Json checkpoints = result->value("checkpoints", Json::array());
    Table table({"CHECKPOINT", "TIME", "AGE>", "STATE", "PARTITIONS>", "SIZE>"});
    for (const Json& each : checkpoints) {
        if (each.contains("error")) {
            context.warn(unreadable_text(each));
            table.add({field_text(each, "name"), "-", "-", field_text(each, "state"), "-", "-"});
            continue;
        }
        table.add({field_text(each, "name"), checkpoint_time(each),
                   age_text(each.value("time_ms", std::uint64_t{0})), field_text(each, "state"),
                   field_text(each, "partitions"), mebibytes_text(each, "size_bytes")});
    }
    context.json() ? print_json_list(context, checkpoints) : table.print(context);
    return context.finish();
}

ExitCode describe_checkpoint(const Context& context, const CheckpointArguments& arguments) {
    const Result<Json> checkpoint =
        await_operation(context, context.get(arguments.path()), "reading the checkpoint");
    if (!checkpoint) return fail_operation(context, checkpoint.error());
    if (checkpoint->contains("error"))
        return context.fail({Errc::kCorruption, unreadable_text(*checkpoint)});
    if (context.json()) {
        print_json(context, *checkpoint);
        return context.finish();
    }
    print_line("checkpoint {} of {} is {}", field_text(*checkpoint, "name"),
               checkpoint_time(*checkpoint), field_text(*checkpoint, "state"));
    print_incomplete(*checkpoint);
    Table table({"TOPIC", "PARTITIONS>", "OFFSETS>", "SIZE>"});
    for (const Json& each : checkpoint->value("topics", Json::array()))
        table.add({field_text(each, "topic"), field_text(each, "partitions"),
                   field_text(each, "offsets"), mebibytes_text(each, "size_bytes")});
    table.print(context);
    return context.finish();
}

void print_verification(const Context& context, const Json& result) {
    if (result.contains("error")) return print_escaped_line(unreadable_text(result));
    print_incomplete(result);
    if (result.value("intact", false))
        return print_line("checkpoint {} is {}, and its {} objects in {} are {}",
                          field_text(result, "name"), field_text(result, "state"),
                          field_text(result, "objects"), field_text(result, "location"),
                          result.value("presence_only", false)
                              ? "present (their contents were not read)"
                              : fmt::format("intact ({})", mebibytes_text(result, "size_bytes")));
    const Json damage = result.value("damage", Json::array());
    Table table({"OBJECT", "PROBLEM", "PARTITION", "FIRST OFFSET>", "LAST OFFSET>"});
    for (const Json& each : damage)
        table.add({field_text(each, "object"), field_text(each, "problem"),
                   field_text(each, "partition"), field_text(each, "first_offset"),
                   field_text(each, "last_offset")});
    table.print(context);
    const auto count = result.value("damaged_extents", std::size_t{0});
    if (count > damage.size())
        print_line("{} further ranges are not listed", count - damage.size());
    print_line(
        "checkpoint {} is damaged: {} ranges of offsets cannot be restored from {}; put the "
        "objects back, or run `walrus-cli cluster checkpoint` to upload local records again",
        field_text(result, "name"), count, field_text(result, "location"));
}

ExitCode verify_checkpoint(const Context& context, const CheckpointArguments& arguments) {
    const std::string path =
        fmt::format("{}/verify?presence_only={}", arguments.path(), arguments.is_presence_only);
    const Result<Json> result =
        await_operation(context, context.post(path), "verifying the checkpoint");
    if (!result) return fail_operation(context, result.error());
    context.json() ? print_json(context, *result) : print_verification(context, *result);
    const bool is_restorable =
        result->value("intact", false) && field_text(*result, "state") == "complete";
    return context.finish(is_restorable ? ExitCode::kOk : ExitCode::kFailure);
}

constexpr const char* kListCheckpointsFooter = R"(
Examples:
  walrus-cli checkpoints list
  walrus-cli checkpoints list --topic orders
  walrus-cli -o json checkpoints list

A partial checkpoint lacks records of some partitions, which `checkpoints describe` names.
SIZE counts the records that a checkpoint can restore. Checkpoints share most of their objects.

Exit codes: 0 success, 3 there is no object store, 4 the broker or the object store is
unavailable.)";

constexpr const char* kDescribeCheckpointFooter = R"(
Examples:
  walrus-cli checkpoints describe
  walrus-cli -o json checkpoints describe 00001-000000000000045

Exit codes: 0 success, 1 the checkpoint is unreadable, 3 there is no such checkpoint, 4 the broker
or the object store is unavailable.)";

constexpr const char* kVerifyCheckpointFooter = R"(
Examples:
  walrus-cli checkpoints verify
  walrus-cli checkpoints verify --presence-only
  walrus-cli -o json checkpoints verify 00001-000000000000045

The broker at --admin downloads the records and checks their checksums. If the brokers still
have the records of a missing or corrupt object, the next checkpoint uploads them again.

Exit codes: 0 the checkpoint is complete and intact, 1 it is damaged or partial, or the broker
rejects the request, 3 there is no such checkpoint, 4 there is no result because the broker or
the object store is unavailable.)";

}  // namespace

void add_checkpoints(CLI::App& app, Context& context) {
    CLI::App* const checkpoints = app.add_subcommand(
        "checkpoints", "List, describe and verify the checkpoints in the object store");
    checkpoints->require_subcommand(1);
    checkpoints->footer(
        "\nExamples:\n  walrus-cli checkpoints list\n  walrus-cli checkpoints verify\n\n"
        "`cluster checkpoint` takes a checkpoint, and `topics restore` restores a topic from one.");
    const auto arguments = std::make_shared<CheckpointArguments>();
    const auto add_verb = [&](const char* name, const char* help, const char* footer, auto run) {
        CLI::App* const verb = checkpoints->add_subcommand(name, help)->footer(footer);
        return verb->callback([&context, arguments, run] {
            context.work = [&context, arguments, run] {
                catch_interrupts();
                return run(context, *arguments);
            };
        });
    };
    add_verb("list", "List the checkpoints, the oldest first", kListCheckpointsFooter,
             list_checkpoints)
        ->add_option("--topic", arguments->topic,
                     "List only the checkpoints that have this topic, and count only its records");
    CLI::App* const describing =
        add_verb("describe", "Show the topics and the incomplete partitions of a checkpoint",
                 kDescribeCheckpointFooter, describe_checkpoint);
    CLI::App* const verifying =
        add_verb("verify", "Download and verify everything that a checkpoint needs",
                 kVerifyCheckpointFooter, verify_checkpoint);
    for (CLI::App* const verb : {describing, verifying})
        verb->add_option("checkpoint", arguments->checkpoint,
                         "Name of the checkpoint (default: the newest)");
    verifying->add_flag("--presence-only", arguments->is_presence_only,
                        "Only check that the objects exist, without downloading their records");
}

}  // namespace walrus::client
