#include "walrus/cluster/member/member_impl.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/channels.h"
#include "walrus/cluster/member/settings.h"
#include "walrus/cluster/metadata/metadata_size.h"
#include "walrus/env/shortage_env.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kRegisterTicks = 10;
constexpr std::uint64_t kRestoreBacklogEntries = 256;
constexpr std::uint64_t kFileRetryTicks = 200;

MemberOptions with_env(MemberOptions options, env::Env& env) {
    options.env = &env;
    return options;
}

// Nobody was asked.
void tell_of_loss(const cluster::ClusterState& state, const cluster::CommandBody& body) {
    const auto* seal = std::get_if<cluster::UncleanSeal>(&body);
    const cluster::Topic* topic = seal == nullptr ? nullptr : state.topic(seal->key.topic);
    const cluster::Segment* segment = seal == nullptr ? nullptr : state.segment(seal->key);
    if (topic == nullptr || segment == nullptr) return;
    const Offset end = segment->base + seal->content.length;
    log(LogLevel::kWarn, "partition " + topic->name + ": records from offset " +
                             std::to_string(end.value) + " on may be lost, and their offsets " +
                             "will not be reused: " + seal->reason);
}

}  // namespace

ClusterMember::Impl::Impl(MemberOptions options, net::Loop& loop, net::Transport& transport)
    : disk_(env::report_shortages_as_no_space(*options.env)),
      options_(with_env(std::move(options), *disk_)),
      loop_(loop),
      transport_(transport),
      trace_(*options_.clock),
      wake_(Wake::make(loop, [this] { turn(); })),
      jobs_(loop, options_.run_elsewhere) {}

ClusterMember::Impl::~Impl() {
    closed_ = true;
    wake_->abandon();
    loop_.cancel(timer_);
    stop_listening();
    if (segments_ != nullptr) segments_->stop_driving();
    jobs_.stop();  // They use the stores.
    shards_.reset();
}

// What is connected may go on sending.
void ClusterMember::Impl::stop_listening() {
    net::TransportHandlers deaf;
    deaf.receive = [](net::PeerId, std::uint8_t, const Payload&) {};
    transport_.set_handlers(std::move(deaf));
}

Status ClusterMember::Impl::open(MemberFile file) {
    file_ = std::move(file);
    was_alone_at_start_ = file_.peers.empty();
    has_old_file_ = file_.cluster_version < cluster::kMinServedVersion;
    while (boot_ == 0) boot_ = options_.random->next();
    WALRUS_RETURN_IF_ERROR(open_hosts());
    make_scrubber();
    make_parts();
    for (const auto& [node, address] : file_.peers) transport_.set_peer(node, address);
    transport_.set_handlers({
        .receive = [this](net::PeerId from, std::uint8_t channel,
                          const Payload& frame) { receive(from, channel, frame); },
        .lost = [this](net::PeerId peer) { lost(peer); },
        .asked =
            [this](std::string question, std::function<void(std::string)> answer) {
                admission_->asked(std::move(question), loop_.now_ms(), std::move(answer));
                (*wake_)();
            },
        .claimed = [this](const net::PeerClaim& claim) { claimed(claim); },
        .max_cluster_version = static_cast<std::uint8_t>(options_.max_cluster_version),
        .accepts = std::bind_front(&Impl::accepts_peer, this),
    });
    start_timer();
    (*wake_)();
    return {};
}

Status ClusterMember::Impl::open_hosts() {
    const auto wake = [wake = wake_] { (*wake)(); };
    RaftHostOptions raft{.store = raft_store_options(options_, file_.current_cluster()),
                         .raft = raft_options(options_),
                         .snapshot_entries = options_.snapshot_entries,
                         .read_timeout_ticks = options_.propose_timeout_ms / options_.tick_ms + 1,
                         .wake = wake};
    raft.store.on_progress = wake;
    auto raft_host = RaftHost::open(std::move(raft), *this, transport_, jobs_, *options_.random);
    if (!raft_host) return std::move(raft_host).error();
    raft_ = *std::move(raft_host);

    Result<StoreParts> stores = open_disks();
    if (!stores) return std::move(stores).error();
    make_shards();
    shards_->open(*stores);
    SegmentHostOptions segments = shards_->host_options(0);
    segments.trace = &trace_;
    segments.node.controller.start_wall_ms = loop_.wall_ms();
    segments_ = std::make_unique<SegmentHost>(
        std::move(segments), StoreContext{options_, loop_, jobs_, state_, [this] { turn(); }, wake},
        *std::move(stores), *placement_);
    space_monitor_.emplace(SpaceMonitor::Parts{options_, jobs_, *raft_, *segments_, *placement_});
    segments_->start();
    return {};
}

