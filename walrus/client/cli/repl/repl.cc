#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <optional>

#include "walrus/base/version.h"
#include "walrus/client/cli/line_source.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/record_text.h"
#include "walrus/client/cli/repl/line_editor.h"
#include "walrus/client/cli/repl/repl_session.h"
#include "walrus/client/cli/verbs.h"

namespace walrus::client {
namespace {

constexpr const char* kPrompt = "\U0001F9AD > ";
constexpr const char* kBanner = R"(walrus-cli {}: interactive shell for the text protocol.
  REGISTER topic | PUT topic payload | GET topic | STATE topic | METRICS
  Tab completes, and the arrow keys recall earlier lines. Type help for help, or exit to quit.
)";

constexpr const char* kCommands =
    "REGISTER topic       create a topic if it does not exist\n"
    "PUT topic payload    append a record; the payload is the rest of the line\n"
    "GET topic            read the next record and advance the shared cursor, or print EMPTY\n"
    "STATE topic          show the topic's segments and their leaders\n"
    "METRICS              show the broker's Raft state and cluster membership\n"
    "exit, quit, q        quit (or press Ctrl-D)\n";

// What is answered here, for people only: a line from a pipe is sent whatever it says.
bool is_help(std::string_view line) {
    return line == "help" || line == "HELP" || line == "?";
}

void print_answer(const Context& context, std::string_view line,
                  const ReplSession::Answer& answer) {
    if (!answer.status) {
        static_cast<void>(context.fail(answer.status.error()));
    } else if (answer.reply.empty()) {
        return;
    } else if (context.json()) {
        Json json = Json::object();
        add_bytes(json, "command", line);
        add_bytes(json, "reply", answer.reply);
        json["ok"] = !answer.refused;
        print_json(context, json);
    } else {
        std::cout << answer.reply << '\n';
    }
    std::cout.flush();
}

ExitCode run_interactive(const Context& context, ReplSession& session) {
    catch_interrupts();
    if (!context.quiet) fmt::print(stdout, kBanner, kVersion);
    LineEditor editor(kPrompt, context.history_file,
                      [&](std::string_view before) { return session.completions(before); });
    while (const auto typed = editor.read()) {
        if (is_help(*typed)) {
            std::cout << kCommands << std::flush;
            continue;
        }
        const std::string line = with_capital_command(*typed);
        const auto answer = session.line(line);
        if (answer.next == ReplSession::Next::kQuit) return ExitCode::kOk;
        print_answer(context, line, answer);
    }
    std::cout << '\n';
    return interrupted() ? ExitCode::kInterrupted : ExitCode::kOk;
}

// Lines from a pipe or a file: no banner and no prompt, and the exit code tells whether each
// command was done.
ExitCode run_piped(const Context& context, ReplSession& session) {
    catch_interrupts();
    auto lines = LineSource::open("-");
    if (!lines) return context.fail(lines.error());
    bool refused = false;
    while (true) {
        std::string_view line;
        const auto there = lines->next(line);
        if (!there) return context.fail(there.error());
        if (!*there) break;
        const auto answer = session.line(with_capital_command(line));
        if (answer.next == ReplSession::Next::kQuit) break;
        // What follows may build on what was lost.
        if (!answer.status) return context.fail(answer.status.error());
        print_answer(context, line, answer);
        refused = refused || answer.refused;
    }
    if (interrupted()) return ExitCode::kInterrupted;
    return context.finish(refused ? ExitCode::kFailure : ExitCode::kOk);
}

}  // namespace

ExitCode run_repl(const Context& context) {
    ReplSession session([&context] { return context.connect_text(); });
    if (const Status opened = session.open(); !opened) return context.fail(opened.error());
    const bool terminal = ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
    return terminal ? run_interactive(context, session) : run_piped(context, session);
}

void add_repl(CLI::App& app, Context& context) {
    CLI::App* repl = app.add_subcommand(
        "repl", "Run text protocol commands interactively or from a pipe (the default)");
    repl->group("Text protocol");
    repl->footer(
        "\nExamples:\n  walrus-cli\n  walrus-cli --addr 10.0.0.5:8080 repl\n"
        "  printf 'REGISTER t\\nPUT t hello\\nGET t\\n' | walrus-cli\n\n"
        "Command names are case-insensitive. Piped commands are sent one at a time, and the exit\n"
        "code is 1 if any response was an error.");
    repl->callback([&context] { context.work = [&context] { return run_repl(context); }; });
}

}  // namespace walrus::client
