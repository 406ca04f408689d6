#include "harness/resilience/fault/clock_fault.h"

#include <fmt/format.h>

#include <cstdlib>

#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kClockReadTimeoutNs = 15'000'000'000;
constexpr std::uint64_t kClockReadPollNs = 1'000'000;

class ClockFault final : public Fault {
public:
    ClockFault(const FaultTools& tools, std::uint32_t node, std::int64_t offset_ns)
        : clocks_(tools.clocks), mutex_(tools.mutex), node_(node), offset_ns_(offset_ns) {}

    Result<std::string> inject() override {
        if (clocks_ == nullptr)
            return Error{Errc::kUnsupported, "the nodes have no settable clocks"};
        clocks_->set_offset(node_, offset_ns_);
        if (!poll_unlocked(mutex_, kClockReadTimeoutNs, kClockReadPollNs,
                           [&] { return clocks_->has_seen_offset(node_); })) {
            return Error{Errc::kTimeout,
                         "the node did not read the wall clock through the C library within 15 s; "
                         "Go programs and static programs never do"};
        }
        return fmt::format("the node read its wall clock with an offset of {:+.3f} s",
                           static_cast<double>(offset_ns_) / kNsPerSecond);
    }
    Result<std::string> heal() override {
        if (clocks_ != nullptr) clocks_->set_offset(node_, 0);
        return std::string("the wall clock shows the real time again");
    }

private:
    NodeClocks* const clocks_;
    std::mutex* const mutex_;
    const std::uint32_t node_;
    const std::int64_t offset_ns_;
};

}  // namespace

std::unique_ptr<Fault> make_clock_fault(const FaultPlan& plan, const FaultTools& tools,
                                        std::uint32_t node) {
    std::int64_t offset_ns = plan.clock_offset_ns;
    if (plan.kind == FaultKind::kClockSkew) {
        const std::int64_t limit_ns = std::abs(offset_ns);
        offset_ns = static_cast<std::int64_t>(tools.random.below(2 * limit_ns + 1)) - limit_ns;
    }
    return std::make_unique<ClockFault>(tools, node, offset_ns);
}

}  // namespace walrus::harness
