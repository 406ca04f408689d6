#include "walrus/net/listener.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <array>
#include <thread>

#include "walrus/net/socket_address.h"

namespace walrus::net {
namespace {

using asio::ip::tcp;
using ::testing::StartsWith;

// Returns the address that a listener on `host` reports for a client, or "" if it cannot connect.
std::string reported_address(const std::string& host, const char* client_address) {
    AsioLoop loop;
    std::string reported;
    const auto listener = Listener::open(loop, "test", host, 0, [&](tcp::socket, std::string from) {
                              reported = std::move(from);
                              loop.stop();
                          }).value();
    tcp::socket client(loop.context());
    asio::error_code error;
    client.connect({asio::ip::make_address(client_address), listener->port()}, error);
    if (!error) loop.run();
    return reported;
}

// Makes the kernel behave as if it had no IPv6, for the calling thread.
bool remove_ipv6() {
    std::array<sock_filter, 6> filter = {{
        {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
        {BPF_JMP | BPF_JEQ | BPF_K, 0, 3, SYS_socket},
        {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, args)},
        {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, AF_INET6},
        {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ERRNO | EAFNOSUPPORT},
        {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
    }};
    const sock_fprog program{filter.size(), filter.data()};
    return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

TEST(Listener, AnIpv4ClientOfAllAddressesHasItsIpv4Address) {
    for (const char* const host : {"", "::"})
        EXPECT_THAT(reported_address(host, "127.0.0.1"), StartsWith("127.0.0.1:"));
}

TEST(Listener, AnEmptyHostAcceptsIpv6) {
    AsioLoop loop;
    if (!Listener::bind(loop, "test", "::1", 0, {})) GTEST_SKIP() << "this host has no IPv6";
    EXPECT_THAT(reported_address("", "::1"), StartsWith("[::1]:"));
}

TEST(Listener, AllAddressesAreThoseOfIpv4OnAHostWithoutIpv6) {
    std::thread([] {
        if (!remove_ipv6()) GTEST_SKIP() << "this host has no seccomp";
        EXPECT_EQ(host_to_bind("::"), "0.0.0.0");
        for (const char* const host : {"", "::"})
            EXPECT_THAT(reported_address(host, "127.0.0.1"), StartsWith("127.0.0.1:"));
    }).join();
}

}  // namespace
}  // namespace walrus::net
