#include "walrus/net/connection_group.h"

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"

namespace walrus::net {
namespace {

constexpr std::uint64_t kMaxSweepMs = 1000;
constexpr std::uint64_t kFarewellStepMs = 2;

}  // namespace

ConnectionGroup::ConnectionGroup(const ServerLoop& loop, ServerOptions options,
                                 std::shared_ptr<SharedServerState> shared)
    : loop_(dynamic_cast<AsioLoop&>(*loop.loop)),
      options_(std::move(options)),
      make_handler_(loop.make_handler),
      memory_(loop.memory ? loop.memory : std::make_shared<MemoryBudget>(loop_)),
      shared_(std::move(shared)) {}

void ConnectionGroup::add_stats(ServerStats& sum) const {
    sum.accepted += stats_.accepted;
    sum.closed_idle += stats_.closed_idle;
    sum.closed_bad_length += stats_.closed_bad_length;
    sum.closed_stalled += stats_.closed_stalled;
    sum.tls_refused += stats_.tls_refused;
    sum.requests += stats_.requests;
    sum.received_bytes += stats_.received_bytes;
    sum.sent_bytes += stats_.sent_bytes;
    sum.connections += stats_.connections;
    sum.tls_connections += stats_.tls_connections;
}

void ConnectionGroup::admit(StreamSocket socket, const std::string& from, bool is_refused) {
    auto connection = std::make_shared<Connection>(*this, std::move(socket));
    connection->index = connections_.size();
    connection->is_refused = is_refused;
    connections_.push_back(connection);
    if (is_refused)
        return connection->refuse(tls_.is_required ? std::string_view() : options_.refusal);
    ++stats_.accepted;
    ++stats_.connections;
    connection->start(make_handler_(from));
    sweep_later();
}

void ConnectionGroup::tell_insecure(const std::string& host, const std::string& why) {
    const MutexLock lock(shared_->mutex);
    if (shared_->insecure_reports.is_due(host + " " + why, loop_.now_ms()))
        log(LogLevel::kWarn, options_.name + ": rejected a connection from " + host + ": " + why);
}

void ConnectionGroup::report_stall(const std::string& host, const std::string& why) {
    const MutexLock lock(shared_->mutex);
    if (shared_->stall_reports.is_due(host, loop_.now_ms()))
        log(LogLevel::kWarn,
            options_.name + ": closed a stalled connection from " + host + ": " + why);
}

void ConnectionGroup::flush_later(Connection& connection) {
    if (std::exchange(connection.flush_is_due, true)) return;
    to_flush_.push_back(connection.shared_from_this());
    if (to_flush_.size() > 1) return;
    loop_.post_with_owner(shared_from_this(), [this] { flush_all(); });
}

void ConnectionGroup::flush_all() {
    std::swap(to_flush_, flushing_);
    for (const auto& connection : flushing_) {
        connection->flush_is_due = false;
        connection->flush();
    }
    flushing_.clear();
}

void ConnectionGroup::release_socket(int socket) {
    const MutexLock lock(shared_->mutex);
    shared_->client_sockets.erase(socket);
}

void ConnectionGroup::closed(Connection& connection) {
    if (!connection.is_refused) {
        --stats_.connections;
        --shared_->connections;
    }
    --shared_->sockets;
    --load_;
    const std::size_t index = connection.index;
    connections_.back()->index = index;
    std::swap(connections_[index], connections_.back());
    connections_.pop_back();
    if (drained_ && connections_.empty()) finish_drain();
}

void ConnectionGroup::sweep_later() {
    if (sweep_timer_ != 0) return;
    std::uint64_t shortest_ms =
        options_.idle_timeout_ms == 0 ? 4 * kMaxSweepMs : options_.idle_timeout_ms;
    if (tls_.context != nullptr) shortest_ms = std::min(shortest_ms, options_.handshake_timeout_ms);
    shortest_ms = std::min(shortest_ms, options_.stalled_request_ms);
    const std::uint64_t interval_ms = std::clamp<std::uint64_t>(shortest_ms / 4, 1, kMaxSweepMs);
    sweep_timer_ = loop_.after_ms(interval_ms, [this] { sweep(); });
}

void ConnectionGroup::sweep() {
    sweep_timer_ = 0;
    const std::uint64_t now_ms = loop_.now_ms();
    // From the end: one that closes is replaced by the last, which was seen already.
    for (std::size_t i = connections_.size(); i-- > 0;) connections_[i]->sweep(now_ms);
    if (!connections_.empty()) sweep_later();
}

// --- the end ---

void ConnectionGroup::close_all() {
    while (!connections_.empty()) connections_.back()->close();
}

void ConnectionGroup::shake_off() {
    for (const auto& connection : connections_)
        if (connection->clings()) connection->take_leave();
    say_farewell(loop_.now_ms() + options_.farewell_ms);
}

void ConnectionGroup::drain(std::uint64_t deadline_ms, std::function<void()> done) {
    drained_ = std::move(done);
    if (options_.farewell_ms > 0)
        for (const auto& connection : connections_) connection->take_leave();
    say_farewell(loop_.now_ms() + options_.farewell_ms);
    if (!drained_) return;
    if (connections_.empty()) return finish_drain();
    drain_timer_ = loop_.after_ms(deadline_ms, [this] {
        drain_timer_ = 0;
        log(LogLevel::kWarn, options_.name + ": the deadline cuts off " +
                                 std::to_string(connections_.size()) + " connections");
        close_all();
    });
}

void ConnectionGroup::say_farewell(std::uint64_t until_ms) {
    loop_.cancel(farewell_timer_);
    const std::uint64_t now_ms = loop_.now_ms();
    std::vector<std::shared_ptr<Connection>> leaving = connections_;
    if (!drained_) std::erase_if(leaving, [](const auto& one) { return !one->is_taking_leave(); });
    for (const auto& connection : leaving)
        if (now_ms >= until_ms || connection->may_leave(now_ms)) connection->drain();
    if (now_ms >= until_ms || leaving.empty() || connections_.empty()) return;
    farewell_timer_ = loop_.after_ms(kFarewellStepMs, [this, until_ms] { say_farewell(until_ms); });
}

void ConnectionGroup::finish_drain() {
    loop_.cancel(drain_timer_);
    loop_.cancel(farewell_timer_);
    // Not from inside of a connection's call.
    loop_.post(std::exchange(drained_, nullptr));
}

void ConnectionGroup::stop() {
    loop_.cancel(sweep_timer_);
    loop_.cancel(drain_timer_);
    loop_.cancel(farewell_timer_);
    drained_ = nullptr;
    close_all();
    to_flush_.clear();
}

}  // namespace walrus::net
