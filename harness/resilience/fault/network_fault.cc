#include "harness/resilience/fault/network_fault.h"

#include <utility>
#include <vector>

namespace walrus::harness {
namespace {

// Which links a fault of this kind means; empty: none of these kinds.
std::vector<Link> links_of(const FaultPlan& plan, std::uint32_t node, std::uint32_t nodes) {
    switch (plan.kind) {
        case FaultKind::kIsolate: return isolating(node, nodes);
        case FaultKind::kCutPeers: return cutting_peers(node, nodes);
        case FaultKind::kCutClients: return cutting_clients(node, nodes);
        case FaultKind::kHalves: return halving(node, nodes);
        case FaultKind::kRing: return ringing(node, nodes);
        case FaultKind::kOneWay: return one_way(node, plan.outwards, nodes);
        case FaultKind::kSlow: return isolating(node, nodes);
        case FaultKind::kKill:
        case FaultKind::kTerm:
        case FaultKind::kPause:
        case FaultKind::kRestartStorm:
        case FaultKind::kWipe:
        case FaultKind::kWipedFirst:
        case FaultKind::kRecycle:
        case FaultKind::kBitFlip:
        case FaultKind::kDiskFull:
        case FaultKind::kPowerLoss:
        case FaultKind::kEioOnSync:
        case FaultKind::kSlowDisk: break;
    }
    return {};
}

class NetworkFault final : public Fault {
public:
    NetworkFault(Network* network, std::vector<Link> links, const LinkState& state)
        : network_(network), links_(std::move(links)), state_(state) {}

    Result<std::string> inject() override {
        if (network_ == nullptr) return nothing_to_cut();
        return break_links(*network_, links_, state_);
    }
    Result<std::string> heal() override {
        if (network_ == nullptr) return nothing_to_cut();
        return mend_links(*network_, links_);
    }
    // The node was never away: who could not reach it can.
    Result<std::string> await_healed() override { return std::string(); }

private:
    static Error nothing_to_cut() {
        return {Errc::kUnsupported, "the run has no private network: set network = \"auto\""};
    }

    Network* const network_;
    const std::vector<Link> links_;
    const LinkState state_;
};

}  // namespace

std::unique_ptr<Fault> make_network_fault(const FaultPlan& plan, const FaultTools& tools,
                                          std::uint32_t node) {
    const bool slow = plan.kind == FaultKind::kSlow;
    return std::make_unique<NetworkFault>(
        tools.network, links_of(plan, node, tools.nodes.count()),
        LinkState{.cut = !slow, .delay_ns = plan.delay_ns, .bytes_per_s = plan.bytes_per_s});
}

}  // namespace walrus::harness
