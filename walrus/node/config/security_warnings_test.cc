#include "walrus/node/config/security_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace walrus::node {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::string text_of(const SecurityWarnings& warnings) {
    std::string text;
    for (const SecurityWarning& warning : warnings) text += warning.id + ": " + warning.message;
    return text;
}

std::string open_listeners(const Config& config, const OpenPorts& ports,
                           const Rules* acls = nullptr) {
    return text_of(listener_warnings(config, ports, acls));
}

TEST(SecurityWarningsTest, LoopbackAndClosedListenersGiveNoWarning) {
    EXPECT_EQ(open_listeners({}, {{"127.0.0.1", 8080}, {"::1", 9092}, {"localhost", 9090}}), "");
    EXPECT_EQ(open_listeners({}, {{"0.0.0.0", 0}, {"", 0}, {"::", 0}}), "");
    EXPECT_EQ(text_of(config_warnings({})), "");
}

TEST(SecurityWarningsTest, ListenersWithoutAuthenticationAreNamed) {
    const OpenPorts ports{{"127.0.0.1", 8080}, {"0.0.0.0", 9092}, {"::", 9090}};
    EXPECT_THAT(open_listeners({}, ports),
                HasSubstr("listeners kafka 0.0.0.0:9092, admin [::]:9090 accept unauthenticated"));
    Config config;
    config.client_login = ClientUse::kRequired;
    EXPECT_THAT(open_listeners(config, ports), Not(HasSubstr("kafka")));
    config.client_login = ClientUse::kAllowed;
    EXPECT_THAT(open_listeners(config, ports), HasSubstr("kafka"));
    config.client_tls = ClientUse::kRequired;
    config.client_tls_auth = net::ClientProof::kRequired;
    EXPECT_EQ(open_listeners(config, ports), "");
    const auto open = Rules::parse("", "allow ANONYMOUS all everything").value();
    EXPECT_THAT(open_listeners({}, ports, open.get()), HasSubstr("kafka"));
    const auto closed = Rules::parse("", "allow alice all everything").value();
    EXPECT_EQ(open_listeners({}, ports, closed.get()), "");
}

TEST(SecurityWarningsTest, AReachablePeerListenerNeedsAuthentication) {
    Config config;
    for (const char* host : {"0.0.0.0", "::", "10.0.0.1", "broker1", "127.example.org"}) {
        config.raft_host = host;
        EXPECT_THAT(text_of(config_warnings(config)), HasSubstr("peer_listener_without_tls"));
    }
    for (const auto setting :
         {&Config::peer_tls_cert, &Config::cluster_secret_file, &Config::super_users}) {
        Config secured = config;
        secured.*setting = "value";
        EXPECT_EQ(text_of(config_warnings(secured)), "");
    }
}

}  // namespace
}  // namespace walrus::node
