#include "harness/metrics/resource_use.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/busy_polling.h"

namespace walrus::harness {
namespace {

TEST(ResourceUse, KeepsTheBusiestDiskAndTheBusiestConnectionWithAQueue) {
    ResourceTotals begin;
    begin.disks = {{"a", {"a", {.active_ms = 900, .request_ms = 900}}}, {"b", {"b", {}, 5}}};
    begin.connections = {{1, {"queued", 100, 100}}};
    ResourceTotals end = begin;
    end.disks["a"].device = {.active_ms = 1000, .request_ms = 1000};
    end.disks["b"] = {"b", {.active_ms = 800, .request_ms = 300}, 25};
    end.connections = {{1, {"queued", 700, 500, 0, 9}},
                       {2, {"no queue", 0, 900, 0, 0}},
                       {3, {"slow receiver", 0, 900, 800, 9}}};
    const ResourceUse use = resources_between(begin, end);
    ASSERT_TRUE(use.disk && use.connection);
    EXPECT_EQ(use.disk->name, "b");
    EXPECT_EQ(use.disk->device.busy_ns(), 300'000'000U);
    EXPECT_EQ(use.disk->system_bytes, 20U);
    EXPECT_EQ(use.connection->name, "queued");
    EXPECT_EQ(use.connection->sent_bytes, 600U);
}

TEST(ResourceUse, AProcessIsEitherTheSystemOrItsClient) {
    const pid_t own = ::getpid();
    EXPECT_EQ(observe_resources({&own, 1}, {}).client_cpu_ns, 0U);
    EXPECT_TRUE(observe_resources({&own, 1}, {}).system.threads.contains(own));
    EXPECT_GT(observe_resources({}, {}).client_cpu_ns, 0U);
}

TEST(BusyPolling, CountsOnlyPollsThatFindNothing) {
    constexpr std::uint64_t kSpinNs = 20'000'000;
    const auto pipe = make_pipe();
    ASSERT_TRUE(pipe);
    const auto polling_of = [](pollfd descriptor) {
        const std::uint64_t before_ns = busy_polling_ns(::gettid());
        const std::uint64_t end_ns = process_cpu_ns(::getpid()) + kSpinNs;
        while (process_cpu_ns(::getpid()) < end_ns) EXPECT_GE(::poll(&descriptor, 1, 0), 0);
        return busy_polling_ns(::gettid()) - before_ns;
    };
    EXPECT_EQ(polling_of({pipe->write_end.get(), POLLOUT, 0}), 0U);
    EXPECT_GT(polling_of({pipe->read_end.get(), POLLIN, 0}), 0U);
}

TEST(ResourceUse, SeesTheQueueOfAConnectionThatNobodyReads) {
    const FileDescriptor listener(::socket(AF_INET, SOCK_STREAM, 0));
    const FileDescriptor sender(::socket(AF_INET, SOCK_STREAM, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    const int receive_bytes = 4096;
    ASSERT_EQ(
        ::setsockopt(listener.get(), SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof receive_bytes),
        0);
    ASSERT_EQ(::bind(listener.get(), generic, size), 0);
    ASSERT_EQ(::listen(listener.get(), 1), 0);
    ASSERT_EQ(::getsockname(listener.get(), generic, &size), 0);
    ASSERT_EQ(::connect(sender.get(), generic, size), 0);
    const ResourceTotals begin = observe_resources({}, {});
    if (begin.connections.empty()) GTEST_SKIP() << "this kernel has no sock_diag for TCP";
    const std::string block(65'536, 'x');
    while (::send(sender.get(), block.data(), block.size(), MSG_DONTWAIT) > 0) continue;
    const ResourceUse use = resources_between(begin, observe_resources({}, {}));
    ASSERT_TRUE(use.connection);
    EXPECT_THAT(use.connection->name,
                ::testing::EndsWith(" to 127.0.0.1:" + std::to_string(ntohs(address.sin_port))));
}

}  // namespace
}  // namespace walrus::harness
