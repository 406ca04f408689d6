// How a member converts older data, registers its run, and announces its rack and its metadata
// limit.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "walrus/base/log.h"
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
    awaits_version_ = !state_.is_served();
    if (registered_ || registering_ || awaits_version_) return;
    if (options_.is_new && cluster::cluster_origin(state_.data()) == 0)
        proposals_->add(cluster::record_cluster_origin(options_.max_cluster_version),
                        loop_.now_ms() + options_.propose_timeout_ms, [](const auto&) {});
    if (options_.is_new ||
        file_.cluster_version < cluster::first_version_of(cluster::Feature::kIncompleteReplicas))
        return propose_registration();
    register_after_audit();
}

void ClusterMember::Impl::register_after_audit() {
    registering_ = true;
    raft_->read_barrier([this](const Status& status) {
        registering_ = status && running();
        if (!registering_) return;
        // No later segment can be on a lost disk, so its replica must not count as lost.
        if (state_.has(cluster::Feature::kIncompleteReplicas)) {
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

// A leader that has not applied its whole log yet proposes in vain, because the command expects the
// version of the entry that it replaces.
void ClusterMember::Impl::propose_first_version() {
    constexpr std::uint64_t kRetryTicks = 10;
    if (!raft_->leads() || ticks_ < next_version_tick_ || !exclude_older_releases()) return;
    next_version_tick_ = ticks_ + kRetryTicks;
    proposals_->propose_once(
        raft_->raft(),
        cluster::convert_cluster(cluster::version_state(state_.data()), file_.cluster_version));
}

bool ClusterMember::Impl::exclude_older_releases() {
    if (!has_old_file_) return true;
    if (!require_in_file(options_.max_cluster_version)) return false;
    has_old_file_ = false;
    log(LogLevel::kInfo,
        fmt::format("converting {} to cluster version {}; earlier releases can no longer open it",
                    options_.directory, options_.max_cluster_version));
    return true;
}

bool ClusterMember::Impl::accepts_peer(net::PeerId peer, cluster::ClusterVersion max_version) {
    const cluster::ClusterVersion required = state_.is_served() ? state_.cluster_version()
                                             : has_old_file_    ? options_.max_cluster_version
                                                                : file_.cluster_version;
    // A release that announces no version cannot open the data of a cluster that is too new for it.
    if (std::max(max_version, cluster::kMinServedVersion) >= required) return true;
    if (!log_limiter_.is_due(fmt::format("release of {}", peer), loop_.now_ms())) return false;
    log(LogLevel::kError,
        has_old_file_
            ? fmt::format("cannot work with broker {}, which runs an earlier release: this data is "
                          "at cluster version {}, and a rolling upgrade requires version {}; stop "
                          "all brokers and start them with this release, or return to the earlier "
                          "release on this broker",
                          peer, file_.cluster_version, cluster::kMinServedVersion)
            : fmt::format("cannot work with broker {}, which runs an earlier release: the cluster "
                          "requires version {}; install this release on that broker",
                          peer, required));
    return false;
}

}  // namespace walrus::member
