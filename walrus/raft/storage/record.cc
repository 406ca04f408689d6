#include "walrus/raft/storage/record.h"

#include <utility>

#include "walrus/base/fields.h"
#include "walrus/raft/codec.h"

namespace walrus::raft_storage {
namespace {

Error bad_record(std::string what) {
    return {Errc::kCorruption, "raft store record: " + std::move(what)};
}

// serial u64 | size u64 | CRC u32 | snapshot metadata to the end
void put_file(std::string& out, const SnapshotFile& file) {
    put(out, file.serial);
    put(out, file.size_bytes);
    put(out, file.crc);
    out += raft::encode(file.meta);
}

Result<SnapshotFile> take_file(Fields& from) {
    SnapshotFile file;
    file.serial = from.take<std::uint64_t>();
    file.size_bytes = from.take<std::uint64_t>();
    file.crc = from.take<std::uint32_t>();
    if (!from.ok()) return bad_record("a snapshot record is too short");
    Result<raft::SnapshotMeta> meta = raft::decode_snapshot_meta(from.take_rest());
    if (!meta) return std::move(meta).error();
    file.meta = *std::move(meta);
    return file;
}

void put_body(std::string& out, const CheckpointBegin& begin) {
    put(out, begin.format);
    put(out, begin.identity.cluster);
    put(out, begin.identity.node);
    put(out, begin.identity.disk);
    put(out, begin.boot);
}
void put_body(std::string& out, const CheckpointEnd& end) {
    put(out, end.entries);
}
void put_body(std::string& out, const raft::HardState& state) {
    out += raft::encode(state);
}
void put_body(std::string& out, const SnapshotSaved& saved) {
    put(out, saved.first_kept);
    put_file(out, saved.file);
}
void put_body(std::string& out, const SnapshotInstalled& installed) {
    put_file(out, installed.file);
}
void put_body(std::string& out, const Truncate& truncate) {
    put(out, truncate.from);
}
void put_body(std::string& out, const raft::Entry& entry) {
    out += raft::encode(entry);
}

Result<Record> take_begin(Fields from) {
    CheckpointBegin begin;
    begin.format = from.take<std::uint32_t>();
    // The rest of a later format may look different.
    if (from.ok() && begin.format != kFormatVersion) {
        return Error{Errc::kUnsupported,
                     "raft store: written in format " + std::to_string(begin.format) +
                         ", but this build supports format " + std::to_string(kFormatVersion)};
    }
    begin.identity.cluster = from.take<std::uint64_t>();
    begin.identity.node = from.take<std::uint64_t>();
    begin.identity.disk = from.take<std::uint64_t>();
    begin.boot = from.take<std::uint64_t>();
    if (!from.done()) return bad_record("a checkpoint start record has the wrong length");
    return Record(begin);
}

Result<Record> take_saved(Fields from) {
    SnapshotSaved saved;
    saved.first_kept = from.take<std::uint64_t>();
    Result<SnapshotFile> file = take_file(from);
    if (!file) return std::move(file).error();
    saved.file = *std::move(file);
    return Record(std::move(saved));
}

Result<Record> take_installed(Fields from) {
    Result<SnapshotFile> file = take_file(from);
    if (!file) return std::move(file).error();
    return Record(SnapshotInstalled{*std::move(file)});
}

// For a record that is one number.
template <class T>
Result<Record> take_number(Fields from) {
    const T record{from.take<std::uint64_t>()};
    if (!from.done()) return bad_record("a numeric record has the wrong length");
    return Record(record);
}

template <class T>
Result<Record> wrap(Result<T> decoded) {
    if (!decoded) return std::move(decoded).error();
    return Record(*std::move(decoded));
}

}  // namespace

std::string encode(const Record& record) {
    std::string out(1, static_cast<char>(record.index() + 1));
    std::visit([&](const auto& body) { put_body(out, body); }, record);
    return out;
}

Result<Record> decode(Bytes bytes) {
    if (bytes.empty()) return bad_record("it is empty");
    const Bytes body = bytes.subspan(1);
    switch (static_cast<unsigned>(bytes[0])) {
        case 1: return take_begin(Fields(body));
        case 2: return take_number<CheckpointEnd>(Fields(body));
        case 3: return wrap(raft::decode_hard_state(body));
        case 4: return take_saved(Fields(body));
        case 5: return take_installed(Fields(body));
        case 6: return take_number<Truncate>(Fields(body));
        case 7: return wrap(raft::decode_entry(body));
        default: return bad_record("type " + std::to_string(static_cast<unsigned>(bytes[0])));
    }
}

}  // namespace walrus::raft_storage
