#include "walrus/broker/shards/shard_client.h"

namespace walrus::broker {
namespace {

ClusterBrokerOptions shard_options(const MainCore& main) {
    ClusterBrokerOptions options = main.options;
    for (std::uint64_t* const bytes :
         {&options.remote_cache_bytes, &options.tail_cache_bytes, &options.fine_time_index_bytes})
        *bytes /= main.cluster_member->shard_count();
    return options;
}

// A ShardBroker with a Core of its own.  `slot` points to it for as long as it exists.
class SeparateShard final : private Core, public ShardBroker {
public:
    SeparateShard(const MainCore& main, const member::ShardLink& link, ShardBroker*& slot)
        : Core{.options = shard_options(main),
               .loop = link.loop,
               .configs = main.configs,
               .member = &link.host,
               .waiting_bytes = main.waiting_bytes,
               .claimed_key_bytes = main.claimed_key_bytes},
          ShardBroker(*this, nullptr),
          slot_(slot) {
        slot_ = this;
    }
    ~SeparateShard() override {
        if (!is_closed) close();
        slot_ = nullptr;
    }

private:
    ShardBroker*& slot_;
};

}  // namespace

ShardClient::ShardClient(Core& core, TransactionCoordinator& coordinator)
    : loop_(core.loop),
      main_shard_(std::make_unique<ShardBroker>(core, &coordinator)),
      broker_(main_shard_.get()),
      counters_(&core.counters) {}

ShardClient::ShardClient(const MainCore& core, member::ShardLink link)
    : loop_(link.loop), link_(std::move(link)), callbacks_(std::in_place, link_->to_main) {
    link_->run_and_wait([&] {
        link_->set_watcher(std::make_unique<SeparateShard>(core, *link_, broker_));
        counters_ = &broker_->core().counters;
    });
}

void ShardClient::close() {
    if (!link_) return broker_->close();
    link_->run_and_wait([this] { broker_->close(); });
    final_counters_ = *std::exchange(counters_, &final_counters_);
}

std::shared_ptr<const SharedOffsets> ShardClient::add_partition(const PartitionPlace& place) {
    const auto offsets = std::make_shared<SharedOffsets>();
    link_->to_shard.send([this, place, offsets] { broker_->add_partition(place, offsets); });
    link_->to_shard.flush(false);  // Another loop may send a request for it immediately.
    return offsets;
}

}  // namespace walrus::broker
