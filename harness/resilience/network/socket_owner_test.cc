#include "harness/resilience/network/socket_owner.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <list>
#include <string>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

class SocketOwnerTest : public ::testing::Test {
protected:
    // Opens a connection to the listener, and returns its local port.
    std::uint16_t connect(const asio::ip::address& address = asio::ip::address_v4::loopback()) {
        clients_.emplace_back(loop_).connect({address, listener_.local_endpoint().port()});
        return clients_.back().local_endpoint().port();
    }
    bool is_ours(std::uint16_t port) const {
        return owner_of_connection(port, listener_.local_endpoint().port(), {{::getpid(), 0}}) ==
               ::getpid();
    }
    static std::uint64_t bytes_read() {
        const std::string text = read_whole_file("/proc/thread-self/io").value_or("rchar: 0");
        return std::stoull(text.substr(text.find(' ')));
    }

    asio::io_context loop_;
    asio::ip::tcp::acceptor listener_{loop_, {asio::ip::address_v4::loopback(), 0}};
    std::list<asio::ip::tcp::socket> clients_;
};

TEST_F(SocketOwnerTest, FindsAnIpv6SocketWithAMappedAddressAsJavaUses) {
    if (::access("/proc/net/tcp6", F_OK) != 0) GTEST_SKIP() << "this kernel has no IPv6";
    EXPECT_TRUE(is_ours(connect(asio::ip::make_address("::ffff:127.0.0.1"))));
}

// A proxy that is slowed down by abandoned connections makes its clients abandon more of them.
TEST_F(SocketOwnerTest, ALookupDoesNotReadTheOtherConnections) {
    if (bytes_read() + bytes_read() == 0) GTEST_SKIP() << "this kernel has no I/O accounting";
    std::uint16_t closed = 0;
    for (int i = 0; i < 100; ++i) closed = connect();
    const std::uint16_t reset = connect();
    clients_.back().set_option(asio::socket_base::linger(true, 0));
    const std::uint16_t open = connect();
    clients_.erase(clients_.begin(), std::prev(clients_.end()));

    const std::uint64_t before = bytes_read();
    EXPECT_TRUE(is_ours(open));
    EXPECT_FALSE(is_ours(closed));
    EXPECT_FALSE(is_ours(reset));
    EXPECT_LT(bytes_read() - before, 10'000U) << "does this kernel have the module tcp_diag?";
}

}  // namespace
}  // namespace walrus::harness
