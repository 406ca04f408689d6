#include "walrus/broker/transactions/markers.h"

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/transactions/await_metadata.h"

namespace walrus::broker {
namespace {

// A leader gets its next markers only after it has responded, so other requests take turns with
// them.
constexpr std::size_t kMarkersPerCall = 256;
constexpr std::uint64_t kMarkerRetryMs = 20;

using MarkedPartitions = std::vector<cluster::TopicId>;

class MarkerSender : public std::enable_shared_from_this<MarkerSender> {
public:
    MarkerSender(Core& core, const MarkersCall& markers, std::weak_ptr<const void> alive,
                 std::function<void(std::size_t)> on_written)
        : core_(core),
          producer_(markers.producer),
          decided_(markers.decided),
          alive_(std::move(alive)),
          on_written_(std::move(on_written)) {}

    // Divides the partitions among their leaders.
    void route(const MarkedPartitions& partitions) {
        if (is_stopped()) return;
        std::map<cluster::NodeId, MarkedPartitions> by_leader;
        std::size_t deleted = 0;
        for (const cluster::TopicId id : partitions) {
            const cluster::Topic* const topic = core_.topic(id);
            if (topic == nullptr)
                ++deleted;
            else
                by_leader[core_.leader_of(*topic)].push_back(id);
        }
        for (auto& [leader, led] : by_leader) {
            if (leader == cluster::kNobody)
                retry(std::move(led));
            else
                send(leader, std::move(led));
        }
        if (deleted > 0 && !is_stopped()) on_written_(deleted);
    }

private:
    bool is_stopped() const { return alive_.expired() || core_.is_closed; }

    void retry(MarkedPartitions partitions) {
        core_.later([self = shared_from_this(),
                     partitions = std::move(partitions)] { self->route(partitions); },
                    kMarkerRetryMs);
    }

    void send(cluster::NodeId leader, MarkedPartitions rest) {
        if (is_stopped()) return;
        const auto first =
            rest.end() - static_cast<std::ptrdiff_t>(std::min(rest.size(), kMarkersPerCall));
        MarkedPartitions sent(first, rest.end());
        rest.erase(first, rest.end());
        std::string request = sent.size() == 1
                                  ? encode_call(MarkCall{sent.front(), producer_, decided_})
                                  : encode_call(MarkersCall{sent, producer_, decided_});
        core_.member->call(leader, std::move(request), core_.options.call_timeout_ms,
                           [self = shared_from_this(), leader, sent = std::move(sent),
                            rest = std::move(rest)](const Result<std::string>& bytes) mutable {
                               if (!self->is_stopped())
                                   self->on_response(leader, std::move(sent), std::move(rest),
                                                     bytes);
                           });
    }

    void on_response(cluster::NodeId leader, MarkedPartitions sent, MarkedPartitions rest,
                     const Result<std::string>& bytes) {
        MarkedPartitions written;
        if (sent.size() == 1 && append_answer(bytes).outcome == AppendOutcome::kAppended)
            written = sent;
        if (sent.size() > 1 && bytes)
            written = decode_markers_answer(*bytes).value_or(MarkersAnswer()).written;
        std::ranges::sort(written);
        const std::size_t count = std::erase_if(
            sent, [&](cluster::TopicId id) { return std::ranges::binary_search(written, id); });
        // After a failure, the leader may have changed.  The partitions that were not tried come
        // first.
        if (!sent.empty()) {
            sent.insert(sent.end(), rest.begin(), rest.end());
            retry(std::move(sent));
        } else if (!rest.empty()) {
            send(leader, std::move(rest));
        }
        if (count > 0 && !is_stopped()) on_written_(count);
    }

    Core& core_;
    const cluster::ProducerId producer_;
    const cluster::Index decided_;
    const std::weak_ptr<const void> alive_;
    const std::function<void(std::size_t)> on_written_;
};

struct MarkerResponse {
    std::function<void(std::string)> respond;  // It is empty once it has been called.
    std::size_t pending = 0;
    MarkersAnswer answer = {};

    void send() {
        if (respond) std::exchange(respond, {})(encode_answer(answer));
    }
};

}  // namespace

void send_markers(Core& core, const MarkersCall& markers, std::weak_ptr<const void> alive,
                  std::function<void(std::size_t)> on_written) {
    std::make_shared<MarkerSender>(core, markers, std::move(alive), std::move(on_written))
        ->route(markers.partitions);
}

void write_marker(ClusterPartitionView* partition, const MarkCall& call, AppendDone done) {
    if (partition == nullptr) return done({.status = no_topic("of a transaction")});
    const auto mark = [call](Partition& owned, AppendDone reply) {
        static_cast<ClusterPartition&>(owned).end_transaction(call.producer, call.decided,
                                                              std::move(reply));
    };
    partition->call(mark, std::move(done));
}

void write_markers(Core& core, const FindPartition& find, const MarkersCall& call,
                   std::function<void(std::string)> respond) {
    const auto response = std::make_shared<MarkerResponse>(
        MarkerResponse{std::move(respond), call.partitions.size()});
    if (core.is_closed) return response->send();
    const net::TimerId timer = core.loop.after_ms(
        core.options.call_timeout_ms / 4 * 3, [&core, response, alive = std::weak_ptr(core.alive)] {
            if (!alive.expired() && !core.is_closed) response->send();
        });
    auto write = [&core, find, call, response, timer](const Status& caught_up) {
        if (!caught_up) return response->send();
        for (const cluster::TopicId id : call.partitions)
            write_marker(find(id), {id, call.producer, call.decided},
                         [&core, id, response, timer](const AppendResult& result) {
                             if (result.outcome == AppendOutcome::kAppended)
                                 response->answer.written.push_back(id);
                             if (--response->pending > 0 || !response->respond) return;
                             core.loop.cancel(timer);
                             response->send();
                         });
    };
    const auto is_decided = [&core, index = call.decided] {
        return core.state().applied_index() >= index;
    };
    await_metadata(core, is_decided, std::move(write));
}

}  // namespace walrus::broker
