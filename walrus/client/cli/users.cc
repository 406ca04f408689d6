#include <fmt/format.h>
#include <fmt/ranges.h>
#include <termios.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <map>
#include <memory>

#include "walrus/base/bytes.h"
#include "walrus/base/printable.h"
#include "walrus/base/random.h"
#include "walrus/client/cli/cluster/cluster_request.h"
#include "walrus/client/cli/line_source.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/quotas.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/protocol/kafka/user_messages.h"
#include "walrus/protocol/scram.h"

namespace walrus::client {
namespace {

using namespace protocol::kafka;

constexpr int kSaltWords = 2;

struct UserArguments {
    std::string name;
    std::string mechanism = "SCRAM-SHA-256";
    std::string password_file;
    std::uint32_t rounds = protocol::kFewestRounds;
};

// What is typed is not shown.
class SilentTerminal {
public:
    SilentTerminal() : is_one_(::tcgetattr(STDIN_FILENO, &before_) == 0) {
        if (!is_one_) return;
        termios silent = before_;
        silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
        ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    }
    ~SilentTerminal() {
        if (is_one_) ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
    }
    SilentTerminal(const SilentTerminal&) = delete;
    SilentTerminal& operator=(const SilentTerminal&) = delete;

    bool is_one() const { return is_one_; }

private:
    termios before_{};
    const bool is_one_;
};

// The first line of the file or of standard input.
Result<std::string> read_password(const UserArguments& arguments) {
    const auto prompt = [&] {
        const SilentTerminal terminal;
        if (terminal.is_one()) fmt::print(stderr, "Password for {}: ", printable(arguments.name));
        auto line = read_first_line("-");
        if (terminal.is_one()) fmt::print(stderr, "\n");
        return line;
    };
    auto password =
        arguments.password_file.empty() ? prompt() : read_first_line(arguments.password_file);
    if (!password)
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot read the password: {}", password.error().message)};
    if (password->empty()) return Error{Errc::kInvalidArgument, "the password is empty"};
    return password;
}

std::string draw_salt() {
    SystemRandom random;
    std::string salt;
    for (int i = 0; i < kSaltWords; ++i) {
        std::byte raw[sizeof(std::uint64_t)];
        store_le(raw, random.next());
        salt.append(reinterpret_cast<const char*>(raw), sizeof raw);
    }
    return salt;
}

ExitCode print_credential(const Context& context, const UserArguments& arguments) {
    const std::string& name = arguments.name;
    const bool is_word =
        std::ranges::none_of(name, [](unsigned char c) { return c <= ' ' || c == 0x7F; });
    if (name.empty() || !is_word || name.starts_with('#'))
        return context.usage(
            "a user name must not be empty, contain whitespace or control characters, or start "
            "with #");
    const auto hash = protocol::parse_mechanism(arguments.mechanism);
    if (!hash) return context.fail(hash.error());
    const auto password = read_password(arguments);
    if (!password) return context.fail(password.error());
    const std::string secret = protocol::secret_text(
        protocol::make_secret(*hash, *password, draw_salt(), arguments.rounds));
    if (context.json())
        print_json(context,
                   {{"name", name}, {"mechanism", arguments.mechanism}, {"secret", secret}});
    else
        std::cout << name << ' ' << arguments.mechanism << ' ' << secret << '\n';
    return context.finish();
}

// Name "*": the limits of whoever has none of his own.
Result<std::map<std::string, Json>> kept_users(const Context& context) {
    const auto secrets = ask_cluster<DescribeUserScramCredentialsResponse>(
        context, DescribeUserScramCredentialsRequest{}, "cannot list users");
    if (!secrets) return secrets.error();
    const auto limits = read_quotas(context);
    if (!limits) return limits.error();
    std::map<std::string, Json> users;
    const auto user = [&](const std::string& name) -> Json& {
        return users
            .try_emplace(
                name,
                Json{{"name", name}, {"mechanisms", Json::array()}, {"limits", Json::object()}})
            .first->second;
    };
    for (const DescribedUser& each : secrets->users)
        for (const DescribedSecret& secret : each.secrets)
            user(each.name)["mechanisms"].push_back(secret.mechanism == 1 ? "SCRAM-SHA-256"
                                                                          : "SCRAM-SHA-512");
    for (const auto& [owner, quotas] : *limits)
        if (owner.second.empty()) user(owner.first)["limits"] = quotas;
    return users;
}

ExitCode list_users(const Context& context, const UserArguments&) {
    const auto users = kept_users(context);
    if (!users) return context.fail(users.error());
    Json all = Json::array();
    Table table({"USER", "MECHANISMS", "LIMITS"});
    for (const auto& [name, user] : *users) {
        all.push_back(user);
        std::vector<std::string> limits;
        for (const auto& limit : user["limits"].items())
            limits.push_back(limit.key() + "=" + limit.value().dump());
        table.add(
            {name,
             fmt::format("{}", fmt::join(user["mechanisms"].get<std::vector<std::string>>(), ",")),
             fmt::format("{}", fmt::join(limits, ","))});
    }
    context.json() ? print_json_list(context, all) : table.print(context);
    return context.finish();
}

template <class Response>
ExitCode change_user(const Context& context, const auto& request, const std::string& name,
                     const char* done) {
    const auto answer = ask_cluster<Response>(
        context, request, fmt::format("cannot change the credentials of user {}", name));
    if (!answer) return context.fail(answer.error());
    if (context.json())
        print_json(context, {{"name", name}, {"result", done}});
    else if (!context.quiet)
        print_line("user {}: {}", name, done);
    return context.finish();
}

// For both mechanisms: a former password must not live on in the other one.
ExitCode set_user(const Context& context, const UserArguments& arguments) {
    const auto password = read_password(arguments);
    if (!password) return context.fail(password.error());
    const std::string salt = draw_salt();
    const auto salted = [&](protocol::ScramHash hash) {
        return protocol::salt_password(hash, *password, salt, arguments.rounds);
    };
    const std::array both = {salted(protocol::ScramHash::kSha256),
                             salted(protocol::ScramHash::kSha512)};
    AlterUserScramCredentialsRequest request;
    for (std::int8_t mechanism = 1; const std::string& each : both)
        request.upsertions.push_back({arguments.name, mechanism++,
                                      static_cast<std::int32_t>(arguments.rounds), as_bytes(salt),
                                      as_bytes(each)});
    return change_user<AlterUserScramCredentialsResponse>(context, request, arguments.name,
                                                          "password set");
}

ExitCode delete_user(const Context& context, const UserArguments& arguments) {
    const DescribeUserScramCredentialsRequest question{std::vector<UserName>{{arguments.name}}};
    const auto known = ask_cluster<DescribeUserScramCredentialsResponse>(
        context, question, fmt::format("cannot describe user {}", arguments.name));
    if (!known) return context.fail(known.error());
    AlterUserScramCredentialsRequest request;
    for (const DescribedUser& user : known->users)
        for (const DescribedSecret& secret : user.secrets)
            request.deletions.push_back({user.name, secret.mechanism});
    if (request.deletions.empty())
        return context.fail(
            {Errc::kNotFound,
             fmt::format("the cluster stores no credentials for user {}; a user defined in "
                         "users_file must be removed from that file on each broker",
                         arguments.name)});
    return change_user<AlterUserScramCredentialsResponse>(context, request, arguments.name,
                                                          "deleted");
}

}  // namespace

void add_users(CLI::App& app, Context& context) {
    CLI::App* noun = app.add_subcommand("users", "Manage SCRAM users and their quotas");
    noun->require_subcommand(1);
    noun->footer(
        "\nExamples:\n  walrus-cli users set alice < password.txt\n  walrus-cli users list");
    const auto arguments = std::make_shared<UserArguments>();
    const auto add = [&](const std::string& name, const char* about, const std::string& example,
                         auto work) {
        CLI::App* verb = noun->add_subcommand(name, about);
        verb->footer("\nExamples:\n  walrus-cli users " + name + " " + example);
        if (name != "list") verb->add_option("name", arguments->name, "User name")->required();
        verb->callback([&context, arguments, work] {
            context.work = [&context, arguments, work] { return work(context, *arguments); };
        });
        return verb;
    };
    add("list", "List the users and quotas that the cluster stores", "-o json", list_users);
    CLI::App* set =
        add("set", "Create a user, or change a user's password", "alice < password.txt", set_user);
    add("delete", "Delete a user's SCRAM credentials (ACLs and quotas are kept)", "alice",
        delete_user);
    add_set_quotas(*noun, "limit", "Set quotas for a user (the same as `quotas set`)", context);
    CLI::App* line = add("line", "Print a SCRAM credential as a line for the broker's users_file",
                         "alice >> users.txt", print_credential);
    line->add_option("--mechanism", arguments->mechanism,
                     "SASL mechanism: SCRAM-SHA-256 or SCRAM-SHA-512")
        ->capture_default_str();
    for (CLI::App* verb : {set, line}) {
        verb->add_option(
            "--password-file", arguments->password_file,
            "Read the password from the first line of this file (default: standard input)");
        verb->add_option(
                "--iterations", arguments->rounds,
                "SCRAM iteration count; a higher count slows down both guessing and authentication")
            ->check(CLI::Range(protocol::kFewestRounds, protocol::kMostRounds))
            ->capture_default_str();
    }
}

}  // namespace walrus::client
