#include "harness/resilience/network/proxy_session.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <asio/buffer.hpp>
#include <chrono>
#include <utility>

#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

using asio::ip::tcp;

constexpr std::size_t kReadBytes = 64 << 10;
constexpr std::size_t kMostQueuedBytes = 8 << 20;  // Of a way; on the road, if it has a delay.
constexpr std::uint64_t kSlicesPerS = 50;          // In which a limited way sends.
constexpr std::uint64_t kSecondNs = 1'000'000'000;

}  // namespace

const LinkState& ProxyGate::state(Link link) const {
    static const LinkState kOpen;
    const auto found = states_.find(link);
    return found == states_.end() ? kOpen : found->second;
}

void ProxyGate::set(std::span<const Link> links, const LinkState& state) {
    for (const Link link : links) states_[link] = state;
    if (state.cut) return;
    for (const Link link : links) {
        for (const auto& resume : std::exchange(waiting_[link], {})) resume();
    }
}

void ProxyGate::hold(Link link, std::function<void()> resume) {
    ++held_[link];
    waiting_[link].push_back(std::move(resume));
}

std::uint64_t ProxyGate::held(Link link) const {
    const auto found = held_.find(link);
    return found == held_.end() ? 0 : found->second;
}

void ProxyGate::set_trap(Party node, const BytePattern& pattern) {
    release_trap(node);
    traps_[node] = {.pattern = pattern};
}

std::size_t ProxyGate::trapped_bytes(Party node) const {
    const auto trap = traps_.find(node);
    return trap == traps_.end() ? 0 : trap->second.bytes;
}

void ProxyGate::release_trap(Party node) {
    const auto trap = traps_.extract(node);
    if (trap && trap.mapped().release) trap.mapped().release();
}

bool ProxyGate::catches(Link link, std::string_view data,
                        const std::function<std::function<void()>()>& make_release) {
    const auto found = traps_.find(link.to);
    if (link.from != kClients || found == traps_.end() || found->second.bytes > 0) return false;
    Trap& trap = found->second;
    const auto fits = [](std::optional<std::uint8_t> wanted, char byte) {
        return !wanted || *wanted == static_cast<std::uint8_t>(byte);
    };
    if (!std::ranges::equal(trap.pattern, data.substr(0, trap.pattern.size()), fits)) return false;
    trap.bytes = data.size();
    trap.release = make_release();
    return true;
}

void close_on_exec(tcp::socket& socket) {
    ::fcntl(socket.native_handle(), F_SETFD, FD_CLOEXEC);
}

ProxySession::ProxySession(ProxyGate& gate, tcp::socket near, Link link)
    : gate_(gate),
      near_(std::move(near)),
      far_(near_.get_executor()),
      forth_(near_, far_, link),
      back_(far_, near_, {.from = link.to, .to = link.from}) {}

void ProxySession::start(ProxyGate& gate, tcp::socket near, const tcp::endpoint& target,
                         Link link) {
    std::make_shared<ProxySession>(gate, std::move(near), link)->connect(target);
}

void ProxySession::connect(const tcp::endpoint& target) {
    const auto self = shared_from_this();
    if (gate_.state(forth_.link).cut) {
        return gate_.hold(forth_.link, [self, target] { self->connect(target); });
    }
    asio::error_code error;
    far_.open(target.protocol(), error);
    if (error) return abort();
    close_on_exec(far_);
    far_.async_connect(target, [self](const asio::error_code& failed) {
        if (failed) return self->abort();
        for (tcp::socket* socket : {&self->near_, &self->far_}) {
            asio::error_code ignored;
            socket->non_blocking(true, ignored);
            socket->set_option(tcp::no_delay(true), ignored);
        }
        self->read(self->forth_);
        self->read(self->back_);
    });
}

void ProxySession::read(Way& way) {
    if (closed_ || way.is_reading || way.has_ended || way.is_trapped) return;
    if (way.queued >= kMostQueuedBytes) return;
    way.is_reading = true;
    way.in.async_wait(tcp::socket::wait_read,
                      [self = shared_from_this(), &way](const asio::error_code& error) {
                          if (error) return self->abort();
                          self->on_readable(way);
                      });
}

