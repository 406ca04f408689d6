// Files of record batches, one behind the other as they came over the wire.
// The format: walrus/spec/backup.md.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/env/env.h"
#include "walrus/records/record_batch.h"

namespace walrus::client::backup {

// Writes the files of one backup.  After an error it is of no more use.  `env` outlives it.
class RecordsWriter {
public:
    static constexpr std::uint64_t kFileBytes = std::uint64_t{1} << 30;  // About; then the next.

    // `number`: of the backup.
    RecordsWriter(env::Env& env, std::string directory, std::uint32_t number,
                  std::uint64_t file_bytes = kFileBytes)
        : env_(env), directory_(std::move(directory)), number_(number), file_bytes_(file_bytes) {}

    // Appends batches of offsets [base, end) of the partition whose pieces these are.
    Status append(std::vector<Piece>& pieces, Bytes batches, std::int64_t base, std::int64_t end);
    // Makes everything durable but the files' names, which a sync of the directory does.
    Status finish();

private:
    Status open_next();

    env::Env& env_;
    const std::string directory_;
    const std::uint32_t number_;
    const std::uint64_t file_bytes_;
    std::uint32_t files_ = 0;
    std::string name_;  // Of the open file.
    std::unique_ptr<env::File> file_;
    std::uint64_t size_ = 0;
};

// Reads a piece batch by batch, and believes nothing: not the batches, nor that all are there.
class PieceReader {
public:
    // kCorruption names the file: it is missing, or is none of records.
    static Result<PieceReader> open(env::Env& env, const std::string& directory, Piece piece);

    // The next batch, valid until the next call; nothing behind the last one.
    // kCorruption names file and position.
    Result<std::optional<records::RecordBatchView>> next();

private:
    PieceReader(std::unique_ptr<env::File> file, Piece piece);

    // Has at least `bytes` at hand, or all that is left.
    Status fill(std::size_t bytes);
    Error damaged(const std::string& what) const;

    std::unique_ptr<env::File> file_;
    Piece piece_;
    std::uint64_t read_bytes_ = 0;   // Of the piece, into buffer_.
    std::uint64_t given_bytes_ = 0;  // Of the piece, as batches.
    std::uint32_t crc_ = 0;
    std::int64_t next_offset_;
    std::vector<std::byte> buffer_;
    std::size_t begin_ = 0;  // Invariant: begin_ <= buffer_.size(); what is before it was given.
};

}  // namespace walrus::client::backup
