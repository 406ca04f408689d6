#include "walrus/broker/groups/migration/consumer_protocol.h"

#include <utility>

#include "walrus/protocol/kafka/wire.h"

namespace walrus::broker {
namespace {

struct NamedPartitions {
    std::string topic = {};
    std::vector<std::int32_t> indexes = {};

    static void fields(auto& io, auto& m) { io(m.topic, m.indexes); }
};

PartitionIds read_partition_ids(protocol::kafka::Reader& reader, const TopicView& view) {
    std::vector<NamedPartitions> topics;
    reader(topics);
    PartitionIds ids;
    for (const NamedPartitions& each : topics) {
        const TopicShape shape = view.shape(each.topic);
        for (const std::int32_t index : each.indexes)
            if (index >= 0 && std::cmp_less(index, shape.partitions)) ids.emplace(shape.id, index);
    }
    return ids;
}

}  // namespace

std::optional<ClassicSubscription> decode_subscription(const GroupProtocol& protocol,
                                                       const TopicView& view) {
    const std::string bytes =
        (protocol.metadata_prefix ? *protocol.metadata_prefix : "") + protocol.metadata;
    protocol::kafka::Reader reader(as_bytes(bytes), 0, false);
    std::int16_t version = 0;
    std::optional<Bytes> user_data;
    ClassicSubscription subscription;
    reader(version, subscription.topics, user_data);
    // Some clients claim version 1 and still leave out the owned partitions.
    if (version >= 1 && !reader.rest().empty())
        subscription.owned = read_partition_ids(reader, view);
    if (!reader.ok() || version < 0) return std::nullopt;
    return subscription;
}

std::optional<ClassicAssignment> decode_assignment(std::string_view bytes, const TopicView& view) {
    if (bytes.empty()) return ClassicAssignment{};
    protocol::kafka::Reader reader(as_bytes(bytes), 0, false);
    std::int16_t version = 0;
    std::optional<Bytes> user_data;
    reader(version);
    PartitionIds partitions = read_partition_ids(reader, view);
    reader(user_data);
    if (!reader.ok()) return std::nullopt;
    return ClassicAssignment{std::move(partitions), user_data && !user_data->empty()};
}

std::string encode_assignment(const PartitionIds& partitions, const TopicShapes& topics) {
    std::vector<NamedPartitions> named;
    for (const auto& [name, shape] : topics) {
        NamedPartitions each{name};
        for (auto at = partitions.lower_bound({shape.id, 0});
             at != partitions.end() && at->first == shape.id; ++at)
            each.indexes.push_back(at->second);
        if (!each.indexes.empty()) named.push_back(std::move(each));
    }
    std::string bytes;
    protocol::kafka::Writer(bytes, 0, false)(std::int16_t{0}, named, Bytes());
    return bytes;
}

}  // namespace walrus::broker
