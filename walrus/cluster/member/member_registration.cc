// How a member registers its run, and announces its rack and its metadata limit.
#include <string>
#include <utility>

#include "walrus/cluster/member/member_impl.h"
#include "walrus/cluster/metadata/cluster_version.h"
#include "walrus/cluster/metadata/metadata_size.h"
#include "walrus/cluster/metadata/racks.h"

namespace walrus::member {

void ClusterMember::Impl::announce_rack() {
    if (cluster::rack_of(state_.data(), options_.id) == options_.rack) return;
    proposals_->add(cluster::announce_rack(options_.id, options_.rack),
                    loop_.now_ms() + options_.propose_timeout_ms, [](const auto&) {});
}

void ClusterMember::Impl::announce_metadata_limit() {
    if (auto command =
            cluster::announce_metadata_limit(state_, options_.id, options_.metadata_limit_bytes))
        proposals_->add(*std::move(command), loop_.now_ms() + options_.propose_timeout_ms,
                        [](const auto&) {});
}

// Registers this run until the state says so.
void ClusterMember::Impl::register_self() {
    if (registered_ || registering_) return;
    if (options_.is_new && cluster::cluster_origin(state_.data()) == 0)
        proposals_->add(cluster::record_cluster_origin(options_.max_cluster_version),
                        loop_.now_ms() + options_.propose_timeout_ms, [](const auto&) {});
    if (file_.cluster_version > cluster::kClusterVersion1 &&
        cluster::version_state(state_.data()).entry_version == 0)
        return set_first_version();
    if (options_.is_new || file_.cluster_version < cluster::kClusterVersion9)
        return propose_registration();
    register_after_audit();
}

void ClusterMember::Impl::register_after_audit() {
    registering_ = true;
    raft_->read_barrier([this](const Status& status) {
        registering_ = status && running();
        if (!registering_) return;
        // No later segment can be on a lost disk, so its replica must not count as lost.
        if (state_.cluster_version() >= cluster::kClusterVersion9) {
            placement_->start_recording();
            placement_->leave_offline_stores(state_);
        }
        shards_->check_replicas_recorded([this](bool are_recorded) {
            registering_ = false;
            if (are_recorded && running()) propose_registration();
            (*wake_)();
        });
    });
}

void ClusterMember::Impl::propose_registration() {
    announce_metadata_limit();  // The limit is then in force when the broker becomes ready.
    const cluster::Node* known = state_.node(options_.id);
    registering_ = true;
    proposals_->add(
        cluster::UpsertNode{.id = options_.id,
                            .boot = boot_,
                            .disk = segments_->disk(),
                            .expect_boot = known != nullptr ? known->boot : 0,
                            .peer_address = options_.peer_address,
                            .text_address = options_.text_address,
                            .kafka_address = options_.kafka_address},
        loop_.now_ms() + options_.propose_timeout_ms,
        [this](const Result<cluster::CommandResult>& result) {
            registering_ = false;
            if (result && result->outcome == cluster::Outcome::kStaleNode) {
                fail({Errc::kCorruption,
                      options_.directory +
                          ": the disk id differs from the one registered for "
                          "broker " +
                          std::to_string(options_.id) +
                          "; a broker that lost its disk must join with a new node id"});
            }
        });
}

// A broker that has not caught up yet also finds no version.  Its command is rejected, because the
// command expects that the entry does not exist.
void ClusterMember::Impl::set_first_version() {
    registering_ = true;
    const cluster::ClusterVersion version = file_.cluster_version;
    proposals_->add(cluster::set_version_state({.current = version, .target = version}),
                    loop_.now_ms() + options_.propose_timeout_ms,
                    [this](const Result<cluster::CommandResult>& result) {
                        registering_ = false;
                        if (!result || result->outcome == cluster::Outcome::kLimit) return;
                        register_self();
                        (*wake_)();
                    });
}

}  // namespace walrus::member
