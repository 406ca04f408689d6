#include "walrus/simulator/broker/platform/sim_listener.h"

#include <algorithm>
#include <utility>

namespace walrus::broker_sim {

SimListener::SimListener(SimContext& context, Ports& ports, net::Loop& loop,
                         net::ServerOptions options, net::HandlerFactory make_handler)
    : context_(context), ports_(ports), loop_(loop), options_(std::move(options)) {
    loops_.push_back({&loop, options_.memory, std::move(make_handler)});
    ports_[options_.port] = this;
}

SimListener::~SimListener() {
    ports_.erase(options_.port);
    for (const net::ServerLoop& each : loops_) {
        const auto close_all = [&] {
            for (const auto& connection : connections_)
                if (connection->loop() == each.loop || connection->loop() == nullptr)
                    connection->destroy_handler();
        };
        each.loop == &loop_ ? close_all() : each.loop->run_and_wait(close_all);
    }
}

std::shared_ptr<SimConnection> SimListener::connect(const PeerNetwork& network,
                                                    std::string certified_name) {
    if (!is_accepting_ || is_rejecting_) return nullptr;
    std::erase_if(connections_, [](const auto& each) { return each->has_ended(); });
    connections_.push_back(std::make_shared<SimConnection>(context_, network, options_.length_order,
                                                           std::move(certified_name)));
    connections_.back()->accept(context_.pick(loops_));
    return connections_.back();
}

void SimListener::sever(bool resets) {
    for (const auto& connection : connections_) connection->sever(resets);
}

Status SimListener::start_accepting() {
    is_accepting_ = true;
    return {};
}

void SimListener::set_rejecting(bool is_rejecting) {
    is_rejecting_ = is_rejecting;
    if (!is_rejecting) return;
    sever(true);
    for (const auto& connection : connections_)
        if (connection->loop() != nullptr)
            connection->loop()->post([connection] { connection->destroy_handler(); });
}

void SimListener::shake_off() {
    for (const auto& connection : connections_)
        if (connection->clings()) connection->end_input();
}

void SimListener::drain(std::uint64_t deadline_ms, std::function<void()> done) {
    constexpr std::uint64_t kDrainPollMs = 20;
    is_rejecting_ = true;
    for (const auto& connection : connections_) connection->end_input();
    const auto is_closed = [](const auto& each) {
        return each->has_ended() || each->loop() == nullptr;
    };
    if (deadline_ms < kDrainPollMs || std::ranges::all_of(connections_, is_closed))
        return loop_.post(std::move(done));
    loop_.after_ms(kDrainPollMs, [this, deadline_ms, done = std::move(done)] {
        drain(deadline_ms - kDrainPollMs, done);
    });
}

}  // namespace walrus::broker_sim
