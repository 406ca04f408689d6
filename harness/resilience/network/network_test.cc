// Both networks keep one contract: real programs at their places, cut and mended.
#include "harness/resilience/network/network.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <filesystem>

#include "harness/metrics/paced_clock.h"
#include "harness/resilience/network/closed_ports.h"
#include "harness/resilience/network/link_shaper.h"
#include "harness/resilience/network/test_server.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

class NetworkTest : public ::testing::TestWithParam<NetworkKind> {
protected:
    void SetUp() override {
        auto made = make_network(GetParam(), kNodes, warning_);
        if (!made && made.error().code == Errc::kUnsupported) {
            GTEST_SKIP() << "NOT TESTED: " << made.error().message;
        }
        ASSERT_TRUE(made) << made.error().message;
        network_ = std::move(*made);
    }

    std::vector<bool> probe(const std::vector<Link>& links) {
        const auto arrived = network_->probe(links);
        EXPECT_TRUE(arrived) << arrived.error().message;
        return arrived ? *arrived : std::vector<bool>();
    }
    bool all_pass(const std::vector<Link>& links) {
        return std::ranges::all_of(probe(links), [](bool one) { return one; });
    }
    void break_them(const std::vector<Link>& links, const LinkState& state = {.cut = true}) {
        const auto broken = break_links(*network_, links, state);
        ASSERT_TRUE(broken) << broken.error().message;
        seen_ = *broken;
    }
    void mend(const std::vector<Link>& links) {
        const auto mended = mend_links(*network_, links);
        ASSERT_TRUE(mended) << mended.error().message;
        seen_ = *mended;
    }
    // Until something more was dropped there.
    void await_drop(Link link, std::uint64_t before) {
        while (network_->dropped({&link, 1}).value_or(0) <= before) continue;
    }
    std::uint64_t dropped(Link link) { return network_->dropped({&link, 1}).value_or(0); }

    // An echo at node 0, and the port at which it is found.
    std::unique_ptr<PlacedProgram> echo() {
        auto server = std::make_unique<PlacedProgram>(*network_, 0, kEcho,
                                                      std::vector{network_->place(0).host});
        const auto port = static_cast<std::uint16_t>(std::stoi(server->line()));
        port_ = std::to_string(port);
        if (const auto door = network_->place(0).door) {
            EXPECT_NE(door(port).value_or(port), port);
            EXPECT_EQ(door(port).value_or(1), door(port).value_or(2));
            port_ = std::to_string(door(port).value_or(0));
        }
        return server;
    }
    std::unique_ptr<PlacedProgram> asker(std::uint32_t node) {
        return std::make_unique<PlacedProgram>(*network_, node, kAsk,
                                               std::vector{network_->place(0).host, port_});
    }

    static constexpr std::uint32_t kNodes = 3;
    std::string warning_;
    std::string seen_;
    std::string port_;
    std::unique_ptr<Network> network_;
};

INSTANTIATE_TEST_SUITE_P(Kinds, NetworkTest,
                         ::testing::Values(NetworkKind::kNamespaces, NetworkKind::kProxy),
                         [](const auto& kind) { return std::string(network_name(kind.param)); });

TEST_P(NetworkTest, LetsEverythingPassAtFirst) {
    EXPECT_EQ(network_->kind(), GetParam());
    EXPECT_TRUE(all_pass(all_links(kNodes)));
}

TEST_P(NetworkTest, CutsWhatItIsToldAndNothingElse) {
    for (const auto& links : {isolating(1, kNodes), cutting_peers(2, kNodes),
                              cutting_clients(0, kNodes), halving(1, kNodes), ringing(2, kNodes),
                              one_way(0, true, kNodes), one_way(0, false, kNodes)}) {
        break_them(links);
        EXPECT_THAT(seen_, HasSubstr("no probe passes " + links_text(links)));
        for (const Link link : all_links(kNodes)) {
            const bool is_cut = std::ranges::find(links, link) != links.end();
            EXPECT_EQ(probe({link}).front(), !is_cut) << links_text({&link, 1});
        }
        mend(links);
        EXPECT_TRUE(all_pass(all_links(kNodes)));
    }
}

