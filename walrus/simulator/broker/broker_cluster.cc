#include "walrus/simulator/broker/broker_cluster.h"

#include <algorithm>

#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kSetupTimeoutMs = 30'000;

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
    highest_term_ = 0;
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
