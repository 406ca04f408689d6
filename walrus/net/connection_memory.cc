// How a Connection draws on the memory budget, and when it is closed for blocking other clients.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "walrus/net/connection.h"

namespace walrus::net {
namespace {

// The connection, its handler, and the smallest receive buffer.
constexpr std::uint64_t kConnectionStateBytes = 6 << 10;
// OpenSSL's state, with its read and write buffers.
constexpr std::uint64_t kTlsStateBytes = 48 << 10;
// A client that transfers less than this within a stall timeout counts as stalled.
constexpr std::int64_t kMinProgressBytes = 16 << 10;
// A client that has waited a whole timeout for memory has had time to send, so it gets only this
// fraction of the timeout.  Otherwise each stalled client in a long queue would cost a whole one.
constexpr std::uint64_t kShortTimeoutDivisor = 5;

constexpr std::array kResponseKinds = {MemoryKind::kTailFetches, MemoryKind::kCatchUpFetches,
                                       MemoryKind::kResponses};

}  // namespace

void Connection::count_connection() {
    state_memory_.resize(kConnectionStateBytes + (tls_ != nullptr ? kTlsStateBytes : 0));
}

bool Connection::make_space() {
    if (in_memory_.make_space()) return true;
    defers_reading_ = !handler_->is_ready_for_request(out_.unanswered());
    if (!defers_reading_) return in_memory_.reserve_request();
    in_memory_.leave_queue();
    return false;
}

bool Connection::acquire_request_memory(Bytes frame) {
    const MemoryNeed need = handler_->memory_for(frame);
    if (need.bytes > 0) return request_claim_.acquire(need.kind, need.bytes);
    request_claim_.cancel();
    return true;
}

bool Connection::is_response_memory_plentiful() const {
    const MemoryBudget& budget = *host_.memory();
    return std::ranges::all_of(kResponseKinds,
                               [&](MemoryKind kind) { return budget.is_plentiful(kind); });
}

std::optional<std::uint64_t> Connection::measure_stall_ms(std::uint64_t now_ms) {
    const bool owes_bytes = in_.unread() > 0 && !in_.has_frame() && may_read();
    if (!owes_bytes && !waits_writable_) {
        progress_.reset();
        return std::nullopt;
    }
    // The kernel's queues count, because a slow client rarely makes its socket writable.
    const auto bytes = static_cast<std::int64_t>(transferred_bytes_ + socket_.unread_bytes() -
                                                 socket_.unsent_bytes());
    if (!progress_ || std::abs(bytes - progress_->bytes) >= kMinProgressBytes)
        progress_ = Progress{.bytes = bytes, .time_ms = now_ms};
    return now_ms - progress_->time_ms;
}

bool Connection::close_if_stalled(std::uint64_t now_ms) {
    const ServerOptions& options = host_.options();
    if (in_memory_.is_waiting()) {
        if (!queued_since_ms_) queued_since_ms_ = now_ms;
        has_queued_long_ = now_ms - *queued_since_ms_ >= options.stalled_request_ms;
    }
    const std::optional<std::uint64_t> stall_ms = measure_stall_ms(now_ms);
    if (!stall_ms) return false;
    const MemoryBudget& budget = *host_.memory();
    const bool blocks_requests =
        in_memory_.blocks_others() &&
        *stall_ms >= options.stalled_request_ms / (has_queued_long_ ? kShortTimeoutDivisor : 1);
    const bool blocks_responses = waits_writable_ && *stall_ms >= options.stalled_response_ms &&
                                  std::ranges::any_of(kResponseKinds, [&](MemoryKind kind) {
                                      return budget.has_waiters(kind);
                                  });
    if (!blocks_requests && !blocks_responses) return false;
    ++host_.counters().closed_stalled;
    host_.report_stall(
        socket_.peer_host(),
        fmt::format("the client has not {} for {} ms, and other clients are waiting for the memory "
                    "that it holds; check the client, or raise memory_budget",
                    waits_writable_ ? "read its responses" : "continued its request", *stall_ms));
    close();
    return true;
}

}  // namespace walrus::net
