#include "walrus/simulator/broker/broker_cluster.h"

#include <algorithm>

#include "walrus/broker/notes.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kSetupTimeoutMs = 30'000;

std::string log_name_of(const std::string& group) {
    return cluster::coordinator_log_name(cluster::coordinator_log_number(group));
}

bool believes_it_is_controller(BrokerHost& host) {
    return host.is_running() && host.member().controller() == host.id();
}

}  // namespace

BrokerCluster::BrokerCluster(SimContext& context, std::size_t count, const BrokerSettings& settings,
                             BucketChecker* bucket, std::uint32_t replicas)
    : context_(context),
      network_(context),
      settings_(settings),
      bucket_(bucket),
      replicas_(replicas != 0 ? replicas : std::min(static_cast<std::uint32_t>(count), 3U)),
      tolerates_loss_(replicas_ >= 2 && count >= 3) {
    add_host();
    while (size() < count) add_host().config().join = PeerNetwork::address_of(1);
    network_.observe([this](NodeId from, std::uint8_t channel, std::string_view frame) {
        if (host(from).is_running()) versions_->check_frame(host(from), channel, frame);
    });
}

BrokerCluster::~BrokerCluster() {
    network_.observe({});
}

BrokerHost& BrokerCluster::add_host() {
    const auto after_work = [this](BrokerHost& host) {
        versions_->check_state(host);
        note_log_leaders(host);
        if (!believes_it_is_controller(host)) return;
        last_terms_[host.id()] = host.member().controller_term();
        highest_term_ = std::max(highest_term_, last_terms_[host.id()]);
    };
    BrokerSettings settings = settings_;
    for (const BrokerHost* const each : members()) {
        settings.config.join = PeerNetwork::address_of(each->id());
        settings.config.initial_peer.push_back(settings.config.join);
    }
    return *hosts_.emplace_back(
        std::make_unique<BrokerHost>(context_, network_, size() + 1, settings, after_work));
}

std::vector<BrokerHost*> BrokerCluster::members() {
    std::vector<BrokerHost*> found;
    for (const auto& each : hosts_)
        if (each->is_member()) found.push_back(each.get());
    return found;
}

void BrokerCluster::forget_history() {
    highest_term_ = newest_index_ = 0;
    has_group_logs_ = false;
    logs_.clear();
    versions_.emplace(context_);
}

bool BrokerCluster::form() {
    for (const auto& each : hosts_) {
        const Status status = each->start();
        if (status) continue;
        context_.fail("setup", "broker {} did not start: {}", each->id(),
                      status.error().to_string());
        return false;
    }
    const auto is_formed = [this] {
        return is_healthy() && (size() < 5 || host(1).member().voters().size() >= 5);
    };
    if (context_.run_until(is_formed, kSetupTimeoutMs)) return true;
    context_.fail("setup", "the {} brokers did not all become live voters", size());
    return false;
}

void BrokerCluster::create_topic(const broker::TopicSpec& spec) {
    wire::CreatableTopic topic{spec.name, -1, -1};
    if (spec.assignments.empty()) {
        topic.num_partitions = static_cast<std::int32_t>(spec.partitions);
        topic.replication_factor = static_cast<std::int16_t>(
            spec.replication_factor == 0 ? replicas_ : spec.replication_factor);
    }
    for (const std::vector<broker::BrokerId>& brokers : spec.assignments)
        topic.assignments.push_back({static_cast<std::int32_t>(topic.assignments.size()), brokers});
    for (const broker::ConfigEntry& entry : spec.configs)
        topic.configs.push_back({entry.name, entry.value});
    set_up(*this, wire::CreateTopicsRequest{{topic}, kSetupTimeoutMs});
    const auto knows_topic = [&](BrokerHost* each) {
        return each->broker().find(spec.name, 0) != nullptr;
    };
    if (!context_.run_until([&] { return std::ranges::all_of(members(), knows_topic); },
                            kSetupTimeoutMs))
        context_.fail("setup", "the creation of topic '{}' timed out", spec.name);
    topic_ids_[spec.name] = first_member().broker().topic_uuid(spec.name);
}

