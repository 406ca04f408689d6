#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <fstream>
#include <iostream>
#include <map>
#include <memory>

#include "walrus/base/bytes.h"
#include "walrus/base/random.h"
#include "walrus/client/cli/cluster_request.h"
#include "walrus/client/cli/print.h"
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
    std::map<std::string, std::optional<std::uint64_t>> limits;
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
    std::string password;
    if (!arguments.password_file.empty()) {
        std::ifstream file(arguments.password_file);
        if (!file)
            return Error{Errc::kInvalidArgument,
                         "--password-file " + arguments.password_file + ": cannot be read"};
        std::getline(file, password);
    } else {
        const SilentTerminal terminal;
        if (terminal.is_one()) fmt::print(stderr, "Password of {}: ", arguments.name);
        std::getline(std::cin, password);
        if (terminal.is_one()) fmt::print(stderr, "\n");
    }
    if (password.ends_with('\r')) password.pop_back();
    if (password.empty()) return Error{Errc::kInvalidArgument, "the password is empty"};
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

ExitCode print_line(const Context& context, const UserArguments& arguments) {
    const std::string& name = arguments.name;
    const bool is_word =
        std::ranges::none_of(name, [](unsigned char c) { return c <= ' ' || c == 0x7F; });
    if (name.empty() || !is_word || name.starts_with('#'))
        return context.usage("a user's name has no spaces and does not begin with #");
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
    const auto limits = ask_cluster<DescribeClientQuotasResponse>(
        context, DescribeClientQuotasRequest{}, "cannot list limits");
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
    for (const DescribedQuota& each : limits->entries.value_or(std::vector<DescribedQuota>()))
        for (const auto& [key, value] : each.values)
            if (each.entity.size() == 1)
                user(each.entity[0].name.value_or("*"))["limits"][key] =
                    static_cast<std::uint64_t>(value);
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
    const auto answer = ask_cluster<Response>(context, request, "user " + name);
    if (!answer) return context.fail(answer.error());
    if (context.json())
        print_json(context, {{"name", name}, {"result", done}});
    else if (!context.quiet)
        std::cout << "user " << name << ": " << done << '\n';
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
    const auto known = ask_cluster<DescribeUserScramCredentialsResponse>(context, question,
                                                                         "user " + arguments.name);
    if (!known) return context.fail(known.error());
    AlterUserScramCredentialsRequest request;
    for (const DescribedUser& user : known->users)
        for (const DescribedSecret& secret : user.secrets)
            request.deletions.push_back({user.name, secret.mechanism});
    if (request.deletions.empty())
        return context.fail({Errc::kNotFound, "the cluster keeps no user " + arguments.name +
                                                  "; those of client_users go from that file"});
    return change_user<AlterUserScramCredentialsResponse>(context, request, arguments.name,
                                                          "deleted");
}

ExitCode limit_user(const Context& context, const UserArguments& arguments) {
    AlterableQuota quota{{{"user"}}};
    if (arguments.name != "*") quota.entity[0].name = arguments.name;
    for (const auto& [key, value] : arguments.limits)
        if (value) quota.changes.push_back({key, static_cast<double>(*value), *value == 0});
    if (quota.changes.empty()) return context.usage("name a limit, such as --produce 10MiB");
    return change_user<AlterClientQuotasResponse>(context, AlterClientQuotasRequest{{quota}},
                                                  arguments.name, "limits set");
}

}  // namespace

void add_users(CLI::App& app, Context& context) {
    CLI::App* noun = app.add_subcommand("users", "Those who may log in, and their limits");
    noun->require_subcommand(1);
    const auto arguments = std::make_shared<UserArguments>();
    const auto add = [&](const std::string& name, const char* about, const std::string& example,
                         auto work) {
        CLI::App* verb = noun->add_subcommand(name, about);
        verb->footer("\nExamples:\n  walrus-cli users " + name + " " + example);
        if (name != "list")
            verb->add_option("name", arguments->name, "The user's name")->required();
        verb->callback([&context, arguments, work] {
            context.work = [&context, arguments, work] { return work(context, *arguments); };
        });
        return verb;
    };
    add("list", "The users and limits that the cluster keeps", "-o json", list_users);
    CLI::App* set = add("set", "Make a user of the cluster, or give him another password",
                        "alice < password.txt", set_user);
    add("delete", "Take a user's password away; his rules and limits stay", "alice", delete_user);
    CLI::App* limit = add("limit", "What a user ('*': each) may take of a node; 0 lifts a limit",
                          "alice --produce 10MiB --connections 20", limit_user);
    limit->add_option("--produce", arguments->limits["producer_byte_rate"], "Bytes a second")
        ->transform(CLI::AsSizeValue(true));
    limit->add_option("--consume", arguments->limits["consumer_byte_rate"], "Bytes a second")
        ->transform(CLI::AsSizeValue(true));
    limit->add_option("--requests", arguments->limits["request_rate"], "Requests a second");
    limit->add_option("--connections", arguments->limits["connections"], "At one time");
    CLI::App* line = add("line", "The line of a user for walrusd's client_users",
                         "alice >> users.txt", print_line);
    line->add_option("--mechanism", arguments->mechanism, "SCRAM-SHA-256 or SCRAM-SHA-512")
        ->capture_default_str();
    for (CLI::App* verb : {set, line}) {
        verb->add_option("--password-file", arguments->password_file,
                         "File whose first line is the password; else standard input has it");
        verb->add_option(
                "--iterations", arguments->rounds,
                "Rounds of hashing: more make guessing, and each login of a client, slower")
            ->check(CLI::Range(protocol::kFewestRounds, protocol::kMostRounds))
            ->capture_default_str();
    }
}

}  // namespace walrus::client
