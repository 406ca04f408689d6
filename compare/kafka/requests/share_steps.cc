// The action share-consume, and join-group for a share group.
#include <fmt/format.h>

#include <deque>
#include <mutex>
#include <unordered_map>

#include "compare/kafka/requests/request_state.h"
#include "compare/kafka/requests/share_client.h"

namespace walrus::compare {

// The members of one share group, which stay in it from one step to the next.
class ShareMembers {
public:
    explicit ShareMembers(harness::TopicSet topics)
        : topics_(std::move(topics)), confirmed_ns_(topics_.partition_count()) {}

    // Joins the members, and waits until each has an assignment.  They fetch nothing yet.
    Status join(const RequestState& state, const harness::StepCall& call) {
        auto group = open_kafka_share_group(state.options, topics_, "share-" + call.step.name,
                                            state.is_read_committed);
        if (!group) return std::move(group).error();
        group_ = std::move(*group);
        while (members_.size() < std::max<std::uint64_t>(call.step.count, 1)) {
            Member& member = members_.emplace_back(*this);
            member.client = group_->consumer({.commit_sync = call.step.commit_sync}, member);
            WALRUS_RETURN_IF_ERROR(member.client->set_paused(true));
        }
        progress_ns_ = now_ns();
        return for_each_member([&](Member& member) -> Status {
            const std::uint64_t begin_ns = now_ns();
            while (!member.has_partitions && !has_failed_)
                WALRUS_RETURN_IF_ERROR(poll(member, kIdleMs));
            call.completed(now_ns() - begin_ns, 0);
            return {};
        });
    }

    // Lets the members accept `count` further records, or all of the `produced` ones if it is 0.
    Status consume(const harness::StepCall& call, std::uint64_t produced) {
        const std::uint64_t goal = call.step.count > 0 ? confirmed_ + call.step.count : produced;
        if (goal > produced) {
            return Error{
                Errc::kInvalidArgument,
                fmt::format("count is {}, but only {} records are left; produce more first",
                            call.step.count,
                            produced - std::min<std::uint64_t>(produced, confirmed_))};
        }
        call_ = &call;
        progress_ns_ = now_ns();
        const Status consumed = for_each_member([&](Member& member) -> Status {
            WALRUS_RETURN_IF_ERROR(member.client->set_paused(false));
            while (confirmed_ < goal && !has_failed_)
                WALRUS_RETURN_IF_ERROR(poll(member, kFetchWaitMs));
            // A record whose last ACCEPT fails stays for the next step.
            std::ignore = member.client->set_paused(true);
            return {};
        });
        call_ = nullptr;
        return consumed ? violation_ : consumed;
    }

private:
    static constexpr std::uint32_t kFetchWaitMs = 500;  // The Java client's fetch.max.wait.ms.
    static constexpr std::uint32_t kIdleMs = 50;

    struct Member final : harness::ConsumerListener {
        explicit Member(ShareMembers& group) : all(group) {}

        void received(const harness::IncomingRecord& record) override {
            fetched_ns[{record.partition, record.offset}] = poll_ns;
        }
        void assigned(const std::vector<std::uint32_t>& partitions) override {
            has_partitions = !partitions.empty();
        }
        void revoked() override {}
        void accepted(const harness::Acceptance& acceptance) override {
            const auto fetched = fetched_ns.extract({acceptance.partition, acceptance.offset});
            if (!fetched.empty()) all.count(acceptance, fetched.mapped());
        }

        ShareMembers& all;
        bool has_partitions = false;
        std::uint64_t poll_ns = 0;  // When the present poll began.
        // For each partition and offset that the member holds, when the poll for it began.
        std::map<std::pair<std::uint32_t, std::int64_t>, std::uint64_t> fetched_ns;
        // It calls the listener when it is destroyed, so it is the last member.
        std::unique_ptr<harness::GroupConsumer> client;
    };

    // Runs `work` on one thread for each member.  An error stops the other members too.
    Status for_each_member(const std::function<Status(Member&)>& work) {
        const auto threads = static_cast<std::uint32_t>(members_.size());
        return run_in_parallel(threads, threads, [&](std::uint64_t number) {
            Status status = work(members_[number]);
            if (!status) has_failed_ = true;
            return status;
        });
    }

    // Polls once.  Fails if a retry cannot cure the error, or after two minutes without progress.
    Status poll(Member& member, std::uint32_t timeout_ms) {
        member.poll_ns = now_ns();
        Status polled = member.client->poll(timeout_ms);
        if (!polled && polled.error().code != Errc::kNotLeader) return polled;
        if (now_ns() > progress_ns_ + std::uint64_t{kRequestTimeoutMs} * 1'000'000) {
            return Error{
                Errc::kTimeout,
                fmt::format("the share group made no progress for two minutes: {}",
                            polled ? "no broker reports an error" : polled.error().message)};
        }
        if (!polled)
            harness::machine_clock().wait_until(now_ns() + std::uint64_t{kIdleMs} * 1'000'000);
        return {};
    }

    // Counts the first confirmed ACCEPT of a record as one operation.
    void count(const harness::Acceptance& acceptance, std::uint64_t fetched_ns) {
        const std::uint64_t at_ns = now_ns();
        const std::lock_guard lock(mutex_);
        std::uint64_t& confirmed_ns = confirmed_ns_[acceptance.partition][acceptance.offset];
        if (confirmed_ns != 0 && confirmed_ns < fetched_ns) {
            has_failed_ = true;
            violation_ = Error{
                Errc::kCorruption,
                fmt::format("offset {} of partition {} was delivered again after its ACCEPT was "
                            "confirmed",
                            acceptance.offset, acceptance.partition)};
        }
        if (confirmed_ns != 0 || acceptance.outcome != harness::AcceptOutcome::kConfirmed) return;
        progress_ns_ = confirmed_ns = at_ns;
        ++confirmed_;
        if (call_ != nullptr) call_->completed(at_ns - fetched_ns, 0);
    }

    const harness::TopicSet topics_;
    const harness::StepCall* call_ = nullptr;  // Null between the steps.
    std::atomic<std::uint64_t> confirmed_ = 0;
    std::atomic<std::uint64_t> progress_ns_ = 0;
    std::atomic<bool> has_failed_ = false;
    std::mutex mutex_;  // Guards the next two members.
    // For each partition and offset, the time of the first confirmed ACCEPT, or 0.
    std::vector<std::unordered_map<std::int64_t, std::uint64_t>> confirmed_ns_;
    Status violation_;
    std::unique_ptr<harness::ShareGroup> group_;
    std::deque<Member> members_;
};

Status join_share_group_step(RequestState& state, const harness::StepCall& call) {
    state.share_members = std::make_shared<ShareMembers>(call.topics);
    return state.share_members->join(state, call);
}

Status share_consume_step(RequestState& state, const harness::StepCall& call) {
    std::int64_t produced = 0;
    for (const auto& records : state.acknowledged) produced += records;
    return state.share_members->consume(call, static_cast<std::uint64_t>(produced));
}

}  // namespace walrus::compare