BrokerHost* BrokerCluster::controller() {
    BrokerHost* found = nullptr;
    for (const auto& each : hosts_) {
        if (!believes_it_is_controller(*each)) continue;
        const std::uint64_t term = each->member().metadata_facts().term;
        if (term < highest_term_) continue;
        highest_term_ = term;
        found = each.get();
    }
    return found;
}

void BrokerCluster::note_log_leaders(BrokerHost& host) {
    constexpr std::uint64_t kFirstLogTerm = std::uint64_t{1} << 40;
    if (!host.is_running() || host.member().state().applied_index() <= newest_index_) return;
    const cluster::ClusterData& data = host.member().state().data();
    newest_index_ = data.applied_index;
    has_group_logs_ = cluster::has_group_logs(data);
    for (auto at = data.topic_ids.lower_bound(cluster::kCoordinatorLogPrefix);
         has_group_logs_ && at != data.topic_ids.end() &&
         at->first.starts_with(cluster::kCoordinatorLogPrefix);
         ++at) {
        const cluster::Segment& last = data.topics.at(at->second).last();
        const bool is_open = last.state == cluster::SegmentState::kOpen;
        LogHistory& log = logs_[at->first];
        log.term = kFirstLogTerm + last.leader_epoch;
        log.leader = is_open ? last.leader : cluster::LeaderId();
        log.last_terms[last.leader.node] = log.term;
    }
}

BrokerHost* BrokerCluster::coordinator(const std::string& group) {
    BrokerHost* found = controller();
    if (has_group_logs_ && found != nullptr) {
        // A group without a log has no offsets, and any broker says so.
        const cluster::ClusterState& state = found->member().state();
        if (state.applied_index() == newest_index_ && !state.find_topic(log_name_of(group)) &&
            !state.data().group_index.groups().contains(group) &&
            state.note(broker::transaction_note(group)).version == 0)
            return found;
        found = nullptr;
    }
    if (const LogHistory& log = logs_[log_name_of(group)]; log.leader.node != cluster::kNobody) {
        BrokerHost& leader = host(log.leader.node);
        const cluster::Topic* const known =
            leader.is_running() ? leader.member().state().find_topic(log_name_of(group)) : nullptr;
        if (known != nullptr && known->last().leader == log.leader &&
            known->last().leader_epoch == static_cast<std::uint32_t>(log.term) &&
            leader.broker().group_router().has_logs())
            found = &leader;
    }
    return found != nullptr && found->groups().ownership(group) == ErrorCode::kNone ? found
                                                                                    : nullptr;
}

std::uint64_t BrokerCluster::coordinator_term(const std::string& group) {
    return std::max(highest_term_, logs_[log_name_of(group)].term);
}

std::uint64_t BrokerCluster::last_term_of(NodeId broker, const std::string& group) {
    const std::uint64_t as_leader = logs_[log_name_of(group)].last_terms[broker];
    return as_leader != 0 ? as_leader : last_terms_[broker];
}

BrokerHost* BrokerCluster::some_log_leader(std::uint64_t choice) {
    std::vector<NodeId> leaders;
    for (const auto& [name, log] : logs_)
        if (log.leader.node != cluster::kNobody && host(log.leader.node).is_member())
            leaders.push_back(log.leader.node);
    return leaders.empty() ? nullptr : &host(leaders[choice % leaders.size()]);
}

bool BrokerCluster::is_healthy() {
    const std::vector<BrokerHost*> all = members();
    if (!std::ranges::all_of(all, &BrokerHost::is_ready)) return false;
    for (BrokerHost* const observer : all) {
        const auto facts = observer->member().metadata_facts();
        if (facts.voters.size() < std::min<std::size_t>(all.size(), 3) ||
            facts.voters.size() + facts.learners.size() != all.size())
            return false;
        for (BrokerHost* const each : all) {
            const cluster::Node* node = observer->member().state().node(each->id());
            if (node == nullptr || node->state != cluster::NodeState::kLive ||
                node->boot != each->member().self().boot)
                return false;
        }
    }
    return true;
}

}  // namespace walrus::broker_sim
