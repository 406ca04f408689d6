#include "walrus/broker/upgrade/offset_record.h"

#include "walrus/protocol/kafka/wire.h"

namespace walrus::broker {
namespace {

// What version 1 can say is written in it.
constexpr std::int8_t kFirstVersion = 1;
constexpr std::int8_t kSecondVersion = 2;

// As stored: the primitive types of Kafka's protocol, big-endian.
struct StoredOffset {
    std::string topic = {};
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::int32_t leader_epoch = -1;
    std::int64_t commit_time_ms = 0;
    std::string metadata = {};

    static void fields(auto& io, auto& m) {
        io(m.topic, m.partition, m.offset, m.leader_epoch, m.commit_time_ms, m.metadata);
    }
};

struct StoredRecord {
    OffsetRecordKind kind = OffsetRecordKind::kCommit;
    std::string name = {};
    std::vector<StoredOffset> offsets = {};
    Bytes image = {};

    static void fields(auto& io, auto& m) {
        io(m.kind, m.name, m.offsets);
        if (io.version() >= kSecondVersion) io(m.image);
    }
};

std::int8_t version_of(OffsetRecordKind kind) {
    return kind >= OffsetRecordKind::kImage ? kSecondVersion : kFirstVersion;
}

bool makes_sense(const StoredRecord& stored, std::int8_t version) {
    if (version_of(stored.kind) != version) return false;
    if (stored.kind != OffsetRecordKind::kImage && !stored.image.empty()) return false;
    switch (stored.kind) {
        case OffsetRecordKind::kCommit:
        case OffsetRecordKind::kForgetOffsets: break;
        case OffsetRecordKind::kForgetGroup:
        case OffsetRecordKind::kForgetTopic:
        case OffsetRecordKind::kImage: return stored.offsets.empty();
        default: return false;
    }
    for (const StoredOffset& offset : stored.offsets)
        if (offset.topic.empty() || offset.partition < 0 || offset.commit_time_ms < 0) return false;
    return true;
}

}  // namespace

Result<OffsetRecord> decode_offset_record(Bytes bytes) {
    const std::int8_t version = bytes.empty() ? std::int8_t{0} : static_cast<std::int8_t>(bytes[0]);
    if (!bytes.empty() && version != kFirstVersion && version != kSecondVersion)
        return Error{Errc::kUnsupported,
                     "offset store: a record of version " + std::to_string(version) +
                         "; this build reads versions 1 and 2: use the build that wrote it"};
    protocol::kafka::Reader reader(bytes.subspan(bytes.empty() ? 0 : 1), version, false);
    StoredRecord stored;
    reader(stored);
    if (!reader.finish("offset record") || !makes_sense(stored, version))
        return Error{Errc::kCorruption, "offset store: a malformed record"};

    OffsetRecord record{.kind = stored.kind,
                        .name = std::move(stored.name),
                        .image = std::string(as_text(stored.image))};
    record.offsets.reserve(stored.offsets.size());
    for (StoredOffset& offset : stored.offsets)
        record.offsets.push_back(
            {.topic = std::move(offset.topic),
             .partition = offset.partition,
             .committed = {.offset = Offset{static_cast<std::uint64_t>(offset.offset)},
                           .leader_epoch = offset.leader_epoch,
                           .metadata = std::move(offset.metadata),
                           .commit_time_ms = static_cast<std::uint64_t>(offset.commit_time_ms)}});
    return record;
}

}  // namespace walrus::broker
