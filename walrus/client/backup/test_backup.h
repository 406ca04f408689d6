// A small backup, for tests.
#pragma once

#include <string>
#include <utility>

#include "walrus/client/backup/store.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::client::backup {

// A batch of so many records at `offset`.
inline std::string test_batch(std::int64_t offset, int records) {
    records::RecordBatchBuilder builder;
    for (int i = 0; i < records; ++i)
        builder.add(
            {.timestamp_ms = 1000 + offset + i, .key = as_bytes("k"), .value = as_bytes("v")});
    std::string batch = std::move(builder).finish();
    records::place_batch({reinterpret_cast<std::byte*>(batch.data()), batch.size()}, offset, 0);
    return batch;
}

// Adds a backup with three records more in the only partition.
inline Status add_three(Store& store) {
    Manifest manifest{.number = store.next_number(), .topics = {{.name = "t", .partitions = {{}}}}};
    if (!store.numbers().empty()) {
        auto last = store.read(store.numbers().back());
        if (!last) return std::move(last).error();
        manifest.topics = std::move(last->topics);
    }
    Partition& partition = manifest.topics.front().partitions.front();
    const std::int64_t base = partition.end_offset;
    RecordsWriter writer = store.records();
    const std::string two = test_batch(base, 2);
    const std::string one = test_batch(base + 2, 1);
    WALRUS_RETURN_IF_ERROR(writer.append(partition.pieces, as_bytes(two), base, base + 2));
    WALRUS_RETURN_IF_ERROR(writer.append(partition.pieces, as_bytes(one), base + 2, base + 3));
    partition.end_offset = base + 3;
    WALRUS_RETURN_IF_ERROR(writer.finish());
    return store.add(manifest);
}

}  // namespace walrus::client::backup
