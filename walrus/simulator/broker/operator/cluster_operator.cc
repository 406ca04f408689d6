#include "walrus/simulator/broker/operator/cluster_operator.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {
namespace {

constexpr std::size_t kMaxBrokers = 9;

// Such a broker cannot learn of its removal, so the operator has to stop it.
bool has_lost_all_peers(BrokerCluster& cluster, NodeId broker) {
    BrokerHost& host = cluster.host(broker);
    return host.is_running() && std::ranges::all_of(host.member().voters(), [&](NodeId peer) {
               return peer == broker || cluster.host(peer).is_retired();
           });
}

}  // namespace

ClusterOperator::ClusterOperator(BrokerCluster& cluster, std::uint64_t duration_ms)
    : cluster_(cluster),
      context_(cluster.context()),
      end_ms_(context_.now_ms() + duration_ms),
      operations_{&ClusterOperator::maintain} {
    // Each run has its own mix, so that some runs repeat a few operations often.
    for (const auto operation : {&ClusterOperator::reassign, &ClusterOperator::tune,
                                 &ClusterOperator::add_broker, &ClusterOperator::remove_broker,
                                 &ClusterOperator::replace_broker, &ClusterOperator::lose_broker})
        if (cluster.settings().max_version == cluster::kMaxClusterVersion && !context_.one_in(3))
            operations_.push_back(operation);
    step();
}

void ClusterOperator::step() {
    context_.after_ms(context_.between(1, 2'500), [this] {
        if (context_.now_ms() >= end_ms_) return;
        step();
        check_quorum();
        (this->*context_.pick(operations_))();
        if (context_.one_in(2)) (this->*context_.pick(operations_))();
    });
}

template <class Request>
void ClusterOperator::send(const Request& request) {
    ClientConnection& connection = connections_.emplace_back(cluster_, AnyBroker());
    ++in_flight_;
    connection.send(request, {.timeout_ms = 4'000}, [this, &connection](ErrorCode, const auto&) {
        --in_flight_;
        connection.disconnect();
    });
}

void ClusterOperator::call(std::string_view verb, NodeId broker) {
    ++in_flight_;
    call_admin(context_, cluster_.random_host(), verb,
               {.node = broker == cluster::kNobody ? "" : std::to_string(broker)},
               [this](const Status&) { --in_flight_; });
}

