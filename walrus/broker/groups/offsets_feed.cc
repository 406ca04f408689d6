#include "walrus/broker/groups/offsets_feed.h"

#include "walrus/broker/call_codec.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/outcomes.h"
#include "walrus/protocol/kafka/wire.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::broker {
namespace {

// The work of one slice, counted in offsets.  An unchanged group counts as one.
constexpr std::size_t kFeedSliceOffsets = 1'024;

// Kafka's OffsetCommitKey 1 and OffsetCommitValue 3.
std::pair<std::string, std::string> feed_entry(const GroupOffset& at) {
    using protocol::kafka::Writer;
    const CommittedOffset& committed = at.commit.committed;
    std::pair<std::string, std::string> entry;
    Writer(entry.first, 0, false)(std::int16_t{1}, at.group, at.commit.topic, at.commit.partition);
    Writer(entry.second, 0, false)(std::int16_t{3}, client_offset(committed.offset),
                                   committed.leader_epoch, committed.metadata.substr(0, INT16_MAX),
                                   static_cast<std::int64_t>(committed.commit_time_ms));
    return entry;
}

}  // namespace

void OffsetsFeed::wait() {
    core_.later([self = shared_from_this()] { self->look(); }, 1'000);
}

std::optional<std::pair<std::string, std::uint64_t>> OffsetsFeed::next_group(
    const std::string& after) const {
    if (core_.has_group_logs) {
        const LogOffsets::KnownGroups& groups = core_.log_offsets->groups();
        const auto next = groups.upper_bound(after);
        if (next == groups.end()) return std::nullopt;
        return std::pair(next->first, next->second.changed);
    }
    const cluster::GroupIndex::Groups& groups = core_.state().data().group_index.groups();
    const auto next = groups.upper_bound(after);
    if (next == groups.end()) return std::nullopt;
    // The deletion of a partition changes only the number of partitions.
    constexpr int kCountBits = 20;
    return std::pair(next->first,
                     ~((next->second.changed << kCountBits) + next->second.partitions.size()));
}

void OffsetsFeed::look() {
    const auto partition = partition_.lock();
    const cluster::Topic* const target =
        partition == nullptr ? nullptr : core_.topic(partition->place().topic);
    if (target == nullptr) return;
    const bool writes_any = core_.has_group_logs || partition->is_led_here();
    for (std::size_t work = 0; work < kFeedSliceOffsets; ++work) {
        const auto current = writes_any ? next_group(group_) : std::nullopt;
        std::optional<std::string> next = current ? std::optional(current->first) : std::nullopt;
        lower_to_next_key(next, known_, group_);
        group_ = next.value_or("");
        if (!next) break;
        if (core_.has_group_logs ? !offsets_.coordinates(group_) : !writes_any) {
            work += forget(group_);
            continue;
        }
        Known& known = known_[group_];
        const bool exists = current && current->first == group_;
        const std::uint32_t epoch = target->last().leader_epoch;
        if (std::exchange(known.leader_epoch, epoch) != epoch)
            for (auto& [key, hash] : known.value_hashes) hash = known.version = 0;
        if (exists && std::exchange(known.version, current->second) == current->second) continue;
        work += compare(group_, known);
        if (!exists) known_.erase(group_);
    }
    send();
}

std::size_t OffsetsFeed::forget(const std::string& group) {
    const auto known = known_.extract(group);
    if (known.empty()) return 0;
    for (const auto& [key, hash] : known.mapped().value_hashes) unsent_.erase(key);
    return known.mapped().value_hashes.size();
}

std::size_t OffsetsFeed::compare(const std::string& group, Known& known) {
    std::map<std::string, std::size_t> before = std::exchange(known.value_hashes, {});
    for (OffsetCommit& commit : offsets_.of_group(group)) {
        auto [key, value] = feed_entry({group, std::move(commit)});
        const std::size_t hash = std::hash<std::string>()(value);
        const auto old = before.extract(key);
        if (old.empty() || old.mapped() != hash) unsent_[key] = std::move(value);
        known.value_hashes.emplace(std::move(key), hash);
    }
    for (const auto& [key, hash] : before) unsent_[key] = "";
    return known.value_hashes.size() + before.size();
}

void OffsetsFeed::send() {
    constexpr std::size_t kBatchBytes = 64 << 10;
    const auto partition = partition_.lock();
    const cluster::Topic* const target =
        partition == nullptr ? nullptr : core_.topic(partition->place().topic);
    if (target == nullptr || core_.leader_of(*target) == cluster::kNobody ||
        (unsent_.empty() && group_.empty()))
        return wait();
    if (unsent_.empty()) return core_.later([self = shared_from_this()] { self->look(); });
    records::RecordBatchBuilder builder;
    auto end = unsent_.begin();
    for (; end != unsent_.end() && builder.size_bytes() < kBatchBytes; ++end) {
        records::Record record;
        record.timestamp_ms = static_cast<std::int64_t>(core_.loop.wall_ms());
        record.key = as_bytes(end->first);
        if (!end->second.empty()) record.value = as_bytes(end->second);
        builder.add(record);
    }
    AppendCall call{partition->place().topic,
                    {.records = static_cast<std::uint32_t>(builder.record_count())}};
    call.batch.data = Payload(std::move(builder).finish());
    core_.member->call(core_.leader_of(*target), encode_call(call), core_.options.call_timeout_ms,
                       [self = shared_from_this(), alive = std::weak_ptr(core_.alive),
                        end](const Result<std::string>& bytes) {
                           if (alive.expired()) return;
                           if (append_answer(bytes).outcome != AppendOutcome::kAppended)
                               return self->wait();
                           self->unsent_.erase(self->unsent_.begin(), end);
                           self->core_.later([self] { self->send(); });
                       });
}

}  // namespace walrus::broker
