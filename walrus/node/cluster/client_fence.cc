#include "walrus/node/cluster/client_fence.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/log.h"
#include "walrus/cluster/member/health/health_reporter.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kFenceCheckMs = 100;
constexpr std::uint64_t kWatchdogMs = 250;
// The other brokers need this long after the session timeout to elect and to fail over.
constexpr std::uint64_t kTakeOverMs = 750;
constexpr std::uint64_t kRecentPongMs = 1'000;
// Peers that resume after a pause may respond to a ping just before they send a heartbeat.
constexpr std::uint32_t kBlockedChecks = 3;

}  // namespace

ClientFence::ClientFence(const Parts& parts)
    : parts_(parts),
      watchdog_(parts.platform.start_watchdog(kWatchdogMs, [this] { check_stall(); })) {
    check();
}

ClientFence::~ClientFence() {
    parts_.platform.main_loop().cancel(timer_);
}

bool ClientFence::is_peer_port_blocked() const {
    if (parts_.member.controller() != cluster::kNobody &&
        !parts_.member.is_unreachable(parts_.member.controller()))
        return false;
    const std::vector<cluster::NodeId> voters = parts_.member.voters();
    const auto unheard = std::ranges::count_if(parts_.transport.peers(), [&](const auto& link) {
        return std::ranges::count(voters, link.peer) > 0 && link.since_pong_ms < kRecentPongMs &&
               parts_.member.is_unreachable(link.peer);
    });
    return 2 * unheard > std::ssize(voters);
}

void ClientFence::check() {
    timer_ = parts_.platform.main_loop().after_ms(kFenceCheckMs, [this] { check(); });
    MutexLock lock(mutex_);
    can_fail_over_ = parts_.member.state().data().nodes.size() > 2;
    const std::uint64_t stall_ms = std::exchange(loop_stall_ms_, 0);
    lock.unlock();
    if (stall_ms >= parts_.session_timeout_ms + kTakeOverMs)
        log(LogLevel::kWarn,
            fmt::format("the main event loop was blocked for {} ms, so all clients were "
                        "disconnected; check the disks and the CPU load",
                        stall_ms));

    blocked_checks_ = is_peer_port_blocked() ? blocked_checks_ + 1 : 0;
    const bool was_open = reason_.empty();
    reason_ = parts_.other_reason();
    if (blocked_checks_ >= kBlockedChecks)
        reason_ =
            "the other brokers are running, but their messages do not arrive; check the firewall "
            "rules for this broker's peer port";
    else if (parts_.member.health().is_fenced())
        reason_ = parts_.member.health_report().not_ready();
    if (was_open == reason_.empty()) return;
    for (const auto& listener : parts_.listeners) listener->set_rejecting(was_open);
    if (!was_open) return log(LogLevel::kInfo, "accepting client connections again");
    reached<"a fenced broker closes its connections">();
    log(LogLevel::kWarn,
        fmt::format("closing all client connections, so that clients use other brokers: {}",
                    reason_));
}

// It counts its own calls instead of reading a clock, so a paused process is no stall.
void ClientFence::check_stall() {
    const MutexLock lock(mutex_);
    if (can_fail_over_) loop_stall_ms_ += kWatchdogMs;
    if (loop_stall_ms_ < parts_.session_timeout_ms + kTakeOverMs) return;
    reached<"a stalled main loop loses its clients">();
    for (const auto& listener : parts_.listeners) listener->interrupt_clients();
}

}  // namespace walrus::node