Result<StoreParts> ClusterMember::Impl::open_disks() {
    const MemberFile before = file_;
    Result<OpenedStores> stores = open_stores(options_, file_, [wake = wake_] { (*wake)(); });
    if (!stores) return std::move(stores).error();
    placement_.emplace(options_, file_, *stores);
    placement_->metadata_replaced(state_);
    file_.placement = placement_->to_record();
    if (file_ != before)
        WALRUS_RETURN_IF_ERROR(write_member_file(*options_.env, options_.directory, file_));
    placement_->set_recorded(placement_->version());
    return std::move(stores->parts);
}

void ClusterMember::Impl::make_shards() {
    shards_.emplace(ShardSet::Parts{
        .options = options_,
        .loop = loop_,
        .transport = transport_,
        .state = state_,
        .placement = *placement_,
        .raft = *raft_,
        .wake = *wake_,
        .boot = boot_,
        .propose_once =
            [this](cluster::CommandBody body) {
                if (state_.is_served()) proposals_->propose_once(raft_->raft(), std::move(body));
            },
        .receive =
            [this](net::PeerId from, const Payload& frame) {
                if (!running()) return;
                if (const Status status = segments_->receive(from, frame); !status)
                    log_bad_frame(from, status.error());
                (*wake_)();
            },
        .on_bad_frame = [this](net::PeerId from,
                               const Error& error) { log_bad_frame(from, error); },
        .fail = [this](const Error& error) { fail(error); },
    });
}

StorageStatus ClusterMember::Impl::storage_status() const {
    StorageStatus status = status_of(*segments_);
    shards_->add_status(status);
    return status;
}

void ClusterMember::Impl::make_scrubber() {
    const auto ask_shard = [this](const ScrubRequest& request, ScrubCallback done) {
        if (shards_->shard_of(request.key.topic) != 0)
            return shards_->scrub(request, std::move(done));
        segments_->scrub(request, std::move(done));
    };
    scrubber_.emplace(Scrubber::Parts{options_, state_, loop_, jobs_, boot_, ask_shard});
}

std::uint64_t ClusterMember::Impl::proposal_deadline_ms() const {
    constexpr std::uint64_t kWritesPerCommand = 4;
    const std::uint64_t stall_ms =
        std::uint64_t{segments_->node().health().longest_stall_ticks()} * options_.tick_ms;
    return loop_.now_ms() + options_.propose_timeout_ms +
           kWritesPerCommand * std::min(stall_ms, options_.propose_timeout_ms);
}

void ClusterMember::Impl::make_parts() {
    const auto propose = [this](cluster::CommandBody body, ProposeCallback done) {
        proposals_->add(std::move(body), proposal_deadline_ms(), std::move(done));
        (*wake_)();
    };
    calls_.emplace(options_.id, options_.random->next(), transport_, kCallsChannel);
    operator_calls_.emplace(options_.id, options_.random->next(), transport_, kOperatorsChannel);
    proposals_.emplace(boot_);
    health_reporter_.emplace(options_.id, state_, segments_->node().health(), options_.tick_ms);
    admission_.emplace(Admission::Parts{
        .self = {file_.current_cluster(), options_.id},
        .timeout_ms = options_.propose_timeout_ms,
        .state = state_,
        .raft = raft_->raft(),
        .propose = propose,
    });
    departure_.emplace(
        Departure::Parts{
            .state = state_,
            .raft = *raft_,
            .self = {options_.id, boot_},
            .propose = propose,
            .note_drained =
                [this](bool drained) {
                    file_.drained = drained;
                    file_stale_ = nodes_changed_ = true;
                    file_failed_ = false;
                },
            .is_noting = [this] { return (file_stale_ || file_busy_) && !file_failed_; },
            .has_note_failed = [this] { return file_failed_; }},
        file_.drained);
    make_operators();
    version_upgrade_.emplace(VersionUpgrade::Parts{
        .state = state_,
        .self = {options_.id, boot_},
        .max_version = options_.max_cluster_version,
        .holds = options_.hold_cluster_version,
        .propose = propose,
        .require_in_file =
            [this](cluster::ClusterVersion version) { return require_in_file(version); },
    });
    claims_.emplace(Claims::Options{.is_new = options_.is_new,
                                    .peer_address = options_.peer_address,
                                    .directory = options_.directory,
                                    .env = options_.env},
                    loop_);
}

