// Peers that are known by name, with a DNS that is slow, fails or changes.
#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "walrus/net/peers/test_peers.h"

namespace walrus::net {
namespace {

class ResolverTest : public ::testing::Test, protected TestPeers {
protected:
    // Starts three brokers, of which the first resolves names with `lookup`.
    void start_with(decltype(DnsOptions::lookup) lookup, std::uint64_t timeout_ms = 60'000) {
        PeerTransportOptions options = quick();
        options.dns = {.timeout_ms = timeout_ms, .refresh_ms = 0, .lookup = std::move(lookup)};
        start(1, options);
        start(2);
        start(3);
    }
    std::string address(const std::string& host, int node) {
        return host + ":" + std::to_string(port(node));
    }
};

TEST_F(ResolverTest, ASlowNameDelaysNoOtherAndItsLateResultIsUsed) {
    std::promise<void> release;
    start_with(
        [released = release.get_future().share()](const std::string& host) {
            if (host == "slow.test") released.wait();
            return IpAddresses{"127.0.0.1"};
        },
        5);
    introduce(1, 2, address("slow.test", 2));
    introduce(1, 3, address("fast.test", 3));
    wait_for("1 connected 3");

    const Error error = ask(1, address("slow.test", 2), "?").error();
    EXPECT_EQ(error.code, Errc::kBusy);
    EXPECT_NE(error.message.find("DNS lookup of slow.test"), std::string::npos);

    release.set_value();
    wait_for("1 connected 2");
}

TEST_F(ResolverTest, TheLastGoodAddressSurvivesFailedLookups) {
    const auto lookups = std::make_shared<std::atomic<int>>(0);
    start_with([lookups](const std::string&) -> Result<IpAddresses> {
        if (++*lookups == 1) return IpAddresses{"127.0.0.1"};
        return Error{Errc::kIo, "no such name"};
    });
    while (*lookups < 3) ASSERT_TRUE(ask(1, address("known.test", 2), "?"));

    const Error error = ask(1, address("other.test", 2), "?").error();
    EXPECT_EQ(error.code, Errc::kIo);
    EXPECT_NE(error.message.find("DNS lookup of other.test failed"), std::string::npos);
}

TEST_F(ResolverTest, AChangedAddressReplacesTheCachedOne) {
    start_with([lookups = std::make_shared<std::atomic<int>>(0)](const std::string&) {
        return IpAddresses{++*lookups == 1 ? "127.0.0.2" : "127.0.0.1"};
    });
    introduce(1, 2, address("moved.test", 2));
    wait_for("1 connected 2");
}

TEST_F(ResolverTest, AHungLookupDoesNotDelayTheShutdown) {
    std::promise<void> release;
    start_with([released = release.get_future().share()](const std::string&) {
        released.wait();
        return IpAddresses{"127.0.0.1"};
    });
    introduce(1, 2, address("hung.test", 2));
    stop(1);
    release.set_value();
}

}  // namespace
}  // namespace walrus::net
