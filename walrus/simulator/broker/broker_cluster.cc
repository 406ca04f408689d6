#include "walrus/simulator/broker/broker_cluster.h"

#include <algorithm>

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kSetupTimeoutMs = 30'000;

bool believes_it_is_controller(BrokerHost& host) {
    return host.is_running() && host.member().controller() == host.id();
}

}  // namespace

BrokerCluster::BrokerCluster(SimContext& context, std::size_t count, const BrokerSettings& settings,
                             BucketChecker* bucket)
    : context_(context), network_(context), versions_(context), bucket_(bucket) {
    const auto after_work = [this](BrokerHost& host) {
        if (versions_.check_state(host) && believes_it_is_controller(host))
            highest_term_ = std::max(highest_term_, host.member().metadata_facts().term);
    };
    for (NodeId id = 1; id <= count; ++id)
        hosts_.push_back(std::make_unique<BrokerHost>(context, network_, id, settings, after_work));
    network_.observe([this](NodeId from, std::uint8_t channel, std::string_view frame) {
        if (host(from).is_running()) versions_.check_frame(host(from), channel, frame);
    });
}

bool BrokerCluster::form() {
    for (const auto& each : hosts_) {
        Status status = each->format();
        if (status) status = each->start();
        if (status) continue;
        context_.fail("setup", "broker {} did not start: {}", each->id(),
                      status.error().to_string());
        return false;
    }
    if (context_.run_until([this] { return is_healthy(); }, kSetupTimeoutMs)) return true;
    context_.fail("setup", "the {} brokers did not all become live voters", size());
    return false;
}

void BrokerCluster::create_topic(const broker::TopicSpec& spec) {
    const auto created = std::make_shared<std::optional<Status>>();
    host(1).broker().create_topic(spec, false,
                                  [created](const Status& status) { *created = status; });
    const auto knows_topic = [&](const auto& each) {
        return each->broker().find(spec.name, 0) != nullptr;
    };
    const auto is_done = [&] {
        return *created && (!**created || std::ranges::all_of(hosts_, knows_topic));
    };
    if (!context_.run_until(is_done, kSetupTimeoutMs))
        context_.fail("setup", "the creation of topic '{}' timed out", spec.name);
    else if (!**created)
        context_.fail("setup", "cannot create topic '{}': {}", spec.name,
                      (*created)->error().to_string());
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
    if (!std::ranges::all_of(hosts_, &BrokerHost::is_running)) return false;
    for (const auto& observer : hosts_) {
        if (observer->member().metadata_facts().voters.size() != size()) return false;
        for (const auto& each : hosts_) {
            const cluster::Node* node = observer->member().state().node(each->id());
            if (node == nullptr || node->state != cluster::NodeState::kLive ||
                node->boot != each->member().self().boot)
                return false;
        }
    }
    return true;
}

}  // namespace walrus::broker_sim