void ClusterMember::Impl::make_operators() {
    const auto propose = [this](cluster::CommandBody body, ProposeCallback done) {
        proposals_->add(std::move(body), proposal_deadline_ms(), std::move(done),
                        raft_->raft().term());
        (*wake_)();
    };
    operators_.emplace(OperationContext{.self = {options_.id, boot_},
                                        .state = state_,
                                        .raft = *raft_,
                                        .segments = *segments_,
                                        .calls = *operator_calls_,
                                        .propose = propose,
                                        .now_ms = [this] { return loop_.now_ms(); },
                                        .wall_ms = [this] { return loop_.wall_ms(); }},
                       *scrubber_);
    voter_changes_.emplace(state_, raft_->raft());
}

Status ClusterMember::Impl::close() {
    if (closed_) return {};
    if (!failed_) {
        raft_->hand_over();
        turn();  // What can be said is said.
    }
    closed_ = true;
    wake_->abandon();
    loop_.cancel(timer_);
    stop_listening();
    if (segments_ != nullptr) segments_->stop_driving();
    jobs_.stop();
    scrubber_->close();
    const Status raft = raft_->close();
    const Status segments = segments_->close();
    WALRUS_RETURN_IF_ERROR(shards_->close());
    return raft ? segments : raft;
}

// --- time ---

void ClusterMember::Impl::start_timer() {
    timer_ = loop_.after_ms(options_.tick_ms, [this] {
        tick();
        if (running()) start_timer();
    });
}

void ClusterMember::Impl::tick() {
    if (!running()) return;
    ++ticks_;
    const std::uint64_t now = loop_.now_ms();
    const std::uint64_t wall_ms = calendar_.at(loop_.wall_ms(), now);
    space_monitor_->tick();
    shards_->tick(wall_ms);
    if (!running()) return;
    tick_cores(wall_ms);
    proposals_->tick(now, raft_->raft());
    calls_->tick(now);
    for (const auto& [id, node] : state_.data().nodes)
        if (!node.serves() && id != options_.id) calls_->give_up(id);
    admission_->tick(now);
    departure_->tick(now, registered_);
    operator_calls_->tick(now);
    operators_->tick();
    voter_changes_->tick(operators_->evacuated_brokers(), now);
    if (registered_) scrubber_->tick();
    // Commands must not pile up while earlier ones wait for their commit.
    if (leads_ &&
        raft_->raft().log().last_index() - raft_->applied_index() < kRestoreBacklogEntries)
        for (cluster::CommandBody& body : min_in_sync_restorer_.next_commands(state_))
            proposals_->propose_once(raft_->raft(), std::move(body));
    if (registered_) version_upgrade_->tick(leads_);
    drop_departed();
    constexpr std::size_t kOffsetsReclaimedPerTick = 4096;
    state_.reclaim_deleted_offsets(kOffsetsReclaimedPerTick);
    if (ticks_ % kRegisterTicks == 1) {
        announce_rack();
        announce_metadata_limit();
        register_self();
    }
    turn();
    if (segments_->take_space_loss()) watcher_->space_is_gone();
}

void ClusterMember::Impl::tick_cores(std::uint64_t wall_ms) {
    const cluster::SegmentNode& node = segments_->node();
    raft_->tick();
    segments_->watch_disk(node.health().wants_disk_probes());
    ShardHealth sum = health_of(*segments_);
    if (!raft_->out_of_space() && raft_->raft().stalled_ticks() >= sum.disk.stalled_ticks) {
        sum.disk.stalled_ticks = raft_->raft().stalled_ticks();
        sum.slowest_directory = options_.directory;
    }
    shards_->add_health(sum);
    segments_->set_broker_disk_status(sum.disk);
    segments_->set_voters(raft_->raft().conf().voters);
    if (raft_->take_snapshot_progress()) segments_->note_snapshot_progress();
    segments_->tick(wall_ms);
    raft_->raft().set_unhealthy(node.health().unfit_controllers());
    health_reporter_->tick(sum.slowest_directory, sum.replica_rollovers);
}

// --- the turn ---

