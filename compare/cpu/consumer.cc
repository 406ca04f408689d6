#include "compare/cpu/consumer.h"

#include <numeric>

#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/records/record_batch.h"

namespace walrus::cpu_load {

Consumer::Consumer(const LoadOptions& options, std::vector<std::int64_t> offsets)
    : topic_(options.topic), connection_(options), offsets_(std::move(offsets)) {}

void Consumer::read_until(std::uint64_t records) {
    constexpr int kMaxEmptyFetches = 240;
    for (int empty = 0; records_ < records;) {
        const std::uint64_t fetched = fetch();
        empty = fetched == 0 ? empty + 1 : 0;
        if (empty == kMaxEmptyFetches) fail("a consumer received fewer records than were sent");
        records_ += fetched;
        records_.notify_one();
    }
    if (records_ > records) fail("a consumer received more records than were sent");
}

void Consumer::wait_for(std::uint64_t records) const {
    for (std::uint64_t seen = records_; seen < records; seen = records_) records_.wait(seen);
}

std::uint64_t Consumer::fetch() {
    if (session_epoch_ == 0) {
        advanced_.resize(offsets_.size());
        std::iota(advanced_.begin(), advanced_.end(), 0);
    }
    kafka::FetchRequest request{.max_wait_ms = 500,
                                .min_bytes = 1,
                                .max_bytes = 50 << 20,
                                .session_id = session_id_,
                                .session_epoch = session_epoch_};
    if (!advanced_.empty()) request.topics.push_back({.name = topic_});
    for (const std::size_t index : advanced_)
        request.topics[0].partitions.push_back({.index = static_cast<std::int32_t>(index),
                                                .fetch_offset = offsets_[index],
                                                .max_bytes = 1 << 20});
    advanced_.clear();
    connection_.send(11, request);
    const auto response = connection_.receive<kafka::FetchResponse>();
    expect_success(first_error(response), kafka::ApiKey::kFetch);
    session_id_ = response.session_id;
    session_epoch_ = session_id_ == 0 ? 0 : session_epoch_ + 1;

    std::uint64_t fetched = 0;
    for (const auto& topic : response.topics)
        for (const auto& partition : topic.partitions) {
            const auto index = static_cast<std::size_t>(partition.index);
            const std::int64_t before = offsets_.at(index);
            for (Bytes rest = partition.records.value_or(Bytes{}); !rest.empty();) {
                const auto batch = records::RecordBatchView::parse(rest);
                if (!batch) break;  // Kafka can end a response in the middle of a batch.
                if (batch->base_offset() != offsets_[index])
                    fail("a fetch skipped or repeated offsets");
                offsets_[index] += batch->offset_count();
                rest = rest.subspan(batch->size_bytes());
            }
            if (offsets_[index] != before) advanced_.push_back(index);
            fetched += static_cast<std::uint64_t>(offsets_[index] - before);
        }
    return fetched;
}

}  // namespace walrus::cpu_load
