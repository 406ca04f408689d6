// What tests make batches of.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "walrus/records/record_batch_builder.h"

namespace walrus::records {

// A batch of `records` records whose values begin with `text`.
inline std::string make_batch(const std::string& text, std::uint32_t records = 1,
                              BatchProducer producer = {}, std::int64_t timestamp_ms = 1000) {
    RecordBatchBuilder builder(producer);
    for (std::uint32_t i = 0; i < records; ++i) {
        const std::string value = text + std::to_string(i);
        Record record;
        record.timestamp_ms = timestamp_ms;
        record.value = as_bytes(value);
        builder.add(record);
    }
    return std::move(builder).finish();
}

}  // namespace walrus::records