void ClusterMember::Impl::turn() {
    if (!running()) return;
    auto owned = spare_effects_ ? std::move(spare_effects_) : std::make_unique<SegmentEffects>();
    SegmentEffects& effects = *owned;
    if (const Status status = work(effects); !status) return fail(status.error());
    tell(effects);
    effects.clear();
    spare_effects_ = std::move(owned);
    if (!running()) return;
    if (options_.threading != wal::Threading::kInline) return;
    // A full disk is tried again at the next tick.
    const bool raft_waits = raft_->unsynced() && !raft_->out_of_space() && !raft_is_delayed_;
    if (raft_waits || segments_->wants_flush()) (*wake_)();
}

Status ClusterMember::Impl::work(SegmentEffects& effects) {
    if (options_.threading == wal::Threading::kInline) {
        raft_is_delayed_ = raft_->unsynced() && !options_.may_flush(options_.directory);
        if (raft_->unsynced() && !raft_is_delayed_) WALRUS_RETURN_IF_ERROR(raft_->flush());
        segments_->flush();
    }
    // A command must not precede the conversion in the log, where it would have its older meaning.
    if (raft_->admit_proposals() && state_.is_served() && proposals_->make(raft_->raft()))
        (*wake_)();
    do {
        WALRUS_RETURN_IF_ERROR(raft_->work());
        notice_leader();
        WALRUS_RETURN_IF_ERROR(segments_->work(effects));
        for (cluster::CommandBody& body : effects.proposals) {
            if (!state_.is_served()) break;
            tell_of_loss(state_, body);
            proposals_->propose_once(raft_->raft(), std::move(body));
        }
        effects.proposals.clear();
        for (cluster::Message& message : effects.between_shards) shards_->step(std::move(message));
        effects.between_shards.clear();
    } while (raft_->raft().has_ready());
    notice_nodes();
    notice_disks();
    return {};
}

void ClusterMember::Impl::notice_leader() {
    if (!state_.is_served()) return propose_first_version();
    if (awaits_version_) {
        register_self();
        (*wake_)();
    }
    const raft::Raft& raft = raft_->raft();
    if (raft_->leads() != leads_) {
        leads_ = !leads_;
        segments_->set_controller(leads_);
        controller_changed_ = true;
    }
    if (raft.leader() == leader_ && raft.term() == leader_term_) return;
    health_reporter_->on_controller(raft.leader(), raft.term());
    leader_ = raft.leader();
    leader_term_ = raft.term();
    shards_->send_facts();
    controller_changed_ = true;
    if (leader_ != raft::kNobody && proposals_->make_all_again()) (*wake_)();
}

// The order is that of causes: who asked finds the watchers informed.
void ClusterMember::Impl::tell(SegmentEffects& effects) {
    if (std::exchange(announced_index_, state_.applied_index()) != state_.applied_index()) {
        shards_->hand_over_metadata();
        watcher_->metadata_applied();
    }
    if (std::exchange(state_replaced_, false)) watcher_->state_replaced();
    announce_partitions();
    if (!changed_topics_.empty())
        for (const cluster::TopicId topic : std::exchange(changed_topics_, {}))
            watcher_->topic_changed(topic);
    if (std::exchange(controller_changed_, false)) watcher_->controller_changed();
    if (!next_to_announce_) {
        for (const auto& answer : proposals_->take_decided()) answer();
        if (!answers_.empty())
            for (const auto& answer : std::exchange(answers_, {})) answer();
    }
    for (const SegmentEffects::Appended& append : effects.appended) append.done(append.result);
    for (const auto& answer : effects.answers) answer();
    for (const cluster::SegmentKey& key : effects.readable) watcher_->readable(key);
}

void ClusterMember::Impl::fail(const Error& error) {
    if (!running()) return;
    failed_ = true;
    loop_.cancel(timer_);
    segments_->pause_driving();
    shards_->disconnect();
    log(LogLevel::kError,
        "broker " + std::to_string(options_.id) + " cannot continue: " + error.to_string());
    watcher_->failed(error);
}

void ClusterMember::Impl::receive(net::PeerId from, std::uint8_t channel, const Payload& frame) {
    if (!running()) return;
    // The frame may carry the conversion, after which no older release must open this directory.
    if (!exclude_older_releases()) return (*wake_)();
    if (channel == kSegmentsChannel) return shards_->receive(from, frame);
    Status status;
    switch (channel) {
        case kRaftChannel: status = raft_->receive(from, frame.text()); break;
        case kCallsChannel: status = calls_->receive(from, frame.text()); break;
        case kOperatorsChannel: status = operator_calls_->receive(from, frame.text()); break;
        default: status = Error{Errc::kCorruption, "unknown channel " + std::to_string(channel)};
    }
    if (!status) log_bad_frame(from, status.error());
    (*wake_)();
}

