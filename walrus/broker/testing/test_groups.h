// What the tests of groups share: a coordinator with an offset store in memory.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/base/random.h"
#include "walrus/broker/groups/groups.h"
#include "walrus/broker/testing/test_offset_store.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::broker {

// The answer to a call, when it has come.
template <class T>
struct Answered {
    std::shared_ptr<std::optional<T>> value = std::make_shared<std::optional<T>>();

    std::function<void(T)> callback() {
        return [value = value](T given) {
            WALRUS_ASSERT(!value->has_value());  // Answered twice.
            *value = std::move(given);
        };
    }
    explicit operator bool() const { return value->has_value(); }
    const T& operator*() const { return **value; }
    const T* operator->() const { return &**value; }
};

inline constexpr std::uint64_t kSessionMs = 10'000;
inline constexpr std::uint64_t kRebalanceMs = 60'000;

inline JoinRequest join_request(std::string member_id = "") {
    return {.group = "g",
            .member_id = std::move(member_id),
            .client_id = "test",
            .client_host = "/127.0.0.1",
            .protocol_type = "consumer",
            .protocols = {{"range", "subscription"}},
            .session_timeout_ms = kSessionMs,
            .rebalance_timeout_ms = kRebalanceMs};
}

struct GroupsFixture {
    explicit GroupsFixture(std::uint64_t seed = 1, GroupOptions group_options = {}) : random(seed) {
        make_groups = [this, group_options] {
            groups = std::make_unique<GroupCoordinator>(loop, random, *store, group_options);
        };
        make_groups();
    }
    // All that is not in the store is forgotten.
    void restart() {
        groups.reset();
        loop.run();  // What was being written is durable, or was never answered.
        make_groups();
    }

    Answered<JoinAnswer> join(JoinRequest request) {
        Answered<JoinAnswer> answer;
        groups->join(std::move(request), answer.callback());
        return answer;
    }
    Answered<SyncAnswer> sync(const JoinAnswer& joined,
                              std::vector<std::pair<std::string, std::string>> assignments = {}) {
        Answered<SyncAnswer> answer;
        groups->sync({identity(joined), std::move(assignments)}, answer.callback());
        loop.run();  // The leader's assignments are kept first.
        return answer;
    }
    static MemberIdentity identity(const JoinAnswer& joined) {
        return {"g", joined.generation, joined.member_id, std::nullopt};
    }
    ErrorCode heartbeat(const JoinAnswer& joined) { return groups->heartbeat(identity(joined)); }
    ErrorCode commit(const MemberIdentity& who, std::uint64_t offset) {
        Answered<ErrorCode> answer;
        groups->commit(who, {{"t", 0, {.offset = Offset{offset}}}}, answer.callback());
        loop.run();
        WALRUS_ASSERT(static_cast<bool>(answer));
        return *answer;
    }
    // Joins as many members as that at once, the first leading, and gives each "part n".
    std::vector<JoinAnswer> stable(std::size_t members) {
        std::vector<Answered<JoinAnswer>> answers;
        for (std::size_t i = 0; i < members; ++i) answers.push_back(join(join_request()));
        loop.advance_ms(1000);
        std::vector<JoinAnswer> joined;
        for (const auto& answer : answers) joined.push_back(*answer);
        std::vector<std::pair<std::string, std::string>> parts;
        for (std::size_t i = 0; i < members; ++i)
            parts.emplace_back(joined[i].member_id, "part " + std::to_string(i));
        for (const JoinAnswer& member : joined)
            if (member.member_id != member.leader) sync(member);
        for (const JoinAnswer& member : joined)
            if (member.member_id == member.leader) sync(member, parts);
        WALRUS_ASSERT(groups->describe("g")->state == GroupState::kStable);
        return joined;
    }
    GroupState state() const { return groups->describe("g")->state; }

    testing::ManualLoop loop;
    SeededRandom random;
    const std::unique_ptr<TestOffsetStore> store = std::make_unique<TestOffsetStore>(loop);
    std::unique_ptr<GroupCoordinator> groups;
    std::function<void()> make_groups;
};

}  // namespace walrus::broker
