#include "walrus/raft/storage/storage_directory.h"

#include <algorithm>
#include <utility>

#include "walrus/wal/format.h"

namespace walrus::raft_storage {
namespace {

constexpr std::uint32_t kMaxFrameRecords = 1 << 20;

}  // namespace

Options with_real_seams(Options options) {
    wal::Options seams;
    seams.env = options.env;
    seams.clock = options.clock;
    seams.random = options.random;
    seams = wal::with_real_seams(std::move(seams));
    options.env = seams.env;
    options.clock = seams.clock;
    options.random = seams.random;
    return options;
}

Status check(const Options& options) {
    const char* wrong = nullptr;
    if (options.directory.empty()) wrong = "directory is empty";
    if (options.cluster == 0) wrong = "cluster is 0";
    if (options.node == raft::kNobody) wrong = "node is 0";
    if (wrong != nullptr) {
        return Error{Errc::kInvalidArgument, std::string("raft store options: ") + wrong};
    }
    return log_options(options).validate();
}

std::string log_directory(const Options& options) {
    return env::join_path(options.directory, "wal");
}

std::string snapshot_directory(const Options& options) {
    return env::join_path(options.directory, "snapshots");
}

std::string snapshot_path(const Options& options, std::uint64_t serial) {
    return env::join_path(snapshot_directory(options), snapshot_name(serial, kSnapshotSuffix));
}

namespace {

// Memory that every node has all the time for a log that says little: no more than the largest
// entry takes (Storage::max_payload_bytes()).
std::uint64_t ring_size(const Options& options) {
    constexpr std::uint64_t kLeast = 16 * env::kBlockSize;  // Of any log.
    return std::max(kLeast, align_down(options.file_size_bytes / 16 * 9, env::kBlockSize));
}

}  // namespace

std::uint64_t max_frame_bytes(const Options& options) {
    return ring_size(options) / 4;
}

wal::Options log_options(const Options& options) {
    wal::Options log;
    log.data_dir = log_directory(options);
    log.durability = wal::DurabilityClass::kDisk;
    log.backend = options.backend;
    log.file_size = options.file_size_bytes;
    log.ring_size = ring_size(options);
    log.shards = 1;
    log.spare_files = 1;
    log.quick_start = true;
    log.sparse_files = options.sparse_files;
    log.read_ahead_bytes = std::min<std::uint64_t>(log.read_ahead_bytes, options.file_size_bytes);
    log.limits.max_batch_bytes = log.limits.max_record_bytes = max_frame_bytes(options);
    log.limits.max_batch_records = kMaxFrameRecords;
    log.threading = options.threading;
    log.env = options.env;
    log.clock = options.clock;
    log.random = options.random;
    return log;
}

Status expect_log(const Options& options) {
    env::OpenFlags flags;
    flags.read_only = true;
    const auto file =
        options.env->open(env::join_path(log_directory(options), wal::kFormatFileName), flags);
    if (file) return {};
    return file.error().code == Errc::kNotFound ? no_store(options) : file.error();
}

Result<bool> has_snapshots(const Options& options) {
    const auto names = options.env->list(snapshot_directory(options));
    if (!names && names.error().code == Errc::kNotFound) return false;
    if (!names) return names.error();
    return std::any_of(names->begin(), names->end(),
                       [](const std::string& name) { return name.ends_with(kSnapshotSuffix); });
}

Error no_store(const Options& options) {
    return {Errc::kNotFound,
            options.directory +
                ": no Raft store found; a broker that lost its disk must join with "
                "a new node id"};
}

Error exists_already(const Options& options) {
    return {Errc::kAlreadyExists,
            options.directory +
                ": a Raft store already exists; use another directory for a new broker"};
}

}  // namespace walrus::raft_storage
