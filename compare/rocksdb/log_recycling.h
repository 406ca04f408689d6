// What a database has that has run for a while: a log file that was written before, so that a sync
// has neither new blocks nor a new size to store.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <string>

#include "compare/rocksdb/rocksdb_options.h"
#include "walrus/base/result.h"

namespace walrus::compare {

// Fills log files of the new database in `directory`, and flushes until its LOG file says that it
// reuses one.  Returns those words.  Fails with kUnsupported if the options forbid recycling.
//
// The profile wal-only never leaves its log file, so it gets one file of `recycled_log_bytes`.  The
// profile tuned changes files with each memtable, so it gets at most one file per memtable.
Result<std::string> recycle_log(rocksdb::DB& db, const std::string& directory,
                                const ProfileSettings& settings);

// Returns the total size of the log files in `directory`.
std::uint64_t log_file_bytes(const std::string& directory);

// Returns true for a blob with which recycle_log() fills a file.  A crash during recycle_log()
// leaves such blobs in the WAL.
bool is_log_filler(const rocksdb::Slice& blob);

}  // namespace walrus::compare
