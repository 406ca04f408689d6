// What a commit of metadata costs: one round trip and one disk write, on real stores.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <ranges>
#include <string>
#include <vector>

#include "walrus/simulator/sim_host.h"
#include "walrus/simulator/sim_raft.h"

namespace walrus::testing {
namespace {

constexpr std::uint64_t kOneWayNs = 10 * kMsNs;
constexpr std::uint64_t kDiskMostNs = 2 * kMsNs;  // Of one durable write.
constexpr std::size_t kVoters = 3;

// Three members that agree and rest.  Every frame takes kOneWayNs.
class SimCommitTest : public ::testing::Test {
protected:
    SimCommitTest() {
        NetworkWeather weather;
        weather.min_delay_ns = weather.max_delay_ns = kOneWayNs;
        network_.set_weather(weather);
        raft::ConfState conf;
        for (raft::NodeId id = 1; id <= kVoters; ++id) conf.voters.push_back(id);
        for (const raft::NodeId id : conf.voters) add(id, conf);
        run_until([this] { return leader() != nullptr && rests(); });
    }

    void add(raft::NodeId id, const raft::ConfState& conf) {
        SimHostOptions options;
        options.address = id;
        options.disk_delay_ns = kDiskMostNs / 2;
        auto& host = hosts_[id];
        host = std::make_unique<SimHost>(options, schedule_, network_, random_);
        host->add_machine([this](SimHost& at, std::uint8_t channel) {
            return SimRaft::start(at, channel, options_);
        });
        EXPECT_TRUE(SimRaft::format(*host, options_, conf));
        EXPECT_TRUE(host->start());
        // The engine also prepares its next file; nobody waits for that.
        const auto counts = [this, id](const SimOperation& operation) {
            if (operation.kind == SimOperation::Kind::kDurableWrite) ++disk_writes_[id];
            return false;
        };
        host->disk().fail_when(counts, Errc::kIo);
    }

    SimRaft& raft(raft::NodeId id) { return static_cast<SimRaft&>(hosts_.at(id)->machine(0)); }
    SimHost* leader() {
        for (const auto& [id, host] : hosts_) {
            if (raft(id).raft().role() == raft::Role::kLeader) return host.get();
        }
        return nullptr;
    }
    bool rests() {
        const raft::Index last = raft(leader()->address()).raft().log().last_index();
        return std::ranges::all_of(
            hosts_, [&](const auto& entry) { return raft(entry.first).applied().index == last; });
    }
    void run_until(const std::function<bool()>& done) {
        const std::uint64_t limit_ns = schedule_.now_ns() + 60 * kSecondNs;
        while (!done()) ASSERT_TRUE(schedule_.run_next(limit_ns)) << "it never happens";
    }

    // Proposes, and returns the time until the leader knows that it is committed.
    std::uint64_t commit_one() {
        SimHost& host = *leader();
        SimRaft& at = raft(host.address());
        disk_writes_.clear();
        const std::uint64_t began_ns = schedule_.now_ns();
        raft::Index index = 0;
        host.run([&] {
            index = at.raft().propose(Payload("a command")).value().index;
            at.work();
        });
        run_until([&] { return at.raft().log().commit_index() >= index; });
        return schedule_.now_ns() - began_ns;
    }

    SeededRandom random_{1};
    SimSchedule schedule_;
    SimNetwork network_{schedule_, random_};
    SimRaftOptions options_;
    std::map<raft::NodeId, std::unique_ptr<SimHost>> hosts_;
    std::map<raft::NodeId, std::uint64_t> disk_writes_;  // Durable ones, by node.
};

// [D] 10.2.1: the leader's own write goes on beside the round trip, so that only the followers' is
// on the way.
TEST_F(SimCommitTest, ACommitTakesOneRoundTripAndOneDiskWrite) {
    constexpr int kCommits = 100;
    int with_one = 0;
    for (int i = 0; i < kCommits; ++i) {
        const std::uint64_t took_ns = commit_one();
        EXPECT_GE(took_ns, 2 * kOneWayNs);
        EXPECT_LE(took_ns, 2 * kOneWayNs + kDiskMostNs);
        EXPECT_GE(disk_writes_.size(), 2U) << "a majority has it on disk";
        const auto writes = std::views::values(disk_writes_);
        // More where the log goes on in its next file or is written anew, which are small here.
        with_one += std::ranges::all_of(writes, [](auto count) { return count == 1; }) ? 1 : 0;
        run_until([this] { return rests(); });
    }
    EXPECT_GE(with_one, kCommits * 9 / 10);
}

TEST_F(SimCommitTest, NeitherTheLeadersSlowDiskNorOneFollowersIsWaitedFor) {
    for (const auto& [slow, host] : hosts_) {
        host->set_disk_slowness(10'000);
        // What was handed to the slow disk before stays with it; one commit is what is measured.
        const std::uint64_t took_ns = commit_one();
        EXPECT_LE(took_ns, 2 * kOneWayNs + kDiskMostNs) << "node " << slow;
        host->set_disk_slowness(1);
        run_until([this] { return rests(); });
    }
}

// What is proposed while a write is under way shares the next one.
TEST_F(SimCommitTest, ManyProposalsShareADiskWrite) {
    SimHost& host = *leader();
    SimRaft& at = raft(host.address());
    disk_writes_.clear();
    host.run([&] {
        for (int i = 0; i < 100; ++i) {
            ASSERT_TRUE(at.raft().propose(Payload("a command")));
            at.work();
        }
    });
    run_until([this] { return rests(); });
    for (const auto& [id, writes] : disk_writes_) EXPECT_LE(writes, 3U) << "node " << id;
}

}  // namespace
}  // namespace walrus::testing
