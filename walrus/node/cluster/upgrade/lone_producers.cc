#include "walrus/node/cluster/upgrade/lone_producers.h"

#include <optional>
#include <utility>
#include <vector>

#include "walrus/base/crc32c.h"
#include "walrus/env/whole_file.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kMagic = 0x3244525052'4C4157;       // "WALRPRD2" in file order.
constexpr std::uint64_t kFirstMagic = 0x3144525052'4C4157;  // "WALRPRD1".
constexpr std::size_t kHeader = 32;
constexpr std::uint64_t kMaxFile = 64 << 20;

std::optional<LoneProducers> decode(Bytes bytes) {
    if (bytes.size() < kHeader) return std::nullopt;
    const auto magic = load_le<std::uint64_t>(bytes.data());
    if (magic != kMagic && magic != kFirstMagic) return std::nullopt;
    const std::size_t length = load_le<std::uint32_t>(bytes.data() + 12);
    if (length > bytes.size() - kHeader) return std::nullopt;
    const Bytes covered = bytes.subspan(12, kHeader - 12 + length);
    if (load_le<std::uint32_t>(bytes.data() + 8) != crc32c(covered)) return std::nullopt;
    LoneProducers snapshot{load_le<std::uint64_t>(bytes.data() + 16),
                           Offset{load_le<std::uint64_t>(bytes.data() + 24)},
                           {},
                           {}};
    Bytes table = bytes.subspan(kHeader, length);
    if (magic == kMagic) {
        if (length < sizeof(std::uint32_t)) return std::nullopt;
        const std::size_t table_length = load_le<std::uint32_t>(table.data());
        const Bytes both = table.subspan(sizeof(std::uint32_t));
        if (table_length > both.size()) return std::nullopt;
        table = both.first(table_length);
        Result<broker::TimeIndex> times = broker::TimeIndex::decode(both.subspan(table_length));
        if (!times) return std::nullopt;
        snapshot.times = std::move(*times);
    }
    Result<records::ProducerTable> producers = records::ProducerTable::decode(table);
    if (!producers) return std::nullopt;
    snapshot.table = std::move(*producers);
    return snapshot;
}

std::optional<LoneProducers> read(env::Env& env, const std::string& path) {
    const auto bytes = env::read_whole(env, path, kMaxFile);
    return bytes ? decode(as_bytes(*bytes)) : std::nullopt;
}

}  // namespace

LoneProducers read_producers(env::Env& env, const std::string& directory, std::uint64_t topic_id,
                             std::uint32_t partition, Offset log_end) {
    LoneProducers newest;
    for (const char* const turn : {".a", ".b"}) {
        std::optional<LoneProducers> found =
            read(env, env::join_path(directory, std::to_string(topic_id) + "." +
                                                    std::to_string(partition) + turn));
        if (found && found->upto <= log_end && found->sequence > newest.sequence)
            newest = *std::move(found);
    }
    return newest;
}

}  // namespace walrus::node
