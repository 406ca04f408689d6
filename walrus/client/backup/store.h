// A directory of backups, each complete or not there.  The format: walrus/spec/backup.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/backup/records_file.h"
#include "walrus/env/env.h"

namespace walrus::client::backup {

// One thread at a time.  `env` outlives it.
class Store {
public:
    // To read what is there; while somebody adds to it, too.
    // kNotFound: there is no complete backup.
    static Result<Store> open(env::Env& env, std::string directory);
    // To add one; the directory is made when it is missing, and what an interrupted backup left
    // behind is removed.  kBusy: another one is being written.  kInvalidArgument: the directory
    // holds other things and no backup.
    static Result<Store> open_to_add(env::Env& env, std::string directory);

    // Of the complete ones, oldest first.
    const std::vector<std::uint32_t>& numbers() const { return numbers_; }
    // kNotFound; kCorruption and kUnsupported as decode(), with the file's name.
    Result<Manifest> read(std::uint32_t number) const;
    Result<PieceReader> open_piece(const Piece& piece) const {
        return PieceReader::open(env_, directory_, piece);
    }
    // Reads all of a piece.  `seen` hears of each batch.
    Status check(const Piece& piece,
                 const std::function<void(const records::RecordBatchView&)>& seen = {}) const;
    // Those in [from, to): not every offset has one.
    Result<std::int64_t> count_records(const Partition& partition, std::int64_t from,
                                       std::int64_t to) const;
    // Sets `records` in each partition that lacks it.
    Status add_record_counts(Manifest& manifest) const;

    // Where the records of the next one go.
    RecordsWriter records() const { return {env_, directory_, next_number()}; }
    std::uint32_t next_number() const { return numbers_.empty() ? 1 : numbers_.back() + 1; }
    // Makes the next one complete, durably and at once; `records` is finished.  `manifest` has its
    // number.
    Status add(const Manifest& manifest);

    const std::string& directory() const { return directory_; }

private:
    Store(env::Env& env, std::string directory) : env_(env), directory_(std::move(directory)) {}

    Status look();
    Status remove_left_over();

    env::Env& env_;
    std::string directory_;
    std::vector<std::uint32_t> numbers_;
    std::vector<std::string> names_;  // Everything in the directory.
    std::unique_ptr<env::File> lock_;
};

}  // namespace walrus::client::backup
