#include "walrus/cluster/store/stream_name.h"

#include <charconv>

namespace walrus::replica_store {
namespace {

// Takes a number and, unless it is the last, the dot behind it.
bool take_number(std::string_view& from, std::uint64_t& number, int base) {
    const auto taken = std::from_chars(from.data(), from.data() + from.size(), number, base);
    if (taken.ec != std::errc{}) return false;
    from.remove_prefix(static_cast<std::size_t>(taken.ptr - from.data()));
    if (from.empty()) return true;
    if (from.front() != '.') return false;
    from.remove_prefix(1);
    return !from.empty();
}

}  // namespace

std::string topic_name(const StreamName& stream) {
    std::string name = std::to_string(stream.key.topic) + "." + std::to_string(stream.key.segment);
    if (stream.life == 0) return name;
    name.push_back('.');
    for (int shift = 60; shift >= 0; shift -= 4)
        name.push_back("0123456789abcdef"[stream.life >> shift & 15]);
    return name;
}

std::optional<StreamName> parse_topic_name(std::string_view name) {
    StreamName stream;
    std::string_view left = name;
    if (!take_number(left, stream.key.topic, 10) || left.empty()) return {};
    if (!take_number(left, stream.key.segment, 10)) return {};
    if (!left.empty() && (!take_number(left, stream.life, 16) || !left.empty())) return {};
    // One name for each.
    if (topic_name(stream) != name) return {};
    return stream;
}

}  // namespace walrus::replica_store
