#include "walrus/node/seeds/predecessor_removal.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "walrus/base/log.h"

namespace walrus::node {

PredecessorRemoval::PredecessorRemoval(net::Loop& loop, member::ClusterMember& member,
                                       std::function<bool()> is_ready)
    : loop_(loop), member_(member), is_ready_(std::move(is_ready)) {
    check_after(0);
}

void PredecessorRemoval::stop() {
    is_stopped_ = true;
    loop_.cancel(std::exchange(timer_, 0));
}

void PredecessorRemoval::check_after(std::uint64_t delay_ms) {
    if (!is_stopped_) timer_ = loop_.after_ms(delay_ms, [this] { check(); });
}

void PredecessorRemoval::check() {
    constexpr std::uint64_t kPollMs = 500;
    constexpr std::uint64_t kRetryMs = 10'000;
    constexpr std::uint64_t kRequestTimeoutMs = 30'000;
    timer_ = 0;
    if (!is_ready_()) return check_after(kPollMs);
    const cluster::Node& self = *member_.state().node(member_.self().node);
    std::vector<const cluster::Node*> predecessors;
    for (const auto& [id, broker] : member_.state().data().nodes)
        if (id != self.id && broker.peer_address == self.peer_address &&
            broker.state != cluster::NodeState::kRemoved)
            predecessors.push_back(&broker);
    if (predecessors.empty()) return;
    const cluster::Node& predecessor = *predecessors[requests_++ % predecessors.size()];
    if (predecessor.state != cluster::NodeState::kDown) return check_after(kPollMs);
    member_.operate(
        {.kind = member::OperationKind::kRemove, .node = predecessor.id}, kRequestTimeoutMs,
        [this, id = predecessor.id](const Result<std::string>& result) {
            const bool is_rejected = !result && result.error().code != Errc::kTimeout;
            const std::string message =
                fmt::format("decommissioning broker {}, which had this broker's peer address: {}",
                            id, result ? *result : result.error().message);
            if (!is_stopped_ && std::exchange(last_message_, message) != message)
                log(is_rejected ? LogLevel::kWarn : LogLevel::kInfo, message);
            check_after(is_rejected ? kRetryMs : kPollMs);
        });
}

}  // namespace walrus::node