void ClusterOperator::reassign() {
    BrokerHost& host = cluster_.random_host();
    if (!host.is_running() || host.broker().topic_names().empty()) return;
    const std::string topic = context_.pick(host.broker().topic_names());
    std::vector<std::int32_t> brokers;
    while (brokers.size() < cluster_.replicas()) {
        const auto id = static_cast<std::int32_t>(context_.between(1, cluster_.size()));
        if (std::ranges::count(brokers, id) == 0) brokers.push_back(id);
    }
    const std::int32_t index = context_.index_below(2);
    context_.trace("operator: reassign {}-{} to {}", topic, index,
                   fmt::format("{}", fmt::join(brokers, ",")));
    send(wire::AlterPartitionReassignmentsRequest{4'000, true, {{topic, {{index, brokers}}}}});
    if (context_.one_in(4))
        context_.after_ms(context_.between(1, 100), [=, this] {
            send(wire::AlterPartitionReassignmentsRequest{
                4'000, true, {{topic, {{index, std::nullopt}}}}});
        });
}

void ClusterOperator::tune() {
    if (context_.one_in(2)) return send(wire::ElectLeadersRequest{0, std::nullopt, 4'000});
    const std::string rate = std::to_string(context_.between(1 << 20, 4 << 20));
    send(wire::IncrementalAlterConfigsRequest{
        {{kBrokerResource, "", {{"follower.replication.throttled.rate", 0, rate}}}}});
}

void ClusterOperator::maintain() {
    if (context_.one_in(2))
        return call(context_.pick(std::array{"drain", "undrain", "scrub", "scrub-status"}),
                    cluster_.random_host().id());
    if (cluster_.bucket() != nullptr && context_.one_in(2))
        return call(context_.pick(
            std::array{"object-store", "object-store-check", "object-store-checkpoint"}));
    call(context_.pick(std::array{"repair", "version-hold", "version-release"}));
}

void ClusterOperator::add_broker() {
    if (cluster_.size() >= kMaxBrokers && cluster_.members().size() >= cluster_.replicas()) return;
    ++in_flight_;
    join(cluster_.add_host());
}

void ClusterOperator::replace_broker() {
    if (cluster_.size() >= kMaxBrokers) return;
    const NodeId replaced = cluster_.random_host().id();
    ++in_flight_;
    join(cluster_.add_host(), replaced);
}

void ClusterOperator::join(BrokerHost& host, NodeId replaced) {
    context_.after_ms(100, [this, &host, replaced] {
        host.config().join = PeerNetwork::address_of(cluster_.random_host().id());
        const Status started = host.start();
        if (!started && started.error().code == Errc::kTimeout) return join(host, replaced);
        if (!started)
            context_.fail("broker-failed", "broker {} cannot join: {}", host.id(),
                          started.error().to_string());
        context_.count("brokers added");
        --in_flight_;
        if (replaced != cluster::kNobody) decommission(replaced);
    });
}

void ClusterOperator::remove_broker() {
    decommission(context_.between(1, cluster_.size()));
}

void ClusterOperator::decommission(NodeId broker) {
    BrokerHost& host = cluster_.host(broker);
    if ((!host.is_member() && !host.is_retired()) || !leaving_.insert(broker).second) return;
    has_decommissioned_ = true;
    host.expect_removal();
    call_admin(context_, cluster_.random_host(), "remove", {.node = std::to_string(broker)},
               [this, broker](const Status& status) {
                   leaving_.erase(broker);
                   if (!status && status.error().code == Errc::kTimeout) decommission(broker);
               });
}

// After a decommission, the cluster may be too small to survive a loss.
void ClusterOperator::lose_broker() {
    if (has_decommissioned_ || !cluster_.claim_loss()) return;
    BrokerHost& host = cluster_.random_host();
    context_.trace("FAULT: broker {} is lost for good", host.id());
    context_.count("brokers lost");
    host.retire();
}

void ClusterOperator::check_quorum() {
    BrokerHost* const controller = cluster_.controller();
    if (controller == nullptr) return;
    const std::vector<NodeId> voters = controller->member().voters();
    const auto retired =
        std::ranges::count_if(voters, [this](NodeId id) { return cluster_.host(id).is_retired(); });
    if (2 * retired >= std::ssize(voters))
        context_.fail("quorum-lost", "{} of the {} voters will never run again", retired,
                      voters.size());
}

std::string ClusterOperator::finish() {
    check_quorum();
    BrokerHost* const controller = cluster_.controller();
    if (controller == nullptr) return "there is no controller";
    if (in_flight_ > 0) return "an operation has not ended";
    const cluster::ClusterData& data = controller->member().state().data();
    const auto staying = std::ranges::count_if(
        cluster_.members(), [&](const BrokerHost* host) { return !leaving_.contains(host->id()); });
    if (staying < cluster_.replicas()) add_broker();
    if (cluster::version_state(data).held) call("version-release");
    for (const auto& [id, node] : data.nodes) {
        if (node.state == cluster::NodeState::kRemoved && has_lost_all_peers(cluster_, id))
            cluster_.host(id).retire();
        if (cluster_.host(id).is_retired() && node.state != cluster::NodeState::kRemoved)
            decommission(id);
        if (node.state == cluster::NodeState::kDraining && !leaving_.contains(id))
            call("undrain", id);
    }
    if (!leaving_.empty()) return fmt::format("broker {} is not decommissioned", *leaving_.begin());
    return in_flight_ > 0 ? "a broker is missing or drained, or the cluster version is held" : "";
}

}  // namespace walrus::broker_sim
