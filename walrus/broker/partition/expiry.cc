#include "walrus/broker/partition/expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/topics/topic_config_table.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kExpiryReadBytes = 1 << 20;
// Kafka's default for message.timestamp.after.max.ms.
constexpr std::int64_t kMaxPlausibleLeadMs = 3'600'000;
// A pass reads past this many bytes of batches from the future.  A longer run of such batches is
// deleted with its segment, retention.ms after the rollover.
constexpr std::uint64_t kMaxFutureBytes = 16 << 20;

// -1: for ever.
std::int64_t retention_ms(const TopicDescription& topic) {
    const auto& configs = topic.spec.configs;
    const auto policy = std::ranges::find(configs, kCleanupConfig, &ConfigEntry::name);
    if (policy != configs.end() && !is_deleted_by_age(policy->value)) return -1;
    const auto found = std::ranges::find(configs, "retention.ms", &ConfigEntry::name);
    std::int64_t value = -1;
    if (found != configs.end())
        std::from_chars(found->value.data(), found->value.data() + found->value.size(), value);
    return value;
}

// Some clients leave the maximum out.
std::int64_t latest_of(const records::RecordBatchView& batch) {
    if (batch.has_append_time()) return batch.max_timestamp();
    return std::max(batch.base_timestamp(), batch.max_timestamp());
}

}  // namespace

Expiry::Expiry(Broker& broker, net::Loop& loop, std::uint64_t interval_ms)
    : broker_(broker), loop_(loop), interval_ms_(interval_ms) {
    calendar_.at(loop_.wall_ms(), loop_.now_ms());  // What the first pass is compared with.
    wait();
}

Expiry::~Expiry() {
    loop_.cancel(timer_);
}

void Expiry::wait() {
    timer_ = loop_.after_ms(interval_ms_, [this] {
        timer_ = 0;
        begin_pass();
    });
}

void Expiry::later(void (Expiry::*step)()) {
    loop_.post([self = std::weak_ptr(self_), step] {
        if (const auto alive = self.lock()) ((*alive)->*step)();
    });
}

void Expiry::begin_pass() {
    topics_ = broker_.topic_names();
    pass_began_ms_ = static_cast<std::int64_t>(calendar_.at(loop_.wall_ms(), loop_.now_ms()));
    look_at_topic();
}

void Expiry::look_at_topic() {
    if (topics_.empty()) return cut_all();
    const std::string name = std::move(topics_.back());
    topics_.pop_back();
    const auto topic = broker_.describe(name);
    const std::int64_t keep_ms = topic ? retention_ms(*topic) : -1;
    if (keep_ms < 0) return later(&Expiry::look_at_topic);
    expired_before_ms_ = pass_began_ms_ - keep_ms;
    for (const PartitionInfo& info : topic->partitions) {
        Partition* const partition = broker_.find(name, info.index);
        if (partition != nullptr && info.log_start_offset < info.high_watermark)
            partitions_.push_back({partition->shared_from_this(), info.log_start_offset});
    }
    look_at_partition();
}

void Expiry::look_at_partition() {
    if (partitions_.empty()) return later(&Expiry::look_at_topic);
    reading_ = std::move(partitions_.back());
    partitions_.pop_back();
    read_bytes_ = 1;  // One batch: mostly it is young.
    is_dated_ = false;
    next_ = reading_.log_start;
    future_bytes_ = 0;
    read_on();
}

void Expiry::read_on() {
    const std::uint64_t bytes = std::exchange(read_bytes_, kExpiryReadBytes);
    reading_.partition->fetch(next_, bytes, [self = std::weak_ptr(self_)](FetchedBatches batches) {
        if (const auto alive = self.lock()) (*alive)->on_read(std::move(batches));
    });
}

// An error: another node leads the partition, or it cannot be read; what was found counts.
void Expiry::on_read(FetchedBatches batches) {
    if (!batches.status || batches.pieces.empty()) return end_partition();
    BatchCursor cursor(std::move(batches));
    for (;;) {
        const auto batch = cursor.next();
        if (!batch) return end_partition();
        if (!*batch) return later(&Expiry::read_on);
        const std::int64_t latest_ms = latest_of(**batch);
        next_ = Offset{static_cast<std::uint64_t>((*batch)->last_offset()) + 1};
        const bool follows_future = latest_ms < 0 && future_bytes_ > 0;
        if (latest_ms > pass_began_ms_ + kMaxPlausibleLeadMs || follows_future) {
            future_bytes_ += (*batch)->size_bytes();
            if (future_bytes_ > kMaxFutureBytes) return end_partition();
            continue;
        }
        if (latest_ms >= expired_before_ms_) return end_partition();
        is_dated_ |= latest_ms >= 0;
        future_bytes_ = 0;
        reading_.log_start = next_;
    }
}

void Expiry::end_partition() {
    if (is_dated_) cuts_.push_back(reading_);
    later(&Expiry::look_at_partition);
}

void Expiry::cut_all() {
    for (const Cut& cut : std::exchange(cuts_, {}))
        cut.partition->delete_records(cut.log_start, [](const Status& status) {
            if (status) return;
            // The leader or cleanup.policy has changed, or the topic was deleted.
            const Errc code = status.error().code;
            if (code == Errc::kNotLeader || code == Errc::kUnsupported || code == Errc::kNotFound)
                return;
            log(LogLevel::kWarn,
                fmt::format(
                    "cannot delete expired records, retrying at the next retention check: {}",
                    status.error().to_string()));
        });
    wait();
}

}  // namespace walrus::broker
