#include "walrus/node/admin/survey.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "walrus/broker/groups/logs/group_router.h"

namespace walrus::node {
namespace {

// A slice takes the event loop about a millisecond.
constexpr std::size_t kRowsPerSlice = 500;

broker::TopicPartition place_of_row(const PartitionRow& row) {
    return {row.topic, row.info.index};
}
broker::TopicPartition place_of_row(const OffsetRow& row) {
    return {row.commit.topic, row.commit.partition};
}

}  // namespace

void Survey::open(const Done& done) {
    if (std::exchange(is_open_, true)) return done();
    broker_.open_end_reader([this, done](std::shared_ptr<broker::EndReader> reader) {
        ends_ = std::move(reader);
        done();
    });
}

template <class Row>
void Survey::add_ends(std::vector<Row>& rows, const Done& done) {
    if (!is_current()) return done();
    std::vector<broker::TopicPartition> places;
    places.reserve(rows.size());
    for (const Row& row : rows) places.push_back(place_of_row(row));
    ends_->read(places, [&rows, done](const broker::EndReader::Ends& ends) {
        for (std::size_t i = 0; i < rows.size(); ++i) rows[i].end = ends[i];
        done();
    });
}

void Survey::read_partitions(const Done& done) {
    open([this, done] {
        slice_partitions();
        add_ends(partitions_, done);
    });
}

void Survey::slice_partitions() {
    if (!has_next_slice_) {
        topics_ = broker_.topic_names();
        next_topic_ = topic_bytes_ = 0;
        for (const std::string& name : topics_) topic_bytes_ += sizeof(std::string) + name.size();
    }
    partitions_.clear();
    for (std::size_t step = 0; step < 2 * kRowsPerSlice && partitions_.size() < kRowsPerSlice &&
                               next_topic_ < topics_.size();
         ++step) {
        const std::string& topic = topics_[next_topic_];
        if (const broker::PartitionView* const partition = broker_.find(topic, next_partition_)) {
            partitions_.push_back({topic, partition->info()});
            ++next_partition_;
        } else {
            ++next_topic_;
            next_partition_ = 0;
        }
    }
    has_next_slice_ = next_topic_ < topics_.size();
}

// The offsets are read before the ends, so that no consumer seems to be ahead of its partition.
void Survey::read_offsets(const std::optional<std::string>& only_group, const Done& done) {
    open([this, only_group, done] {
        if (!is_current()) return done();
        if (scan_ == nullptr) scan_ = broker_.group_router().scan(only_group);
        scan_->next([this, done](std::vector<broker::ScannedOffset> slice) {
            offsets_.clear();
            for (auto& [group, partition, commit] : slice) {
                std::string().swap(commit.committed.metadata);
                offsets_.push_back({std::move(group), std::move(commit)});
            }
            offsets_status_ = scan_->status();
            has_next_slice_ = !scan_->is_finished();
            add_ends(offsets_, done);
        });
    });
}

std::vector<OffsetRow> Survey::take_offsets() {
    const auto key = [](const OffsetRow& row) {
        return std::tie(row.group, row.commit.topic, row.commit.partition);
    };
    if (!std::ranges::is_sorted(offsets_, {}, key)) std::ranges::sort(offsets_, {}, key);
    return std::move(offsets_);
}

}  // namespace walrus::node
