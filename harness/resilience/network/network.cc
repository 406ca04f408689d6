#include "harness/resilience/network/network.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "harness/metrics/paced_clock.h"
#include "harness/resilience/network/namespace_network.h"
#include "harness/resilience/network/proxy_network.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kNsPerMs = 1'000'000;
constexpr std::uint64_t kNsPerS = 1'000'000'000;
constexpr std::uint64_t kMostProbeBytes = 1 << 20;

// What a probe takes at least; of the time that its bytes need, half, for the first ones need none.
std::uint64_t least_ns(const LinkState& state) {
    if (state.bytes_per_s == 0) return state.delay_ns;
    return state.delay_ns + probe_bytes(state) * kNsPerS / state.bytes_per_s / 2;
}

// Those of `links` whose probe did as `wanted` says.
std::vector<Link> filtered(std::span<const Link> links, const std::vector<bool>& arrived,
                           bool wanted) {
    std::vector<Link> found;
    for (std::size_t i = 0; i < links.size(); ++i) {
        if (arrived[i] == wanted) found.push_back(links[i]);
    }
    return found;
}

// kIo: a probe did not pass.
Status all_pass(Network& network, std::span<const Link> links, std::string_view when) {
    const auto arrived = network.probe(links);
    if (!arrived) return arrived.error();
    const auto lost = filtered(links, *arrived, false);
    if (lost.empty()) return {};
    return Error{Errc::kIo, fmt::format("{}: no probe passes {}", when, links_text(lost))};
}

// kIo: every one of them was cut already, by another fault.
Status some_pass(Network& network, std::span<const Link> links) {
    const auto arrived = network.probe(links);
    if (!arrived) return arrived.error();
    if (!filtered(links, *arrived, true).empty()) return {};
    return Error{Errc::kIo, fmt::format("were cut already: {}", links_text(links))};
}

Result<std::string> cut(Network& network, std::span<const Link> links) {
    std::vector<Link> others;
    for (const Link link : all_links(network.nodes())) {
        if (std::ranges::find(links, link) == links.end()) others.push_back(link);
    }
    const auto before = network.probe(others);
    if (!before) return before.error();
    WALRUS_RETURN_IF_ERROR(network.set(links, {.cut = true}));
    const auto after = network.probe(links);
    if (!after) return after.error();
    const auto leaks = filtered(links, *after, true);
    if (!leaks.empty()) {
        return Error{Errc::kIo, fmt::format("cut, and probes still pass {}", links_text(leaks))};
    }
    const auto left = filtered(others, *before, true);
    WALRUS_RETURN_IF_ERROR(all_pass(network, left, "not cut"));
    return fmt::format("no probe passes {}; all pass the other {} links", links_text(links),
                       left.size());
}

Result<std::string> slow(Network& network, std::span<const Link> links, const LinkState& state) {
    WALRUS_RETURN_IF_ERROR(network.set(links, state));
    PacedClock& clock = machine_clock();
    const std::uint64_t begin_ns = clock.monotonic_ns();
    WALRUS_RETURN_IF_ERROR(all_pass(network, links, "slowed"));
    const std::uint64_t took_ns = clock.monotonic_ns() - begin_ns;
    if (took_ns < least_ns(state)) {
        return Error{Errc::kIo, fmt::format("slowed, and probes took {} ms only, not {} ms",
                                            took_ns / kNsPerMs, least_ns(state) / kNsPerMs)};
    }
    return fmt::format("probes take {} ms on {}; {} bytes/s", took_ns / kNsPerMs, links_text(links),
                       state.bytes_per_s);
}

}  // namespace

std::uint64_t probe_bytes(const LinkState& state) {
    return std::min(state.bytes_per_s / 10, kMostProbeBytes);
}

Result<std::unique_ptr<Network>> make_network(NetworkKind kind, std::uint32_t nodes,
                                              std::string& warning) {
    if (kind == NetworkKind::kNone) return std::unique_ptr<Network>();
    if (kind != NetworkKind::kProxy) {
        auto made = make_namespace_network(nodes);
        if (made || kind == NetworkKind::kNamespaces) return made;
        warning = fmt::format(
            "network: using a proxy instead of namespaces, so traffic on cut links is delayed and "
            "not dropped: {}",
            made.error().message);
    }
    return make_proxy_network(nodes);
}

Result<std::string> break_links(Network& network, std::span<const Link> links,
                                const LinkState& state) {
    WALRUS_RETURN_IF_ERROR(some_pass(network, links));
    return state.cut ? cut(network, links) : slow(network, links, state);
}

Result<std::string> mend_links(Network& network, std::span<const Link> links) {
    const auto dropped = network.dropped(links);
    WALRUS_RETURN_IF_ERROR(network.set(links, {}));
    WALRUS_RETURN_IF_ERROR(all_pass(network, links, "mended"));
    if (!dropped) return dropped.error();
    return fmt::format("{} were {} on {}; all probes pass again", *dropped,
                       network.kind() == NetworkKind::kProxy ? "held back" : "dropped",
                       links_text(links));
}

}  // namespace walrus::harness
