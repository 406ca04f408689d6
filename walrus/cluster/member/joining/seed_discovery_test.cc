#include "walrus/cluster/member/joining/seed_discovery.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "walrus/cluster/member/joining/seed_registry.h"
#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

// Real members, and brokers with empty disks that search for them.  Host N has the address nodeN.
class SeededHosts {
public:
    struct Search {
        std::unique_ptr<net::Transport> transport;
        std::unique_ptr<SeedDiscovery> discovery;
        std::optional<Result<SeedDecision>> decision;
        std::string reason;

        bool creates() const { return decision && *decision && (*decision)->controller.empty(); }
    };

    explicit SeededHosts(std::uint64_t seed = testing::test_seed()) : members(seed) {}

    // Starts or restarts a host with an empty disk.
    Search& search(cluster::NodeId host) {
        members.kill(host);
        searches.erase(host);
        Search& search = searches[host];
        options.peer_address = TestMembers::address_of(host);
        ++options.process;
        options.on_waiting = [&search](const std::string& reason) { search.reason = reason; };
        search.transport = members.network().attach(host, options.peer_address);
        search.discovery = std::make_unique<SeedDiscovery>(
            options, members.loop(), *search.transport,
            [&search](Result<SeedDecision> decision) { search.decision = std::move(decision); });
        return search;
    }

