#include "walrus/net/peers/resolver.h"

#include <fmt/format.h>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/base/thread_name.h"

namespace walrus::net {
namespace {

// This is far more than a cluster has brokers.  Beyond it, the idle names are forgotten.
constexpr std::size_t kMaxCachedNames = 4096;

Result<IpAddresses> system_lookup(const std::string& host) {
    asio::io_context context;
    asio::ip::tcp::resolver resolver(context);
    asio::error_code error;
    IpAddresses addresses;
    for (const auto& entry :
         resolver.resolve(host, "0", asio::ip::tcp::resolver::numeric_service, error))
        addresses.push_back(entry.endpoint().address().to_string());
    if (error) return Error{Errc::kIo, error.message()};
    return addresses;
}

}  // namespace

// Takes results from the lookup threads, which can outlive the resolver and its loop.
struct Resolver::Inbox : std::enable_shared_from_this<Inbox> {
    void deliver(const std::string& host, const Result<IpAddresses>& found) {
        const std::scoped_lock lock(mutex);
        if (resolver == nullptr) return;
        resolver->loop_.post([self = shared_from_this(), host, found] {
            if (self->resolver != nullptr) self->resolver->finish_lookup(host, found);
        });
    }

    std::mutex mutex;
    Resolver* resolver = nullptr;  // Only the loop changes it, and holds the mutex to do so.
};

Resolver::Resolver(Loop& loop, DnsOptions options)
    : loop_(loop), options_(std::move(options)), inbox_(std::make_shared<Inbox>()) {
    inbox_->resolver = this;
}

Resolver::~Resolver() {
    for (const auto& [host, name] : names_)
        for (const auto& [id, waiter] : name.waiters) loop_.cancel(waiter.timer);
    const std::scoped_lock lock(inbox_->mutex);
    inbox_->resolver = nullptr;
}

void Resolver::resolve(const std::string& host, Done done) {
    asio::error_code not_numeric;
    asio::ip::make_address(host, not_numeric);
    if (!not_numeric) return done(IpAddresses{host});

    if (names_.size() >= kMaxCachedNames)
        std::erase_if(names_, [](const auto& entry) { return !entry.second.is_looking_up; });
    Name& name = names_[host];
    const bool is_stale = name.addresses.empty() || loop_.now_ms() >= name.refresh_at_ms;
    if (is_stale && !std::exchange(name.is_looking_up, true)) start_lookup(host);
    if (!name.addresses.empty()) return done(name.addresses);

    const std::uint64_t id = ++last_waiter_;
    name.waiters[id] = {
        loop_.after_ms(options_.timeout_ms, [this, host, id] { time_out(host, id); }),
        std::move(done)};
}

void Resolver::start_lookup(const std::string& host) {
    try {
        std::thread([inbox = inbox_, lookup = options_.lookup, host] {
            set_thread_name("walrus-dns");
            inbox->deliver(host, lookup ? lookup(host) : system_lookup(host));
        }).detach();
    } catch (const std::system_error& error) {
        inbox_->deliver(host,
                        Error{Errc::kIo, fmt::format("cannot start a thread: {}", error.what())});
    }
}

void Resolver::finish_lookup(const std::string& host, Result<IpAddresses> found) {
    Name& name = names_.at(host);
    name.is_looking_up = false;
    name.refresh_at_ms = loop_.now_ms() + options_.refresh_ms;
    const bool had_failed = std::exchange(name.has_failed, !found);
    if (found) {
        name.addresses = *found;
    } else {
        found = Error{Errc::kIo,
                      fmt::format("the DNS lookup of {} failed: {}", host, found.error().message)};
        if (!had_failed && !name.addresses.empty())
            log(LogLevel::kWarn, fmt::format("peer: {}; using its last known address {}",
                                             found.error().message, name.addresses.front()));
    }
    // A callback may destroy the resolver.
    const auto inbox = inbox_;
    const auto waiters = std::exchange(name.waiters, {});
    for (const auto& [id, waiter] : waiters) loop_.cancel(waiter.timer);
    for (const auto& [id, waiter] : waiters)
        if (inbox->resolver != nullptr) waiter.done(found);
}

void Resolver::time_out(const std::string& host, std::uint64_t waiter) {
    const auto expired = names_.at(host).waiters.extract(waiter);
    expired.mapped().done(Error{
        Errc::kBusy,
        fmt::format("the DNS lookup of {} takes more than {} ms; check this host's name servers",
                    host, options_.timeout_ms)});
}

}  // namespace walrus::net
