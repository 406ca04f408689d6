// CallRouter: passes each request of another broker to the part that serves it.  The requests and
// their responses are in call_codec.h.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/core.h"
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/text/records.h"

namespace walrus::broker {

// Used on the main loop.  `core` and `records` must outlive it.
class CallRouter {
public:
    using Respond = std::function<void(std::string)>;
    using TrafficHandler = std::function<void(std::string_view query, const Respond&)>;

    CallRouter(MainCore& core, ClusterRecords& records, FindPartition find_partition)
        : core_(core), records_(records), find_partition_(std::move(find_partition)) {}

    // Serves an encoded request, which can also come from this broker.  Calls `done` at most once.
    void route(std::string_view request, const Respond& done);
    void set_traffic_handler(TrafficHandler handler) { serve_traffic_ = std::move(handler); }

private:
    void answer(const AppendCall& call, const Respond& done);
    void answer(const GetCall& call, const Respond& done);
    void answer(const ReadCall& call, const Respond& done);
    void answer(const AddPartitionsCall& call, const Respond& done);
    void answer(const HighWatermarksCall& call, const Respond& done);
    void answer(const MarkCall& call, const Respond& done);
    void answer(const MarkersCall& call, const Respond& done);
    void answer(const DecidedMarkersCall& call, const Respond& done);
    void answer(const QuorumCall& call, const Respond& done);
    void answer(const PartitionEndsCall& call, const Respond& done);
    void answer(const ShareStatesCall& call, const Respond& done);
    void answer(const TrafficCall& call, const Respond& done);
    void answer(const CutCall& call, const Respond& done);
    void answer(const UploadCall& call, const Respond& done);

    MainCore& core_;
    ClusterRecords& records_;
    const FindPartition find_partition_;
    TrafficHandler serve_traffic_ = [](std::string_view, const Respond& done) { done({}); };
};

}  // namespace walrus::broker
