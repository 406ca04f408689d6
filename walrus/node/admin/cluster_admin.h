// ClusterAdmin: a cluster as the admin server sees it; walrus/node/cluster has it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/broker/counters.h"
#include "walrus/node/admin/admin_page.h"

namespace walrus::node {

using SharedFlag = std::shared_ptr<std::atomic<bool>>;
using JsonCallback = std::function<void(Result<std::string>)>;

// What operators ask for; "" is not there.
struct OperationRequest {
    std::string verb = {};    // "drain", "transfer", ...
    std::string node = {};    // Of /v1/nodes/N/verb.
    std::string topic = {};   // Of /v1/topics/T/verb.
    std::string to = {};      // ?to=N, of a transfer.
    std::string reason = {};  // ?reason=..., of an unclean seal.
    std::string partition = {};
};

// What a member knows of its cluster: JSON, and families of /metrics.
enum class ClusterPage : std::uint8_t { kCluster, kNodes, kSegments, kMetrics };

// On the loop.
class ClusterAdmin {
public:
    virtual ~ClusterAdmin() = default;

    virtual AdminPagePtr page(ClusterPage which) const = 0;
    // Of this node.
    virtual std::vector<broker::LogStats> logs() const = 0;
    // Whether `node`, or this one, may be stopped now; `may_stop` says it, too, when it is written.
    virtual AdminPagePtr stop_page(std::optional<std::uint32_t> node,
                                   SharedFlag may_stop) const = 0;
    // When the latest batches, or the slowest of late, passed which point; watches from now on, or
    // no more.
    virtual std::string trace_json(std::size_t most, bool slowest, bool stops) = 0;
    // Answers on the loop, a while later: {"message": what was done}.  kInvalidArgument: there is
    // no such operation, or something of it is missing; the text says what it looks like.
    virtual void operate(const OperationRequest& request, JsonCallback done) = 0;
};

}  // namespace walrus::node
