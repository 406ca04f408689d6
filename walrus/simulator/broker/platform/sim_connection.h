// SimConnection: both ends of a client's connection to a simulated broker.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "walrus/net/frame_server.h"
#include "walrus/net/memory_budget.h"
#include "walrus/net/reply_queue.h"
#include "walrus/simulator/broker/platform/peer_network.h"

namespace walrus::broker_sim {

// Frames arrive in order.  In bad weather, the connection may silently stop carrying them.  The
// broker's end drives a net::ConnectionHandler as net::Connection does, without sockets and TLS.
class SimConnection final : public net::ReplySink,
                            public net::FrameSource,
                            public std::enable_shared_from_this<SimConnection> {
public:
    // Receives a response without its length, or nothing if the connection has failed.
    using OnResponse = std::function<void(std::optional<Bytes>)>;

    // `certified_name` is the subject of the client's certificate, or empty without TLS.
    SimConnection(SimContext& context, const PeerNetwork& network, net::LengthOrder order,
                  std::string certified_name);

    // --- the client's end ---
    // Sends a frame, which includes its length.  `done` runs once, never before this returns.  A
    // timeout closes the connection, and the request may still take effect afterwards.
    void request(const std::string& frame, std::uint64_t timeout_ms, OnResponse done);
    // Fails the pending requests.
    void close();
    bool is_open() const { return is_open_; }

    // --- the broker's end ---
    // Creates the handler on the given loop.  Until then, the frames wait as in a backlog.
    void accept(const net::ServerLoop& where);
    net::Loop* loop() const { return loop_; }  // It is null before accept().
    // Reads no further frames, responds to those that have arrived, and then closes.
    void end_input();
    // Stops all traffic.  The client notices that only if `resets` is true.
    void sever(bool resets);
    // Destroys the handler.  It must be called on the connection's loop.
    void destroy_handler();
    bool has_input_ended() const { return has_input_ended_; }
    bool has_ended() const { return has_ended_; }
    bool clings() const { return handler_ != nullptr && handler_->clings(); }

    void complete(std::uint64_t request, net::Reply reply, net::AfterReply after) override;
    void reserve(std::uint64_t request, std::uint64_t bytes) override {
        out_.reserve(request, bytes);
    }
    void ask_again() override;
    bool is_certified() const override { return !certified_name_.empty(); }
    bool is_encrypted() const override { return is_certified(); }
    std::string certified_name() const override { return certified_name_; }

private:
    // Runs `arrive` at the other end after the latency, unless the connection loses it.
    void transmit(std::function<void()> arrive);
    // Passes complete responses to the client.
    void receive(std::string_view bytes);
    // Hands over the waiting frames, and sends the finished responses.
    void pump();
    // Returns false if the first waiting frame must continue to wait.
    bool take_frame();

    SimContext& context_;
    const PeerNetwork& network_;
    const net::LengthOrder order_;
    const std::string certified_name_;
    bool loses_frames_ = false;

    std::deque<OnResponse> pending_;
    std::uint64_t responses_ = 0;
    bool is_open_ = true;

    net::Loop* loop_ = nullptr;
    std::unique_ptr<net::ConnectionHandler> handler_;
    std::optional<net::MemoryClaim> claim_;
    std::deque<std::string> in_;
    net::ReplyQueue out_;
    bool is_pump_posted_ = false;
    bool has_input_ended_ = false;
    bool knows_input_end_ = false;  // The handler has been notified.
    bool has_ended_ = false;
};

}  // namespace walrus::broker_sim
