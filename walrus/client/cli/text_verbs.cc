#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>
#include <optional>

#include "walrus/client/cli/print.h"
#include "walrus/client/cli/record_text.h"
#include "walrus/client/cli/verbs.h"

namespace walrus::client {
namespace {

using protocol::TextCommand;
using protocol::TextReplyKind;

struct TextArguments {
    std::string topic;
    std::string payload;
};

using Print = ExitCode (*)(const Context&, const TextArguments&, const TextClient::Reply&);

ExitCode run(const Context& context, TextCommand command, const TextArguments& arguments,
             Print print) {
    auto client = context.connect_text();
    if (!client) return context.fail(client.error());
    const auto reply =
        client->send({.command = command, .topic = arguments.topic, .payload = arguments.payload});
    if (!reply) return context.fail(reply.error());
    if (reply->kind == TextReplyKind::kError) return context.fail(text_reply_error(reply->text));
    return context.finish(print(context, arguments, *reply));
}

ExitCode print_registered(const Context& context, const TextArguments& arguments,
                          const TextClient::Reply&) {
    if (context.json()) print_json(context, {{"topic", arguments.topic}, {"registered", true}});
    return ExitCode::kOk;
}

ExitCode print_put(const Context& context, const TextArguments& arguments,
                   const TextClient::Reply&) {
    if (context.json())
        print_json(context, {{"topic", arguments.topic}, {"bytes", arguments.payload.size()}});
    return ExitCode::kOk;
}

ExitCode print_got(const Context& context, const TextArguments& arguments,
                   const TextClient::Reply& reply) {
    const bool empty = reply.kind == TextReplyKind::kEmpty;
    if (!context.json()) {
        std::cout << (empty ? "EMPTY" : reply.text) << '\n';
        return ExitCode::kOk;
    }
    Json json = {{"topic", arguments.topic}, {"empty", empty}};
    add_bytes(json, "value", empty ? std::nullopt : std::optional<std::string_view>(reply.text));
    print_json(context, json);
    return ExitCode::kOk;
}

ExitCode print_document(const Context& context, const TextArguments&,
                        const TextClient::Reply& reply) {
    if (!context.json()) {
        std::cout << reply.text << '\n';
        return ExitCode::kOk;
    }
    const Json document = Json::parse(reply.text, nullptr, false);
    if (document.is_discarded())
        return context.fail(
            {Errc::kCorruption, "the broker's response is not valid JSON: " + reply.text});
    print_json(context, document);
    return ExitCode::kOk;
}

CLI::App* add(CLI::App& app, const char* name, const char* help) {
    CLI::App* verb = app.add_subcommand(name, help);
    verb->group("Text protocol");
    return verb;
}

void on_chosen(CLI::App* verb, Context& context, std::shared_ptr<TextArguments> arguments,
               TextCommand command, Print print) {
    verb->callback([&context, arguments = std::move(arguments), command, print] {
        context.work = [&context, arguments, command, print] {
            return run(context, command, *arguments, print);
        };
    });
}

}  // namespace

void add_text_verbs(CLI::App& app, Context& context) {
    const auto arguments = std::make_shared<TextArguments>();
    const auto topic = [&](CLI::App* verb) {
        verb->add_option("topic", arguments->topic, "Topic name")->required();
    };
    CLI::App* registering = add(app, "register", "Create a topic if it does not exist");
    registering->footer("\nExamples:\n  walrus-cli register orders");
    topic(registering);
    on_chosen(registering, context, arguments, TextCommand::kRegister, print_registered);

    CLI::App* put = add(app, "put", "Append a record to a topic");
    put->footer(
        "\nExamples:\n  walrus-cli put orders 'one apple'\n"
        "  walrus-cli put orders -- '--begins with dashes'\n\n"
        "A record must be smaller than 64 KiB. Use `produce` for larger records, keys and "
        "headers.");
    topic(put);
    put->add_option("payload", arguments->payload, "Record value, stored byte for byte")
        ->required();
    on_chosen(put, context, arguments, TextCommand::kPut, print_put);

    CLI::App* get =
        add(app, "get", "Read the next record of a topic and advance its shared cursor");
    get->footer(
        "\nExamples:\n"
        "  walrus-cli get orders\n"
        "  walrus-cli -o json get orders\n\n"
        "Prints the record, or EMPTY if there are no unread records. Use -o json to distinguish "
        "that\n"
        "from a record whose value is EMPTY. All text protocol clients share one cursor per "
        "topic.\n"
        "Use `consume` to read without moving the cursor.");
    topic(get);
    on_chosen(get, context, arguments, TextCommand::kGet, print_got);

    CLI::App* state = add(app, "state", "Show the segments of a topic and their leaders");
    state->footer("\nExamples:\n  walrus-cli state orders\n  walrus-cli -o json state orders");
    topic(state);
    on_chosen(state, context, arguments, TextCommand::kState, print_document);

    CLI::App* metrics = add(app, "metrics", "Show the broker's Raft state and cluster membership");
    metrics->footer("\nExamples:\n  walrus-cli metrics\n  walrus-cli -o jsonl metrics");
    on_chosen(metrics, context, arguments, TextCommand::kMetrics, print_document);
}

}  // namespace walrus::client
