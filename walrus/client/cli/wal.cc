#include <CLI/CLI.hpp>
#include <memory>

#include "walrus/base/log.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/wal/tool/wal_verbs.h"

namespace walrus::client {
namespace {

wal_tool::Output output_of(Output output) {
    switch (output) {
        case Output::kText: return wal_tool::Output::kText;
        case Output::kJson: return wal_tool::Output::kJson;
        case Output::kJsonLines: break;
    }
    return wal_tool::Output::kJsonLines;
}

}  // namespace

void add_wal(CLI::App& app, Context& context) {
    CLI::App* wal = app.add_subcommand(
        "wal", "Verify, dump or repair the write-ahead log (WAL) of a stopped broker");
    wal->require_subcommand(1);
    wal->footer(
        "\nExamples:\n"
        "  walrus-cli wal verify data/node_1/cluster/replicas/wal\n"
        "  walrus-cli wal dump DIR --topic 7 --limit 20    # 7 is an ID from `cluster partitions`\n"
        "  walrus-cli wal repair DIR --yes\n\n"
        "Exit codes: 0 success, 1 failure or corrupt acknowledged data, 2 usage error, 3 no WAL "
        "found.");
    const auto options = std::make_shared<wal::Options>();
    wal_tool::add_wal_verbs(*wal, [&context, options](auto run) {
        context.work = [&context, options, run = std::move(run)] {
            set_log_sink(stderr_log_sink(context.quiet ? LogLevel::kWarn : LogLevel::kInfo));
            return static_cast<ExitCode>(run({.program = "walrus-cli wal",
                                              .options = *options,
                                              .output = output_of(context.output),
                                              .yes = context.yes}));
        };
    });
    for (CLI::App* verb : wal->get_subcommands([](const CLI::App*) { return true; })) {
        verb->add_option("directory", options->data_dir, "Directory of the WAL")->required();
        verb->add_option("--key", options->key,
                         "Instance key, if the directory contains several WALs");
        verb->footer("\nExamples:\n  walrus-cli wal " + verb->get_name() +
                     " DIR\n  walrus-cli -o json wal " + verb->get_name() + " DIR");
    }
}

}  // namespace walrus::client
