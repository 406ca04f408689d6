// The format of an object with records (spec/object_storage.md).  Pure.
//
//   object = extent ... | footer | footer size u32 | "WOBJ"
//   extent = Kafka record batches, with their offsets and leader epochs | index
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/cluster/metadata/remote_log.h"
#include "walrus/records/record_batch.h"

namespace walrus::broker {

// A block ends with the batch that reaches this size.
inline constexpr std::uint32_t kRemoteBlockBytes = 256 << 10;

// A run of whole batches.  It is the unit in which an extent is verified and cached.
struct RemoteBlock {
    Offset end = {};
    std::uint32_t position = 0;  // Within the extent.
    std::uint32_t size_bytes = 0;
    std::uint32_t crc = 0;
    std::uint64_t latest_ms = 0;  // In two's complement.
};

struct ExtentIndex {
    cluster::TopicId topic = 0;
    Offset base = {};
    std::vector<RemoteBlock> blocks = {};
    std::vector<records::AbortedRange> aborted = {};  // By their markers.

    // Returns the number of the first block that ends after `offset`.
    std::size_t block_of(Offset offset) const;
};

// Decodes an index, and checks that it belongs to `extent`.  kCorruption, kUnsupported.
Result<ExtentIndex> decode_extent_index(std::string_view bytes, cluster::TopicId topic,
                                        const cluster::Extent& extent);
// kCorruption: `bytes` are not those of the block.
Status verify_block(const RemoteBlock& block, std::string_view bytes);
// Checks the index and all blocks of the extent whose bytes these are.
Status verify_extent(std::string_view bytes, cluster::TopicId topic, const cluster::Extent& extent);

// Sorts ranges by their markers, and merges those that describe the same transaction.
void normalize_aborted(std::vector<records::AbortedRange>& ranges);

// The footer makes an object readable without the metadata.  Its extents have no object id
// and no checksum.
struct FooterEntry {
    cluster::TopicId topic = 0;
    std::string name = {};
    cluster::Extent extent = {};
};
Result<std::vector<FooterEntry>> decode_footer(std::string_view object);
// An object ends with the size of its footer and the magic.
inline constexpr std::size_t kTrailerBytes = 8;
// An object has the size of an empty one, plus that of its extents and their footer entries.
std::uint64_t empty_object_bytes();
std::uint64_t footer_entry_bytes(std::string_view name);

class ObjectBuilder {
public:
    // Reserves memory for an object of about this size.
    explicit ObjectBuilder(std::uint64_t expected_bytes);

    std::uint64_t size_bytes() const { return bytes_.size(); }
    std::size_t extent_count() const { return footer_.size(); }

    // Starts an extent at `base`, or at its first batch if that starts earlier.
    void begin_extent(cluster::TopicId topic, Offset base);
    void add_batch(const records::RecordBatchView& batch);
    // Adds only the records from `from` on.  kCorruption: the batch cannot be split.
    Status add_batch_from(const records::RecordBatchView& batch, Offset from);
    void add_aborted(const std::vector<records::AbortedRange>& ranges);
    bool is_extent_empty() const { return index_.blocks.empty(); }
    // Writes the index.  The extent must have a batch.  The result has no object id yet.
    cluster::Extent end_extent(std::string name, bool is_stable, std::uint64_t wall_ms);
    // Removes the batches since begin_extent().
    void discard_extent();

    // Adds the bytes of another object's extent, and returns their position.
    std::uint32_t copy_extent(FooterEntry entry, std::string_view bytes);
    // Writes the footer, and returns the object.
    std::string finish() &&;

private:
    std::string bytes_;
    std::vector<FooterEntry> footer_;
    // These three describe the extent that is being built.
    ExtentIndex index_;
    std::size_t extent_position_ = 0;
    std::int32_t leader_epoch_ = 0;
};

}  // namespace walrus::broker
