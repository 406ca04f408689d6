#include "walrus/broker/groups/offset_expiry.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "walrus/broker/groups/groups.h"

namespace walrus::broker {
namespace {

// The work of one slice, counted in offsets.  A slice takes a few milliseconds.
constexpr std::size_t kExpirySliceOffsets = 2'048;
constexpr std::size_t kOffsetsPerGroupVisit = 16;
constexpr std::size_t kLoadedBytesPerOffset = 16;
constexpr std::uint64_t kExpiryPauseMs = 10;

}  // namespace

bool has_expired(const OffsetCommit& offset, const GroupUsage& usage, std::uint64_t retention_ms,
                 std::uint64_t now_ms) {
    if (usage.has_members && (!usage.topics || usage.topics->contains(offset.topic))) return false;
    const CommittedOffset& committed = offset.committed;
    if (committed.expire_time_ms != 0) return now_ms >= committed.expire_time_ms;
    const std::uint64_t since_ms = std::max(committed.commit_time_ms, usage.empty_since_ms);
    return now_ms >= since_ms && now_ms - since_ms >= retention_ms;
}

OffsetExpiry::OffsetExpiry(GroupWorld& world, GroupCoordinator& groups)
    : world_(world), groups_(groups) {
    if (world_.options.offsets_retention_check_interval_ms == 0) return;
    calendar_.at(world_.loop.wall_ms(), world_.loop.now_ms());
    schedule(world_.options.offsets_retention_check_interval_ms);
}

OffsetExpiry::~OffsetExpiry() {
    world_.loop.cancel(timer_);
}

std::optional<std::uint64_t> OffsetExpiry::retention_ms() const {
    if (world_.options.offsets_retention_ms != 0) return world_.options.offsets_retention_ms;
    return world_.offsets.expires_by_default() ? std::optional(kDefaultOffsetsRetentionMs)
                                               : std::nullopt;
}

void OffsetExpiry::schedule(std::uint64_t delay_ms) {
    timer_ = world_.loop.after_ms(delay_ms, [this] { run_slice(); });
}

void OffsetExpiry::run_slice() {
    const std::uint64_t now_ms = calendar_.at(world_.loop.wall_ms(), world_.loop.now_ms());
    const bool is_coordinator = groups_.listing_refusal() != ErrorCode::kNotCoordinator;
    // Waiting for the previous slice keeps deletions from queuing ahead of commits.
    if (deletions_in_flight_ > 0) return schedule(kExpiryPauseMs);
    for (std::size_t work = 0; work < kExpirySliceOffsets; work += check_page(now_ms)) {
        if (is_coordinator && position_) continue;
        group_ = is_coordinator ? groups_.group_after(group_).value_or("") : "";
        position_ = 0;
        if (!group_.empty()) continue;
        position_.reset();
        return schedule(world_.options.offsets_retention_check_interval_ms);
    }
    schedule(kExpiryPauseMs);
}

// The group is examined for every page, because the deletion is guarded only from now on.
std::size_t OffsetExpiry::check_page(std::uint64_t now_ms) {
    if (groups_.ownership(group_) != ErrorCode::kNone) {
        position_.reset();
        return kOffsetsPerGroupVisit;
    }
    const std::uint64_t loaded_bytes = groups_.loaded_bytes();
    const GroupUsage usage = groups_.usage(group_);
    const std::optional<std::uint64_t> retention = retention_ms();
    std::vector<OffsetCommit> page;
    position_ =
        retention ? world_.offsets.read_page(group_, position_.value_or(0), page) : std::nullopt;
    std::vector<TopicPartition> expired;
    for (OffsetCommit& offset : page)
        if (retention && has_expired(offset, usage, *retention, now_ms))
            expired.push_back({std::move(offset.topic), offset.partition});
    if (expired.empty()) {
        groups_.release(group_);
    } else {
        ++deletions_in_flight_;
        world_.offsets.expire_offsets(group_, expired,
                                      [this, alive = std::weak_ptr(alive_),
                                       group = group_](const Result<std::size_t>& count) {
                                          if (alive.expired()) return;
                                          --deletions_in_flight_;
                                          if (count) expired_offsets_ += *count;
                                          groups_.release(group);
                                      });
    }
    return kOffsetsPerGroupVisit + page.size() + (usage.topics ? usage.topics->size() : 0) +
           (groups_.loaded_bytes() - loaded_bytes) / kLoadedBytesPerOffset;
}

}  // namespace walrus::broker
