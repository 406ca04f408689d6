#include "walrus/client/backup/store.h"

#include <algorithm>
#include <utility>

#include "walrus/env/whole_file.h"
#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {
namespace {

constexpr std::string_view kLockName = "lock";
constexpr std::string_view kOfFileSystem = "lost+found";  // Where a disk is mounted.
constexpr std::string_view kUnfinished = "manifest.unfinished";

}  // namespace

Status Store::look() {
    auto names = env_.list(directory_);
    if (!names) return std::move(names).error();
    names_ = std::move(*names);
    for (const std::string& name : names_)
        if (const std::uint32_t number = manifest_number(name); number != 0)
            numbers_.push_back(number);
    std::ranges::sort(numbers_);
    return {};
}

Result<Store> Store::open(env::Env& env, std::string directory) {
    Store store(env, std::move(directory));
    const Status looked = store.look();
    if (!looked && looked.error().code != Errc::kNotFound) return looked.error();
    if (store.numbers_.empty())
        return Error{
            Errc::kNotFound,
            store.directory_ +
                ": the directory contains no complete backup; create one with `walrus-cli backup " +
                store.directory_ + "`"};
    return store;
}

Result<Store> Store::open_to_add(env::Env& env, std::string directory) {
    Store store(env, std::move(directory));
    WALRUS_RETURN_IF_ERROR(env.create_dirs(store.directory_));
    WALRUS_RETURN_IF_ERROR(store.look());
    const bool is_new = std::ranges::all_of(
        store.names_, [](const std::string& name) { return name == kOfFileSystem; });
    const bool is_ours = is_new || !store.numbers_.empty() ||
                         std::ranges::find(store.names_, kLockName) != store.names_.end();
    if (!is_ours)
        return Error{Errc::kInvalidArgument, store.directory_ +
                                                 ": the directory contains other files and no "
                                                 "backup; specify a new or empty directory"};
    auto lock =
        env.open(env::join_path(store.directory_, kLockName), {.create = true, .lock = true});
    if (!lock && lock.error().code == Errc::kBusy)
        return Error{
            Errc::kBusy,
            store.directory_ +
                ": another backup is being written to this directory; wait for it to finish"};
    if (!lock) return std::move(lock).error();
    store.lock_ = std::move(*lock);
    // What another one added before the lock was ours.
    store.numbers_.clear();
    WALRUS_RETURN_IF_ERROR(store.look());
    WALRUS_RETURN_IF_ERROR(store.remove_left_over());
    return store;
}

// A file of records belongs to the backup that wrote it, and that one is complete or of no use.
Status Store::remove_left_over() {
    for (const std::string& name : names_)
        if (name == kUnfinished || records_number(name) >= next_number())
            WALRUS_RETURN_IF_ERROR(env_.remove(env::join_path(directory_, name)));
    return {};
}

Result<Manifest> Store::read(std::uint32_t number) const {
    const std::string path = env::join_path(directory_, manifest_name(number));
    const auto text = env::read_whole(env_, path);
    if (!text) return text.error();
    auto manifest = decode(*text);
    if (!manifest) return Error{manifest.error().code, path + ": " + manifest.error().message};
    if (manifest->number != number)
        return Error{Errc::kCorruption,
                     path + ": the backup number in the manifest does not match the file name"};
    return manifest;
}

Status Store::check(const Piece& piece,
                    const std::function<void(const records::RecordBatchView&)>& seen) const {
    auto reader = open_piece(piece);
    if (!reader) return std::move(reader).error();
    while (true) {
        const auto batch = reader->next();
        if (!batch) return batch.error();
        if (!*batch) return {};
        if (seen) seen(**batch);
    }
}

Status Store::add(const Manifest& manifest) {
    const std::string unfinished = env::join_path(directory_, kUnfinished);
    const std::string text = encode(manifest);
    {
        const auto file = env_.open(unfinished, {.create = true});
        if (!file) return file.error();
        WALRUS_RETURN_IF_ERROR((*file)->write_at(as_bytes(text), 0, env::Durability::kNone));
        WALRUS_RETURN_IF_ERROR((*file)->sync_data());
    }
    // The names of its records first: a manifest never speaks of what a power cut can take.
    WALRUS_RETURN_IF_ERROR(env_.sync_dir(directory_));
    WALRUS_RETURN_IF_ERROR(
        env_.rename(unfinished, env::join_path(directory_, manifest_name(manifest.number))));
    WALRUS_RETURN_IF_ERROR(env_.sync_dir(directory_));
    numbers_.push_back(manifest.number);
    return {};
}

Result<std::int64_t> Store::count_records(const Partition& partition, std::int64_t from,
                                          std::int64_t to) const {
    std::int64_t count = 0;
    Status read;
    const auto add = [&](const records::RecordBatchView& batch) {
        if (!read || batch.last_offset() < from || batch.base_offset() >= to) return;
        if (batch.base_offset() >= from && batch.last_offset() < to)
            count += batch.record_count();
        else
            read = records::for_each_record(batch, from, [&](const records::Record& record) {
                count += record.offset < to ? 1 : 0;
            });
    };
    for (const Piece& piece : partition.pieces) {
        const std::int64_t offsets = piece.end_offset - piece.base_offset;
        const std::int64_t overlap =
            std::min(piece.end_offset, to) - std::max(piece.base_offset, from);
        if (overlap <= 0) continue;
        // A piece is read only if its record count does not give the result.
        if (piece.records == offsets || (piece.records >= 0 && overlap == offsets))
            count += std::min(piece.records, overlap);
        else
            WALRUS_RETURN_IF_ERROR(check(piece, add));
    }
    if (!read) return read.error();
    return count;
}

Status Store::add_record_counts(Manifest& manifest) const {
    for (Topic& topic : manifest.topics)
        for (Partition& partition : topic.partitions) {
            if (partition.records >= 0) continue;
            const auto count =
                count_records(partition, partition.start_offset, partition.end_offset);
            if (!count) return count.error();
            partition.records = *count;
        }
    return {};
}

}  // namespace walrus::client::backup
