#include "walrus/broker/remote/partition_cuts.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "walrus/broker/mutants.h"
#include "walrus/broker/shards/shard_client.h"

namespace walrus::broker {
namespace {

using Cuts = std::vector<PartitionCut>;

// The ledger is ahead of the committed end, but only by batches and by abort markers.
std::optional<PartitionCut> cut_partition(const Core& core, const cluster::SegmentKey& asked) {
    const cluster::Topic* const topic = core.topic(asked.topic);
    if (topic == nullptr || !core.leads(*topic) || topic->last().number < asked.segment)
        return std::nullopt;
    const std::optional<Offset> end = core.member->committed_end(topic->id);
    if (!end) return std::nullopt;
    const records::TransactionLedger& ledger = core.member->producers(topic->id)->transactions();
    PartitionCut cut{.topic = topic->id,
                     .segment = topic->last().number,
                     .stable = std::min(*end, std::max(ledger.stable_end(*end), ledger.known_from)),
                     .end = *end};
    cut.aborted = ledger.aborted_in(cut.stable, cut.end);
    for (const auto& [producer, first] : ledger.open)
        if (first < cut.end && !mutant_on(Mutant::kCheckpointKeepsOpenTransactions))
            cut.aborted.push_back({producer, first, cut.end});
    return cut;
}

Cuts cut_own_partitions(const Core& core, const std::vector<cluster::SegmentKey>& asked) {
    Cuts cuts;
    for (const cluster::SegmentKey& each : asked)
        if (std::optional<PartitionCut> cut = cut_partition(core, each))
            cuts.push_back(*std::move(cut));
    return cuts;
}

}  // namespace

void cut_partitions(MainCore& core, const CutCall& call, std::function<void(Cuts)> done) {
    if (core.is_closed || call.partitions.empty()) return done({});
    std::map<std::uint32_t, std::vector<cluster::SegmentKey>> by_shard;
    for (const cluster::SegmentKey& asked : call.partitions)
        by_shard[core.cluster_member->shard_of(asked.topic)].push_back(asked);
    const std::function<void(Cuts)> collect =
        [left = std::make_shared<std::size_t>(by_shard.size()), all = std::make_shared<Cuts>(),
         done = std::move(done)](Cuts cuts) {
            std::ranges::move(cuts, std::back_inserter(*all));
            if (--*left == 0) done(std::move(*all));
        };
    for (auto& [shard, asked] : by_shard) {
        core.shards[shard]->request(
            collect, [partitions = std::move(asked)](ShardBroker& broker, const auto& reply) {
                reply(cut_own_partitions(broker.core(), partitions));
            });
    }
}

}  // namespace walrus::broker
