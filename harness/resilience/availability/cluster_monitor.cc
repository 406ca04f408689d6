#include "harness/resilience/availability/cluster_monitor.h"

#include <utility>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kClusterSampleNs = 500'000'000;
constexpr std::uint64_t kPauseCheckNs = 50'000'000;
constexpr std::uint64_t kShortestPauseNs = 300'000'000;

}  // namespace

ClusterMonitor::ClusterMonitor(Nodes* nodes, Network* network, HistoryWriter& history,
                               PacedClock& clock)
    : nodes_(nodes),
      network_(network),
      history_(history),
      clock_(clock),
      views_(nodes == nullptr ? 0 : nodes->count()) {
    sample_all();
    awake_ns_ = clock_.monotonic_ns();
    tasks_.emplace_back(clock_, kPauseCheckNs, [this](const auto&) { detect_pause(); });
    tasks_.emplace_back(clock_, kClusterSampleNs, [this](const auto&) { sample_traffic(); });
    for (std::uint32_t node = 0; node < views_.size(); ++node) {
        tasks_.emplace_back(clock_, kClusterSampleNs,
                            [this, node](const auto&) { sample_leaders(node); });
    }
}

void ClusterMonitor::finish() {
    for (PeriodicTask& task : tasks_) task.begin_stop();
    tasks_.clear();
    sample_all();
}

void ClusterMonitor::sample_all() {
    sample_traffic();
    for (std::uint32_t node = 0; node < views_.size(); ++node) {
        views_[node].reset();
        sample_leaders(node);
    }
}

void ClusterMonitor::sample_leaders(std::uint32_t node) {
    auto view = nodes_->leadership(node);
    if (!view || view == views_[node]) return;
    history_.leaders({.node = node, .at_ns = clock_.monotonic_ns(), .view = *view});
    views_[node] = std::move(view);
}

void ClusterMonitor::sample_traffic() {
    if (network_ == nullptr) return;
    auto sent = network_->peer_bytes();
    if (sent) history_.traffic({.at_ns = clock_.monotonic_ns(), .sent_bytes = std::move(*sent)});
}

void ClusterMonitor::detect_pause() {
    // The writers wait for the history file too, so a stall of its disk counts as a pause.
    if (!history_.status()) return;
    const std::uint64_t before_ns = std::exchange(awake_ns_, clock_.monotonic_ns());
    if (awake_ns_ > before_ns + kShortestPauseNs) history_.host_pause({before_ns, awake_ns_});
}

}  // namespace walrus::harness
