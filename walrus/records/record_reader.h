// The records inside a batch.
//
//   record  length varint | attributes i8 | timestamp delta varlong | offset delta varint |
//           key length varint | key | value length varint | value | header count varint | headers
//   header  key length varint | key | value length varint | value
//
// Numbers are zig-zag varints; a length of -1 means null.  `length` counts what follows it.
//
// Compressed records are unpacked piece by piece, so memory follows the largest record and not the
// batch, however far that expands.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/records/compression.h"
#include "walrus/records/record.h"
#include "walrus/records/record_batch.h"

namespace walrus::records {

// A record that is larger than this when it is unpacked is not read where the caller has no limit
// of its own.
inline constexpr std::size_t kMaxUnpackedRecord = std::size_t{64} << 20;

// One thread at a time.  The batch outlives it; what a record says is valid until the next call.
class RecordReader {
public:
    // kUnsupported: an unknown codec.
    static Result<RecordReader> open(const RecordBatchView& batch,
                                     std::size_t max_record_bytes = kMaxUnpackedRecord);

    // The records before `offset` are passed over.  Before the first call of the next two.
    void begin_at(std::int64_t offset);
    // Unpacks about `bytes` at most.  False: next() has more to unpack than that before it has its
    // answer.  For who has to do something else in between.
    bool prepare(std::size_t bytes);
    // Puts the next record into `record` and answers true, or false when there is no other.
    // kTooLarge: `record` has its offset alone, and next() goes on behind it.
    // kCorruption: the bytes are not what the header promised; kUnsupported: a codec that unpacks
    // all at once would need too much memory.  The reader is then at its end.
    Result<bool> next(Record& record);

private:
    enum class State : std::uint8_t {
        kUnpacking,  // Not known: look() or unpack().
        kReady,      // The next record lies in left_, or cannot be any more.
        kTooLarge,
        kFailed,  // See status_.
        kEnded,
    };

    RecordReader(const RecordBatchView& batch, std::size_t max_record_bytes);

    void look();
    std::size_t unpack();
    Result<bool> take(Record& record);
    Result<bool> read(Record& record);

    RecordBatchView batch_;
    std::size_t max_record_bytes_;
    std::unique_ptr<Decompressor> pieces_;  // Null: the records lie in the batch as they are.
    std::unique_ptr<std::string> joined_;   // For records that began in an earlier piece.
    Bytes left_;                            // What is unpacked and not read.
    bool is_joined_ = false;                // left_ is in joined_.
    bool has_more_ = false;                 // Pieces.
    std::uint64_t skip_ = 0;                // Bytes that are passed over before the next record.
    std::int32_t first_ = 0;                // Record that is wanted.
    std::int32_t read_ = 0;                 // Records taken so far.
    std::int64_t wanted_ = INT64_MIN;       // These two: offsets, where the batch has gaps.
    std::int32_t last_delta_ = -1;
    State state_ = State::kUnpacking;
    Status status_;
};

}  // namespace walrus::records
