#include "harness/resilience/network/link_shaper.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/driver/program.h"
#include "harness/resilience/network/namespace_network.h"

namespace walrus::harness {
namespace {

// A healed link keeps its queue, because deleting the queue would drop the packets in it.
constexpr LinkCap kNoCap = {.bytes_per_s = 20'000'000'000};
constexpr std::uint64_t kMinBurstBytes = 1'600;
constexpr std::uint64_t kMinQueueBytes = 256 << 10;

}  // namespace

Status LinkShaper::add_cap(Party node, const LinkCap& cap) {
    // HTB only classifies: class 1:1 leads to the token bucket, and 1:0 bypasses it.  ARP and the
    // probes of other faults must not be dropped, so they bypass it.
    constexpr std::string_view kSetup =
        "qdisc add dev {0} root handle 1: htb\n"
        "class add dev {0} parent 1: classid 1:1 htb rate 200gbit burst 64m cburst 64m quantum "
        "65536\n"
        "filter add dev {0} parent 1: protocol ip prio 1 handle 800::1 u32 match ip dport {1} "
        "0xffff flowid 1:0\n"
        "filter add dev {0} parent 1: protocol ip prio 1 handle 800::3 u32 match u32 0 0 flowid "
        "1:1\n";
    const std::string setup = caps_.contains(node) ? "" : fmt::format(kSetup, device_, kProbePort);
    caps_[node].push_back(cap);
    return apply(node, setup);
}

Status LinkShaper::remove_cap(Party node, const LinkCap& cap) {
    std::vector<LinkCap>& caps = caps_[node];
    if (const auto found = std::ranges::find(caps, cap); found != caps.end()) caps.erase(found);
    return apply(node, "");
}

Status LinkShaper::apply(Party node, const std::string& setup) {
    const std::vector<LinkCap>& caps = caps_[node];
    const LinkCap cap = caps.empty() ? kNoCap : std::ranges::min(caps, {}, &LinkCap::bytes_per_s);
    const bool includes_clients = std::ranges::any_of(caps, &LinkCap::includes_clients);
    const std::string commands = fmt::format(
        "{0}filter replace dev {1} parent 1: protocol ip prio 1 handle 800::2 u32 match ip dst {2} "
        "flowid 1:{3:d}\n"
        "qdisc replace dev {1} parent 1:1 handle 2: tbf rate {4}bps burst {5} limit {6}\n",
        setup, device_, namespace_address(kClients), includes_clients, cap.bytes_per_s,
        std::max(kMinBurstBytes, cap.bytes_per_s / 100),
        std::max(kMinQueueBytes, cap.bytes_per_s / 10));
    return network_.run_inside(node, [&]() -> Status {
        WALRUS_RETURN_IF_ERROR(run_program({"tc", "-batch", "-"}, commands));
        return {};
    });
}

Result<LinkCounts> LinkShaper::counts(Party node) {
    LinkCounts totals;
    WALRUS_RETURN_IF_ERROR(network_.run_inside(node, [&]() -> Status {
        const auto text = run_program({"tc", "-s", "-j", "qdisc", "show", "dev", device_});
        if (!text) return text.error();
        const auto queues = nlohmann::json::parse(*text, nullptr, false);
        if (!queues.is_array()) return Error{Errc::kIo, "tc: the output is not valid JSON"};
        for (const auto& queue : queues) {
            if (queue.value("kind", "") != "tbf") continue;
            totals = {.bytes = queue.value("bytes", totals.bytes),
                      .waits = queue.value("overlimits", totals.waits)};
        }
        return {};
    }));
    return totals;
}

}  // namespace walrus::harness
