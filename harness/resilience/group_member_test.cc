// A group member against a scripted broker, and the checker's verdict on the history it writes.
#include "harness/resilience/group_member.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <latch>
#include <utility>

#include "harness/driver/scratch_directory.h"
#include "harness/resilience/history/group_deliveries.h"
#include "harness/streams/test_streams.h"
#include "harness/workload/payload.h"

namespace walrus::harness {
namespace {

// One partition that always has another record.  Each poll returns one record, and a new client
// starts `resume_error` records after the committed offset.
class ScriptedGroup final : public MemoryStreams {
public:
    static constexpr std::int64_t kRecords = 12;

    explicit ScriptedGroup(std::int64_t resume_error) : resume_error_(resume_error) {}

    Result<std::unique_ptr<GroupConsumer>> consumer(const TopicSet&, TopicRange, const std::string&,
                                                    ConsumerListener& listener) override {
        if (position_ > 0) position_ += resume_error_;
        return std::unique_ptr<GroupConsumer>(std::make_unique<Client>(*this, listener));
    }
    void wait_for_end() { ended_.wait(); }

private:
    class Client final : public GroupConsumer {
    public:
        Client(ScriptedGroup& group, ConsumerListener& listener)
            : group_(group), listener_(listener) {}

        Status poll(std::uint32_t) override {
            if (!std::exchange(is_assigned_, true)) listener_.assigned({0});
            if (group_.position_ >= kRecords) {
                if (!std::exchange(group_.has_ended_, true)) group_.ended_.count_down();
                return {};
            }
            std::vector<std::byte> value(kPayloadHeaderBytes);
            seal_payload(value,
                         {.sequence = static_cast<std::uint64_t>(group_.position_), .run_id = 5});
            listener_.received({.offset = group_.position_++, .value = value});
            return {};
        }
        Status set_paused(bool) override { return {}; }

    private:
        ScriptedGroup& group_;
        ConsumerListener& listener_;
        bool is_assigned_ = false;
    };

    const std::int64_t resume_error_;
    std::int64_t position_ = 0;
    bool has_ended_ = false;
    std::latch ended_{1};
};

// Returns the history of one member that reads the whole partition.
History history_of_member(std::int64_t resume_error, std::uint64_t rebalance_every_ns) {
    const ScratchDirectory directory;
    const std::string path = directory.path() + "/history.jsonl";
    auto writer =
        HistoryWriter::create(path, {.topics = 1, .begin_ns = 1, .groups = 1, .members = 1});
    ScriptedGroup group(resume_error);
    const TopicSet topics{.names = {"t"}, .groups = {"g"}};
    GroupMember member(group, topics, **writer, machine_clock(),
                       {.rebalance_every_ns = rebalance_every_ns, .run_id = 5});
    EXPECT_TRUE(member.start());
    group.wait_for_end();
    member.stop();
    (*writer)->end(2);
    return *read_history(path);
}

TEST(GroupMember, StaysInItsGroupWithoutAnInterval) {
    const History history = history_of_member(1, 0);
    const GroupFigures figures = GroupDeliveries(history).figures().at(0);
    EXPECT_EQ(figures.received, 12u);
    EXPECT_EQ(figures.assignments, 1u);
    EXPECT_EQ(figures.handovers, 0u);
}

TEST(GroupMember, LeavesAndResumesAtTheCommittedOffset) {
    const History history = history_of_member(0, 1);
    const GroupDeliveries deliveries(history);
    EXPECT_EQ(deliveries.figures().at(0).handovers, 11u);
    EXPECT_THAT(deliveries.missed(0, 0, {0, 1, 2, 3}).skipped, ::testing::IsEmpty());
}

TEST(GroupMember, RecordsTheSkipOfABrokerThatResumesTooLate) {
    const History history = history_of_member(1, 1);
    EXPECT_THAT(GroupDeliveries(history).missed(0, 0, {0, 1, 2, 3}).skipped,
                ::testing::ElementsAre(1u, 3u));
}

}  // namespace
}  // namespace walrus::harness
