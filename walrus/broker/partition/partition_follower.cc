// Reads of a ClusterPartition on a broker that is not its leader.
#include <algorithm>
#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/replica_selector.h"

namespace walrus::broker {

ReadRoute ClusterPartition::route_read(Offset from, std::string_view rack) {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return {};
    const auto other_broker = [&](cluster::NodeId id) {
        return id == cluster::kNobody || id == core_.self() ? -1 : static_cast<BrokerId>(id);
    };
    const ReadRoute route{other_broker(select_replica(core_, *found, from, rack)),
                          other_broker(core_.leader_of(*found))};
    if (route.preferred_replica < 0 || !core_.leads(*found)) return route;
    // Only the leader can tell that an offset is out of range, or abort a hanging transaction.
    if (from > high_watermark(*found)) return {};
    if (ledger() != nullptr) abort_orphans();
    return route;
}

void ClusterPartition::fetch_as_follower(std::weak_ptr<const void> reader, Offset from,
                                         std::uint64_t max_bytes, bool is_read_committed,
                                         FetchCallback done) {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return answer_fetch(usable().error(), done);
    if (!can_serve_as_follower(core_, *found, from))
        return answer_fetch(not_leader(place_.name), done);
    Offset end = high_watermark(*found);
    const records::TransactionLedger* const known = core_.member->replica_transactions(found->id);
    if (is_read_committed && known != nullptr &&
        !mutant_on(Mutant::kFollowerIgnoresOpenTransactions))
        end = known->stable_end(end);
    if (from >= end) return answer_fetch(Batches{}, done);

    auto on_read = [self = kept(), reader, end, is_read_committed,
                    done = std::move(done)](Result<Batches> batches) {
        if (reader.expired()) return;
        if (!batches) return self->answer_fetch(not_leader(self->place_.name), done);
        std::erase_if(*batches,
                      [&](const member::ReadBatch& batch) { return batch.offset >= end; });
        if (!is_read_committed || !AbortSearch::is_needed(*batches))
            return self->answer_fetch(std::move(batches), done);
        self->add_aborted_as_follower(*batches, [reader, done](FetchedBatches fetched) {
            if (!reader.expired()) done(std::move(fetched));
        });
    };
    read_batches(core_, {place_.topic, from, max_bytes, reader}, std::move(on_read));
}

void ClusterPartition::add_aborted_as_follower(const Batches& batches, FetchCallback done) {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return answer_fetch(usable().error(), done);
    const Offset end = batches.back().offset + batches.back().records;
    const records::TransactionLedger* const known = core_.member->replica_transactions(found->id);
    const bool has_open = known != nullptr && known->stable_end(end) < end;
    if (end > high_watermark(*found) ||
        (has_open && !mutant_on(Mutant::kFollowerIgnoresOpenTransactions)))
        return answer_fetch(not_leader(place_.name), done);
    auto on_found = [self = kept(), batches,
                     done = std::move(done)](Result<AbortSearch::Aborted> aborted) {
        if (!aborted) return self->answer_fetch(not_leader(self->place_.name), done);
        self->answer_fetch(batches, done, *std::move(aborted));
    };
    if (aborts_ == nullptr) aborts_ = std::make_shared<AbortSearch>(core_, place_.topic);
    if (known != nullptr) return aborts_->find(*known, batches, std::move(on_found));
    aborts_->find_in_log(batches, high_watermark(*found), std::move(on_found));
}

}  // namespace walrus::broker
