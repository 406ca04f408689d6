#include "walrus/node/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <set>

namespace walrus::node {
namespace {

using ::testing::HasSubstr;

class ConfigTest : public ::testing::Test {
protected:
    // The path of a file with this text.
    std::string file(const std::string& text) {
        const std::string path =
            ::testing::TempDir() + std::to_string(::getpid()) + "_config_test.toml";
        std::ofstream(path) << text;
        return path;
    }
    std::string file_error(const std::string& text) {
        const auto given = read_config_file(file(text));
        return given ? "no error" : given.error().message;
    }
    static Given flag(std::string name, std::vector<std::string> values) {
        return {name, std::move(values), flag_of(name)};
    }
    static std::string error_of(const Given& given) {
        const auto resolved = resolve_config(std::vector{given});
        return resolved ? "no error" : resolved.error().message;
    }
    static std::string line_of(const std::string& text, const std::string& name) {
        const std::size_t at = ("\n" + text).find("\n" + name + " = ");
        return at == std::string::npos ? "" : text.substr(at, text.find('\n', at) - at);
    }
};

TEST_F(ConfigTest, WithoutWordsHasUpstreamsDefaults) {
    const auto resolved = resolve_config({});
    ASSERT_TRUE(resolved);
    EXPECT_EQ(resolved->config.client_port, 8080);
    EXPECT_EQ(resolved->config.raft_port, 6000);
    EXPECT_EQ(resolved->config.node_dir(), "./data/node_1");
    EXPECT_EQ(resolved->config.durability, wal::DurabilityClass::kDisk);
}

TEST_F(ConfigTest, FlagsWinOverTheEnvironmentAndThatOverTheFile) {
    auto given = *read_config_file(
        file("node_id = 2\nclient_port = 1001\nkafka_port = 1002\nadmin_port = \"off\"\n"));
    std::vector<std::string> warnings;
    const std::vector<std::string> variables = {"WALRUS_CLIENT_PORT=2001", "WALRUS_KAFKA_PORT=2002",
                                                "HOME=/root", "WALRUS_SEED=7"};
    for (const Given& one : read_environment(variables, warnings)) given.push_back(one);
    given.push_back(flag("kafka_port", {"3002"}));
    const auto resolved = resolve_config(given);
    ASSERT_TRUE(resolved) << resolved.error().message;
    EXPECT_EQ(resolved->config.node_id, 2U);
    EXPECT_EQ(resolved->config.client_port, 2001);
    EXPECT_EQ(resolved->config.kafka_port, 3002);
    EXPECT_EQ(resolved->config.admin_port, std::nullopt);
    EXPECT_TRUE(warnings.empty());

    const std::string text = print_config(*resolved);
    EXPECT_THAT(line_of(text, "node_id"), HasSubstr("config_test.toml:1"));
    EXPECT_THAT(line_of(text, "client_port"), HasSubstr("2001 "));
    EXPECT_THAT(line_of(text, "client_port"), HasSubstr("# WALRUS_CLIENT_PORT"));
    EXPECT_THAT(line_of(text, "kafka_port"), HasSubstr("# --kafka-port"));
    EXPECT_THAT(line_of(text, "raft_port"), HasSubstr("# default"));
}

TEST_F(ConfigTest, WhatIsPrintedIsAFileThatSaysTheSame) {
    const std::vector<Given> given = {
        flag("data_dir", {"/tmp/a \"quoted\" \\ dir\n"}),
        flag("topic_defaults", {"retention.ms=1000", "segment.bytes=4096", "retention.ms=2000"}),
        flag("disable_io_uring", {""}),
        flag("durability", {"process"}),
        flag("kafka_port", {"off"}),
    };
    const auto first = resolve_config(given);
    ASSERT_TRUE(first) << first.error().message;
    ASSERT_EQ(first->config.topic_defaults.size(), 2U);
    EXPECT_EQ(first->config.topic_defaults[0].value, "2000");
    const auto again = read_config_file(file(print_config(*first)));
    ASSERT_TRUE(again) << again.error().message;
    const auto second = resolve_config(*again);
    ASSERT_TRUE(second) << second.error().message;
    for (const Setting& setting : settings())
        EXPECT_EQ(setting.show(first->config), setting.show(second->config)) << setting.name;
}

TEST_F(ConfigTest, ATableMayHaveItsDotsAsTomlReadsThem) {
    const std::string files[] = {
        "[topic_defaults]\nretention.ms = 60000\nmax.message.bytes = 5000\n",
        "topic_defaults.retention.ms = 60000\ntopic_defaults.max.message.bytes = \"5000\"\n",
        "[topic_defaults]\n\"retention.ms\" = 60000\n[topic_defaults.max]\nmessage.bytes = 5000\n"};
    for (const std::string& text : files) {
        const auto resolved = resolve_config(read_config_file(file(text)).value());
        ASSERT_TRUE(resolved) << resolved.error().message;
        const auto& defaults = resolved->config.topic_defaults;
        ASSERT_EQ(defaults.size(), 2U) << text;
        EXPECT_EQ(defaults[0].name + "=" + defaults[0].value, "max.message.bytes=5000");
        EXPECT_EQ(defaults[1].name + "=" + defaults[1].value, "retention.ms=60000");
    }
    EXPECT_THAT(file_error("[topic_defaults]\nretention.ms = 1.5\n"),
                HasSubstr("must be a string"));
}

TEST_F(ConfigTest, TheMemoryBudgetIsASizeOrAuto) {
    const auto budget_of = [](const std::string& text) {
        return resolve_config(std::vector{flag("memory_budget", {text})})->config.memory_budget;
    };
    EXPECT_EQ(budget_of("256MiB"), 256U << 20);
    EXPECT_EQ(budget_of("Auto"), 0U);
    EXPECT_THAT(error_of(flag("memory_budget", {"256"})), HasSubstr("at least 64MiB"));
    EXPECT_THAT(error_of(flag("memory_budget", {"much"})), HasSubstr("at least 64MiB"));
}

TEST_F(ConfigTest, SizesAndTimesMayHaveUnitsAndWordsAnyCase) {
    const auto resolved = resolve_config(
        read_config_file(file("log_file_bytes = \"64MiB\"\nring_size_bytes = \"8 m\"\n"
                              "idle_timeout_ms = \"10s\"\nmonitor_check_ms = \"2min\"\n"
                              "log_level = \"WARN\"\ndurability = \"Process\"\n"
                              "bootstrap = \"No\"\n"))
            .value());
    ASSERT_TRUE(resolved) << resolved.error().message;
    const Config& config = resolved->config;
    EXPECT_EQ(config.log_file_bytes, 64U << 20);
    EXPECT_EQ(config.ring_size_bytes, 8U << 20);
    EXPECT_EQ(config.idle_timeout_ms, 10'000U);
    EXPECT_EQ(config.monitor_check_ms, 120'000U);
    EXPECT_EQ(config.log_level, LogLevel::kWarn);
    EXPECT_EQ(config.durability, wal::DurabilityClass::kProcess);
    EXPECT_THAT(error_of(flag("log_file_bytes", {"64s"})), HasSubstr("such as 64MiB"));
    EXPECT_THAT(error_of(flag("idle_timeout_ms", {"10MiB"})), HasSubstr("such as 10s"));
    EXPECT_THAT(error_of(flag("idle_timeout_ms", {"99999999999999999999d"})), HasSubstr("10s"));
    EXPECT_THAT(error_of(flag("idle_timeout_ms", {"213503982334602d"})), HasSubstr("10s"));
    EXPECT_THAT(error_of(flag("node_id", {"1k"})), HasSubstr("must be a number"));
}

TEST_F(ConfigTest, EverySettingHasUniqueNamesHelpAGroupAndAValueType) {
    std::set<std::string> names;
    for (const std::string& name : setting_names()) EXPECT_TRUE(names.insert(name).second) << name;
    for (const Setting& setting : settings()) {
        EXPECT_TRUE(setting.help.ends_with('.')) << setting.name;
        EXPECT_FALSE(setting.group.empty()) << setting.name;
        EXPECT_EQ(setting.value_name.empty(), setting.is_switch) << setting.name;
    }
    EXPECT_EQ(flag_of("node_id"), "--node-id");
    EXPECT_EQ(variable_of("node_id"), "WALRUS_NODE_ID");
}

TEST_F(ConfigTest, StandardNamesSetTheReleasedSettings) {
    auto given = *read_config_file(file("acl_file = \"acls\"\nsort_percent = 5\n"));
    std::vector<std::string> warnings;
    const std::vector<std::string> variables = {"WALRUS_WAL_REWRITE_PERCENT=20",
                                                "WALRUS_WAL_FILE_BYTES=1GiB"};
    for (const Given& one : read_environment(variables, warnings)) given.push_back(one);
    const auto resolved = resolve_config(given);
    ASSERT_TRUE(resolved) << resolved.error().message;
    EXPECT_EQ(resolved->config.client_rules, "acls");
    EXPECT_EQ(resolved->config.sort_percent, 20U);
    EXPECT_EQ(resolved->config.log_file_bytes, 1U << 30);
    EXPECT_THAT(line_of(print_config(*resolved), "sort_percent"),
                HasSubstr("# WALRUS_WAL_REWRITE_PERCENT"));
}

TEST_F(ConfigTest, BothNamesOfASettingAreRejectedInAFileAndReportedInTheEnvironment) {
    EXPECT_THAT(file_error("acl_file = \"a\"\nclient_rules = \"\"\n"),
                HasSubstr("acl_file and client_rules are the same setting"));
    std::vector<std::string> warnings;
    const std::vector<std::string> variables = {"WALRUS_ACL_FILE=a", "WALRUS_CLIENT_RULES="};
    EXPECT_EQ(resolve_config(read_environment(variables, warnings)).value().config.client_rules,
              "a");
    EXPECT_THAT(warnings, ::testing::ElementsAre(HasSubstr("using WALRUS_ACL_FILE")));
}

TEST_F(ConfigTest, ServiceLinksAreIgnoredWithoutAWarning) {
    std::vector<std::string> variables;
    for (const std::string service :
         {"WALRUS", "WALRUS_KAFKA", "WALRUS_ADMIN", "WALRUS_CLIENT", "WALRUS_TEXT", "WALRUS_RAFT",
          "WALRUS_KAFKA_ADVERTISE", "WALRUS_KAFKA_0"})
        for (const char* link :
             {"_PORT=tcp://10.96.0.12:9092", "_PORT=udp://[fd00::1]:9092",
              "_PORT=sctp://10.96.0.12:1", "_SERVICE_HOST=10.96.0.12", "_SERVICE_PORT=9092",
              "_SERVICE_PORT_KAFKA=9092", "_PORT_9092_TCP=tcp://10.96.0.12:9092",
              "_PORT_9092_TCP_PORT=9092", "_PORT_9092_TCP_ADDR=10.96.0.12",
              "_PORT_9092_TCP_PROTO=tcp", "_NAME=/app/walrus", "_ENV_PORT=1"})
            variables.push_back(service + link);
    std::vector<std::string> warnings;
    EXPECT_TRUE(read_environment(variables, warnings).empty());
    EXPECT_THAT(warnings, ::testing::IsEmpty());
}

TEST_F(ConfigTest, NoSettingIsMistakenForAServiceLink) {
    std::vector<std::string> warnings;
    for (const std::string& name : setting_names())
        EXPECT_EQ(read_environment(std::vector{variable_of(name) + "=/1"}, warnings).size(), 1U)
            << name;
}

TEST_F(ConfigTest, AllowedHostsAreNamesSeparatedByCommas) {
    const auto resolved =
        resolve_config(std::vector{flag("admin_allowed_hosts", {"A.example, *.svc", "b"})});
    EXPECT_THAT(resolved.value().config.admin_allowed_hosts,
                ::testing::ElementsAre("a.example", "*.svc", "b"));
    for (const char* host : {"a.example:9090", "http://a.example", "a*", "*."})
        EXPECT_THAT(error_of(flag("admin_allowed_hosts", {host})), HasSubstr("must be a host name"))
            << host;
}

// --- error paths ---

TEST_F(ConfigTest, AnUnknownKeyIsAnErrorWithASuggestion) {
    EXPECT_THAT(file_error("node_id = 1\nkafak_port = 1\n"),
                HasSubstr(":2: unknown setting kafak_port, did you mean 'kafka_port'?"));
    EXPECT_THAT(file_error("zzzzzzzzzzzzz = 1\n"), HasSubstr("unknown setting zzzzzzzzzzzzz"));
    EXPECT_EQ(file_error("zzzzzzzzzzzzz = 1\n").find("did you mean"), std::string::npos);
}

TEST_F(ConfigTest, AFileThatIsNoTomlIsToldWithItsLine) {
    EXPECT_THAT(file_error("node_id = 1\nclient_port = = 2\n"), HasSubstr(".toml:2: "));
    EXPECT_THAT(file_error("node_id = [1]\n"), HasSubstr("node_id: must be a string"));
    EXPECT_THAT(file_error("node_id = 1.5\n"), HasSubstr("node_id: must be a string"));
    const auto directory = read_config_file(::testing::TempDir());
    ASSERT_FALSE(directory);
    EXPECT_THAT(directory.error().message, HasSubstr("is a directory"));
    EXPECT_EQ(read_config_file("/dev/zero").error().code, Errc::kTooLarge);
    const auto absent = read_config_file("/no/such/walrus.toml");
    ASSERT_FALSE(absent);
    EXPECT_EQ(absent.error().code, Errc::kNotFound);
}

TEST_F(ConfigTest, AValueThatCannotBeIsToldWithWhatCouldBe) {
    EXPECT_EQ(error_of(flag("node_id", {"x"})),
              "--node-id: node_id: 'x': must be a number from 1 to 2147483647");
    EXPECT_EQ(error_of(flag("client_port", {"70000"})),
              "--client-port: client_port: '70000': must be a port from 0 (any) to 65535, or off");
    EXPECT_THAT(error_of(flag("durability", {"maybe"})), HasSubstr("one of none, process"));
    EXPECT_THAT(error_of(flag("log_level", {"loud"})), HasSubstr("debug, info, warn or error"));
    EXPECT_THAT(error_of(flag("topic_defaults", {"retention.ms"})), HasSubstr("NAME=VALUE"));
    EXPECT_THAT(error_of(flag("disable_io_uring", {"maybe"})), HasSubstr("true or false"));
    EXPECT_THAT(error_of(flag("data_dir", {""})), HasSubstr("data_dir: must not be empty"));
    EXPECT_THAT(error_of(flag("ring_size_bytes", {"1g"})), HasSubstr("must not be below"));
    EXPECT_THAT(error_of(flag("ring_size_bytes", {"1048577"})), HasSubstr("multiples of 4096"));
}

TEST_F(ConfigTest, AClusterIsRefusedRatherThanPretended) {
    EXPECT_EQ(error_of(flag("join", {"10.0.0.1:6001"})), "no error");
    EXPECT_EQ(error_of(flag("initial_peer", {"a:1", "b:2"})), "no error");
    EXPECT_THAT(error_of(flag("join", {"10.0.0.1"})), HasSubstr("must be HOST:PORT"));
    for (const char* peer : {"10.0.0.1:", ":6000", "10.0.0.1:x", "10.0.0.1:0", "10.0.0.1:66000",
                             "http://10.0.0.1:6000"})
        EXPECT_THAT(error_of(flag("join", {peer})), HasSubstr("must be HOST:PORT")) << peer;
    EXPECT_THAT(error_of(flag("initial_peer", {"a:1", "b"})), HasSubstr("'b': must be HOST:PORT"));
    const auto both =
        resolve_config(std::vector{flag("bootstrap", {""}), flag("join", {"10.0.0.1:6001"})});
    EXPECT_THAT(both.error().message, HasSubstr("remove one of the two"));
    const auto nowhere =
        resolve_config(std::vector{flag("bootstrap", {""}), flag("raft_host", {"0.0.0.0"})});
    EXPECT_THAT(nowhere.error().message, HasSubstr("raft_advertise_host: must be set"));
    EXPECT_EQ(error_of(flag("raft_port", {"6001"})), "no error");
}

TEST_F(ConfigTest, TlsBetweenNodesTakesAllOfItsFilesOrNone) {
    const std::vector<Given> all = {flag("peer_tls_cert", {"c.pem"}), flag("peer_tls_key", {"k"}),
                                    flag("peer_tls_ca", {"ca.pem"})};
    EXPECT_TRUE(resolve_config(all));
    EXPECT_THAT(error_of(flag("peer_tls_ca", {"ca.pem"})),
                HasSubstr("peer_tls_cert, peer_tls_key: must be set"));
    EXPECT_THAT(resolve_config(std::vector{all[0], all[2]}).error().message,
                HasSubstr("peer_tls_key: must be set"));
}

TEST_F(ConfigTest, TlsForClientsTakesACertificateAndItsKey) {
    const Given allowed = flag("client_tls", {"Allowed"});
    const Given cert = flag("client_tls_cert", {"c.pem"});
    const Given key = flag("client_tls_key", {"k"});
    const auto resolved = resolve_config(std::vector{allowed, cert, key});
    ASSERT_TRUE(resolved) << resolved.error().message;
    EXPECT_EQ(resolved->config.client_tls, ClientUse::kAllowed);
    EXPECT_EQ(resolved->config.client_tls_auth, net::ClientProof::kNone);
    EXPECT_THAT(error_of(allowed), HasSubstr("client_tls_cert, client_tls_key: must be set"));
    EXPECT_THAT(resolve_config(std::vector{allowed, cert}).error().message,
                HasSubstr("client_tls_key: must be set"));
    EXPECT_THAT(error_of(flag("client_tls", {"yes"})), HasSubstr("off, allowed or required"));
}

TEST_F(ConfigTest, ClientsAreAskedForCertificatesOfAnAuthority) {
    const std::vector<Given> given = {flag("client_tls", {"required"}),
                                      flag("client_tls_cert", {"c.pem"}),
                                      flag("client_tls_key", {"k"})};
    const auto auth_with = [&](const Given& one, const Given& other) -> std::string {
        std::vector<Given> all = given;
        all.push_back(one);
        all.push_back(other);
        const auto resolved = resolve_config(all);
        return resolved ? find_setting("client_tls_auth")->show(resolved->config)
                        : resolved.error().message;
    };
    const Given authority = flag("client_tls_ca", {"ca.pem"});
    EXPECT_EQ(auth_with(authority, authority), "\"asked\"");
    EXPECT_EQ(auth_with(authority, flag("client_tls_auth", {"required"})), "\"required\"");
    EXPECT_EQ(auth_with(authority, flag("client_tls_auth", {"none"})), "\"none\"");
    EXPECT_THAT(auth_with(given[0], flag("client_tls_auth", {"required"})),
                HasSubstr("client_tls_ca: must be set"));
}

// A request of 0x160301.. bytes begins like TLS.
TEST_F(ConfigTest, WhereTlsIsAllowedRequestsAreShorterThanWhatLooksLikeIt) {
    const auto error_with = [&](const char* use, const char* bytes) {
        const auto resolved = resolve_config(
            std::vector{flag("client_tls", {use}), flag("client_tls_cert", {"c.pem"}),
                        flag("client_tls_key", {"k"}), flag("max_request_bytes", {bytes})});
        return resolved ? "no error" : resolved.error().message;
    };
    EXPECT_EQ(error_with("allowed", "369295615"), "no error");
    EXPECT_THAT(error_with("allowed", "369295616"), HasSubstr("max_request_bytes: must be below"));
    EXPECT_EQ(error_with("required", "369295616"), "no error");
}

TEST_F(ConfigTest, AnAddressThatNobodyCanReachMustBeAdvertisedByAnother) {
    EXPECT_THAT(error_of(flag("kafka_host", {"0.0.0.0"})), HasSubstr("kafka_advertise_host"));
    const std::vector<Given> both = {flag("kafka_host", {"0.0.0.0"}),
                                     flag("kafka_advertise_host", {"broker1"})};
    EXPECT_TRUE(resolve_config(both));
}

TEST_F(ConfigTest, TwoDoorsNeedTwoPorts) {
    const auto both = [](const char* host) {
        const std::vector<Given> given = {flag("client_port", {"9000"}),
                                          flag("admin_port", {"9000"}),
                                          flag("client_host", {host})};
        const auto resolved = resolve_config(given);
        return resolved ? "no error" : resolved.error().message;
    };
    EXPECT_EQ(both("127.0.0.1"),
              "text_port, admin_port: both are 9000; each listener needs its own port");
    EXPECT_THAT(both("0.0.0.0"), HasSubstr("both are 9000"));
    EXPECT_EQ(both("127.0.0.2"), "no error");
    EXPECT_EQ(error_of(flag("client_port", {"6000"})), "no error") << "raft_port is of clusters";
    EXPECT_THAT(resolve_config(std::vector{flag("client_port", {"6000"}), flag("bootstrap", {""})})
                    .error()
                    .message,
                HasSubstr("text_port, raft_port"));
}

TEST_F(ConfigTest, VariablesOfTheClientAreNoSlips) {
    std::vector<std::string> warnings;
    const std::vector<std::string> variables = {"WALRUS_ADMIN=a:1", "WALRUS_ADDR=a:2",
                                                "WALRUS_KAFKA=a:3", "WALRUS_CONFIG=w.toml",
                                                "WALRUS_TLS_CA=ca.pem"};
    EXPECT_TRUE(read_environment(variables, warnings).empty());
    EXPECT_TRUE(warnings.empty()) << warnings.front();
}

TEST_F(ConfigTest, ASlipOfThePenInTheEnvironmentIsAWarning) {
    std::vector<std::string> warnings;
    const std::vector<std::string> variables = {"WALRUS_NODE_IDD=1"};
    EXPECT_TRUE(read_environment(variables, warnings).empty());
    ASSERT_EQ(warnings.size(), 1U);
    EXPECT_THAT(warnings[0], HasSubstr("did you mean 'WALRUS_NODE_ID'?"));
}

}  // namespace
}  // namespace walrus::node
