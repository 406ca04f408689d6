#include "walrus/broker/transactions/markers.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <type_traits>
#include <utility>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/shards/shard_client.h"
#include "walrus/broker/transactions/await_metadata.h"

namespace walrus::broker {
namespace {

// A leader gets its next markers only after it has responded, so other requests take turns with
// them.
constexpr std::size_t kMarkersPerCall = 256;
constexpr std::uint64_t kMarkerRetryMs = 20;

using MarkedPartitions = std::vector<cluster::TopicId>;

std::string encode_markers(MarkersCall call, const MarkedPartitions& partitions) {
    if (partitions.size() == 1)
        return encode_call(MarkCall{partitions.front(), call.producer, call.decided});
    call.partitions = partitions;
    return encode_call(call);
}

std::string encode_markers(DecidedMarkersCall call, const MarkedPartitions& partitions) {
    call.partitions = partitions;
    return encode_call(call);
}

template <class Markers>
class MarkerSender : public std::enable_shared_from_this<MarkerSender<Markers>> {
public:
    MarkerSender(Core& core, Markers markers, std::weak_ptr<const void> alive,
                 std::function<void(std::size_t)> on_written)
        : core_(core),
          markers_(std::move(markers)),
          alive_(std::move(alive)),
          on_written_(std::move(on_written)) {}

    void start() { route(std::exchange(markers_.partitions, {})); }

private:
    // Divides the partitions among their leaders.
    void route(const MarkedPartitions& partitions) {
        if (is_stopped()) return;
        std::map<cluster::NodeId, MarkedPartitions> by_leader;
        std::size_t deleted = 0;
        for (const cluster::TopicId id : partitions) {
            const cluster::Topic* const topic = core_.topic(id);
            // A leader can add a partition that this broker's metadata does not have yet.
            if (topic == nullptr && id < core_.state().data().next_topic)
                ++deleted;
            else
                by_leader[topic == nullptr ? cluster::kNobody : core_.leader_of(*topic)].push_back(
                    id);
        }
        for (auto& [leader, led] : by_leader) {
            if (leader == cluster::kNobody)
                retry(std::move(led));
            else
                send(leader, std::move(led));
        }
        if (deleted > 0 && !is_stopped()) on_written_(deleted);
    }

    bool is_stopped() const { return alive_.expired() || core_.is_closed; }

    void retry(MarkedPartitions partitions) {
        core_.later([self = this->shared_from_this(),
                     partitions = std::move(partitions)] { self->route(partitions); },
                    kMarkerRetryMs);
    }

    void send(cluster::NodeId leader, MarkedPartitions rest) {
        if (is_stopped()) return;
        const auto first =
            rest.end() - static_cast<std::ptrdiff_t>(std::min(rest.size(), kMarkersPerCall));
        MarkedPartitions sent(first, rest.end());
        rest.erase(first, rest.end());
        std::string request = encode_markers(markers_, sent);
        core_.member->call(leader, std::move(request), core_.options.call_timeout_ms,
                           [self = this->shared_from_this(), leader, sent = std::move(sent),
                            rest = std::move(rest)](const Result<std::string>& bytes) mutable {
                               if (!self->is_stopped())
                                   self->on_response(leader, std::move(sent), std::move(rest),
                                                     bytes);
                           });
    }

    void on_response(cluster::NodeId leader, MarkedPartitions sent, MarkedPartitions rest,
                     const Result<std::string>& bytes) {
        MarkedPartitions written;
        if (std::is_same_v<Markers, MarkersCall> && sent.size() == 1) {
            if (append_answer(bytes).outcome == AppendOutcome::kAppended) written = sent;
        } else if (bytes) {
            written = decode_markers_answer(*bytes).value_or(MarkersAnswer()).written;
        }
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
    Markers markers_;  // It has no partitions once they are routed.
    const std::weak_ptr<const void> alive_;
    const std::function<void(std::size_t)> on_written_;
};

// The partitions of one call whose markers are stored.  The shards add to it from their own loops,
// so that a response at the timeout has the successes of a shard that is not finished.
class WrittenMarkers {
public:
    void add(cluster::TopicId id) {
        const std::scoped_lock lock(mutex_);
        answer_.written.push_back(id);
    }
    std::string encode() {
        const std::scoped_lock lock(mutex_);
        return encode_answer(answer_);
    }

private:
    std::mutex mutex_;
    MarkersAnswer answer_;
};

struct MarkerResponse {
    std::function<void(std::string)> respond;  // It is empty once it has been called.
    std::size_t pending_shards = 0;
    std::shared_ptr<WrittenMarkers> written = std::make_shared<WrittenMarkers>();

