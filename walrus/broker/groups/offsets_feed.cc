#include "walrus/broker/groups/offsets_feed.h"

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

void OffsetsFeed::look() {
    const auto partition = partition_.lock();
    if (partition == nullptr || core_.is_closed) return;
    if (is_forgetting_ || !partition->is_led_here()) return forget();
    const cluster::GroupIndex::Groups& groups = core_.state().data().group_index.groups();
    auto current = groups.upper_bound(group_);
    auto known = known_.upper_bound(group_);
    for (std::size_t work = 0; work < kFeedSliceOffsets; ++work) {
        const bool has_current = current != groups.end();
        if (!has_current && known == known_.end()) {
            group_.clear();
            break;
        }
        if (has_current && (known == known_.end() || current->first < known->first))
            known = known_.emplace_hint(known, current->first, Known());
        group_ = known->first;
        if (!has_current || current->first != group_) {
            work += compare(group_, known->second);
            known = known_.erase(known);
            continue;
        }
        Known& last = known++->second;
        const cluster::GroupIndex::Group& entry = current++->second;
        if (last.changed == entry.changed && last.partitions == entry.partitions.size()) continue;
        last.changed = entry.changed;
        last.partitions = entry.partitions.size();
        work += compare(group_, last);
    }
    send();
}

void OffsetsFeed::forget() {
    group_.clear();
    unsent_.clear();
    for (std::size_t work = 0; work < kFeedSliceOffsets && !known_.empty(); ++work) {
        work += known_.begin()->second.value_hashes.size();
        known_.erase(known_.begin());
    }
    is_forgetting_ = !known_.empty();
    if (!is_forgetting_) return wait();
    core_.later([self = shared_from_this()] { self->look(); });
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
    if (partition == nullptr || (unsent_.empty() && group_.empty())) return wait();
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
    cluster::Batch batch{.records = static_cast<std::uint32_t>(builder.record_count())};
    batch.data = Payload(std::move(builder).finish());
    partition->append(std::move(batch),
                      [self = shared_from_this(), end](const AppendResult& result) {
                          if (result.outcome != AppendOutcome::kAppended) return self->wait();
                          self->unsent_.erase(self->unsent_.begin(), end);
                          self->core_.later([self] { self->send(); });
                      });
}

}  // namespace walrus::broker
