#include "walrus/node/config/strangers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

namespace walrus::node {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(StrangersTest, DoorsOfThisMachineAloneAreNotToldOf) {
    EXPECT_EQ(open_to_strangers({}, {{"127.0.0.1", 8080}, {"::1", 9092}, {"localhost", 9090}}), "");
    EXPECT_EQ(open_to_strangers({}, {{"0.0.0.0", 0}, {"", 0}, {"::", 0}}), "") << "shut";
}

TEST(StrangersTest, WhatKeepsThemOutIsSaid) {
    const OpenPorts ports{{"127.0.0.1", 8080}, {"0.0.0.0", 9092}, {"::", 9090}};
    EXPECT_EQ(open_to_strangers({}, ports),
              "who reaches kafka 0.0.0.0:9092, admin [::]:9090 may do everything there; "
              "client_login, client_tls_auth, client_rules, admin_token_file or a firewall keeps "
              "strangers out");
    Config known;
    known.client_login = ClientUse::kRequired;
    EXPECT_THAT(open_to_strangers(known, ports), Not(HasSubstr("kafka")));
    known.client_login = ClientUse::kAllowed;
    EXPECT_THAT(open_to_strangers(known, ports), HasSubstr("kafka"));
    known.client_tls = ClientUse::kRequired;
    known.client_tls_auth = net::ClientProof::kRequired;
    EXPECT_EQ(open_to_strangers(known, ports), "");
    known = {};
    known.client_rules = ::testing::TempDir() + "strangers_test_rules.txt";
    std::ofstream(known.client_rules) << "allow ANONYMOUS all everything\n";
    EXPECT_THAT(open_to_strangers(known, ports), HasSubstr("kafka"));
    std::ofstream(known.client_rules) << "allow alice all everything\n";
    EXPECT_THAT(open_to_strangers(known, ports), Not(HasSubstr("kafka")));
    known.admin_token_file = "token";
    EXPECT_EQ(open_to_strangers(known, ports), "");
}

}  // namespace
}  // namespace walrus::node
