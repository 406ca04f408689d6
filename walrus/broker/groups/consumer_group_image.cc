// What is kept of a ConsumerGroup, in the place of a GroupImage; the first byte tells them apart.
#include <algorithm>

#include "walrus/base/wire.h"
#include "walrus/broker/groups/consumer_group.h"

namespace walrus::broker {
namespace {

constexpr std::uint8_t kConsumerImageVersion = 64;

TopicUuid uuid_from(wire::Reader& reader, const std::string& text) {
    TopicUuid id = {};
    if (text.size() == id.size())
        std::ranges::copy(as_bytes(text), id.begin());
    else
        reader.fail();
    return id;
}

}  // namespace

template <class Io>
void fields(Io& io, wire::Like<Io, PartitionIds>& v) {
    std::map<std::string, std::vector<std::uint32_t>> by_topic;
    for (const auto& [topic, index] : v)
        by_topic[std::string(as_text(topic))].push_back(static_cast<std::uint32_t>(index));
    io(by_topic);
    if constexpr (Io::kReading) {
        for (const auto& [topic, indexes] : by_topic)
            for (const std::uint32_t index : indexes) v.emplace(uuid_from(io, topic), index);
    }
}

template <class Io>
void fields(Io& io, wire::Like<Io, TopicShape>& v) {
    std::string id(as_text(v.id));
    io(id, v.partitions);
    if constexpr (Io::kReading) v.id = uuid_from(io, id);
}

template <class Io>
void fields(Io& io, wire::Like<Io, Consumer>& v) {
    io(v.instance_id, v.rack, v.client_id, v.client_host, v.epoch, v.previous_epoch, v.is_away);
    io(v.rebalance_timeout_ms, v.topics, v.pattern, v.matched, v.assignor);
    io(v.target, v.assigned, v.revoking);
}

std::string ConsumerGroup::image() const {
    std::string bytes;
    wire::Writer writer(bytes);
    writer(kConsumerImageVersion, epoch_, topics_, members_);
    return bytes;
}

bool ConsumerGroup::is_image(std::string_view bytes) {
    return bytes.starts_with(static_cast<char>(kConsumerImageVersion));
}

std::optional<ConsumerGroup> ConsumerGroup::restore(std::string_view image, std::uint64_t now_ms) {
    if (!is_image(image)) return std::nullopt;
    wire::Reader reader(as_bytes(image.substr(1)));
    ConsumerGroup group;
    reader(group.epoch_, group.topics_, group.members_);
    if (!reader.done()) return std::nullopt;
    for (const auto& [id, member] : group.members_) group.times_[id] = {now_ms, now_ms, 0};
    return group;
}

}  // namespace walrus::broker
