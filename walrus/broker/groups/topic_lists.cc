#include "walrus/broker/groups/topic_lists.h"

#include <cstdint>
#include <functional>

#include "walrus/base/big_endian.h"
#include "walrus/base/bytes.h"

namespace walrus::broker {
namespace {

// Sharing a shorter list would save too little.
constexpr std::size_t kMinSharedListBytes = 256;

// Removes an integer from the front of `rest`.  Returns -1 if `rest` is too short.
template <class Integer>
Integer take_integer(std::string_view& rest) {
    if (rest.size() < sizeof(Integer)) return -1;
    const auto value = load_be<Integer>(as_bytes(rest).data());
    rest.remove_prefix(sizeof(Integer));
    return value;
}

}  // namespace

std::optional<std::vector<std::string_view>> subscribed_topics(std::string_view metadata) {
    const auto version = take_integer<std::int16_t>(metadata);
    const auto count = take_integer<std::int32_t>(metadata);
    if (version < 0 || count < 0) return std::nullopt;
    std::vector<std::string_view> topics;
    for (std::int32_t i = 0; i < count; ++i) {
        const auto size = take_integer<std::int16_t>(metadata);
        if (size < 0 || static_cast<std::size_t>(size) > metadata.size()) return std::nullopt;
        topics.push_back(metadata.substr(0, static_cast<std::size_t>(size)));
        metadata.remove_prefix(topics.back().size());
    }
    return topics;
}

void TopicLists::share(GroupProtocol& protocol) {
    std::string_view list;
    if (protocol.metadata_prefix != nullptr) {
        list = *protocol.metadata_prefix;
    } else if (const auto topics = subscribed_topics(protocol.metadata);
               topics && !topics->empty()) {
        const char* const begin = protocol.metadata.data();
        list = {begin, topics->back().data() + topics->back().size()};
    }
    if (list.size() < kMinSharedListBytes) return;
    const std::size_t hash = std::hash<std::string_view>()(list);
    SharedBytes shared;
    for (auto [at, end] = by_hash_.equal_range(hash); at != end; ++at)
        if (at->second == protocol.metadata_prefix || *at->second == list) shared = at->second;
    if (shared == nullptr) {
        std::erase_if(by_hash_, [](const auto& entry) { return entry.second.use_count() == 1; });
        shared = std::make_shared<const std::string>(list);
        by_hash_.emplace(hash, shared);
    }
    if (protocol.metadata_prefix == nullptr) {
        protocol.metadata.erase(0, list.size());
        protocol.metadata.shrink_to_fit();
    }
    protocol.metadata_prefix = std::move(shared);
}

}  // namespace walrus::broker
