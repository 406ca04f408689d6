#include "walrus/broker/groups/logs/offset_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/group_entries.h"
#include "walrus/broker/groups/logs/group_mover.h"

namespace walrus::broker {
namespace {

// A slice takes the event loop about a millisecond.
constexpr std::size_t kScannedOffsetsPerSlice = 500;
constexpr std::uint64_t kScanRetryMs = 20;
constexpr std::uint64_t kScanTimeoutMs = 3'000;

Error groups_are_moving() {
    return {Errc::kBusy,
            "consumer groups are being moved to their coordinators; try again in a few seconds"};
}

}  // namespace

bool OffsetScan::is_finished() const {
    return !sources_.empty() && std::ranges::all_of(sources_, [](const Source& source) {
        return source.offsets.empty() && !source.has_more;
    });
}

void OffsetScan::next(Done done) {
    done_ = std::move(done);
    sources_.empty() ? start(core_.loop.now_ms() + kScanTimeoutMs) : fill();
}

void OffsetScan::start(std::uint64_t deadline_ms) {
    reads_logs_ = core_.has_group_logs;
    const bool needs_logs = reads_logs_ && only_group_ != "" && !core_.is_closed;
    if (needs_logs && (only_group_ ? core_.group_mover->is_waiting(*only_group_)
                                   : core_.group_mover->is_any_waiting())) {
        if (core_.loop.now_ms() < deadline_ms)
            return core_.later(scope_.guard([this, deadline_ms] { start(deadline_ms); }),
                               kScanRetryMs);
        status_ = groups_are_moving();
    }
    sources_.push_back({.position = only_group_.value_or("")});
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs && needs_logs; ++log)
        if (core_.coordinators->partition(log) != nullptr &&
            (!only_group_ || cluster::coordinator_log_number(*only_group_) == log))
            sources_.push_back({log});
    fill();
}

void OffsetScan::fill() {
    filling_ = 1;
    for (Source& source : sources_) {
        if (!source.offsets.empty() || !source.has_more) continue;
        ++filling_;
        source.log == 0 ? read_metadata(source)
                        : read_log(source, core_.loop.now_ms() + kScanTimeoutMs);
    }
    on_filled();
}

void OffsetScan::add(Source& source, const std::string& group, cluster::TopicId partition,
                     CommittedOffset committed) {
    const cluster::Topic* const found = core_.topic(partition);
    const auto place = found == nullptr ? std::nullopt : parse_cluster_topic(found->name);
    if (!place) return;
    source.offsets.push_back(
        {group, partition, {std::string(place->topic), place->partition, std::move(committed)}});
}

// Once the groups are in logs, the metadata keeps only the shared cursor.
void OffsetScan::read_metadata(Source& source) {
    source.has_more = false;
    if (core_.is_closed) status_ = broker_closed();
    if (core_.is_closed) return on_filled();
    if (reads_logs_ != core_.has_group_logs) status_ = groups_are_moving();
    const cluster::GroupIndex::Groups& groups = core_.state().data().group_index.groups();
    std::size_t left = kScannedOffsetsPerSlice;
    for (auto at = groups.lower_bound(source.position); at != groups.end(); ++at) {
        const auto& [group, entry] = *at;
        if ((only_group_ && group != *only_group_) || (reads_logs_ && !group.empty())) break;
        const cluster::TopicId first = group == source.position ? source.next_partition : 0;
        for (auto id = std::ranges::lower_bound(entry.partitions, first);
             id != entry.partitions.end(); ++id) {
            if (left-- == 0) {
                source.position = group;
                source.next_partition = *id;
                source.has_more = true;
                return on_filled();
            }
            const cluster::Topic* const partition = core_.topic(*id);
            if (partition != nullptr && partition->cursors.contains(group))
                add(source, group, *id, committed_of(partition->cursors.at(group)));
        }
    }
    on_filled();
}

void OffsetScan::read_log(Source& source, std::uint64_t deadline_ms) {
    const auto on_response = [this, &source, deadline_ms](const Result<std::string>& bytes) {
        auto page = bytes ? decode_offset_page_answer(*bytes) : bytes.error();
        if (page && page->error) page = Error(*page->error);
        if (!page && !core_.is_closed && core_.loop.now_ms() < deadline_ms &&
            !core_.coordinators->is_offline(source.log))
            return core_.later(
                scope_.guard([this, &source, deadline_ms] { read_log(source, deadline_ms); }),
                kScanRetryMs);
        source.has_more = page && !page->next_key.empty();
        if (!page) {
            status_ = Error{Errc::kTimeout, fmt::format("the coordinator log {} is unavailable: {}",
                                                        cluster::coordinator_log_name(source.log),
                                                        page.error().message)};
            return on_filled();
        }
        source.position = page->next_key;
        for (const auto& [key, value] : page->entries)
            add(source, group_of(group_prefix_of(key)), partition_of(key), decode_offset(value));
        on_filled();
    };
    const cluster::NodeId leader = core_.coordinators->find_leader(source.log);
    if (leader == cluster::kNobody) return on_response(Error{Errc::kNotLeader, "it has no leader"});
    const OffsetPageCall call{source.log,
                              only_group_
                                  ? group_prefix(GroupEntryKind::kOffset, *only_group_)
                                  : std::string(1, static_cast<char>(GroupEntryKind::kOffset)),
                              source.position};
    core_.member->call(leader, encode_call(call), core_.options.call_timeout_ms,
                       scope_.guard(on_response));
}

// A group has one source, so the merge takes whole groups until a source needs its next page.
void OffsetScan::on_filled() {
    if (--filling_ > 0) return;
    std::vector<ScannedOffset> slice;
    while (slice.size() < kScannedOffsetsPerSlice) {
        Source* first = nullptr;
        bool needs_page = false;
        for (Source& source : sources_) {
            needs_page = needs_page || (source.offsets.empty() && source.has_more);
            if (!source.offsets.empty() &&
                (first == nullptr || source.offsets.front().group < first->offsets.front().group))
                first = &source;
        }
        if (first == nullptr || needs_page) break;
        do {
            slice.push_back(std::move(first->offsets.front()));
            first->offsets.pop_front();
        } while (!first->offsets.empty() && first->offsets.front().group == slice.back().group);
    }
    std::exchange(done_, {})(std::move(slice));
}

}  // namespace walrus::broker
