// OffsetExpiry: deletes the committed offsets whose retention has passed, and the groups that are
// left without members and offsets.  The rules are those of Kafka (KIP-211 and KIP-496).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "walrus/base/plausible_time.h"
#include "walrus/broker/groups/group_world.h"

namespace walrus::broker {

class GroupCoordinator;

// Kafka's default of offsets.retention.minutes, which is 7 days.
inline constexpr std::uint64_t kDefaultOffsetsRetentionMs = 604'800'000;

// What a group's members mean for the expiry of its offsets.
struct GroupUsage {
    bool has_members = false;
    // The topics that the members subscribe to.  Without a value, they may read any topic.
    std::optional<std::set<std::string>> topics = {};
    // The wall-clock time at which the last member left.  0 if the group never had a member.
    std::uint64_t empty_since_ms = 0;
};

// Returns true if the offset has expired at the wall-clock time `now_ms`.
bool has_expired(const OffsetCommit& offset, const GroupUsage& usage, std::uint64_t retention_ms,
                 std::uint64_t now_ms);

// Used on the event loop.  `world` and `groups` must outlive it.  It runs on every broker, for the
// groups that it coordinates.  A check visits all groups in slices, with a pause after each slice.
class OffsetExpiry {
public:
    OffsetExpiry(GroupWorld& world, GroupCoordinator& groups);
    ~OffsetExpiry();
    OffsetExpiry(const OffsetExpiry&) = delete;
    OffsetExpiry& operator=(const OffsetExpiry&) = delete;

    // Returns the retention that is in effect, or nothing if offsets do not expire.
    std::optional<std::uint64_t> retention_ms() const;
    std::uint64_t expired_offsets() const { return expired_offsets_; }

private:
    void schedule(std::uint64_t delay_ms);
    // Continues the current check, or begins one.
    void run_slice();
    // Checks the next page of offsets of `group_`.  Returns the work done, counted in offsets.
    std::size_t check_page(std::uint64_t now_ms);

    GroupWorld& world_;
    GroupCoordinator& groups_;
    PlausibleTime calendar_;
    net::TimerId timer_ = 0;
    std::string group_;                      // The group that the check has reached, or "".
    std::optional<std::uint64_t> position_;  // Its next page.  No value if the group is done.
    std::size_t deletions_in_flight_ = 0;
    std::uint64_t expired_offsets_ = 0;
    const std::shared_ptr<const int> alive_ = std::make_shared<int>();
};

}  // namespace walrus::broker
