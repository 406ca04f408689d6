// The way of batches through a node, as JSON.
#include <nlohmann/json.hpp>
#include <string>

#include "walrus/cluster/member/trace.h"
#include "walrus/node/admin/admin_json.h"
#include "walrus/node/cluster/member_admin.h"

namespace walrus::node {
namespace {

using Json = nlohmann::ordered_json;
using member::Trace;

// Microseconds since the batch came; null: that did not happen yet, or was forgotten.
Json since(const Trace::Way& way, std::uint64_t at_ns) {
    constexpr double kNsPerUs = 1000;
    if (at_ns < way.batch.received_ns) return nullptr;
    return static_cast<double>((at_ns - way.batch.received_ns) / 100) * 100 / kNsPerUs;
}

Json way_json(const Trace::Way& way) {
    const Trace::Batch& batch = way.batch;
    Json durable = Json::object();
    for (const auto& [node, at_ns] : way.durable_ns)
        durable[std::to_string(node)] = since(way, at_ns);
    return {{"topic", batch.name},
            {"partition", batch.partition},
            {"offset", batch.first.value},
            {"records", batch.records},
            {"size_bytes", batch.bytes},
            {"staged_us", since(way, way.staged_ns)},
            {"durable_us", std::move(durable)},
            {"committed_us", since(way, batch.committed_ns)},
            {"answered_us", since(way, batch.answered_ns)},
            {"read_us", since(way, way.read_ns)}};
}

}  // namespace

std::string MemberAdmin::trace_json(std::size_t most, bool slowest, bool stops) {
    Trace& trace = member_.trace();
    const bool was_on = trace.watch();
    Json batches = Json::array();
    for (const Trace::Way& way : slowest ? trace.slowest(most) : trace.last(most))
        batches.push_back(way_json(way));
    if (stops) trace.stop();
    return json_document({{"node_id", member_.self().node},
                          {"was_watching", was_on},
                          {"batches", std::move(batches)}});
}

}  // namespace walrus::node
