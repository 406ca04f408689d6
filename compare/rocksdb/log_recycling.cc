#include "compare/rocksdb/log_recycling.h"

#include <rocksdb/env.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>

#include "compare/rocksdb/rocksdb_options.h"
#include "harness/driver/file_descriptor.h"

namespace walrus::compare {
namespace {

constexpr std::size_t kPieceBytes = 1 << 20;
constexpr char kFillerByte = 'x';
// The first flush gives the filled file up, the second takes it again, if it was free by then.
constexpr int kMostFlushes = 20;

Status fill_log(rocksdb::DB& db, std::uint64_t size_bytes) {
    const std::string piece(kPieceBytes, kFillerByte);
    rocksdb::WriteBatch batch;
    batch.PutLogData(piece);
    for (std::uint64_t written = 0; written < size_bytes; written += piece.size()) {
        const rocksdb::Status status = db.Write(rocksdb::WriteOptions(), &batch);
        if (!status.ok()) return to_error("fill a log", status);
    }
    const rocksdb::Status synced = db.FlushWAL(/*sync=*/true);
    return synced.ok() ? Status() : to_error("sync a log", synced);
}

// An empty database has nothing to flush, so it gets a key first.  The key is synced, because a
// power cut after the flush would otherwise leave a gap in the sequence numbers of the WAL.
Status change_log(rocksdb::DB& db, const rocksdb::FlushOptions& options = {}) {
    rocksdb::WriteOptions synced;
    synced.sync = true;
    rocksdb::Status status = db.Put(synced, "change of log", "");
    if (status.ok()) status = db.Flush(options);
    return status.ok() ? Status() : to_error("flush", status);
}

// Fills `count` log files and puts them on the recycle list.  Flushes are paused meanwhile, because
// RocksDB would otherwise alternate between two files.
Status fill_spare_logs(rocksdb::DB& db, std::uint64_t count, std::uint64_t size_bytes) {
    rocksdb::FlushOptions deferred;
    deferred.wait = false;
    deferred.allow_write_stall = true;
    rocksdb::Status status = db.PauseBackgroundWork();
    for (std::uint64_t file = 0; file < count && status.ok(); ++file) {
        WALRUS_RETURN_IF_ERROR(fill_log(db, size_bytes));
        WALRUS_RETURN_IF_ERROR(change_log(db, deferred));
    }
    if (status.ok()) status = db.ContinueBackgroundWork();
    // Pausing again waits until the flushes have finished and released their files.
    if (status.ok()) status = db.PauseBackgroundWork();
    if (status.ok()) status = db.ContinueBackgroundWork();
    return status.ok() ? Status() : to_error("pause or resume flushes", status);
}

// "reusing log 4 from recycle list"; "" when the database has not said so.
Result<std::string> words_of_reuse(rocksdb::DB& db, const std::string& directory) {
    // RocksDB keeps its messages back for some seconds.
    if (const auto info_log = db.GetDBOptions().info_log) info_log->Flush();
    const auto text = harness::read_whole_file(directory + "/LOG");
    if (!text) return text.error();
    const auto begin = text->find("reusing log ");
    if (begin == std::string::npos) return std::string();
    return text->substr(begin, std::min(text->find('\n', begin), text->size()) - begin);
}

}  // namespace

Result<std::string> recycle_log(rocksdb::DB& db, const std::string& directory,
                                const ProfileSettings& settings) {
    std::uint64_t size_bytes = settings.recycled_log_bytes;
    const rocksdb::Options options = db.GetOptions();
    if (settings.profile == Profile::kTuned && size_bytes > options.write_buffer_size) {
        const auto spares = std::min<std::uint64_t>(size_bytes / options.write_buffer_size,
                                                    options.recycle_log_file_num);
        // The log has more overhead per record than the memtable.
        size_bytes = options.write_buffer_size + options.write_buffer_size / 16;
        WALRUS_RETURN_IF_ERROR(fill_spare_logs(db, spares, size_bytes));
    }
    WALRUS_RETURN_IF_ERROR(fill_log(db, size_bytes));
    for (int flush = 0; flush < kMostFlushes; ++flush) {
        WALRUS_RETURN_IF_ERROR(change_log(db));
        auto words = words_of_reuse(db, directory);
        if (!words || !words->empty()) return words;
    }
    return Error{
        Errc::kUnsupported,
        "rocksdb: no log file was recycled: the LOG file does not contain \"reusing log\""};
}

bool is_log_filler(const rocksdb::Slice& blob) {
    const std::string_view text(blob.data(), blob.size());
    return text.size() == kPieceBytes &&
           text.find_first_not_of(kFillerByte) == std::string_view::npos;
}

std::uint64_t log_file_bytes(const std::string& directory) {
    std::uint64_t total = 0;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
        const std::uintmax_t size = entry.file_size(error);
        if (!error && entry.path().extension() == ".log") total += size;
    }
    return total;
}

}  // namespace walrus::compare