void ClusterMember::Impl::log_bad_frame(net::PeerId from, const Error& error) {
    if (!accused_.insert(from).second) return;
    log(LogLevel::kWarn, "dropped an invalid frame from broker " + std::to_string(from) +
                             " (further ones are not logged): " + error.to_string());
}

void ClusterMember::Impl::lost(net::PeerId peer) {
    if (!running()) return;
    raft_->lost(peer);
    segments_->node_lost(peer);
    shards_->send_facts();
    (*wake_)();
}

void ClusterMember::Impl::claimed(const net::PeerClaim& claim) {
    if (!running()) return;
    const Status stays = claims_->hear(claim, state_.data().nodes.size() > 1);
    if (!stays) fail(stays.error());
}

// --- metadata ---

void ClusterMember::Impl::apply(const raft::Entry& command) {
    cluster::CommandBody body;
    const cluster::CommandResult result = [&] {
        const auto lock = shards_->lock_metadata();
        return state_.apply(command.index, as_bytes(command.data.text()), &body);
    }();
    if (std::holds_alternative<cluster::BeginSeal>(body) ||
        std::holds_alternative<cluster::Seal>(body))
        raft_->note_failover();
    // A command for a whole topic is announced like one command for each of its partitions.
    std::vector<cluster::CommandResult> parts;
    for (const cluster::TopicId id : result.partitions)
        parts.push_back({.index = result.index, .topic = id});
    const auto changes = parts.empty() ? std::span(&result, 1) : std::span(std::as_const(parts));
    for (const cluster::CommandResult& change : changes) {
        placement_->metadata_changed(state_, body, change);
        shards_->metadata_changed(body, change);
    }
    for (const cluster::CommandResult& change : changes) {
        if (change.topic != 0) {
            changed_topics_.insert(change.topic);
        } else {
            nodes_changed_ = true;
        }
        segments_->metadata_changed(change);
    }
    // Before it has registered, a broker replays old commands much faster than they happened.
    if (registered_)
        repair_rate_.applied(loop_.now_ms(), state_, as_bytes(command.data.text()), result);
    if (registered_) health_reporter_->on_applied(body, result);
    proposals_->applied(command, result);
}

cluster::ClusterState ClusterMember::Impl::replace_state(cluster::ClusterState state) {
    if (!segments_) return std::exchange(state_, std::move(state));  // The member is being opened.
    {
        const auto lock = shards_->lock_metadata();
        std::swap(state_, state);
    }
    nodes_changed_ = state_replaced_ = true;
    next_to_announce_ = 0;
    placement_->metadata_replaced(state_);
    shards_->metadata_replaced();
    segments_->metadata_replaced();
    return state;
}

void ClusterMember::Impl::announce_partitions() {
    constexpr std::size_t kPartitionsPerTurn = 500;
    if (!next_to_announce_) return;
    const auto& topics = state_.data().topics;
    auto at = topics.lower_bound(*next_to_announce_);
    for (std::size_t i = 0; i < kPartitionsPerTurn && at != topics.end(); ++i, ++at)
        changed_topics_.insert(at->first);
    if (at == topics.end()) return next_to_announce_.reset();
    next_to_announce_ = at->first;
    (*wake_)();
}

bool ClusterMember::Impl::fits_into_memory(const cluster::CommandBody& body) {
    const auto* const set = std::get_if<cluster::SetNotes>(&body);
    const auto* const settle = std::get_if<cluster::Settle>(&body);
    if (set == nullptr && settle == nullptr) return true;
    const std::vector<cluster::Note>& changes = set != nullptr ? set->notes : settle->notes;
    const Status fits = cluster::check_growth_fits(
        state_.data(), cluster::growth_of_entries(state_.data(), changes));
    if (!fits && log_limiter_.is_due("metadata limit", loop_.now_ms()))
        log(LogLevel::kWarn, fmt::format("cannot store the metadata entry '{:.200}': {}",
                                         changes.front().name, fits.error().message));
    return fits.has_value();
}

bool ClusterMember::Impl::require_in_file(cluster::ClusterVersion version) {
    if (std::exchange(file_.cluster_version, version) != version)
        file_stale_ = nodes_changed_ = true;
    if (file_stale_ && ticks_ % kFileRetryTicks == 0) nodes_changed_ = true;
    return !file_stale_ && !file_busy_;
}

}  // namespace walrus::member
