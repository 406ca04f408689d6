#include "walrus/cluster/member/member.h"

#include <utility>

#include "walrus/cluster/member/disks/reserve_file.h"
#include "walrus/cluster/member/member_impl.h"
#include "walrus/cluster/member/settings.h"
#include "walrus/cluster/member/voter_selection.h"

namespace walrus::member {

ClusterMember::ClusterMember(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {
    set_parts({.loop = &impl_->loop_,
               .self = {impl_->options_.id, impl_->boot_},
               .state = &impl_->state_,
               .segments = impl_->segments_.get(),
               .wake = impl_->wake_.get(),
               .trace = &impl_->trace_});
    impl_->shards_->serve(*this, *impl_->segments_);
}

ClusterMember::~ClusterMember() = default;

Result<std::unique_ptr<ClusterMember>> ClusterMember::open(const MemberOptions& given,
                                                           net::Loop& loop,
                                                           net::Transport& transport) {
    MemberOptions options = with_real_seams(given);
    WALRUS_RETURN_IF_ERROR(check(options));
    Result<MemberFile> file = read_made_member(options);
    if (!file) return std::move(file).error();
    ReserveFile(options, replica_store_options(options, file->cluster).directory)
        .release_for_start();
    if (std::exchange(file->of_older_build, false)) {
        WALRUS_RETURN_IF_ERROR(write_member_file(*options.env, options.directory, *file));
    }
    auto impl = std::make_unique<Impl>(std::move(options), loop, transport);
    WALRUS_RETURN_IF_ERROR(impl->open(*std::move(file)));
    return std::unique_ptr<ClusterMember>(new ClusterMember(std::move(impl)));
}

void ClusterMember::set_watcher(MemberWatcher& watcher) {
    impl_->watcher_ = &watcher;
}

void ClusterMember::step_aside(std::uint64_t timeout_ms, std::function<void(Status)> done) {
    impl_->segments_->expect_restart();
    impl_->shards_->expect_restart();
    impl_->departure_->begin(impl_->loop_.now_ms() + timeout_ms, std::move(done));
}

Status ClusterMember::close() {
    return impl_->close();
}

bool ClusterMember::is_running() const {
    return impl_->running();
}

// --- shards ---

std::uint32_t ClusterMember::shard_count() const {
    return impl_->shards_->size();
}

std::uint32_t ClusterMember::shard_of(cluster::TopicId topic) const {
    return impl_->shards_->shard_of(topic);
}

ShardLink ClusterMember::shard_link(std::uint32_t number) {
    return impl_->shards_->link(number);
}

void ClusterMember::read(cluster::TopicId topic, Offset from, std::uint64_t max_bytes,
                         ReadCallback done) {
    if (shard_of(topic) != 0) return impl_->shards_->read(topic, from, max_bytes, std::move(done));
    impl_->segments_->read(topic, from, max_bytes, std::move(done));
}

// --- data directories ---

ReplicaLocation ClusterMember::locate(cluster::TopicId topic) const {
    return impl_->placement_->locate(topic);
}

DirectoryStatus ClusterMember::directory_status() const {
    return impl_->placement_->status();
}

void ClusterMember::move_replicas(const cluster::Topic& partition, std::uint32_t directory,
                                  std::function<void(Status)> done) {
    ReplicaPlacement& placement = *impl_->placement_;
    Status moved = placement.move(impl_->state_, partition, directory);
    if (!moved || placement.is_recorded()) return done(std::move(moved));
    impl_->awaiting_placement_.emplace(placement.version(), std::move(done));
    (*impl_->wake_)();
}

// --- metadata ---

std::vector<cluster::NodeId> ClusterMember::voters() const {
    return impl_->raft_->raft().conf().voters;
}

MemberIdentity ClusterMember::identity() const {
    return {impl_->file_.current_cluster(), impl_->options_.id};
}

cluster::NodeId ClusterMember::controller() const {
    return impl_->state_.is_served() ? impl_->raft_->raft().leader() : cluster::kNobody;
}

const cluster::ProducerBudget* ClusterMember::producer_budget() const {
    return impl_->options_.producer_budget.get();
}

bool ClusterMember::awaits_promotion() const {
    const raft::ConfState& conf = impl_->raft_->raft().conf_at(impl_->raft_->applied_index());
    const cluster::NodeId id = impl_->options_.id;
    if (conf.is_voter(id)) return false;
    const auto step = VoterSelection(impl_->state_, controller()).next_step(conf, {&id, 1}, {}, 0);
    return step && step->kind == raft::ConfChangeKind::kAddVoter;
}

bool ClusterMember::was_alone_at_start() const {
    return impl_->was_alone_at_start_;
}

bool ClusterMember::is_newcomer(cluster::NodeId node) const {
    // Clients refresh their metadata every five minutes by default (metadata.max.age.ms).
    constexpr std::uint64_t kNewcomerMs = 330'000;
    const auto joined = impl_->joined_ms_.find(node);
    return joined != impl_->joined_ms_.end() &&
           impl_->loop_.now_ms() - joined->second < kNewcomerMs;
}

void ClusterMember::propose(cluster::CommandBody body, ProposeCallback done) {
    propose_in_term(0, std::move(body), std::move(done));
}

// Raft can step down before the coordinators are told.  What they propose meanwhile must fail.
std::uint64_t ClusterMember::controller_term() const {
    return impl_->raft_->leads() ? impl_->raft_->raft().term() : UINT64_MAX;
}

void ClusterMember::propose_in_term(std::uint64_t term, cluster::CommandBody body,
                                    ProposeCallback done) {
    if (impl_->fits_into_memory(body))
        impl_->proposals_->add(std::move(body), impl_->proposal_deadline_ms(), std::move(done),
                               term);
    else
        impl_->answers_.emplace_back([done = std::move(done)] {
            done(cluster::CommandResult{.outcome = cluster::Outcome::kLimit});
        });
    (*impl_->wake_)();
}

void ClusterMember::read_barrier(std::function<void(Status)> done) {
    Impl& impl = *impl_;
    impl.raft_->read_barrier([&impl, done = std::move(done)](Status status) {
        impl.answers_.push_back([done, status = std::move(status)] { done(status); });
    });
    (*impl.wake_)();
}

// --- records ---

bool ClusterMember::is_lagging(cluster::NodeId leader, cluster::NodeId follower) const {
    return impl_->segments_->node().absent_followers().is_lagging(leader, follower);
}

std::vector<cluster::NodeId> ClusterMember::lagging_followers() const {
    return impl_->segments_->node().absent_followers().lagging();
}

std::uint64_t ClusterMember::write_deadline_ms() const {
    return impl_->proposal_deadline_ms();
}

bool ClusterMember::is_unreachable(cluster::NodeId node) const {
    return impl_->segments_->node().controller().is_unreachable(node);
}

// --- health ---

const cluster::ClusterHealth& ClusterMember::health() const {
    return impl_->segments_->node().health();
}

const HealthReporter& ClusterMember::health_report() const {
    return *impl_->health_reporter_;
}

// --- between nodes ---

void ClusterMember::call(cluster::NodeId to, std::string request, std::uint64_t timeout_ms,
                         CallCallback done) {
    impl_->calls_->call(to, std::move(request), impl_->loop_.now_ms() + timeout_ms,
                        std::move(done));
}

void ClusterMember::set_call_handler(CallHandler handler) {
    impl_->calls_->set_handler(std::move(handler));
}

// --- operators ---

void ClusterMember::operate(Operation operation, std::uint64_t timeout_ms, OperationCallback done) {
    impl_->operators_->ask(std::move(operation), timeout_ms, std::move(done));
    (*impl_->wake_)();
}

ClusterMember::MetadataFacts ClusterMember::metadata_facts() const {
    const raft::Raft& raft = impl_->raft_->raft();
    MetadataFacts facts{.term = raft.term(),
                        .commit_index = raft.log().commit_index(),
                        .applied_index = impl_->raft_->applied_index(),
                        .voters = raft.conf().voters,
                        .learners = raft.conf().learners};
    facts.log_entries = raft.log().last_index() - raft.log().base_index();
    facts.snapshot_bytes = impl_->raft_->store().snapshot().size_bytes;
    facts.snapshots_taken = impl_->raft_->snapshots_taken();
    if (impl_->raft_->leads()) {
        facts.replicated[impl_->options_.id] = facts.commit_index;
        for (const auto& [node, progress] : raft.progress())
            facts.replicated[node] = progress.match();
    }
    return facts;
}

bool ClusterMember::is_metadata_log_full() const {
    return impl_->raft_->out_of_space();
}

cluster::RepairRate ClusterMember::repair_rate() const {
    return impl_->repair_rate_.rate(impl_->loop_.now_ms());
}

Status ClusterMember::space() const {
    for (const StoreHost* const host : impl_->segments_->stores().online())
        WALRUS_RETURN_IF_ERROR(host->check_disk_budget());
    if (!impl_->raft_->out_of_space()) return impl_->storage_status().space;
    return Error{Errc::kNoSpace, "the metadata log cannot be written"};
}

replica_store::DiskBalance ClusterMember::disk_balance() const {
    return impl_->space_monitor_->tightest_balance();
}

Status ClusterMember::check_replica_capacity(cluster::Durability durability) const {
    WALRUS_RETURN_IF_ERROR(impl_->shards_->check_capacity(durability));
    return impl_->segments_->check_capacity(durability);
}

replica_store::ReplicaUsage ClusterMember::replica_usage() const {
    return impl_->storage_status().usage;
}

std::size_t ClusterMember::damaged_copies() const {
    return impl_->storage_status().corrupt_replicas;
}

ScrubStatus ClusterMember::scrub_status() const {
    return impl_->scrubber_->status();
}

cluster::RepairStats ClusterMember::repair_stats() const {
    return impl_->storage_status().repair;
}

const cluster::LoadBalanceStats& ClusterMember::load_balance_stats() const {
    return impl_->segments_->node().controller().load_balancer().stats();
}

std::vector<std::pair<std::string, wal::Stats>> ClusterMember::logs() const {
    auto all = impl_->storage_status().wals;
    all.insert(all.begin(), {"meta", impl_->raft_->store().log_stats()});
    return all;
}

std::size_t ClusterMember::wal_count() const {
    return impl_->storage_status().wal_count;
}

std::uint64_t ClusterMember::cold_reads() const {
    return impl_->storage_status().cold_reads;
}

}  // namespace walrus::member
