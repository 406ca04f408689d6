#include "walrus/cluster/store/checkpoint.h"

#include <utility>

#include "walrus/base/crc32c.h"
#include "walrus/env/whole_file.h"
#include "walrus/records/batch_fields.h"

namespace walrus::replica_store {
namespace {

using wire::Like;

constexpr std::string_view kMagic = "WALRCOPY";
constexpr std::size_t kWriteBytes = 1 << 20;

std::string path_in(const std::string& directory) {
    return env::join_path(directory, kCheckpointFile);
}

template <class Io>
void header_fields(Io& io, Like<Io, cluster::BatchHeader>& header) {
    io(header.records, header.producer.id, header.producer.epoch, header.producer.first_sequence);
    io(header.end);
}

struct Head {
    std::uint32_t version = kCheckpointVersion;
    Identity identity = {};
    std::uint32_t copies = 0;
};

template <class Io>
void fields(Io& io, Like<Io, Head>& head) {
    io(head.version, head.identity.cluster, head.identity.node, head.identity.disk, head.copies);
}

constexpr std::size_t kHeadBytes = 32;
constexpr std::size_t kSumBytes = sizeof(std::uint32_t);
constexpr std::size_t kEntryBytes = 2 * sizeof(std::uint32_t);  // Before its body.

std::string encode_head(const Checkpoint& checkpoint) {
    const Head head{.identity = checkpoint.identity,
                    .copies = static_cast<std::uint32_t>(checkpoint.entries.size())};
    std::string body;
    wire::Writer writer(body);
    writer(head);
    std::string out(kMagic);
    put(out, crc32c(as_bytes(body)));
    return out + body;
}

Result<Head> decode_head(Bytes bytes) {
    const std::size_t body = kMagic.size() + kSumBytes;
    const bool whole = bytes.size() >= body + kHeadBytes &&
                       as_text(bytes.first(kMagic.size())) == kMagic &&
                       load_le<std::uint32_t>(bytes.data() + kMagic.size()) ==
                           crc32c(bytes.subspan(body, kHeadBytes));
    if (!whole) return Error{Errc::kCorruption, "its header is corrupt"};
    Head head;
    wire::Reader reader(bytes.subspan(body, kHeadBytes));
    reader(head);
    return head;
}

Result<SavedCopy> decode_copy(Bytes body) {
    SavedCopy copy;
    std::string index;
    std::uint32_t headers = 0;
    wire::Reader reader(body);
    reader(copy.stream.key.topic, copy.stream.key.segment, copy.stream.life, copy.upto,
           copy.promised, copy.trusted);
    reader(copy.producers, index, headers);
    for (; headers > 0 && reader.ok(); --headers) header_fields(reader, copy.tail.emplace_back());
    if (!reader.done()) return Error{Errc::kCorruption, "an entry is malformed"};
    auto decoded = CopyIndex::decode(as_bytes(index));
    if (!decoded) return std::move(decoded).error();
    copy.index = *std::move(decoded);
    return copy;
}

// The next entry; its size is believed only with its sum.
Result<SavedCopies::Entry> take_entry(Bytes& left) {
    const Error damaged{Errc::kCorruption, "an entry is corrupt"};
    if (left.size() < kEntryBytes) return damaged;
    const std::size_t size = load_le<std::uint32_t>(left.data());
    if (left.size() - kEntryBytes < size) return damaged;
    const Bytes entry = left.first(kEntryBytes + size);
    const Bytes body = entry.subspan(kEntryBytes);
    if (load_le<std::uint32_t>(entry.data() + kSumBytes) != crc32c(body)) return damaged;
    auto copy = decode_copy(body);
    if (!copy) return std::move(copy).error();
    left = left.subspan(entry.size());
    return SavedCopies::Entry{*std::move(copy),
                              std::make_shared<const std::string>(as_text(entry))};
}

Status write_new(env::Env& env, const std::string& path, const Checkpoint& checkpoint) {
    // What a write that was cut off has left.
    const Status removed = env.remove(path);
    if (!removed && removed.error().code != Errc::kNotFound) return removed;
    env::OpenFlags flags;
    flags.create = flags.exclusive = true;
    const auto file = env.open(path, flags);
    if (!file) return file.error();
    std::string bytes = encode_head(checkpoint);
    std::uint64_t position = 0;
    const auto write = [&]() -> Status {
        WALRUS_RETURN_IF_ERROR(
            (*file)->write_at(as_bytes(bytes), position, env::Durability::kNone));
        position += bytes.size();
        bytes.clear();
        return {};
    };
    for (const auto& entry : checkpoint.entries) {
        bytes.append(*entry);
        if (bytes.size() >= kWriteBytes) WALRUS_RETURN_IF_ERROR(write());
    }
    if (!bytes.empty()) WALRUS_RETURN_IF_ERROR(write());
    return (*file)->sync_data();
}

}  // namespace

std::string encode(const SavedCopy& copy) {
    std::string body;
    wire::Writer writer(body);
    writer(copy.stream.key.topic, copy.stream.key.segment, copy.stream.life, copy.upto,
           copy.promised, copy.trusted);
    writer(copy.producers, copy.index.encode(), static_cast<std::uint32_t>(copy.tail.size()));
    for (const cluster::BatchHeader& header : copy.tail) header_fields(writer, header);
    std::string out;
    out.reserve(kEntryBytes + body.size());
    put(out, static_cast<std::uint32_t>(body.size()));
    put(out, crc32c(as_bytes(body)));
    return out.append(body);
}

Status write_checkpoint(env::Env& env, const std::string& directory, const Checkpoint& checkpoint) {
    const std::string path = path_in(directory);
    const std::string unfinished = path + ".new";
    Status written = write_new(env, unfinished, checkpoint);
    if (written) written = env.rename(unfinished, path);
    if (written) return env.sync_dir(directory);
    static_cast<void>(env.remove(unfinished));  // A full disk needs the space.
    return written;
}

Result<SavedCopies> read_checkpoint(env::Env& env, const std::string& directory,
                                    const Identity& identity) {
    SavedCopies saved;
    const Result<std::string> bytes = env::read_whole(env, path_in(directory));
    if (!bytes && bytes.error().code == Errc::kNotFound) return saved;
    if (!bytes) return bytes.error();
    saved.size_bytes = bytes->size();
    const Result<Head> head = decode_head(as_bytes(*bytes));
    if (!head) saved.fault = head.error().message;
    if (head && head->version != kCheckpointVersion)
        saved.fault = "it has the unsupported version " + std::to_string(head->version);
    if (head && head->identity != identity) saved.fault = "it belongs to another disk";
    if (!saved.fault.empty()) return saved;
    Bytes left = as_bytes(*bytes).subspan(kMagic.size() + kSumBytes + kHeadBytes);
    for (std::uint32_t i = 0; i < head->copies; ++i) {
        auto entry = take_entry(left);
        if (!entry) {
            saved.fault = entry.error().message;
            break;
        }
        const StreamName stream = entry->copy.stream;
        saved.copies.emplace(stream, *std::move(entry));
    }
    return saved;
}

Status remove_checkpoint(env::Env& env, const std::string& directory) {
    const Status removed = env.remove(path_in(directory));
    if (!removed && removed.error().code != Errc::kNotFound) return removed;
    return env.sync_dir(directory);
}

}  // namespace walrus::replica_store
