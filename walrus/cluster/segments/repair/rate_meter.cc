#include "walrus/cluster/segments/repair/rate_meter.h"

#include "walrus/cluster/metadata/command_codec.h"

namespace walrus::cluster {
namespace {

constexpr std::uint64_t kSampleMs = 1'000;
constexpr std::uint64_t kUsualPeriodMs = 30'000;
constexpr std::uint64_t kMaxPeriodMs = 600'000;
constexpr std::size_t kMinSamples = 8;

}  // namespace

void RepairRateMeter::applied(std::uint64_t now_ms, const ClusterState& state, Bytes command,
                              const CommandResult& result) {
    if (!result.applied() || result.segment == 0) return;
    const Segment* segment = state.segment({result.topic, result.segment});
    if (segment == nullptr || segment->state != SegmentState::kSealed) return;
    const auto decoded = decode_command(command);
    const auto* change = decoded ? std::get_if<ChangeReplicas>(&decoded->body) : nullptr;
    if (change != nullptr && !change->add.empty() && !change->add[0].is_incomplete())
        add(now_ms, segment->bytes);
}

void RepairRateMeter::add(std::uint64_t now_ms, std::uint64_t size_bytes) {
    if (seconds_.empty() || now_ms - seconds_.back().first_ms >= kSampleMs)
        seconds_.push_back({.first_ms = now_ms});
    Second& second = seconds_.back();
    second.last_ms = now_ms;
    second.bytes += size_bytes;
    ++second.replicas;
    while (now_ms - seconds_.front().last_ms >
           (seconds_.size() > kMinSamples ? kUsualPeriodMs : kMaxPeriodMs))
        seconds_.pop_front();
}

RepairRate RepairRateMeter::rate(std::uint64_t now_ms) const {
    if (seconds_.size() < 2 || now_ms - seconds_.back().last_ms > kMaxPeriodMs) return {};
    // The copies of the oldest sample ran for an unknown time, so they only mark the start.
    const std::uint64_t elapsed_ms = now_ms - seconds_.front().last_ms;
    const double elapsed_s = static_cast<double>(elapsed_ms + 1) / 1000;
    RepairRate rate;
    for (std::size_t i = 1; i < seconds_.size(); ++i) {
        rate.bytes_per_second += static_cast<double>(seconds_[i].bytes) / elapsed_s;
        rate.replicas_per_second += static_cast<double>(seconds_[i].replicas) / elapsed_s;
    }
    return rate;
}

}  // namespace walrus::cluster
