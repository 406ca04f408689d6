// The order in which the offset commits of busy groups complete.
#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

class OffsetWriterTest : public TransactionalWorld {
protected:
    OffsetWriterTest() : TransactionalWorld(with_groups_in_metadata()) {
        make("t");
        EXPECT_TRUE(world_.commit("first", "t", 0));
    }

    // With large metadata, 24 commits fill a command.
    void commit(const std::string& group, std::uint64_t offset, bool is_large) {
        const CommittedOffset committed{.offset = Offset{offset},
                                        .metadata = std::string(is_large ? 4'000 : 0, 'x')};
        ++submitted_;
        store().commit(group, {{"t", 0, committed}}, [this, group](const Status& status) {
            EXPECT_TRUE(status);
            completed_.push_back(group);
        });
    }
    // Waits for all commits, and returns how many completed before the group's first.
    std::ptrdiff_t position_of(const std::string& group) {
        EXPECT_TRUE(world_.run_until([&] { return completed_.size() == submitted_; }));
        return std::ranges::find(completed_, group) - completed_.begin();
    }
    OffsetStore& store() { return world_[world_.controller()].offsets(); }

    std::size_t submitted_ = 0;
    std::vector<std::string> completed_;
};

TEST_F(OffsetWriterTest, ASmallCommitJoinsTheNextCommandAlthoughManyGroupsWait) {
    for (int group = 0; group < 200; ++group) commit(std::to_string(group), 1, true);
    commit("small", 1, false);
    EXPECT_LT(position_of("small"), 30);
}

TEST_F(OffsetWriterTest, ABusyGroupTakesTurnsWithOthersAndKeepsItsOrder) {
    for (std::uint64_t offset = 0; offset < 200; ++offset) commit("busy", offset, true);
    commit("busy", 200, false);
    commit("other", 1, true);
    EXPECT_LE(position_of("other"), 2);
    EXPECT_EQ(store().committed("busy", "t", 0).value().offset, Offset{200});
}

}  // namespace
}  // namespace walrus::broker
