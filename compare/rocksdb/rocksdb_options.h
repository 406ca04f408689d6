// Settings of the driver -> RocksDB's options, and the live ones back.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <cstdint>
#include <string>

#include "harness/driver/driver.h"
#include "walrus/base/result.h"

namespace walrus::compare {

enum class Profile {
    kDefault,  // R0: Put with a 16-byte key, options as they come.
    kTuned,    // R1: Put, options as one would set them for a write-only load.
    kWalOnly,  // R2: PutLogData, which writes the log and nothing else.
};

struct ProfileSettings {
    Profile profile = Profile::kDefault;
    std::uint64_t write_buffer_bytes = 0;  // 0: the profile's own.
    // The rest is of kTuned and kWalOnly; kDefault has RocksDB's own.
    std::uint64_t recycled_log_bytes = 0;  // Size of the log file that a new database reuses.
    std::uint64_t write_group_bytes = 0;   // max_write_batch_group_size_bytes.
    bool adaptive_yield = true;            // enable_write_thread_adaptive_yield.
    bool manual_wal_flush = false;         // Each append calls FlushWAL() after its write.
};

Result<ProfileSettings> parse_profile(const harness::Settings& settings);
// `is_new`: it will be written.  Otherwise it was, by another process, and is to be read.
rocksdb::Options make_options(const ProfileSettings& settings, bool is_new);
// What the open database says its options are, plus what they mean for a comparison.  `reuse`: what
// its LOG says about the file that it writes to; "" for a fresh one.  `growth_bytes` is how
// much the log files have grown since the database was opened.
harness::Settings live_options(rocksdb::DB& db, const ProfileSettings& settings,
                               const std::string& reuse, std::uint64_t growth_bytes);

// An error of ours for a status that is not ok.
Error to_error(std::string_view what, const rocksdb::Status& status);

// Topic, writer and count, big-endian: 16 bytes that sort as they were written.
inline constexpr std::size_t kKeyBytes = 16;

}  // namespace walrus::compare
