#include "walrus/node/memory/ring_size.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "walrus/base/text.h"
#include "walrus/broker/broker_options.h"
#include "walrus/cluster/member/batch_limit.h"
#include "walrus/net/peers/peer_transport.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kMebibyte = 1 << 20;

// Returns the default of max.message.bytes in `config`, or 0.
std::uint64_t default_message_bytes(const Config& config) {
    std::uint64_t bytes = 0;
    for (const broker::ConfigEntry& entry : config.topic_defaults)
        if (entry.name == "max.message.bytes")
            bytes = parse_number<std::uint64_t>(entry.value).value_or(0);
    return bytes;
}

}  // namespace

Result<std::vector<Given>> size_ring(std::span<const Given> given) {
    Config config;
    std::map<std::string_view, std::string> origins;
    std::string limit_origin;
    for (const Given& one : given) {
        const Setting* const setting = find_setting(one.name);
        const std::uint64_t earlier_limit = default_message_bytes(config);
        // resolve_config() reports the invalid settings.
        if (setting == nullptr || !setting->set(config, one.values)) return std::vector<Given>();
        origins[setting->name] = one.origin;
        if (default_message_bytes(config) != earlier_limit) limit_origin = one.origin;
    }
    const std::uint64_t limit = default_message_bytes(config);
    // As in Kafka, no batch is larger than its request.
    const std::uint64_t batch_bytes = std::min(limit, config.max_request_bytes);
    if (batch_bytes <= member::max_batch_bytes(config.ring_size_bytes) ||
        limit == broker::ClusterBrokerOptions().max_batch_bytes)
        return std::vector<Given>();

    const auto reject = [&](const std::string& reason) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}: the topic default max.message.bytes={} (Kafka: "
                                 "message.max.bytes) cannot take effect: {}",
                                 limit_origin, limit, reason)};
    };
    // The first batch of a segment is stored and sent together with the state of the producers.
    const std::uint64_t frame_bytes = ((batch_bytes + kMebibyte - 1) / kMebibyte + 1) * kMebibyte;
    if (const std::uint64_t max_bytes = net::PeerTransportOptions().max_frame_bytes;
        frame_bytes > max_bytes)
        return reject(fmt::format("brokers replicate batches of at most {} bytes; lower the limit",
                                  max_bytes - kMebibyte));
    const std::uint64_t ring_bytes = 4 * frame_bytes;
    const bool needs_larger_files = config.log_file_bytes < ring_bytes;
    if (origins.contains("ring_size_bytes") ||
        (needs_larger_files && origins.contains("log_file_bytes")))
        return reject(fmt::format(
            "ring_size_bytes is {} and wal_file_bytes is {}; remove both settings, set both to {}, "
            "or lower the limit",
            config.ring_size_bytes, config.log_file_bytes, ring_bytes));
    std::vector<Given> sizes = {{"ring_size_bytes", {std::to_string(ring_bytes)}, limit_origin}};
    if (needs_larger_files)
        sizes.push_back({"log_file_bytes", {std::to_string(ring_bytes)}, limit_origin});
    return sizes;
}

}  // namespace walrus::node