void ProxySession::on_readable(Way& way) {
    if (closed_) return;
    if (gate_.state(way.link).cut) {
        return gate_.hold(way.link, [self = shared_from_this(), &way] { self->on_readable(way); });
    }
    if (gate_.state(way.link).resets) return abort();
    way.is_reading = false;
    std::array<char, kReadBytes> buffer;
    asio::error_code error;
    const std::size_t size = way.in.read_some(asio::buffer(buffer), error);
    way.has_ended = error == asio::error::eof;
    if (error && !way.has_ended && error != asio::error::would_block) return abort();
    const std::string_view data(buffer.data(), size);
    if (size > 0 && gate_.catches(way.link, data, [&] { return release_of(way, data); })) {
        way.is_trapped = true;
        return;
    }
    if (size > 0 || way.has_ended) {
        way.queued += size;
        way.chunks.push_back(
            {.bytes = std::string(buffer.data(), size),
             .due_ns = machine_clock().monotonic_ns() + gate_.state(way.link).delay_ns});
        write(way);
    }
    read(way);
}

std::function<void()> ProxySession::release_of(Way& way, std::string_view data) {
    return [self = shared_from_this(), &way, bytes = std::string(data)] {
        way.is_trapped = false;
        way.queued += bytes.size();
        way.chunks.push_back({.bytes = bytes});
        self->write(way);
        self->read(way);
    };
}

void ProxySession::write(Way& way) {
    if (way.is_writing) return;
    way.is_writing = true;
    advance(way);
}

void ProxySession::advance(Way& way) {
    while (!closed_ && !way.chunks.empty()) {
        if (gate_.state(way.link).cut) {
            return gate_.hold(way.link, [self = shared_from_this(), &way] { self->advance(way); });
        }
        const std::uint64_t now_ns = machine_clock().monotonic_ns();
        const std::uint64_t due_ns = std::max(way.chunks.front().due_ns, way.next_ns);
        if (due_ns > now_ns) return advance_later(way, due_ns - now_ns);
        if (way.chunks.front().bytes.empty()) {
            finish(way);
        } else if (!write_some(way)) {
            return;
        }
    }
    way.is_writing = false;
    read(way);
}

bool ProxySession::write_some(Way& way) {
    const std::string& bytes = way.chunks.front().bytes;
    const std::uint64_t rate = gate_.state(way.link).bytes_per_s;
    std::size_t size = bytes.size() - way.sent;
    if (rate > 0)
        size = std::min<std::size_t>(size, std::max<std::uint64_t>(rate / kSlicesPerS, 1));
    asio::error_code error;
    const std::size_t written =
        way.out.write_some(asio::buffer(bytes.data() + way.sent, size), error);
    if (error == asio::error::would_block) {
        way.out.async_wait(tcp::socket::wait_write,
                           [self = shared_from_this(), &way](const asio::error_code& failed) {
                               if (failed) return self->abort();
                               self->advance(way);
                           });
        return false;
    }
    if (error) {
        abort();
        return false;
    }
    if (rate > 0) way.next_ns = machine_clock().monotonic_ns() + written * kSecondNs / rate;
    gate_.count_forwarded(way.link, written);
    way.sent += written;
    way.queued -= written;
    if (way.sent == bytes.size()) {
        way.chunks.pop_front();
        way.sent = 0;
    }
    return true;
}

void ProxySession::finish(Way& way) {
    way.chunks.pop_front();
    way.is_done = true;
    asio::error_code ignored;
    way.out.shutdown(tcp::socket::shutdown_send, ignored);
    if (!forth_.is_done || !back_.is_done) return;
    closed_ = true;
    near_.close(ignored);
    far_.close(ignored);
}

void ProxySession::advance_later(Way& way, std::uint64_t after_ns) {
    way.timer.expires_after(std::chrono::nanoseconds(after_ns));
    way.timer.async_wait([self = shared_from_this(), &way](const asio::error_code&) {
        // Also when it was cancelled: then the session is closed.
        self->advance(way);
    });
    // Meanwhile more may come onto the road.
    read(way);
}

void ProxySession::abort() {
    if (std::exchange(closed_, true)) return;
    for (tcp::socket* socket : {&near_, &far_}) {
        asio::error_code ignored;
        socket->set_option(asio::socket_base::linger(true, 0), ignored);
        socket->close(ignored);
    }
    forth_.timer.cancel();
    back_.timer.cancel();
}

}  // namespace walrus::harness
