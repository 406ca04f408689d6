#include "walrus/broker/remote/upkeep/bucket_scrubber.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::broker {
namespace {

constexpr const char* kScrubActivity = "scrub";
// A small extent counts as this large, which bounds the rate of requests.
constexpr std::uint64_t kMinScrubCostBytes = 64 << 10;
constexpr std::uint64_t kListedBytesPerSecond = 1 << 20;  // It applies if the scans are off.
constexpr std::uint64_t kScrubPositionMs = 60'000;
// An object that a working store fails to return so often is damaged.  It may have been archived.
constexpr std::uint32_t kReadsOfUnreadable = 3;

}  // namespace

BucketScrubber::BucketScrubber(Core& core, member::Jobs& jobs, const BucketClaim& claim)
    : core_(core), remote_(*core.options.remote), jobs_(jobs), claim_(claim) {
    std::vector<std::string> words = split_words(core.state().note(kBucketScrubNote).text);
    words.resize(3);
    ended_ms_ = leading_number(words[0]);
    partition_ = leading_number(words[1]);
    offset_ = leading_number(words[2]);
}

void BucketScrubber::tick() {
    if (core_.loop.now_ms() < next_read_ms_) return;
    for (int i = 0; i < 2 && !current_; ++i) {
        prefers_listed_ = !prefers_listed_;
        current_ = prefers_listed_ ? next_listed() : next_in_scan();
    }
    if (!current_) return;
    next_read_ms_ = UINT64_MAX;
    jobs_.run(
        [&remote = remote_, claim = claim_, each = *current_] {
            const Status read =
                read_back(remote, each.topic, each.extent, each.extent.base, each.extent.end);
            return std::pair(read, read ? Status() : check_claim(remote.store(), claim));
        },
        scope_.guard([this, each = *current_](const std::pair<Status, Status>& result) {
            conclude(each, result.first, result.second);
        }));
}

std::optional<PartitionExtent> BucketScrubber::next_listed() {
    if (listed_.empty() && core_.loop.now_ms() >= next_round_ms_) {
        unlist_damage(core_);
        listed_ = listed_damage(core_.state());
        if (listed_.empty()) remote_.forget(kScrubActivity);
    }
    if (listed_.empty()) return std::nullopt;
    next_round_ms_ =
        core_.loop.now_ms() + std::min(remote_.options().cleanup_interval_ms, kScrubPositionMs);
    const PartitionExtent next = listed_.back();
    listed_.pop_back();
    return next;
}

std::optional<PartitionExtent> BucketScrubber::next_in_scan() {
    const RemoteOptions& options = remote_.options();
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    const std::uint64_t pause_ms = std::max(wall_ms, ended_ms_) - std::min(wall_ms, ended_ms_);
    if (options.scrub_bytes_per_second == 0 ||
        (partition_ == 0 && pause_ms < options.scrub_interval_ms))
        return std::nullopt;
    if (partition_ != 0 && core_.loop.now_ms() >= stored_at_ms_ + kScrubPositionMs)
        store_position();
    const auto& logs = core_.state().data().remote_logs;
    for (auto log = logs.lower_bound(partition_);
         log != logs.end() && !cluster::is_replacement_key(log->first); ++log) {
        // Each partition is read from its end, so that new uploads cannot hold the scan back.
        const auto& extents = log->second.extents;
        auto at = log->first == partition_ ? extents.lower_bound(offset_) : extents.end();
        if (at == extents.begin()) continue;
        partition_ = log->first;
        offset_ = (--at)->first;
        return PartitionExtent{partition_, at->second};
    }
    ended_ms_ = wall_ms;
    partition_ = offset_ = 0;
    store_position();
    return std::nullopt;
}

void BucketScrubber::store_position() {
    stored_at_ms_ = core_.loop.now_ms();
    core_.member->propose(cluster::SetNotes{{{kBucketScrubNote, fmt::format("{} {} {}", ended_ms_,
                                                                            partition_, offset_)}}},
                          [](const auto&) {});
}

void BucketScrubber::conclude(const PartitionExtent& checked, const Status& read,
                              const Status& store) {
    const RemoteOptions& options = remote_.options();
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (!store) failed_reads_ = 0;
    if (!read && (!store || (!is_damage(read.error()) && ++failed_reads_ < kReadsOfUnreadable))) {
        next_read_ms_ = now_ms + options.check_interval_ms;
        return;  // The other activities report an outage.
    }
    current_.reset();
    failed_reads_ = 0;
    const cluster::RemoteLog* const log = core_.state().data().remote_log(checked.topic);
    const cluster::Extent* const extent = log == nullptr ? nullptr : log->find(checked.extent.base);
    if (read) {
        unlist_damage(core_, checked);
    } else if (extent != nullptr && *extent == checked.extent) {
        ++remote_.corrupt_reads;
        remote_.report(
            kScrubActivity,
            Error{Errc::kCorruption,
                  fmt::format(
                      "cannot read offsets {} to {} of partition {} from {}: {}; unless the "
                      "brokers still have those records, put the object back or delete the records",
                      extent->base.value, extent->end.value - 1, core_.topic(checked.topic)->name,
                      object_key(extent->object), read.error().message)},
            now_ms);
        report_damage(core_, {checked});
    }
    const bool was_downloaded = read || read.error().code == Errc::kCorruption;
    const std::uint64_t rate = options.scrub_bytes_per_second == 0 ? kListedBytesPerSecond
                                                                   : options.scrub_bytes_per_second;
    const std::uint64_t pause_ms =
        1 + std::max(was_downloaded ? checked.extent.size_bytes() : 0, kMinScrubCostBytes) * 1'000 /
                rate;
    next_read_ms_ = now_ms + pause_ms;
    core_.later(scope_.guard([this] { tick(); }), pause_ms);
}

}  // namespace walrus::broker
