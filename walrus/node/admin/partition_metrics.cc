#include "walrus/node/admin/partition_metrics.h"

#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include "walrus/node/admin/exposition.h"
#include "walrus/node/admin/survey.h"

namespace walrus::node {
namespace {

// The samples of a family must be adjacent, so each family needs its own pass.
enum class Series : std::uint8_t { kStart, kEnd, kSize, kLag, kLagMax, kLagSum, kIdle };

struct SeriesFamily {
    Series series;
    std::string_view name;
    std::string_view help;
};

constexpr auto kSeriesFamilies = std::to_array<SeriesFamily>({
    {Series::kStart, "walrus_topic_start_offset",
     "Log start offset of the partition: the offset of the oldest retained record."},
    {Series::kEnd, "walrus_topic_end_offset",
     "High watermark of the partition: the offset after the last readable record. It is absent "
     "while the partition's leader cannot be reached."},
    {Series::kSize, "walrus_topic_size_bytes",
     "Bytes of one replica of the partition, including its open segment and excluding records that "
     "are only in object storage. It is absent while the partition's leader cannot be reached."},
    {Series::kLag, "walrus_consumer_lag_records",
     "Lag of a consumer group in a partition: the number of records after the group's committed "
     "offset. It is absent while the partition's leader cannot be reached."},
    {Series::kLagMax, "walrus_consumer_lag_max",
     "Largest lag of a consumer group in any one partition, in records. It is absent while the "
     "leader of one of those partitions cannot be reached."},
    {Series::kLagSum, "walrus_consumer_lag_sum",
     "Total lag of a consumer group over all its partitions, in records. It is absent while the "
     "leader of one of those partitions cannot be reached."},
    {Series::kIdle, "walrus_consumer_idle_seconds",
     "Seconds since a consumer group last committed an offset."},
});

constexpr std::size_t kGroupsPerPart = 1'000;

struct GroupLag {
    std::string group;
    std::uint64_t max = 0;
    std::uint64_t sum = 0;
    std::uint64_t idle_ms = UINT64_MAX;
    bool is_known = true;
};

class PartitionMetricsPage final : public AdminPage {
public:
    explicit PartitionMetricsPage(const AdminSource& source)
        : loop_(*source.loop), survey_(source) {}

    void prepare(const std::function<void()>& done) override {
        now_ms_ = loop_.wall_ms();
        if (series() < Series::kLag) return survey_.read_partitions(done);
        if (series() == Series::kLag) return survey_.read_offsets({}, done);
        done();
    }
    Result<std::string> write() override {
        const SeriesFamily& family = kSeriesFamilies.at(family_);
        if (!is_family_open_) out_.family(family.name, kGauge, family.help);
        if (series() < Series::kLag)
            is_family_open_ = write_partitions();
        else
            is_family_open_ = series() == Series::kLag ? write_offsets() : write_groups();
        if (!is_family_open_) ++family_;
        return out_.take();
    }
    bool has_next_part() const override { return family_ < kSeriesFamilies.size(); }
    std::size_t held_bytes() const override { return survey_.held_bytes() + group_bytes_; }

private:
    Series series() const { return kSeriesFamilies.at(family_).series; }

    // These three write a slice of the current family, and return true if more of it remains.
    bool write_partitions() {
        for (const PartitionRow& row : survey_.take_partitions()) {
            std::optional<std::uint64_t> value;
            if (series() == Series::kStart && survey_.is_current())
                value = row.info.log_start_offset.value;
            if (series() == Series::kEnd && row.end) value = row.end->high_watermark.value;
            if (series() == Series::kSize && row.end) value = row.end->size_bytes;
            if (value)
                out_.sample({{"topic", row.topic}, {"partition", std::to_string(row.info.index)}},
                            *value);
        }
        return survey_.has_next_slice();
    }
    bool write_offsets() {
        for (const OffsetRow& row : survey_.take_offsets()) {
            if (groups_.empty() || groups_.back().group != row.group) {
                groups_.push_back({row.group});
                group_bytes_ += sizeof(GroupLag) + row.group.size();
            }
            GroupLag& group = groups_.back();
            const broker::CommittedOffset& committed = row.commit.committed;
            group.idle_ms =
                std::min(group.idle_ms, now_ms_ - std::min(now_ms_, committed.commit_time_ms));
            group.is_known = group.is_known && row.end.has_value();
            if (!row.end) continue;
            const std::uint64_t lag = broker::lag(committed.offset, *row.end);
            out_.sample({{"group", row.group},
                         {"topic", row.commit.topic},
                         {"partition", std::to_string(row.commit.partition)}},
                        lag);
            group.max = std::max(group.max, lag);
            group.sum += lag;
        }
        return survey_.has_next_slice();
    }
    bool write_groups() {
        const std::size_t end = std::min(groups_.size(), next_group_ + kGroupsPerPart);
        for (; next_group_ < end; ++next_group_) {
            const GroupLag& group = groups_[next_group_];
            const Labels labels = {{"group", group.group}};
            if (series() == Series::kIdle)
                out_.sample(labels, static_cast<double>(group.idle_ms) / 1000);
            else if (group.is_known)
                out_.sample(labels, series() == Series::kLagMax ? group.max : group.sum);
        }
        if (next_group_ == groups_.size()) next_group_ = 0;
        return next_group_ != 0;
    }

    net::Loop& loop_;
    Survey survey_;
    Exposition out_;
    std::size_t family_ = 0;  // An index into kSeriesFamilies.
    bool is_family_open_ = false;
    std::uint64_t now_ms_ = 0;
    std::deque<GroupLag> groups_;
    std::size_t group_bytes_ = 0;
    std::size_t next_group_ = 0;
};

}  // namespace

AdminPagePtr partition_metrics_page(const AdminSource& source) {
    return std::make_unique<PartitionMetricsPage>(source);
}

}  // namespace walrus::node
