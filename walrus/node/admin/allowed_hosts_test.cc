#include "walrus/node/admin/allowed_hosts.h"

#include <gtest/gtest.h>

namespace walrus::node {
namespace {

TEST(AllowedHosts, AddressesAndLocalhostNeedNoConfiguration) {
    for (const char* host :
         {"127.0.0.1:9090", "10.0.0.7", "[::1]:9090", "[fd00::7]", "::1", "[fe80::1%eth0]:9090",
          "localhost", "LOCALHOST.:9090", "a.localhost:1", ""})
        EXPECT_TRUE(AllowedHosts().allows(host)) << host;
}

TEST(AllowedHosts, NamesThatOnlyResembleAnAllowedNameAreRejected) {
    Config config;
    config.kafka_advertise_host = "broker1.example.com";
    config.admin_allowed_hosts = {"*.corp.example"};
    for (const char* host :
         {"other.example:9090", "127.0.0.1.other.example", "localhost.other.example",
          "notlocalhost", "broker1.example", "xbroker1.example.com",
          "broker1.example.com.other.example", "xcorp.example", "localhost:1@other.example",
          "[other.example]:9090", "1.2.3.4%.other.example", "9090"})
        EXPECT_FALSE(AllowedHosts(config).allows(host)) << host;
}

TEST(AllowedHosts, ConfiguredAndAdvertisedNamesAreAllowed) {
    Config config;
    config.kafka_advertise_host = "Broker1.example.com";
    config.raft_advertise_host = "walrus-0.walrus";
    config.kafka_listeners = "outside=PLAINTEXT://0.0.0.0:9094=public.example:443";
    config.admin_allowed_hosts = {"*.corp.example", "metrics"};
    for (const char* host : {"broker1.example.com:9090", "walrus-0.walrus.", "public.example:9090",
                             "a.b.corp.example", "metrics:80"})
        EXPECT_TRUE(AllowedHosts(config).allows(host)) << host;
    config.admin_allowed_hosts = {"*"};
    EXPECT_TRUE(AllowedHosts(config).allows("other.example"));
}

}  // namespace
}  // namespace walrus::node
