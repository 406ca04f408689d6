#include "walrus/cluster/store/checkpoint.h"

#include <utility>

#include "walrus/base/compact_map.h"
#include "walrus/base/crc32c.h"
#include "walrus/records/batch_fields.h"

namespace walrus::replica_store {
namespace {

using wal::JournalFile;
using wire::Like;

constexpr std::string_view kMagic = "WALRCOPY";
constexpr std::uint32_t kJournalVersion = 2;
// The body of the entry that follows the compacted part of the journal.
constexpr std::string_view kCompactedMark = "\x04";
constexpr std::size_t kVersion1HeadBytes = 44;

template <class Io>
void header_fields(Io& io, Like<Io, cluster::BatchHeader>& header) {
    io(header.records, header.producer.id, header.producer.epoch, header.producer.first_sequence);
    io(header.end);
}

template <class Io>
void stream_fields(Io& io, Like<Io, StreamName>& stream) {
    io(stream.key.topic, stream.key.segment, stream.life);
}

// `fields` is the body of an entry after its state.
Result<SavedCopy> decode_copy(SavedState state, Bytes fields) {
    SavedCopy copy{.state = state};
    wire::Reader reader(fields);
    stream_fields(reader, copy.stream);
    if (state == SavedState::kRemoved && reader.done()) return copy;
    std::string index;
    std::uint32_t headers = 0;
    reader(copy.upto, copy.promised, copy.trusted, copy.producers, index, headers);
    for (; headers > 0 && reader.ok(); --headers) header_fields(reader, copy.tail.emplace_back());
    if (!reader.done() || (state != SavedState::kActive && state != SavedState::kRetired))
        return Error{Errc::kCorruption, "an entry is malformed"};
    auto decoded = CopyIndex::decode(as_bytes(index));
    if (!decoded) return std::move(decoded).error();
    copy.index = *std::move(decoded);
    return copy;
}

// Returns the number of entries.
Result<std::uint32_t> check_version1_head(Bytes head, const Identity& identity) {
    Fields from(head);
    const bool has_magic = as_text(from.take_bytes(kMagic.size())) == kMagic;
    const auto crc = from.take<std::uint32_t>();
    if (!has_magic || head.size() != kVersion1HeadBytes || crc != crc32c(head.last(from.left())))
        return Error{Errc::kCorruption, "its header is corrupt"};
    if (const auto version = from.take<std::uint32_t>(); version != 1)
        return Error{Errc::kCorruption,
                     "it has the unsupported version " + std::to_string(version)};
    const Identity found{from.take<std::uint64_t>(), from.take<std::uint64_t>(),
                         from.take<std::uint64_t>()};
    if (found != identity) return Error{Errc::kCorruption, "it belongs to another disk"};
    return from.take<std::uint32_t>();
}

}  // namespace

void add_entry(std::string& entries, const SavedCopy& copy) {
    std::string body;
    wire::Writer writer(body);
    writer(copy.state);
    stream_fields(writer, copy.stream);
    if (copy.state != SavedState::kRemoved) {
        writer(copy.upto, copy.promised, copy.trusted, copy.producers, copy.index.encode(),
               static_cast<std::uint32_t>(copy.tail.size()));
        for (const cluster::BatchHeader& header : copy.tail) header_fields(writer, header);
    }
    JournalFile::add_entry(entries, body);
}

CheckpointFile::CheckpointFile(env::Env& env, std::string directory, Identity identity,
                               std::uint64_t slack_bytes)
    : env_(env),
      directory_(std::move(directory)),
      identity_(identity),
      slack_bytes_(slack_bytes),
      journal_(env, directory_, kCheckpointFile) {}

std::string CheckpointFile::header() const {
    std::string body(kMagic);
    wire::Writer writer(body);
    writer(kJournalVersion, identity_.cluster, identity_.node, identity_.disk);
    return body;
}

Status CheckpointFile::scan(const JournalFile::Visit& visit) {
    const Error foreign{Errc::kCorruption,
                        "its header is corrupt, or belongs to another disk or version"};
    scanned_bytes_ = 0;
    const auto size = journal_.read([&](Bytes body, std::uint64_t end) -> Status {
        if (std::exchange(scanned_bytes_, end) == 0)
            return as_text(body) == header() ? Status{} : foreign;
        if (as_text(body) != kCompactedMark) return visit(body, end);
        compacted_bytes_ = end;
        return {};
    });
    if (!size) return size.error().code == Errc::kNotFound ? Status{} : size.error();
    return scanned_bytes_ == 0 ? foreign : Status{};
}

Status CheckpointFile::read(const Visit& visit) {
    const std::lock_guard lock(mutex_);
    WALRUS_RETURN_IF_ERROR(scan([&](Bytes body, std::uint64_t) -> Status {
        auto copy = decode_copy(static_cast<SavedState>(body.front()), body.subspan(1));
        if (!copy) return std::move(copy).error();
        visit(*std::move(copy));
        return {};
    }));
    journal_.resume_at(scanned_bytes_);
    return {};
}

// After the head, its entries are framed like those of a journal.
Result<bool> CheckpointFile::read_version1(const Visit& visit) const {
    const JournalFile entries(env_, directory_, kVersion1CheckpointFile);
    const auto file = env_.open(entries.path(), {.read_only = true});
    if (!file && file.error().code == Errc::kNotFound) return false;
    if (!file) return file.error();
    std::byte head[kVersion1HeadBytes];
    const Result<std::size_t> got = (*file)->read_at(head, 0);
    if (!got) return got.error();
    const Result<std::uint32_t> expected = check_version1_head({head, *got}, identity_);
    if (!expected) return expected.error();
    std::uint32_t count = 0;
    const auto size = entries.read(
        [&](Bytes body, std::uint64_t) -> Status {
            auto copy = decode_copy(SavedState::kActive, body);
            if (!copy) return std::move(copy).error();
            visit(*std::move(copy));
            ++count;
            return {};
        },
        kVersion1HeadBytes);
    if (!size) return size.error();
    if (count < *expected) return Error{Errc::kCorruption, "an entry is corrupt"};
    return true;
}

Status CheckpointFile::compact() {
    struct Latest {
        std::uint64_t life = 0;
        std::uint64_t end = 0;  // The position at which the entry ends.
    };
    const auto stream_of = [](Bytes body) {
        StreamName stream;
        wire::Reader reader(body.subspan(1));
        stream_fields(reader, stream);
        return stream;
    };
    CompactMap<cluster::SegmentKey, Latest> latest;
    const auto note_entry = [&](Bytes body, std::uint64_t end) {
        const StreamName stream = stream_of(body);
        if (static_cast<SavedState>(body.front()) != SavedState::kRemoved)
            latest.assign(stream.key, {stream.life, end});
        else if (const Latest* old = latest.find(stream.key); old && old->life == stream.life)
            latest.erase(stream.key);
        return Status{};
    };
    Status scanned = is_removed_ ? Status{} : scan(note_entry);
    if (!scanned && scanned.error().code != Errc::kCorruption) return scanned;
    const auto write_latest = [&](const JournalFile::Write& write) -> Status {
        const auto add = [&](std::string_view body) {
            std::string entry;
            JournalFile::add_entry(entry, body);
            return write(entry);
        };
        const auto add_if_latest = [&](Bytes body, std::uint64_t end) {
            const Latest* kept = latest.find(stream_of(body).key);
            return kept != nullptr && kept->end == end ? add(as_text(body)) : Status{};
        };
        WALRUS_RETURN_IF_ERROR(add(header()));
        if (latest.size() > 0) WALRUS_RETURN_IF_ERROR(scan(add_if_latest));
        return add(kCompactedMark);
    };
    WALRUS_RETURN_IF_ERROR(journal_.replace(write_latest));
    compacted_bytes_ = journal_.size();
    is_removed_ = false;
    return {};
}

Status CheckpointFile::write(const Checkpoint& checkpoint) {
    const std::lock_guard lock(mutex_);
    const bool has_grown = journal_.size() > 2 * compacted_bytes_ + slack_bytes_;
    if (journal_.size() == 0 || (has_grown && checkpoint.may_compact)) {
        // An append needs less space than a compaction, so it is tried in any case.
        Status compacted = compact();
        if (!compacted && journal_.size() == 0) return compacted;
    }
    std::string entries;
    for (const auto& each : checkpoint.entries) entries.append(*each);
    if (!entries.empty()) WALRUS_RETURN_IF_ERROR(journal_.append(entries));
    if (!checkpoint.drops_version1) return {};
    if (version1_users_ == 1) return remove_version1();
    --version1_users_;
    return {};
}

void CheckpointFile::add_part() {
    const std::lock_guard lock(mutex_);
    ++version1_users_;
}

Status CheckpointFile::remove_version1() {
    return JournalFile(env_, directory_, kVersion1CheckpointFile).remove();
}

Status CheckpointFile::remove() {
    const std::lock_guard lock(mutex_);
    WALRUS_RETURN_IF_ERROR(journal_.remove());
    is_removed_ = true;
    return remove_version1();
}

}  // namespace walrus::replica_store
