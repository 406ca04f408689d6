// Record: one entry of a copy's stream in the engine's log, and its bytes.
//
// What each is made of: walrus/spec/replica_store.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/base/strong.h"
#include "walrus/cluster/segments/output.h"

namespace walrus::replica_store {

inline constexpr std::uint8_t kFormatVersion = 1;

// Whose disk it is.
struct Identity {
    std::uint64_t cluster = 0;
    cluster::NodeId node = cluster::kNobody;
    cluster::DiskId disk = 0;

    bool operator==(const Identity&) const = default;
};

struct StoredBatch {
    cluster::Mark before = {};
    cluster::Batch batch = {};

    bool operator==(const StoredBatch&) const = default;
};

// The copy is a stretch of a topic in a log that is older than the cluster (adopted.h).
struct AdoptedStretch {
    std::string log = {};  // Its directory, under that of the store's options.
    std::string topic = {};
    Offset first = {};       // Where its first batch begins in that topic.
    Offset kept = {};        // In that batch, or where it begins: the log gives nothing before it.
    cluster::Mark end = {};  // Unchained.
    std::string producers = {};  // ProducerTable::encode(), there.
    std::string index = {};      // CopyIndex::encode(); its places are not in the store's log.

    bool operator==(const AdoptedStretch&) const = default;
};

using Record = std::variant<Identity, cluster::PromiseEpoch, StoredBatch, cluster::CutTo,
                            cluster::RemoveCopy, AdoptedStretch>;

// A batch where it lies.
struct BatchView {
    cluster::Mark before = {};
    std::uint32_t records = 0;
    cluster::ProducerStamp producer = {};
    std::string_view preamble = {};
    std::string_view data = {};
    bool is_summed = true;
};

// Of a batch's record without preamble and data.
inline constexpr std::size_t kBatchHeaderBytes = 47;

std::string encode(const Record& record);
// The record of a batch without its data, which comes behind it.
void append_batch_head(std::string& out, const cluster::Mark& before, const cluster::Batch& batch);
// kCorruption: no record of this version.
Result<Record> decode(Bytes bytes);
// The batch in a record without copying it; nothing: it is of another kind.  kCorruption as above.
Result<std::optional<BatchView>> view_batch(Bytes bytes);

}  // namespace walrus::replica_store
