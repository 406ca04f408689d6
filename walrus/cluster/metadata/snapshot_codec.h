// A snapshot of the cluster's state as bytes.  Layout: spec/metadata.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// What is written; all before it are read.
inline constexpr std::uint8_t kSnapshotVersion = 4;
// What is written from cluster version 3.
inline constexpr std::uint8_t kExtendedSnapshotVersion = 5;
// What is written from cluster version 6.
inline constexpr std::uint8_t kRemoteSnapshotVersion = 6;
// What is written from cluster version 7.
inline constexpr std::uint8_t kTopicSnapshotVersion = 7;
// This version is written from cluster version 8 on.
inline constexpr std::uint8_t kBackupSnapshotVersion = 8;
// This version is written from cluster version 9 on.
inline constexpr std::uint8_t kSnapshotVersion9 = 9;

std::string encode(const ClusterData& data);
// kCorruption: not a snapshot of a known version, or a state that no commands lead to.
Result<ClusterData> decode_snapshot(Bytes bytes);

// Returns up to `max_bytes` of a snapshot from `position` on, and an empty string at its end.
using SnapshotSource =
    std::function<Result<std::string>(std::uint64_t position, std::uint64_t max_bytes)>;
// Decodes without holding all of the bytes in memory.  Also fails with the error of `source`.
Result<ClusterData> decode_snapshot(const SnapshotSource& source);

namespace sliced {
struct CapturedValue;
}

// Produces, in slices, the bytes that encode() would have returned when the encoder was
// constructed. Between slices the state may be changed, moved or destroyed.  The encoder keeps the
// old value of each entry that changes before it is encoded, so its memory depends only on those
// changes.
//
// Used on the thread that changes the state.  A state has at most one encoder at a time.
class SnapshotEncoder {
public:
    explicit SnapshotEncoder(const ClusterData& data);
    ~SnapshotEncoder();
    SnapshotEncoder(const SnapshotEncoder&) = delete;
    SnapshotEncoder& operator=(const SnapshotEncoder&) = delete;

    // Returns the next slice, which may be empty.  It ends with the entry that reaches `max_bytes`,
    // which must be positive.
    std::string next_slice(std::size_t max_bytes);
    bool is_done() const { return rest_ == nullptr; }

private:
    std::unique_ptr<sliced::CapturedValue> rest_;
};

}  // namespace walrus::cluster
