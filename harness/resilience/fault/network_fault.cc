#include "harness/resilience/fault/network_fault.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kTrapTimeoutNs = 20'000'000'000;
constexpr std::uint64_t kTrapPollNs = 1'000'000;

// Returns the links between the named nodes and the others, or else those of a minority.
std::vector<Link> halves_of(const FaultPlan& plan, std::uint32_t node, std::uint32_t nodes) {
    std::vector<Party> side;
    for (const std::string& name : plan.nodes) side.push_back(node_index(name).value_or(node));
    return side.empty() ? halving(node, nodes) : separating(side, nodes);
}

// Which links a fault of this kind means; empty: none of these kinds.
std::vector<Link> links_of(const FaultPlan& plan, std::uint32_t node, std::uint32_t nodes) {
    switch (plan.kind) {
        case FaultKind::kIsolate: return isolating(node, nodes);
        case FaultKind::kCutPeers: return cutting_peers(node, nodes);
        case FaultKind::kCutClients: return cutting_clients(node, nodes);
        case FaultKind::kHalves: return halves_of(plan, node, nodes);
        case FaultKind::kRing: return ringing(node, nodes);
        case FaultKind::kOneWay: return one_way(node, plan.outwards, nodes);
        case FaultKind::kSlow: return isolating(node, nodes);
        default: return {};
    }
}

class NetworkFault final : public Fault {
public:
    NetworkFault(const FaultTools& tools, FaultKind kind, std::vector<Link> links,
                 const LinkState& state)
        : kind_(kind),
          network_(tools.network),
          broken_(tools.broken_links == nullptr ? own_links_ : *tools.broken_links),
          links_(std::move(links)),
          state_(state) {}

    Result<std::string> inject() override {
        if (network_ == nullptr) return nothing_to_cut();
        broken_.insert(links_.begin(), links_.end());
        if (state_.cut) dropped_before_ = network_->dropped(links_).value_or(0);
        return break_links(*network_, links_, state_);
    }
    Status check_effect() override {
        if (may_be_idle() || has_stopped_traffic()) return {};
        return Error{
            Errc::kNotFound,
            "the system sent nothing over the links that were cut; raise duration, and "
            "check that the nodes reach each other at the addresses that the harness gives"};
    }
    std::optional<EffectDoubt> doubt() override {
        if (!may_be_idle() || has_stopped_traffic()) return std::nullopt;
        return EffectDoubt{"the links were cut, but nothing was sent over them; target the leader"};
    }
    Result<std::string> heal() override {
        if (network_ == nullptr) return nothing_to_cut();
        // A link that another active fault has broken too must stay broken.
        std::vector<Link> mended;
        for (const Link link : links_) {
            broken_.erase(broken_.find(link));
            if (!broken_.contains(link)) mended.push_back(link);
        }
        if (mended.empty()) return std::string("other faults keep all its links broken");
        return mend_links(*network_, mended);
    }

private:
    static Error nothing_to_cut() {
        return {Errc::kUnsupported, "the run has no private network: set network = \"auto\""};
    }

    // Returns true if a healthy cluster may not use the links, as between clients and a follower.
    bool may_be_idle() const {
        return kind_ == FaultKind::kCutClients || kind_ == FaultKind::kRing;
    }
    // Returns false if the cut has stopped nothing except the harness's probe of each link.
    bool has_stopped_traffic() const {
        if (network_ == nullptr || !state_.cut) return true;
        const auto dropped = network_->dropped(links_);
        return !dropped || *dropped > dropped_before_ + links_.size();
    }

    const FaultKind kind_;
    Network* const network_;
    std::multiset<Link> own_links_;
    std::multiset<Link>& broken_;
    const std::vector<Link> links_;
    const LinkState state_;
    std::uint64_t dropped_before_ = 0;
};

class DelayConnectionFault final : public Fault {
public:
    DelayConnectionFault(const FaultTools& tools, std::uint32_t node, BytePattern pattern)
        : network_(*tools.network),
          mutex_(tools.mutex),
          node_(node),
          pattern_(std::move(pattern)) {}

    Result<std::string> inject() override {
        WALRUS_RETURN_IF_ERROR(network_.trap_connection(node_, pattern_));
        const auto is_trapped = [&] { return network_.trapped_bytes(node_) > 0; };
        if (!poll_unlocked(mutex_, kTrapTimeoutNs, kTrapPollNs, is_trapped))
            return Error{Errc::kTimeout, "no client sent matching data to the node within 20 s"};
        return fmt::format("{} bytes of one client connection are held back",
                           network_.trapped_bytes(node_));
    }
    Result<std::string> heal() override {
        network_.release_connection(node_);
        return std::string("the connection was released");
    }

private:
    Network& network_;
    std::mutex* const mutex_;
    const std::uint32_t node_;
    const BytePattern pattern_;
};

}  // namespace

std::unique_ptr<Fault> make_network_fault(const FaultPlan& plan, const FaultTools& tools,
                                          std::uint32_t node) {
    if (plan.kind == FaultKind::kDelayConnection && tools.network != nullptr) {
        return std::make_unique<DelayConnectionFault>(tools, node, plan.match);
    }
    const bool slow = plan.kind == FaultKind::kSlow;
    return std::make_unique<NetworkFault>(
        tools, plan.kind, links_of(plan, node, tools.nodes.count()),
        LinkState{.cut = !slow, .delay_ns = plan.delay_ns, .bytes_per_s = plan.bytes_per_s});
}

}  // namespace walrus::harness
