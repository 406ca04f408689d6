// Reading back what the driver wrote: keys through an iterator, log records through
// GetUpdatesSince.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <memory>
#include <string>

#include "harness/driver/driver.h"

namespace walrus::compare {

// The values of a topic's keys, in key order; a read past the end looks again for keys of writers
// [0, writers) that came meanwhile.  `db` must outlive the reader.
Result<std::unique_ptr<harness::Reader>> make_key_reader(rocksdb::DB& db, std::uint32_t topic,
                                                         std::uint32_t writers);

// The blobs of PutLogData, in log order.  Writes one key first: log records do not advance the
// sequence number, and the log iterator ends at the last sequence number it knows.
Result<std::unique_ptr<harness::Reader>> make_log_reader(rocksdb::DB& db);

// Syncs the WAL files of a closed database.  Recovery makes the sequence number of a log reader's
// key durable, but archives the WAL file without a sync.  A power cut could then remove the key
// from that file, and the next log reader would fail at the gap in the sequence numbers.
Status sync_logs_before_recovery(const std::string& directory);

// Returns a count above that of every stored key, so that new keys sort after their writer's
// earlier ones.  It needs one seek for each pair of topic and writer.
Result<std::uint64_t> next_key_count(rocksdb::DB& db);

// The first four bytes of a key.
void store_key_prefix(char* key, std::uint32_t topic);

}  // namespace walrus::compare
