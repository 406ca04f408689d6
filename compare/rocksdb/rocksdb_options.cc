#include "compare/rocksdb/rocksdb_options.h"

#include <fmt/format.h>
#include <rocksdb/convenience.h>

#include <array>
#include <string_view>

#include "compare/rocksdb/rocksdb_crc32c.h"
#include "harness/driver/in_short.h"
#include "harness/driver/preallocation.h"
#include "harness/driver/settings.h"

namespace walrus::compare {
namespace {

constexpr std::array<std::string_view, 3> kProfiles = {"default", "tuned", "wal-only"};
constexpr std::uint64_t kTunedBufferBytes = 256 << 20;
constexpr std::uint64_t kKeepLogSeconds = 7 * 24 * 3600;
constexpr std::uint64_t kRecycledLogBytes = 128 << 20;
// An eighth of it bounds the group that a small write leads: RocksDB's own 1 MiB would be 160
// records of 800 B.
constexpr std::uint64_t kWriteGroupBytes = 8 << 20;
constexpr std::uint64_t kGroupShare = 8;

// Settings of "name=value; name=value; ..." as RocksDB prints its options.
void add_printed_options(const std::string& text, harness::Settings& settings) {
    std::size_t depth = 0;
    std::size_t begin = 0;
    for (std::size_t i = 0; i <= text.size(); ++i) {
        if (i < text.size() && text[i] == '{') ++depth;
        if (i < text.size() && text[i] == '}') --depth;
        if (i < text.size() && (text[i] != ';' || depth > 0)) continue;
        const std::string item = text.substr(begin, i - begin);
        begin = i + 1;
        const auto name = item.find_first_not_of(" \n");
        const auto equals = item.find('=');
        if (name == std::string::npos || equals == std::string::npos) continue;
        settings[item.substr(name, equals - name)] = item.substr(equals + 1);
    }
}

// For writing records and nothing else.
void tune_tables(rocksdb::Options& options) {
    options.write_buffer_size = kTunedBufferBytes;
    options.max_write_buffer_number = 6;
    options.disable_auto_compactions = true;
    options.level0_slowdown_writes_trigger = 1 << 20;
    options.level0_stop_writes_trigger = 1 << 20;
    options.compression = rocksdb::kNoCompression;
    options.enable_pipelined_write = true;
    options.max_background_jobs = 2;
}

void tune_log(const ProfileSettings& settings, rocksdb::Options& options) {
    options.recycle_log_file_num = settings.recycled_log_bytes > 0 ? 4 : 0;
    // Any other recovery mode silently turns recycling off (7.8).
    options.wal_recovery_mode = rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
    options.max_write_batch_group_size_bytes = settings.write_group_bytes;
    options.enable_write_thread_adaptive_yield = settings.adaptive_yield;
    options.manual_wal_flush = settings.manual_wal_flush;
}

// Why its figures are what they are, in a line.
std::string in_short(const rocksdb::Options& live, const ProfileSettings& settings,
                     std::string_view log) {
    std::string text = settings.profile == Profile::kWalOnly ? "PutLogData (write-ahead log only)"
                                                             : "Put with a 16 B key";
    if (settings.profile == Profile::kDefault) {
        text += ", default options";
    } else {
        text +=
            fmt::format(", {}, write groups up to {}, adaptive yield {}", log,
                        harness::format_bytes(live.max_write_batch_group_size_bytes / kGroupShare),
                        live.enable_write_thread_adaptive_yield ? "on" : "off");
        if (live.manual_wal_flush) text += ", manual_wal_flush with FlushWAL after each write";
    }
    return text + (replaces_rocksdb_crc32c() ? ", CRC-32C by ISA-L as Walrus's" : "");
}

}  // namespace

Result<ProfileSettings> parse_profile(const harness::Settings& settings) {
    harness::SettingsReader reader(settings);
    const std::string name = reader.text("profile", "default");
    ProfileSettings parsed;
    parsed.write_buffer_bytes = reader.bytes("write_buffer_size", 0);
    parsed.recycled_log_bytes = reader.bytes("recycled_log", kRecycledLogBytes);
    parsed.write_group_bytes = reader.bytes("write_group", kWriteGroupBytes);
    parsed.adaptive_yield = reader.flag("adaptive_yield", true);
    parsed.manual_wal_flush = reader.flag("manual_wal_flush", false);
    WALRUS_RETURN_IF_ERROR(reader.finish());
    for (std::size_t i = 0; i < kProfiles.size(); ++i) {
        if (kProfiles[i] != name) continue;
        parsed.profile = static_cast<Profile>(i);
        if (parsed.profile == Profile::kDefault) parsed.recycled_log_bytes = 0;
        return parsed;
    }
    return Error{Errc::kInvalidArgument, fmt::format("setting profile: unknown value \"{}\"{}",
                                                     name, harness::did_you_mean(name, kProfiles))};
}

rocksdb::Options make_options(const ProfileSettings& settings, bool is_new) {
    rocksdb::Options options;
    options.create_if_missing = true;
    if (settings.profile == Profile::kTuned) tune_tables(options);
    if (settings.profile != Profile::kDefault) tune_log(settings, options);
    if (!is_new && settings.profile != Profile::kDefault) {
        // In the mode that recycling needs to write, recovery never comes past the old records at
        // the end of a recycled log (7.8).
        options.recycle_log_file_num = 0;
        options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
        // Else opening deletes the log that it recovered.
        if (settings.profile == Profile::kWalOnly) options.WAL_ttl_seconds = kKeepLogSeconds;
    }
    if (settings.write_buffer_bytes > 0) options.write_buffer_size = settings.write_buffer_bytes;
    return options;
}

harness::Settings live_options(rocksdb::DB& db, const ProfileSettings& settings,
                               const std::string& reuse, std::uint64_t growth_bytes) {
    harness::Settings live;
    std::string text;
    if (rocksdb::GetStringFromDBOptions(&text, db.GetDBOptions(), ";").ok()) {
        add_printed_options(text, live);
    }
    text.clear();
    const rocksdb::Options options = db.GetOptions();
    if (rocksdb::GetStringFromColumnFamilyOptions(&text, options, ";").ok()) {
        add_printed_options(text, live);
    }
    live["profile"] = kProfiles[static_cast<std::size_t>(settings.profile)];
    live["preallocation"] = reuse.empty()
                                ? "log files with fallocate (unwritten extents), keep-size"
                                : "the log file is recycled: " + reuse;
    live["crc32c"] = replaces_rocksdb_crc32c() ? "ISA-L, as Walrus's" : "RocksDB's own";
    std::string_view log = reuse.empty() ? "a growing log file" : "a recycled log file";
    if (!reuse.empty() && growth_bytes > 0) {
        log = "a log file that was recycled at first and then grew";
        live[harness::kPreallocationWarning] = fmt::format(
            "recycled log too small: the load outgrew RocksDB's {} by {}, so RocksDB may be faster "
            "than reported; increase the setting recycled_log or shorten the window",
            harness::format_bytes(settings.recycled_log_bytes),
            harness::format_bytes(growth_bytes));
    }
    live[harness::kInShort] = in_short(options, settings, log);
    return live;
}

Error to_error(std::string_view what, const rocksdb::Status& status) {
    const Errc code = status.IsNoSpace()      ? Errc::kNoSpace
                      : status.IsCorruption() ? Errc::kCorruption
                      : status.IsTimedOut()   ? Errc::kTimeout
                      : status.IsBusy()       ? Errc::kBusy
                                              : Errc::kIo;
    return Error{code, fmt::format("rocksdb: {}: {}", what, status.ToString())};
}

}  // namespace walrus::compare
