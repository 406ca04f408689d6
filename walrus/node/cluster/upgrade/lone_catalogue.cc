#include "walrus/node/cluster/upgrade/lone_catalogue.h"

#include <algorithm>
#include <variant>

#include "walrus/base/wire.h"

namespace walrus::node {

// What the records of the topic are, with StoredTopic.
struct ClusterNamed {
    std::string id;
};
struct TopicRemoved {
    std::uint64_t id = 0;
};
struct IdsUsed {
    std::uint64_t next_topic_id = 1;
    std::uint64_t next_producer_id = 1;
};
using CatalogueChange = std::variant<ClusterNamed, StoredTopic, TopicRemoved, IdsUsed>;

// Found by the codec through the types' namespace.
template <class Io>
void fields(Io& io, wire::Like<Io, StoredConfig>& v) {
    io(v.name, v.value);
}
template <class Io>
void fields(Io& io, wire::Like<Io, StoredTopic>& v) {
    io(v.id, v.name, v.partitions, v.configs);
}
template <class Io>
void fields(Io& io, wire::Like<Io, ClusterNamed>& v) {
    io(v.id);
}
template <class Io>
void fields(Io& io, wire::Like<Io, TopicRemoved>& v) {
    io(v.id);
}
template <class Io>
void fields(Io& io, wire::Like<Io, IdsUsed>& v) {
    io(v.next_topic_id, v.next_producer_id);
}

namespace {

constexpr std::string_view kTopic = "walrus.catalogue";
constexpr std::uint8_t kVersion = 1;
constexpr std::uint64_t kReadUnit = 256 << 10;

void apply(const CatalogueChange& change, LoneCatalogue& to) {
    if (const auto* named = std::get_if<ClusterNamed>(&change)) to.cluster_id = named->id;
    if (const auto* removed = std::get_if<TopicRemoved>(&change)) to.topics.erase(removed->id);
    if (const auto* topic = std::get_if<StoredTopic>(&change)) {
        to.topics[topic->id] = *topic;
        to.next_topic_id = std::max(to.next_topic_id, topic->id + 1);
    }
    if (const auto* ids = std::get_if<IdsUsed>(&change)) {
        to.next_topic_id = std::max(to.next_topic_id, ids->next_topic_id);
        to.next_producer_id = std::max(to.next_producer_id, ids->next_producer_id);
    }
}

}  // namespace

Result<LoneCatalogue> read_catalogue(wal::Wal& log) {
    LoneCatalogue catalogue;
    const Result<wal::TopicInfo> info = log.topic(kTopic);
    if (!info && info.error().code == Errc::kNotFound) return catalogue;
    if (!info) return info.error();
    for (Offset at = info->log_start_offset; at < info->log_end_offset;) {
        const Result<wal::RecordBatch> batch = log.read_at(kTopic, at, kReadUnit);
        if (!batch) return batch.error();
        for (const wal::Record& record : *batch) {
            const auto change =
                wire::decode<CatalogueChange>(kVersion, record.data, "catalogue record");
            if (!change) return change.error();
            apply(*change, catalogue);
        }
        at = batch->end_offset();
    }
    return catalogue;
}

}  // namespace walrus::node
