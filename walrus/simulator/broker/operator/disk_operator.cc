#include "walrus/simulator/broker/operator/disk_operator.h"

#include <nlohmann/json.hpp>

#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kDiskOperatorPollMs = 20;

// A note says that may-stop accepts an outage, because no waiting could prevent it, or that it
// could not check the replicas.
bool allows_losing_a_disk(const std::string& page) {
    const nlohmann::json verdict = nlohmann::json::parse(page);
    const std::string notes = verdict.at("notes").dump();
    return verdict.at("may_stop") && notes.find("unavailable until") == std::string::npos &&
           notes.find("keep its disks") == std::string::npos;
}

}  // namespace

DiskOperator::DiskOperator(BrokerCluster& cluster, std::uint64_t duration_ms)
    : cluster_(cluster), context_(cluster.context()), end_ms_(context_.now_ms() + duration_ms) {
    if (cluster.claim_loss())
        context_.after_ms(context_.between(500, 4'000), [this] { ask(cluster_.random_host()); });
}

void DiskOperator::ask(BrokerHost& target) {
    if (context_.now_ms() >= end_ms_) return;
    const auto id = static_cast<std::uint32_t>(target.id());
    read_admin_page(
        context_, cluster_.random_host(),
        [id](const node::AdminSource& source) {
            return source.cluster->stop_page(id, std::make_shared<std::atomic<bool>>());
        },
        [this, &target](const Result<std::string>& page) {
            if (context_.now_ms() >= end_ms_) return;
            const bool may_stop = page && allows_losing_a_disk(*page);
            if (page && !may_stop) context_.count("stops refused");
            if (may_stop && target.is_member() && target.fail_second_disk()) {
                context_.count("disks replaced after may-stop");
                is_replacing_ = true;
                target.repair_second_disk(true);
                return bring_back(target);
            }
            BrokerHost& next = page && !may_stop ? target : cluster_.random_host();
            context_.after_ms(kDiskOperatorPollMs, [this, &next] { ask(next); });
        });
}

void DiskOperator::bring_back(BrokerHost& target) {
    context_.after_ms(kDiskOperatorPollMs, [this, &target] {
        if (target.is_ready() || target.is_retired()) {
            is_replacing_ = false;
            return ask(cluster_.random_host());
        }
        if (const Status started = target.is_running() ? Status() : target.start(); !started)
            return context_.fail("broker-failed", "broker {} did not start with a new disk: {}",
                                 target.id(), started.error().to_string());
        bring_back(target);
    });
}

std::string DiskOperator::finish() {
    return is_replacing_ ? "a broker with a new disk is not ready" : "";
}

}  // namespace walrus::broker_sim