    void send() {
        if (respond) std::exchange(respond, {})(written->encode());
    }
};

void end_transaction(ClusterPartition& partition, const MarkersCall& call, AppendDone done) {
    partition.end_transaction(call.producer, call.decided, std::move(done));
}

void end_transaction(ClusterPartition& partition, const DecidedMarkersCall& call, AppendDone done) {
    partition.known_transactions().end_transaction(call.marker, std::move(done));
}

// Appends the markers of one shard on that shard's loop, and calls `done` after the last outcome.
void write_in_shard(ShardBroker& shard, const auto& call, std::shared_ptr<WrittenMarkers> written,
                    std::function<void(bool)> done) {
    struct Progress {
        std::size_t pending = 0;
        std::shared_ptr<WrittenMarkers> written;
        std::function<void(bool)> done;
    };
    const auto progress =
        std::make_shared<Progress>(call.partitions.size(), std::move(written), std::move(done));
    for (const cluster::TopicId id : call.partitions)
        end_transaction(shard.partition(id), call, [progress, id](const AppendResult& result) {
            if (result.outcome == AppendOutcome::kAppended) progress->written->add(id);
            if (--progress->pending == 0) progress->done(true);
        });
}

// Passes the markers to their shards once this broker has applied the metadata up to `index`.
template <class Markers>
void write_in_shards(MainCore& core, Markers call, cluster::Index index,
                     std::function<void(std::string)> respond) {
    const auto response = std::make_shared<MarkerResponse>(std::move(respond));
    if (core.is_closed) return response->send();
    const net::TimerId timer = core.loop.after_ms(
        core.options.call_timeout_ms / 4 * 3, [&core, response, alive = std::weak_ptr(core.alive)] {
            if (!alive.expired() && !core.is_closed) response->send();
        });
    auto write = [&core, call = std::move(call), response, timer](const Status& caught_up) mutable {
        if (!caught_up || core.is_closed) return response->send();
        std::map<std::uint32_t, MarkedPartitions> by_shard;
        for (const cluster::TopicId id : std::exchange(call.partitions, {}))
            by_shard[core.cluster_member->shard_of(id)].push_back(id);
        response->pending_shards = by_shard.size();
        const auto on_shard_done = [&core, response, timer](bool) {
            if (--response->pending_shards > 0 || !response->respond) return;
            core.loop.cancel(timer);
            response->send();
        };
        for (auto& [number, partitions] : by_shard) {
            call.partitions = std::move(partitions);
            core.shards[number]->template request<bool>(
                on_shard_done,
                [call, written = response->written](ShardBroker& shard, const auto& reply) {
                    write_in_shard(shard, call, written, reply);
                });
        }
    };
    await_metadata(
        core, [&core, index] { return core.state().applied_index() >= index; }, std::move(write));
}

}  // namespace

void send_markers(Core& core, const MarkersCall& markers, std::weak_ptr<const void> alive,
                  std::function<void(std::size_t)> on_written) {
    std::make_shared<MarkerSender<MarkersCall>>(core, markers, std::move(alive),
                                                std::move(on_written))
        ->start();
}

void send_markers(Core& core, const DecidedMarkersCall& markers, std::weak_ptr<const void> alive,
                  std::function<void(std::size_t)> on_written) {
    std::make_shared<MarkerSender<DecidedMarkersCall>>(core, markers, std::move(alive),
                                                       std::move(on_written))
        ->start();
}

void write_marker(ClusterPartitionView* partition, const MarkCall& call, AppendDone done) {
    if (partition == nullptr) return done({.status = no_topic("of a transaction")});
    const auto mark = [call](Partition& owned, AppendDone reply) {
        static_cast<ClusterPartition&>(owned).end_transaction(call.producer, call.decided,
                                                              std::move(reply));
    };
    partition->call(mark, std::move(done));
}

void write_markers(MainCore& core, const MarkersCall& call,
                   std::function<void(std::string)> respond) {
    write_in_shards(core, call, call.decided, std::move(respond));
}

void write_markers(MainCore& core, const DecidedMarkersCall& call,
                   std::function<void(std::string)> respond) {
    write_in_shards(core, call, 0, std::move(respond));
}

}  // namespace walrus::broker
