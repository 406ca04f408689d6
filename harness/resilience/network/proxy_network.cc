#include "harness/resilience/network/proxy_network.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/read.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <list>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

#include "harness/metrics/paced_clock.h"
#include "harness/resilience/network/proxy_session.h"
#include "harness/resilience/network/socket_owner.h"

namespace walrus::harness {
namespace {

using asio::ip::tcp;

constexpr std::uint64_t kProxyProbeNs = 5'000'000'000;
constexpr std::uint64_t kLookNs = 200'000;
constexpr auto kPauseAfterError = std::chrono::milliseconds(50);  // Out of descriptors.

tcp::endpoint local(std::uint16_t port) {
    return {asio::ip::address_v4::loopback(), port};
}

// A listener, and whom those who come to it want.
struct Door {
    explicit Door(asio::io_context& loop) : acceptor(loop), pause(loop) {}

    tcp::acceptor acceptor;
    asio::steady_timer pause;
    Party to = 0;
    tcp::endpoint target;
};

// The beginning of a probe; behind it come so many bytes.
struct ProbeHead {
    std::uint64_t token = 0;
    std::uint64_t bytes = 0;
};

// A probe that arrives.
struct Arrival {
    explicit Arrival(tcp::socket accepted) : socket(std::move(accepted)) {}

    tcp::socket socket;
    ProbeHead head;
    std::string body;
};

// Where probes arrive.
struct Target {
    explicit Target(asio::io_context& loop) : acceptor(loop) {}
    tcp::acceptor acceptor;
};

class ProxyNetwork final : public Network {
public:
    explicit ProxyNetwork(std::uint32_t nodes)
        : nodes_(nodes), work_(asio::make_work_guard(loop_)), thread_([this] { loop_.run(); }) {}
    ~ProxyNetwork() override {
        loop_.stop();
        thread_.join();
    }

    Status open_probe_doors();

    NetworkKind kind() const override { return NetworkKind::kProxy; }
    std::uint32_t nodes() const override { return nodes_; }
    NodePlace place(std::uint32_t node) override {
        return {.host = "127.0.0.1",
                .door = [this, node](std::uint16_t port) { return open_door(node, port); },
                .started = [this, node](pid_t pid) { started(node, pid); }};
    }
    Status set(std::span<const Link> links, const LinkState& state) override {
        on_loop([&] { gate_.set(links, state); });
        return {};
    }
    Result<std::vector<bool>> probe(std::span<const Link> links) override;
    Result<std::uint64_t> dropped(std::span<const Link> links) override;
    Result<std::vector<std::uint64_t>> peer_bytes() override {
        std::vector<std::uint64_t> bytes(nodes_);
        on_loop([&] {
            for (const auto& [node, sent] : gate_.peer_bytes()) bytes[node] = sent;
        });
        return bytes;
    }
    Status trap_connection(Party node, const BytePattern& pattern) override {
        on_loop([&] { gate_.set_trap(node, pattern); });
        return {};
    }
    std::size_t trapped_bytes(Party node) override {
        return on_loop([&] { return gate_.trapped_bytes(node); });
    }
    void release_connection(Party node) override {
        on_loop([&] { gate_.release_trap(node); });
    }

private:
    // A probe that was sent.
    struct Probe {
        Link link;
        std::uint64_t token = 0;
        std::uint64_t held_before = 0;
        tcp::socket socket;
    };

    // Runs `work` on the loop and waits for it.
    template <class Work>
    std::invoke_result_t<Work> on_loop(Work work) {
        return run_on_loop(loop_, std::move(work));
    }
    void started(std::uint32_t node, pid_t pid) {
        on_loop([&] {
            std::erase_if(pids_, [&](const auto& one) { return one.second == node; });
            pids_[pid] = node;
        });
    }
    Status listen(tcp::acceptor& acceptor);
    Result<std::uint16_t> open_door(Party to, std::uint16_t port);
    void accept(Door& door);
    Party who(const tcp::socket& socket) const;
    void accept_probe(Target& target);
    void read_probe(const std::shared_ptr<Arrival>& arrival);
    Status send_probe(Probe& probe);
    Result<std::vector<bool>> send_and_see(std::span<const Link> links);

