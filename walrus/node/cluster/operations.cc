#include "walrus/node/cluster/operations.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/broker/topics/topic_names.h"

namespace walrus::node {
namespace {

using member::OperationKind;

Error wrong(std::string text) {
    return {Errc::kInvalidArgument, std::move(text)};
}

Result<member::Operation> parse_node_operation(const OperationRequest& request) {
    const auto node = parse_number<cluster::NodeId>(request.node);
    if (!node || *node == cluster::kNobody)
        return wrong(
            fmt::format("'{}' is not a broker ID; expected a positive integer", request.node));
    if (request.verb == "drain")
        return member::Operation{.kind = OperationKind::kDrain, .node = *node};
    if (request.verb == "undrain")
        return member::Operation{.kind = OperationKind::kUndrain, .node = *node};
    if (request.verb == "scrub-status")
        return member::Operation{.kind = OperationKind::kScrubStatus, .node = *node};
    if (request.verb == "scrub") {
        const auto rate = parse_number<std::uint64_t>(request.rate_bytes);
        if (!rate && !request.rate_bytes.empty())
            return wrong("query parameter rate_bytes must be a non-negative integer");
        return member::Operation{
            .kind = OperationKind::kStartScrub, .node = *node, .rate_bytes = rate};
    }
    if (request.verb == "remove")
        return member::Operation{.kind = OperationKind::kRemove, .node = *node};
    return wrong(fmt::format("unknown broker operation '{}'; use scrub, drain, undrain or remove",
                             request.verb));
}

Result<member::Operation> parse_transfer(const OperationRequest& request, OperationKind kind) {
    const auto to = parse_number<cluster::NodeId>(request.to);
    if (!to || *to == cluster::kNobody)
        return wrong("transfer requires the ID of the target broker, such as ?to=2");
    return member::Operation{.kind = kind, .node = *to};
}

Result<member::Operation> parse_topic_operation(const OperationRequest& request) {
    const auto partition =
        parse_number<std::int32_t>(request.partition.empty() ? "0" : request.partition);
    if (!partition || *partition < 0)
        return wrong("query parameter partition must be a non-negative integer");
    const std::string topic = broker::cluster_topic_name(request.topic, *partition);
    if (request.verb == "transfer") {
        auto operation = parse_transfer(request, OperationKind::kTransferTopic);
        if (operation) operation->topic = topic;
        return operation;
    }
    if (request.verb == "unclean-seal")
        return member::Operation{
            .kind = OperationKind::kUncleanSeal, .topic = topic, .reason = request.reason};
    return wrong(fmt::format("unknown partition operation '{}'; use transfer or unclean-seal",
                             request.verb));
}

}  // namespace

Result<member::Operation> parse_operation(const OperationRequest& request) {
    if (!request.node.empty()) return parse_node_operation(request);
    if (!request.topic.empty()) return parse_topic_operation(request);
    if (request.verb == "transfer")
        return parse_transfer(request, OperationKind::kTransferController);
    return member::Operation{.kind = OperationKind::kRepair};
}

}  // namespace walrus::node
