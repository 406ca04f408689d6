#include "walrus/wal/log_directory.h"

#include <algorithm>

#include "walrus/base/aligned_buffer.h"
#include "walrus/base/log.h"
#include "walrus/env/whole_file.h"

namespace walrus::wal {
namespace {

// nullopt: there is no log here.
Result<std::optional<LogFormat>> read_format(env::Env& env, const std::string& directory) {
    const std::string path = env::join_path(directory, kFormatFileName);
    env::OpenFlags flags;
    flags.read_only = true;
    Result<std::unique_ptr<env::File>> file = env.open(path, flags);
    if (!file && file.error().code == Errc::kNotFound) return std::optional<LogFormat>{};
    if (!file) return std::move(file).error();
    std::byte bytes[512];
    const Result<std::size_t> got = (*file)->read_at(bytes, 0);
    if (!got) return got.error();
    Result<LogFormat> format = decode_log_format(as_text({bytes, *got}));
    if (!format) return Error{format.error().code, directory + ": " + format.error().message};
    return std::optional<LogFormat>(*format);
}

Status write_format(env::Env& env, const std::string& directory, const LogFormat& format) {
    return env::replace_whole(env, directory, kFormatFileName, encode_log_format(format), ".tmp");
}

Status check_format(const Options& options, const LogFormat& format, const std::string& path) {
    if (options.shards != 0 && options.shards != format.shards)
        return Error{Errc::kInvalidArgument,
                     path + ": has " + std::to_string(format.shards) + " shards, asked for " +
                         std::to_string(options.shards) + "; the number is fixed at creation"};
    // The file size is fixed, so an existing log gets all the space that the topic table leaves.
    // That table takes at most five twelfths of a file (shard.cc).
    if (options.limits.max_batch_bytes > format.file_size / 2)
        return Error{Errc::kInvalidArgument,
                     path + ": the WAL file size was fixed at " + std::to_string(format.file_size) +
                         " bytes when this directory was created, and a batch can use at most half "
                         "of a file; lower limits.max_batch_bytes (in walrusd, set ring_size_bytes "
                         "to at most " +
                         std::to_string(2 * format.file_size) +
                         "), or move the data to a new directory with larger files"};
    return {};
}

// `status` as the answer to whether something is supported.
Result<bool> is_supported(const Status& status) {
    if (status) return true;
    if (status.error().code == Errc::kUnsupported) return false;
    return status.error();
}

// Some file systems open what they then do not write: whoever asks must write.
Status try_direct_write(env::Env& env, const std::string& path) {
    env::OpenFlags flags;
    flags.create = true;
    flags.direct = true;
    const Result<std::unique_ptr<env::File>> file = env.open(path, flags);
    if (!file) return file.error();
    const AlignedBuffer block(env::kBlockSize);
    std::fill_n(block.data(), block.size(), std::byte{0});
    return (*file)->write_at(block.span(), 0, env::Durability::kNone);
}

Result<bool> direct_works(env::Env& env, const std::string& directory) {
    const std::string path = env::join_path(directory, "probe.tmp");
    const Status written = try_direct_write(env, path);
    if (const Status removed = env.remove(path);
        !removed && removed.error().code != Errc::kNotFound)
        return removed.error();
    if (written || written.error().code != Errc::kNoSpace) return is_supported(written);
    // A full disk must not keep anybody from reading; what is there has to tell.
    env::OpenFlags flags;
    flags.direct = true;
    flags.read_only = true;
    const auto there = env.open(env::join_path(directory, kFormatFileName), flags);
    return is_supported(there ? Status{} : Status(there.error()));
}

env::FileSystemFacts file_system_of(env::Env& env, const std::string& directory) {
    env::OpenFlags flags;
    flags.read_only = true;
    const auto file = env.open(env::join_path(directory, kFormatFileName), flags);
    return file ? (*file)->file_system() : env::FileSystemFacts{};
}

// Of whoever else has the log: the lock cannot tell where locks get lost.
void warn_of_lost_locks(const env::File& lock, const std::string& path) {
    const env::FileSystemFacts facts = lock.file_system();
    if (!facts.loses_locks) return;
    log(LogLevel::kWarn,
        path + ": is on " + std::string(facts.name) +
            ", where file locks do not reliably exclude other hosts; make sure that no "
            "other host opens this WAL, or use a local disk");
}

}  // namespace

std::string LogDirectory::path_of(const Options& options) {
    return options.key.empty() ? options.data_dir
                               : env::join_path(options.data_dir, sanitise_key(options.key));
}

std::string LogDirectory::shard_path(std::uint32_t shard) const {
    return env::join_path(path_, shard_dir_name(shard));
}

Status LogDirectory::raise_version(std::uint32_t version) {
    const std::lock_guard lock(mutex_);
    if (format_.version >= version) return {};
    LogFormat raised = format_;
    raised.version = version;
    WALRUS_RETURN_IF_ERROR(write_format(env_, path_, raised));
    format_ = raised;
    return {};
}

Result<std::unique_ptr<LogDirectory>> LogDirectory::open(const Options& options, bool create) {
    env::Env& env = *options.env;
    const std::string path = path_of(options);
    // Looked at before anything is touched, and again under the lock.
    Result<std::optional<LogFormat>> stored = read_format(env, path);
    if (!stored) return std::move(stored).error();
    if (!*stored && !create) return Error{Errc::kNotFound, path + ": no walrus log here"};
    if (*stored) WALRUS_RETURN_IF_ERROR(check_format(options, **stored, path));
    if (!*stored) WALRUS_RETURN_IF_ERROR(env.create_dirs(path));

    env::OpenFlags flags;
    flags.create = true;
    flags.lock = true;
    Result<std::unique_ptr<env::File>> lock = env.open(env::join_path(path, kLockFileName), flags);
    if (!lock && lock.error().code == Errc::kBusy)
        return Error{Errc::kBusy, path + ": in use by another process or another Wal"};
    if (!lock) return std::move(lock).error();
    warn_of_lost_locks(**lock, path);

    stored = read_format(env, path);
    if (!stored) return std::move(stored).error();
    LogFormat format;
    if (*stored) {
        format = **stored;
        WALRUS_RETURN_IF_ERROR(check_format(options, format, path));
        // Whoever made it may have been killed before the name was durable.
        if (create) WALRUS_RETURN_IF_ERROR(env.sync_dir(path));
    } else {
        format.shards = options.shards == 0 ? 1 : options.shards;
        format.file_size = options.file_size;
        WALRUS_RETURN_IF_ERROR(write_format(env, path, format));
    }
    std::unique_ptr<LogDirectory> directory(new LogDirectory(env, path, format, std::move(*lock)));
    if (create)
        for (std::uint32_t shard = 0; shard < format.shards; ++shard)
            WALRUS_RETURN_IF_ERROR(env.create_dirs(directory->shard_path(shard)));
    return directory;
}

Result<ChosenBackend> choose_backend(const Options& options, const std::string& directory) {
    switch (options.backend) {
        case Backend::kBuffered: return ChosenBackend{Backend::kBuffered, false, false, false};
        case Backend::kMmap: return ChosenBackend{Backend::kMmap, false, true, false};
        case Backend::kAuto:
        case Backend::kUring:
        case Backend::kDirect: break;
    }
    const Result<bool> direct = direct_works(*options.env, directory);
    if (!direct) return direct.error();
    Status uring;
    if (!options.allow_uring)
        uring = Error{Errc::kUnsupported, "io_uring is disabled by the options"};
    else if (auto queue = options.env->open_queue(env::QueueKind::kUring, 1); !queue)
        uring = std::move(queue).error();

    if (options.backend != Backend::kAuto) {
        const std::string name(backend_name(options.backend));
        if (!*direct)
            return Error{Errc::kUnsupported, "backend " + name + ": the file system of " +
                                                 directory + " has no O_DIRECT; use buffered"};
        if (options.backend == Backend::kUring && !uring)
            return Error{Errc::kUnsupported,
                         "backend uring: " + uring.error().message + "; use direct or auto"};
    }
    const env::FileSystemFacts file_system = file_system_of(*options.env, directory);
    ChosenBackend chosen;
    chosen.direct = *direct;
    chosen.uring = *direct && uring && options.backend != Backend::kDirect;
    // A queue would wait for each sync by itself.
    if (options.backend == Backend::kAuto && file_system.syncs_apart) chosen.uring = false;
    chosen.backend = chosen.uring    ? Backend::kUring
                     : chosen.direct ? Backend::kDirect
                                     : Backend::kBuffered;
    if (options.backend == Backend::kAuto) {
        std::string line = "backend=" + std::string(backend_name(chosen.backend));
        if (!*direct) line += " reason=\"no O_DIRECT here\"";
        if (!uring) line += " reason=\"" + uring.error().message + "\"";
        if (file_system.syncs_apart)
            line += " reason=\"" + std::string(file_system.name) +
                    " may ignore RWF_DSYNC, so each write is followed by a sync\"";
        log(LogLevel::kInfo, line);
    }
    return chosen;
}

}  // namespace walrus::wal
