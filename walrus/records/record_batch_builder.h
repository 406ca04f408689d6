// Makes record batches, uncompressed: what a text PUT stores, and what tests and the harness send.
#pragma once

#include <algorithm>
#include <string>

#include "walrus/records/record.h"

namespace walrus::records {

// Who made the batch, for idempotent producers.
struct BatchProducer {
    std::int64_t id = -1;
    std::int16_t epoch = -1;
    std::int32_t base_sequence = -1;
    bool is_transactional = false;
};

// One thread at a time.  The batch has base offset 0 and leader epoch -1 until place_batch().
class RecordBatchBuilder {
public:
    explicit RecordBatchBuilder(BatchProducer producer = {});

    // Appends a record, which is copied; its offset is ignored: they are counted from 0.
    void add(const Record& record);
    // Leaves the offsets below `delta` without a record, as far as they have none.
    void skip_to(std::int32_t delta) { offset_count_ = std::max(offset_count_, delta); }

    std::int32_t record_count() const { return record_count_; }
    // The size of the batch were it finished now.
    std::size_t size_bytes() const { return bytes_.size(); }

    // The batch; it takes at least one offset.  Nothing is added afterwards.
    std::string finish() &&;

private:
    std::string bytes_;    // Space for the header, then the records.
    std::string scratch_;  // The record that is being added, which goes behind its length.
    std::int32_t record_count_ = 0;
    std::int32_t offset_count_ = 0;
    std::int64_t base_timestamp_ = -1;  // Of the first record.
    std::int64_t max_timestamp_ = -1;
};

// A batch of one record without key and headers: what a text PUT stores.
std::string one_record_batch(Bytes value, std::int64_t timestamp_ms);

// The control batch that ends a producer's transaction in a partition.
std::string marker_batch(std::int64_t producer, std::int16_t epoch, bool commits,
                         std::int64_t timestamp_ms);

}  // namespace walrus::records
