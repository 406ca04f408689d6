#include "walrus/broker/groups/offsets_feed.h"

#include "walrus/protocol/kafka/wire.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::broker {
namespace {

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
    if (partition == nullptr || core_.member == nullptr) return;
    if (!partition->is_led_here()) {
        seen_ = 0;
        known_ = unsent_ = {};
    } else if (seen_ != core_.state().applied_index()) {
        seen_ = core_.state().applied_index();
        std::vector<GroupOffset> all;
        for (std::optional<std::string> at; offsets_.next_offsets(at, all);) continue;
        Entries before = std::exchange(known_, {});
        for (const GroupOffset& each : all) {
            if (each.group.empty()) continue;
            const auto& [key, value] = *known_.insert(feed_entry(each)).first;
            const auto old = before.extract(key);
            if (old.empty() || old.mapped() != value) unsent_[key] = value;
        }
        for (const auto& [key, value] : before) unsent_[key] = "";
    }
    send();
}

void OffsetsFeed::send() {
    constexpr std::size_t kBatchBytes = 64 << 10;
    const auto partition = partition_.lock();
    if (partition == nullptr || unsent_.empty()) return wait();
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
    partition->append_checked(std::move(batch),
                              [self = shared_from_this(), end](const AppendResult& result) {
                                  if (result.outcome != AppendOutcome::kAppended)
                                      return self->wait();
                                  self->unsent_.erase(self->unsent_.begin(), end);
                                  self->core_.later([self] { self->send(); });
                              });
}

}  // namespace walrus::broker
