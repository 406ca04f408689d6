#include "walrus/net/peers/test_peers.h"

#include <algorithm>
#include <array>
#include <future>
#include <iterator>
#include <utility>

namespace walrus::net {

TestPeers::~TestPeers() {
    loop_.run([&] { nodes_.clear(); });
}

// --- nodes ---

void TestPeers::listen(int name, PeerTransportOptions options) {
    loop_.run([&] {
        options.on_event = [this, name](const PeerEvent& event) { note_event(name, event); };
        auto transport = PeerTransport::listen(loop_.loop(), random_, std::move(options));
        nodes_[name].transport = std::move(transport).value();
        nodes_[name].address = "127.0.0.1:" + std::to_string(nodes_[name].transport->port());
    });
}

void TestPeers::serve(int name, PeerId id, std::uint64_t cluster) {
    loop_.run([&] {
        PeerTransport& transport = *nodes_[name].transport;
        transport.set_handlers(
            {.receive =
                 [this, name](PeerId from, std::uint8_t channel, const Payload& frame) {
                     received_.push_back(frame.part(frame.text()));
                     note(std::to_string(name) + " got " + std::to_string(from) + "/" +
                          std::to_string(channel) + " " +
                          (frame.size() < 100 ? std::string(frame.text())
                                              : std::to_string(frame.size()) + " bytes"));
                 },
             .lost =
                 [this, name](PeerId peer) {
                     note(std::to_string(name) + " lost " + std::to_string(peer));
                 },
             .asked =
                 [this](std::string question, std::function<void(std::string)> answer) {
                     if (!question.starts_with("hold")) return answer(question + "!");
                     held_ = std::move(answer);
                     note("held");
                 },
             .claimed =
                 [this, name](const PeerClaim& claim) {
                     note(std::to_string(name) + " is " + std::to_string(claim.node) + " for " +
                          std::to_string(claim.from) + " of " + std::to_string(claim.cluster));
                 }});
        transport.set_identity(cluster, id);
    });
}

void TestPeers::start(PeerId id, PeerTransportOptions options) {
    listen(static_cast<int>(id), std::move(options));
    serve(static_cast<int>(id), id);
}

void TestPeers::stop(int name) {
    loop_.run([&] { nodes_.erase(name); });
}

void TestPeers::introduce(int name, PeerId peer, const std::string& address) {
    loop_.run([&] { nodes_[name].transport->set_peer(peer, address); });
}

void TestPeers::meet(PeerId a, PeerId b) {
    introduce(static_cast<int>(a), b, nodes_[static_cast<int>(b)].address);
    introduce(static_cast<int>(b), a, nodes_[static_cast<int>(a)].address);
    wait_for(std::to_string(a) + " connected " + std::to_string(b));
    wait_for(std::to_string(b) + " connected " + std::to_string(a));
}

void TestPeers::send(int name, PeerId to, std::string frame, std::uint8_t channel) {
    loop_.run([&] { nodes_[name].transport->send(to, channel, std::move(frame)); });
}

Result<std::string> TestPeers::ask(int name, const std::string& address,
                                   const std::string& question, std::uint64_t timeout_ms) {
    std::promise<Result<std::string>> answered;
    loop_.run([&] {
        nodes_[name].transport->ask(address, question, timeout_ms, [&](Result<std::string> answer) {
            answered.set_value(std::move(answer));
        });
    });
    return answered.get_future().get();
}

PeerStats TestPeers::stats(int name) {
    return loop_.run([&] { return nodes_[name].transport->stats(); });
}

std::uint16_t TestPeers::port(int name) {
    return loop_.run([&] { return nodes_[name].transport->port(); });
}

// --- notes ---

void TestPeers::note_event(int name, const PeerEvent& event) {
    constexpr std::array<const char*, 5> kKinds = {"connected", "disconnected", "refused",
                                                   "accepted", "gone"};
    if (event.kind == PeerEvent::Kind::kRefused)
        return note(refused(name, event.peer, event.refusal.reason));
    note(std::to_string(name) + " " + kKinds[static_cast<std::size_t>(event.kind)] + " " +
         std::to_string(event.peer));
}

void TestPeers::note(std::string text) {
    notes_.push_back(std::move(text));
    changed_();
}

void TestPeers::wait_for(const std::string& text, std::ptrdiff_t times) {
    wait_until([&] { return std::ranges::count(notes_, text) >= times; });
}

void TestPeers::wait_until(std::function<bool()> is_true) {
    std::promise<void> seen;
    loop_.run([&] {
        changed_ = [&, done = false]() mutable {
            if (done || !is_true()) return;
            done = true;
            seen.set_value();
        };
        changed_();
    });
    seen.get_future().get();
    loop_.run([&] { changed_ = [] {}; });
}

std::vector<std::string> TestPeers::notes_with(const std::string& begin) {
    return loop_.run([&] {
        std::vector<std::string> found;
        std::ranges::copy_if(notes_, std::back_inserter(found),
                             [&](const auto& text) { return text.starts_with(begin); });
        return found;
    });
}

std::string TestPeers::refused(int name, PeerId peer, PeerRefusalReason reason) {
    return std::to_string(name) + " refused " + std::to_string(peer) + " " +
           std::to_string(static_cast<int>(reason));
}

}  // namespace walrus::net