    bool decides(const Search& search) {
        return members.run_until([&] { return search.decision.has_value(); }, 20'000);
    }

    TestMembers members;
    SeedOptions options{
        .seeds = {"node1", "node2", "node3"}, .peer_address = "", .quiet_ms = 1'000};
    std::map<cluster::NodeId, Search> searches;
};

class SeedDiscoveryTest : public ::testing::Test, public SeededHosts {};

TEST_F(SeedDiscoveryTest, TheLowestSeedCreatesTheClusterOnceAllSeedsAreEmpty) {
    const Search& first = search(1);
    std::ranges::reverse(options.seeds);
    const Search& third = search(3);
    EXPECT_FALSE(decides(first));
    EXPECT_NE(first.reason.find("node2"), std::string::npos) << first.reason;
    const Search& second = search(2);
    ASSERT_TRUE(decides(first));
    EXPECT_TRUE(first.creates());
    EXPECT_FALSE(decides(second) || decides(third));

    searches.erase(1);
    ASSERT_TRUE(members.make_cluster({1}));
    ASSERT_TRUE(decides(third));
    EXPECT_EQ(third.decision->value().id, 3U);
    EXPECT_EQ(third.decision->value().controller, "node1");
}

TEST_F(SeedDiscoveryTest, TheFirstBrokerReturnsUnderANewIdAfterItLostItsDisk) {
    ASSERT_TRUE(members.make_cluster({1, 2, 3}));
    members.network().isolate(1);
    const Search& lost = search(1);
    EXPECT_FALSE(decides(lost));
    members.network().heal_all();
    ASSERT_TRUE(decides(lost));
    EXPECT_FALSE(lost.creates());
    EXPECT_EQ(lost.decision->value().id, 4U);
}

TEST_F(SeedDiscoveryTest, AMajorityOfEmptySeedsCreatesNoCluster) {
    ASSERT_TRUE(members.make_cluster({1, 2, 3}));
    search(2);
    const Search& first = search(1);
    EXPECT_FALSE(decides(first));
    EXPECT_TRUE(first.reason.starts_with("a cluster exists")) << first.reason;
}

TEST_F(SeedDiscoveryTest, ASeedWithOtherSeedsGivesNoConsent) {
    const Search& first = search(1);
    search(2);
    options.seeds = {"node2", "node3"};
    search(3);
    EXPECT_FALSE(decides(first));
    EXPECT_NE(first.reason.find("node3 (it has other seeds"), std::string::npos) << first.reason;
}

TEST_F(SeedDiscoveryTest, AMemberThatIsNoSeedPreventsANewClusterThroughAnySeed) {
    for (const char* const reached : {"node1", "node3"}) {
        const Search& first = search(1);
        search(2);
        search(3);
        for (int i = 0; i < 40; ++i) {
            members.network().claim(reached, {.cluster = 7, .from = 4, .node = 1});
            members.run_for(500);
        }
        EXPECT_FALSE(first.decision) << reached;
        EXPECT_TRUE(decides(first));
    }
}

TEST_F(SeedDiscoveryTest, ARestoreAlsoWaitsForAllSeedsAndIsNotPassedOver) {
    options.is_restoring = true;
    search(2);
    EXPECT_FALSE(decides(search(1)));
    search(3);
    EXPECT_TRUE(decides(search(1)));
    options.is_restoring = false;
    EXPECT_FALSE(decides(search(1)));
}

TEST_F(SeedDiscoveryTest, ABrokerThatNeedsNoVotesKeepsOthersFromCreatingACluster) {
    options.needs_votes = false;
    EXPECT_TRUE(decides(search(2)));
    options.quiet_ms = 10'000;
    const Search& restoring = search(2);
    options.needs_votes = true;
    options.quiet_ms = 0;
    search(3);
    EXPECT_FALSE(decides(search(1)));
    EXPECT_TRUE(restoring.creates());
}

// The seeds are the registries node8 and node9.
class SeedRegistryTest : public SeedDiscoveryTest {
public:
    struct Registry {
        testing::SimEnv disk;
        std::unique_ptr<net::Transport> transport;
        std::unique_ptr<SeedRegistry> running;
    };

    SeedRegistryTest() { options.seeds = {"node8", "node9"}; }

    void restart_registry(cluster::NodeId host) {
        Registry& registry = registries[host];
        registry.running.reset();
        registry.transport.reset();
        registry.transport = members.network().attach(host, TestMembers::address_of(host));
        registry.running =
            SeedRegistry::open(registry.disk, "/data", *registry.transport, ++options.process)
                .value();
    }

    std::map<cluster::NodeId, Registry> registries;
};

TEST_F(SeedRegistryTest, OnlyTheFirstRegisteredBrokerCreatesAClusterAndOnlyWithAllRegistries) {
    restart_registry(8);
    options.preferred_id = 42;
    const Search& first = search(2);
    EXPECT_FALSE(decides(first));
    const Search& second = search(1);
    restart_registry(9);
    ASSERT_TRUE(decides(first));
    EXPECT_TRUE(first.creates());
    EXPECT_EQ(first.decision->value().id, 42U);
    EXPECT_EQ(first.decision->value().registered_brokers, 2U);
    EXPECT_FALSE(decides(second));
    searches.erase(2);
    ASSERT_TRUE(members.make_cluster({2}));
    ASSERT_TRUE(decides(second));
    EXPECT_EQ(second.decision->value().controller, "node2");
}

TEST_F(SeedRegistryTest, OneRegistryThatRemembersASilentBrokerPreventsANewCluster) {
    for (const cluster::NodeId host : {8U, 9U}) restart_registry(host);
    ASSERT_TRUE(decides(search(2)));
    searches.erase(2);
    registries.erase(8);
    for (const cluster::NodeId host : {8U, 9U}) restart_registry(host);
    const Search& other = search(1);
    EXPECT_FALSE(decides(other));
    EXPECT_NE(other.reason.find("node2"), std::string::npos) << other.reason;
}

// Hosts restart with empty disks and lose their links at random.  In half of the runs, one seed
// keeps the disk of a member, but is often stopped.
TEST(SeedDiscoveryAtRandom, AClusterIsCreatedOnlyIfNoSeedHasOne) {
    SeededRandom random(testing::test_seed());
    for (int run = 0; run < 20; ++run) {
        SeededHosts hosts(random.next());
        hosts.options.quiet_ms = random.below(2) * 1'000;
        const cluster::NodeId member = run % 2 == 0 ? 1 + random.below(3) : cluster::kNobody;
        if (member != cluster::kNobody) {
            ASSERT_TRUE(hosts.members.make_cluster({member}));
        }
        const auto restart = [&](cluster::NodeId host) {
            if (host != member) {
                hosts.search(host);
                return;
            }
            hosts.members.kill(host);
            EXPECT_TRUE(hosts.members.start(host));
        };
        for (int step = 0; step < 40; ++step) {
            const cluster::NodeId host = 1 + random.below(4);
            switch (random.below(6)) {
                case 0: hosts.members.network().cut(host, 1 + random.below(4)); break;
                case 1: hosts.members.network().heal_all(); break;
                case 2:
                    hosts.members.kill(host);
                    hosts.searches.erase(host);
                    break;
                default: restart(host);
            }
            hosts.members.run_for(random.below(4'000));
            for (const auto& [each, search] : hosts.searches)
                ASSERT_TRUE(!search.creates() || (each == 1 && member == cluster::kNobody));
        }
        hosts.members.network().heal_all();
        for (cluster::NodeId host = 1; host <= 4; ++host) restart(host);
        const SeededHosts::Search& lowest = hosts.searches.begin()->second;
        ASSERT_TRUE(hosts.decides(lowest)) << lowest.reason;
        EXPECT_EQ(lowest.creates(), member == cluster::kNobody);
    }
}

}  // namespace
}  // namespace walrus::member
