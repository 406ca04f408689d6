#include "harness/resilience/fault/fault.h"

#include <fmt/format.h>

#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/clock_fault.h"
#include "harness/resilience/fault/disk_fault.h"
#include "harness/resilience/fault/gray_fault.h"
#include "harness/resilience/fault/membership_fault.h"
#include "harness/resilience/fault/network_fault.h"
#include "harness/resilience/fault/node_fault.h"
#include "harness/resilience/fault/process_control.h"
#include "harness/resilience/fault/restart_fault.h"
#include "harness/resilience/network/namespace_network.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kStormGapNs = 150'000'000;  // At most, between a start and the next kill.

class PauseFault final : public SignalFault<SIGSTOP> {
public:
    using SignalFault::SignalFault;
    Result<std::string> heal() override { return resume_process(facts()); }
    Result<std::string> await_healed() override { return std::string(); }
};

class StormFault final : public NodeFault {
public:
    StormFault(const FaultTools& tools, std::uint32_t node, std::uint32_t restarts)
        : NodeFault(tools, node), restarts_(restarts) {}

    Result<std::string> inject() override {
        PacedClock& clock = machine_clock();
        std::string last;
        for (std::uint32_t i = 0; i < restarts_; ++i) {
            auto killed = ProcessSignal(facts(), SIGKILL).await_effect();
            if (!killed) return killed;
            last = std::move(*killed);
            if (i + 1 == restarts_) break;
            WALRUS_RETURN_IF_ERROR(tools_.nodes.start(node_));
            const std::uint64_t next_ns = clock.monotonic_ns() + tools_.random.below(kStormGapNs);
            unlocked(tools_.mutex, [&] { clock.wait_until(next_ns); });
        }
        return fmt::format("killed {} times; {}", restarts_, last);
    }

private:
    const std::uint32_t restarts_;
};

class BitFlipFault final : public SignalFault<SIGKILL> {
public:
    using SignalFault::SignalFault;
    Result<std::string> inject() override {
        const auto killed = SignalFault::inject();
        if (!killed) return killed;
        if (!tools_.record) return Error{Errc::kNotFound, "no record was acknowledged yet"};
        // Searching through FUSE would lengthen the outage by seconds.
        const std::string data =
            tools_.disk == nullptr ? facts().data : tools_.disk->backing_path(facts().data);
        const auto flipped = flip_bit_of_record(data, *tools_.record);
        if (!flipped) return flipped;
        return *killed + "; " + *flipped;
    }
};

class CorruptFault final : public NodeFault {
public:
    using NodeFault::NodeFault;
    // Searching the files takes seconds, which must not count towards first_ack_within.
    ProcessSignal* prepare() override {
        if (tools_.record && !flipped_) {
            flipped_ = flip_bit_of_record(facts().data,
                                          nearest_stored_record(facts().data, *tools_.record));
        }
        return nullptr;
    }
    Result<std::string> inject() override {
        prepare();
        return flipped_.value_or(Error{Errc::kNotFound, "no record was acknowledged yet"});
    }
    Result<std::string> heal() override { return std::string("the repair is left to the system"); }
    Result<std::string> await_healed() override { return std::string(); }

private:
    std::optional<Result<std::string>> flipped_;
};

class DiskFullFault final : public NodeFault {
public:
    using NodeFault::NodeFault;
    Result<std::string> inject() override {
        log_start_ = read_whole_file(facts().log).value_or("").size();
        // The faulty disk would keep the removed filler for a power cut, and so stay full.
        auto ballast = Ballast::fill(
            tools_.disk == nullptr ? facts().data : tools_.disk->backing_path(facts().data));
        if (!ballast) return std::move(ballast).error();
        ballast_.emplace(std::move(*ballast));
        return ballast_->what();
    }
    std::optional<EffectDoubt> doubt() override {
        const std::string log = read_whole_file(facts().log).value_or("");
        const auto is_logged = [&](const char* text) {
            return log.find(text, log_start_) != std::string::npos;
        };
        // Go spells the text of ENOSPC in lower case.
        if (has_ended(facts().pid) || is_logged("o space left") || is_logged("ENOSPC"))
            return std::nullopt;
        return EffectDoubt{
            "the disk was full, but the node neither exited nor logged that, so it may have needed "
            "no new space; raise duration or the load"};
    }
    Result<std::string> heal() override {
        const auto released = ballast_ ? ballast_->release() : std::string("nothing to release");
        if (!released) return released;
        // A server may end for want of space.
        return restart_if_exited(*released);
    }

private:
    std::optional<Ballast> ballast_;
    std::size_t log_start_ = 0;
};

}  // namespace

bool poll_unlocked(std::mutex* mutex, std::uint64_t timeout_ns, std::uint64_t interval_ns,
                   const std::function<bool()>& is_done) {
    return unlocked(mutex, [&] {
        return machine_clock().poll_until(timeout_ns, interval_ns, [&] {
            const auto lock =
                mutex == nullptr ? std::unique_lock<std::mutex>() : std::unique_lock(*mutex);
            return is_done();
        });
    });
}

Status check_host_can_inject(FaultKind kind) {
    if (needs_fault_disk(kind) || limits_disk(kind)) return FaultDisk::check_present();
    if (is_clock_fault(kind)) return NodeClocks::check_present();
    return needs_namespaces(kind) ? check_namespaces_present() : Status();
}

std::unique_ptr<Fault> make_fault(const FaultPlan& plan, const FaultTools& tools,
                                  std::uint32_t node) {
    switch (plan.kind) {
        case FaultKind::kKill: return std::make_unique<SignalFault<SIGKILL>>(tools, node);
        case FaultKind::kTerm: return std::make_unique<SignalFault<SIGTERM>>(tools, node);
        case FaultKind::kRollingRestart: return make_restart_fault(plan, tools, node);
        case FaultKind::kPause: return std::make_unique<PauseFault>(tools, node);
        case FaultKind::kRestartStorm:
            return std::make_unique<StormFault>(tools, node, plan.restarts);
        case FaultKind::kBitFlip: return std::make_unique<BitFlipFault>(tools, node);
        case FaultKind::kDiskFull: return std::make_unique<DiskFullFault>(tools, node);
        case FaultKind::kCorrupt: return std::make_unique<CorruptFault>(tools, node);
        case FaultKind::kHungDisk:
        case FaultKind::kThrottleDisk:
        case FaultKind::kThrottleLink:
        case FaultKind::kClosePort:
        case FaultKind::kSlowObjectStore:
        case FaultKind::kFailObjectStore:
        case FaultKind::kCutObjectStore:
        case FaultKind::kSlowDns: return make_gray_fault(plan, tools, node);
        case FaultKind::kDecommission:
        case FaultKind::kDestroy:
        case FaultKind::kWipe:
        case FaultKind::kWipedFirst:
        case FaultKind::kRecycle: return make_membership_fault(plan, tools, node);
        case FaultKind::kIsolate:
        case FaultKind::kCutPeers:
        case FaultKind::kCutClients:
        case FaultKind::kHalves:
        case FaultKind::kRing:
        case FaultKind::kOneWay:
        case FaultKind::kDelayConnection:
        case FaultKind::kSlow: return make_network_fault(plan, tools, node);
        case FaultKind::kPowerLoss:
        case FaultKind::kEioOnSync:
        case FaultKind::kSlowDisk: return make_disk_fault(plan, tools, node);
        case FaultKind::kClockJump:
        case FaultKind::kClockSkew: return make_clock_fault(plan, tools, node);
        case FaultKind::kLoadBurst:
        case FaultKind::kCommand: break;
    }
    return nullptr;
}

}  // namespace walrus::harness