TEST_P(NetworkTest, ACutConnectionOfClientsIsSilentAndGoesOnWhenMended) {
    const auto server = echo();
    const std::string host = network_->place(0).host;
    FileDescriptor client(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(std::stoi(port_)));
    ASSERT_EQ(::inet_pton(AF_INET, host.c_str(), &address.sin_addr), 1);
    ASSERT_EQ(::connect(client.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    char reply[8] = {};
    ASSERT_EQ(::send(client.get(), "before", 6, 0), 6);
    ASSERT_EQ(::recv(client.get(), reply, 6, MSG_WAITALL), 6);

    const Link there{.from = kClients, .to = 0};
    break_them(cutting_clients(0, kNodes));
    const std::uint64_t before = dropped(there);
    ASSERT_EQ(::send(client.get(), "during", 6, 0), 6);
    await_drop(there, before);
    EXPECT_EQ(::recv(client.get(), reply, 6, MSG_DONTWAIT), -1);
    mend(cutting_clients(0, kNodes));
    ASSERT_EQ(::recv(client.get(), reply, 6, MSG_WAITALL), 6);
    EXPECT_STREQ(reply, "during");
}

TEST_P(NetworkTest, NodesAreToldApart) {
    const auto server = echo();
    const auto second = asker(1);
    const auto third = asker(2);
    for (const auto& node : {second.get(), third.get()}) {
        node->say("hello");
        EXPECT_EQ(node->line(), "hello");
    }
    const Link there{.from = 1, .to = 0};
    break_them({there});
    const std::uint64_t before = dropped(there);
    second->say("held");
    third->say("passes");
    EXPECT_EQ(third->line(), "passes");
    await_drop(there, before);
    EXPECT_FALSE(second->has_spoken());
    mend({there});
    EXPECT_EQ(second->line(), "held");
}

TEST_P(NetworkTest, OnlyTheWayBackMayBeCut) {
    const auto server = echo();
    const auto second = asker(1);
    second->say("hello");
    EXPECT_EQ(second->line(), "hello");
    const Link back{.from = 0, .to = 1};
    break_them({back});
    const std::uint64_t before = dropped(back);
    second->say("heard");
    await_drop(back, before);
    EXPECT_FALSE(second->has_spoken());
    mend({back});
    EXPECT_EQ(second->line(), "heard");
}

TEST_P(NetworkTest, AnOldPidIsNobodyWhenItsNodeHasANewOne) {
    const auto server = echo();
    const auto old = asker(1);
    const auto next = asker(1);
    for (const auto& node : {old.get(), next.get()}) {
        node->say("hello");
        EXPECT_EQ(node->line(), "hello");
    }
    const Link there{.from = 1, .to = 0};
    break_them({there});
    const std::uint64_t before = dropped(there);
    next->say("held");
    await_drop(there, before);
    EXPECT_FALSE(next->has_spoken());
    mend({there});
    EXPECT_EQ(next->line(), "held");
}

TEST(ProxyNetwork, DelaysAndLimits) {
    std::string warning;
    const auto network = make_network(NetworkKind::kProxy, 2, warning);
    ASSERT_TRUE(network);
    const auto links = cutting_peers(0, 2);
    const auto slowed =
        break_links(**network, links, {.delay_ns = 30'000'000, .bytes_per_s = 100'000});
    ASSERT_TRUE(slowed) << slowed.error().message;
    const auto throttled = break_links(**network, cutting_clients(1, 2), {.bytes_per_s = 100'000});
    ASSERT_TRUE(throttled) << throttled.error().message;
    EXPECT_THAT(*slowed, HasSubstr("100000 bytes/s"));
    EXPECT_TRUE(mend_links(**network, links));
}

TEST(NamespaceNetwork, SlowsNothing) {
    std::string warning;
    const auto network = make_network(NetworkKind::kNamespaces, 2, warning);
    if (!network) GTEST_SKIP() << "NOT TESTED: " << network.error().message;
    const Status set = (*network)->set(cutting_peers(0, 2), {.delay_ns = 1});
    ASSERT_FALSE(set);
    EXPECT_EQ(set.error().code, Errc::kUnsupported);
    EXPECT_THAT(set.error().message, HasSubstr("network = \"proxy\""));
}

TEST(NamespaceNetwork, GivesTheThreadBack) {
    const auto here = [] { return std::filesystem::read_symlink("/proc/thread-self/ns/net"); };
    const auto before = here();
    std::string warning;
    auto network = make_network(NetworkKind::kNamespaces, 2, warning);
    if (!network) GTEST_SKIP() << "NOT TESTED: " << network.error().message;
    EXPECT_NE(here(), before);
    network->reset();
    if (::geteuid() == 0) {
        EXPECT_EQ(here(), before);
    }
}

// Whether a process is in the network namespace with this name.
bool is_inhabited(const std::filesystem::path& space) {
    for (const auto& entry : std::filesystem::directory_iterator("/proc")) {
        std::error_code gone;
        if (std::filesystem::read_symlink(entry.path() / "ns/net", gone) == space) return true;
    }
    return false;
}

TEST(NamespaceNetwork, NothingIsLeftWhenItsOwnerIsKilled) {
    int told[2];
    ASSERT_EQ(::pipe2(told, O_CLOEXEC), 0);
    const pid_t owner = ::fork();
    if (owner == 0) {
        std::string warning;
        auto network = make_network(NetworkKind::kNamespaces, 2, warning);
        if (!network) ::_exit(0);
        PlacedProgram server(**network, 0, kEcho, {(*network)->place(0).host});
        server.line();
        const pid_t pid = server.pid();
        EXPECT_EQ(::write(told[1], &pid, sizeof pid), ssize_t{sizeof pid});
        for (;;) ::pause();
    }
    ::close(told[1]);
    pid_t server = 0;
    const bool is_up = ::read(told[0], &server, sizeof server) == sizeof server;
    std::filesystem::path spaces[2];
    if (is_up) {
        for (int i = 0; i < 2; ++i) {
            const pid_t pid = i == 0 ? owner : server;
            spaces[i] = std::filesystem::read_symlink("/proc/" + std::to_string(pid) + "/ns/net");
            EXPECT_TRUE(is_inhabited(spaces[i]));
        }
        EXPECT_NE(spaces[0], spaces[1]);
    }
    ::kill(owner, SIGKILL);
    ::waitpid(owner, nullptr, 0);
    ::close(told[0]);
    if (!is_up) GTEST_SKIP() << "NOT TESTED: no namespaces here";
    for (const auto& space : spaces) {
        while (is_inhabited(space)) continue;  // The server dies with its owner, in a moment.
    }
}

TEST_P(NetworkTest, CountsTheBytesThatEachNodeSendsToItsPeers) {
    const auto server = echo();
    const auto peer = asker(1);
    peer->say(std::string(20'000, 'x'));
    peer->line();
    using ::testing::Ge;
    EXPECT_THAT(*network_->peer_bytes(),
                ::testing::ElementsAre(Ge(20'000U), Ge(20'000U), ::testing::Lt(1'000U)));
}

class NamespacesTest : public NetworkTest {};
INSTANTIATE_TEST_SUITE_P(Kinds, NamespacesTest, ::testing::Values(NetworkKind::kNamespaces),
                         [](const auto&) { return "namespaces"; });

TEST_P(NamespacesTest, AClosedPortBlocksOnlyTheConnectionsOfOneDirection) {
    const auto server = echo();
    const PlacedProgram listener(*network_, 2, kEcho, {network_->place(2).host});
    listener.line();
    const auto blocked = asker(1);
    blocked->say("before");
    ASSERT_EQ(blocked->line(), "before");
    ClosedPorts ports;
    const auto closed = ports.close(*network_, std::vector<Link>{{1, 0}, {0, 2}});
    ASSERT_TRUE(closed) << closed.error().message;
    blocked->say("during");
    const auto reverse = asker(2);
    reverse->say("reverse");
    EXPECT_EQ(reverse->line(), "reverse");
    EXPECT_FALSE(blocked->has_spoken());
    ASSERT_TRUE(ports.open());
    EXPECT_EQ(blocked->line(), "during");
}

TEST_P(NamespacesTest, AllPeersShareTheCapThatRemainsAfterAnotherIsRemoved) {
    const auto server = echo();
    LinkShaper shaper(*network_);
    const Status capped = shaper.add_cap(0, {.bytes_per_s = 100'000});
    ASSERT_TRUE(capped) << capped.error().message;
    ASSERT_TRUE(shaper.add_cap(0, {.bytes_per_s = 1'000}));
    ASSERT_TRUE(shaper.remove_cap(0, {.bytes_per_s = 1'000}));
    const std::unique_ptr<PlacedProgram> peers[] = {asker(1), asker(2)};
    const std::uint64_t begin_ns = kernel_clock().monotonic_ns();
    for (const auto& peer : peers) peer->say(std::string(40'000, 'x'));
    for (const auto& peer : peers) peer->line();
    EXPECT_GT(kernel_clock().monotonic_ns() - begin_ns, 750'000'000U);
    EXPECT_GE(shaper.counts(0)->bytes, 80'000U);
    EXPECT_GT(shaper.counts(0)->waits, 0U);
}

}  // namespace
}  // namespace walrus::harness