    const std::uint32_t nodes_;
    asio::io_context loop_;
    asio::io_context blocking_;  // Of probes' sockets, which the caller's thread uses.
    // On the loop, from here on.
    std::list<Door> doors_;
    std::list<Target> targets_;
    std::map<pid_t, std::uint32_t> pids_;
    std::map<std::uint16_t, Party> probing_;  // Local port of a probe -> whose it is.
    std::set<std::uint64_t> arrived_;
    ProxyGate gate_;
    // Of the caller.
    std::map<std::pair<Party, std::uint16_t>, std::uint16_t> ports_;
    std::map<Party, std::uint16_t> probe_doors_;
    std::uint64_t next_token_ = 1;
    asio::executor_work_guard<asio::io_context::executor_type> work_;
    std::thread thread_;
};

Status ProxyNetwork::listen(tcp::acceptor& acceptor) {
    asio::error_code error;
    acceptor.open(tcp::v4(), error);
    if (!error) acceptor.bind(local(0), error);
    if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
    if (error) return Error{Errc::kIo, "a proxy cannot listen: " + error.message()};
    ::fcntl(acceptor.native_handle(), F_SETFD, FD_CLOEXEC);
    return {};
}

Result<std::uint16_t> ProxyNetwork::open_door(Party to, std::uint16_t port) {
    const auto known = ports_.find({to, port});
    if (known != ports_.end()) return known->second;
    const auto opened = on_loop([&]() -> Result<std::uint16_t> {
        Door& door = doors_.emplace_back(loop_);
        WALRUS_RETURN_IF_ERROR(listen(door.acceptor));
        door.to = to;
        door.target = local(port);
        accept(door);
        return door.acceptor.local_endpoint().port();
    });
    if (opened) ports_[{to, port}] = *opened;
    return opened;
}

void ProxyNetwork::accept(Door& door) {
    door.acceptor.async_accept([this, &door](const asio::error_code& error, tcp::socket socket) {
        if (!error) {
            close_on_exec(socket);
            const Link link{.from = who(socket), .to = door.to};
            ProxySession::start(gate_, std::move(socket), door.target, link);
            return accept(door);
        }
        door.pause.expires_after(kPauseAfterError);
        door.pause.async_wait([this, &door](const asio::error_code&) { accept(door); });
    });
}

Party ProxyNetwork::who(const tcp::socket& socket) const {
    asio::error_code error;
    const std::uint16_t port = socket.remote_endpoint(error).port();
    if (error) return kClients;  // It is gone already.
    const auto probe = probing_.find(port);
    if (probe != probing_.end()) return probe->second;
    const auto owner = owner_of_connection(port, socket.local_endpoint(error).port(), pids_);
    return owner ? pids_.at(*owner) : kClients;
}

// --- probes ---

Status ProxyNetwork::open_probe_doors() {
    for (std::uint32_t i = 0; i <= nodes_; ++i) {
        const Party party = i < nodes_ ? i : kClients;
        const auto port = on_loop([&]() -> Result<std::uint16_t> {
            Target& target = targets_.emplace_back(loop_);
            WALRUS_RETURN_IF_ERROR(listen(target.acceptor));
            accept_probe(target);
            return target.acceptor.local_endpoint().port();
        });
        if (!port) return port.error();
        const auto opened = open_door(party, *port);
        if (!opened) return opened.error();
        probe_doors_[party] = *opened;
    }
    return {};
}

void ProxyNetwork::accept_probe(Target& target) {
    target.acceptor.async_accept(
        [this, &target](const asio::error_code& error, tcp::socket accepted) {
            if (error) return;
            close_on_exec(accepted);
            read_probe(std::make_shared<Arrival>(std::move(accepted)));
            accept_probe(target);
        });
}

void ProxyNetwork::read_probe(const std::shared_ptr<Arrival>& arrival) {
    const auto on_body = [this, arrival](const asio::error_code& failed, std::size_t) {
        if (!failed) arrived_.insert(arrival->head.token);
    };
    const auto on_head = [arrival, on_body](const asio::error_code& failed, std::size_t) {
        if (failed) return;
        arrival->body.resize(arrival->head.bytes);
        asio::async_read(arrival->socket, asio::buffer(arrival->body), on_body);
    };
    asio::async_read(arrival->socket, asio::buffer(&arrival->head, sizeof arrival->head), on_head);
}

Status ProxyNetwork::send_probe(Probe& probe) {
    asio::error_code error;
    tcp::socket& socket = probe.socket;
    socket.open(tcp::v4(), error);
    if (!error) close_on_exec(socket);
    if (!error) socket.bind(local(0), error);
    if (error) return Error{Errc::kIo, "a probe cannot be sent: " + error.message()};
    const std::uint16_t port = socket.local_endpoint(error).port();
    ProbeHead head{.token = probe.token};
    probe.held_before = on_loop([&] {
        probing_[port] = probe.link.from;
        head.bytes = probe_bytes(gate_.state(probe.link));
        return gate_.held(probe.link);
    });
    socket.connect(local(probe_doors_.at(probe.link.to)), error);
    const std::string body(head.bytes, 'p');
    const std::array parts = {asio::const_buffer(&head, sizeof head), asio::buffer(body)};
    if (!error) asio::write(socket, parts, error);
    if (error) return Error{Errc::kIo, "a probe cannot be sent: " + error.message()};
    return {};
}

Result<std::vector<bool>> ProxyNetwork::probe(std::span<const Link> links) {
    auto seen = send_and_see(links);
    // The ports will be others'.
    on_loop([&] { probing_.clear(); });
    return seen;
}

Result<std::vector<bool>> ProxyNetwork::send_and_see(std::span<const Link> links) {
    std::list<Probe> probes;
    std::uint64_t longest_ns = kProxyProbeNs;
    for (const Link link : links) {
        probes.push_back({.link = link, .token = next_token_++, .socket = tcp::socket(blocking_)});
        longest_ns = std::max(longest_ns,
                              kProxyProbeNs + on_loop([&] { return gate_.state(link).delay_ns; }));
        WALRUS_RETURN_IF_ERROR(send_probe(probes.back()));
    }
    PacedClock& clock = machine_clock();
    const std::uint64_t deadline_ns = clock.monotonic_ns() + longest_ns;
    for (;;) {
        std::vector<bool> arrived;
        std::vector<Link> unseen;
        on_loop([&] {
            for (const Probe& probe : probes) {
                arrived.push_back(arrived_.contains(probe.token));
                const bool held = gate_.held(probe.link) > probe.held_before;
                if (!arrived.back() && !(held && gate_.state(probe.link).cut)) {
                    unseen.push_back(probe.link);
                }
            }
        });
        if (unseen.empty()) return arrived;
        if (clock.monotonic_ns() >= deadline_ns) {
            return Error{Errc::kTimeout, fmt::format("probes were neither seen to arrive nor to be "
                                                     "held back: {}",
                                                     links_text(unseen))};
        }
        clock.wait_until(clock.monotonic_ns() + kLookNs);
    }
}

Result<std::uint64_t> ProxyNetwork::dropped(std::span<const Link> links) {
    return on_loop([&] {
        std::uint64_t count = 0;
        for (const Link link : links) count += gate_.held(link);
        return count;
    });
}

}  // namespace

Result<std::unique_ptr<Network>> make_proxy_network(std::uint32_t nodes) {
    auto network = std::make_unique<ProxyNetwork>(nodes);
    WALRUS_RETURN_IF_ERROR(network->open_probe_doors());
    return std::unique_ptr<Network>(std::move(network));
}

}  // namespace walrus::harness
