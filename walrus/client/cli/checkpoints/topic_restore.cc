// `walrus-cli topics restore`.
#include <CLI/CLI.hpp>
#include <map>
#include <memory>

#include "walrus/client/cli/checkpoints/polled_operation.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/http/url.h"

namespace walrus::client {
namespace {

struct TopicRestoreArguments {
    std::string topic;
    std::optional<std::string> checkpoint;
    std::optional<std::string> new_name;
    bool with_groups = false;
    std::vector<std::string> configs;
};

Result<std::string> topic_restore_path(const TopicRestoreArguments& arguments) {
    if (arguments.topic.empty() || arguments.topic.find('/') != std::string::npos)
        return Error{Errc::kInvalidArgument,
                     fmt::format("'{}' is not the name of a topic", arguments.topic)};
    std::map<std::string, std::string> parameters;
    if (arguments.checkpoint) parameters["checkpoint"] = *arguments.checkpoint;
    if (arguments.new_name) parameters["as"] = *arguments.new_name;
    for (const std::string& text : arguments.configs) {
        const auto config = parse_setting(text);
        if (!config) return config.error();
        parameters["config." + config->first] = config->second;
    }
    std::string path = fmt::format("/v1/topics/{}/restore?with_groups={}",
                                   http::uri_encode(arguments.topic), arguments.with_groups);
    for (const auto& [name, value] : parameters)
        path += fmt::format("&{}={}", http::uri_encode(name), http::uri_encode(value));
    return path;
}

ExitCode restore_from_checkpoint(const Context& context, const TopicRestoreArguments& arguments) {
    const Result<std::string> path = topic_restore_path(arguments);
    if (!path) return context.fail(path.error());
    catch_interrupts();
    const Result<HttpAnswer> started = context.post(*path);
    const Result<Json> topic = await_operation(context, started, "restoring the topic");
    if (!topic) {
        const ExitCode code = fail_operation(context, topic.error());
        const bool was_sent = started || started.error().code != Errc::kClosed;
        if (was_sent && (code == ExitCode::kUnavailable || code == ExitCode::kInterrupted))
            context.note(
                "If the cluster has accepted the restore, it will finish it. `walrus-cli cluster "
                "object-store` lists the running restores.");
        return code;
    }
    if (context.json()) {
        print_json(context, *topic);
    } else {
        print_line(
            "restored {} from checkpoint {}, which is {} old: {} partitions, {} offsets, {}{}",
            field_text(*topic, "topic"), field_text(*topic, "checkpoint"),
            age_text(topic->value("checkpoint_time_ms", std::uint64_t{0})),
            field_text(*topic, "partitions"), field_text(*topic, "offsets"),
            mebibytes_text(*topic, "size_bytes"),
            arguments.with_groups ? ", " + field_text(*topic, "groups") + " groups" : "");
    }
    for (const Json& warning : topic->value("warnings", Json::array()))
        context.warn(warning.get<std::string>());
    return context.finish();
}

constexpr const char* kTopicRestoreFooter = R"(
Examples:
  walrus-cli topics restore orders --with-groups
  walrus-cli topics restore orders --as orders-old --checkpoint 00001-000000000000045
  walrus-cli topics restore orders --config retention.ms=-1

The topic gets the records, offsets and configs that it had at the checkpoint. For the restored
records, retention.ms counts from the restore (walrus.retention.start.ms). An existing topic is
never overwritten. `checkpoints list --topic TOPIC` shows the checkpoints to choose from.

Exit codes: 0 the topic is readable (check the warnings), 1 it exists or the restore has failed,
2 the request is invalid or impossible, 3 no checkpoint has the topic, 4 the broker or the object
store is unavailable.)";

}  // namespace

void add_topic_restore(CLI::App& topics, Context& context) {
    CLI::App* const verb = topics.add_subcommand(
        "restore", "Restore a topic from a checkpoint in the object store, such as a deleted one");
    verb->footer(kTopicRestoreFooter);
    const auto arguments = std::make_shared<TopicRestoreArguments>();
    verb->add_option("topic", arguments->topic, "Name of the topic in the checkpoint")->required();
    // An empty value, as from an unset shell variable, must not select the default.
    verb->add_option_function<std::string>(
        "--checkpoint", [arguments](const std::string& name) { arguments->checkpoint = name; },
        "Name of the checkpoint (default: the newest that has the topic)");
    verb->add_option_function<std::string>(
        "--as", [arguments](const std::string& name) { arguments->new_name = name; },
        "Name of the restored topic (default: its original name)");
    verb->add_flag("--with-groups", arguments->with_groups,
                   "Also restore the positions of consumer groups and share groups in the topic");
    verb->add_option("-c,--config", arguments->configs,
                     "Override a stored topic config (name=value); can be repeated")
        ->allow_extra_args(false);
    verb->callback([&context, arguments] {
        context.work = [&context, arguments] {
            return restore_from_checkpoint(context, *arguments);
        };
    });
}

}  // namespace walrus::client
