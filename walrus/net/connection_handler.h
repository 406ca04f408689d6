// ConnectionHandler: what a server does with the frames of one connection.
//
// FrameServer (frame_server.h) cuts the frames and sends the replies in the order of the requests,
// in whatever order they are completed.  All of it happens on the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/base/bytes.h"
#include "walrus/net/memory_lease.h"

namespace walrus::net {

// What answers one request: whole frames, length included.  `head` is sent first, then the pieces,
// which are not copied.
struct Reply {
    std::string head = {};
    std::vector<Bytes> pieces = {};
    std::vector<std::shared_ptr<const void>> owners = {};  // Keep the pieces alive until sent.

    std::uint64_t size_bytes() const;
};

enum class AfterReply : std::uint8_t { kGoOn, kClose };

// Where replies go: a connection, or a test.  Requests are numbered by the connection.
class ReplySink {
public:
    virtual ~ReplySink() = default;
    virtual void complete(std::uint64_t request, Reply reply, AfterReply after) = 0;
    virtual void reserve(std::uint64_t request, std::uint64_t bytes) = 0;
    // As ReplySlot::keep().
    virtual std::shared_ptr<const void> keep(Bytes /*part*/) { return nullptr; }
};

// The place of one reply.  It may outlive the connection: what is sent then is dropped.  Used once;
// one that is destroyed unused closes the connection, since what comes after could never be sent.
class ReplySlot {
public:
    ReplySlot() = default;
    ReplySlot(std::shared_ptr<ReplySink> sink, std::uint64_t request, MemoryLease memory = {})
        : sink_(std::move(sink)), request_(request), memory_(std::move(memory)) {}
    ReplySlot(ReplySlot&& other) = default;
    ReplySlot& operator=(ReplySlot&& other) noexcept;
    ~ReplySlot() { abandon(); }

    explicit operator bool() const { return sink_ != nullptr; }

    void send(Reply reply) { use(std::move(reply), AfterReply::kGoOn); }
    void send(std::string frame) { send(Reply{.head = std::move(frame)}); }
    // There is no reply to this request.
    void skip() { use({}, AfterReply::kGoOn); }
    // Sends what is before it and `last`, then closes; later requests are not answered.
    void close(Reply last = {}) { use(std::move(last), AfterReply::kClose); }

    // The reply may become this large: the connection takes no further requests while what is
    // reserved and unsent exceeds its limit.  For replies that come later and are large.
    void reserve(std::uint64_t bytes) {
        WALRUS_ASSERT(sink_ != nullptr);
        sink_->reserve(request_, bytes);
    }

    // Before on_frame() returns: makes `part` of its frame last as long as the result.  Null: it
    // has to be copied.
    std::shared_ptr<const void> keep(Bytes part) const {
        return sink_ == nullptr ? nullptr : sink_->keep(part);
    }

    // Hands over the memory that ConnectionHandler::memory_for() asked for.  Without this call, the
    // memory is released when the slot is used.
    MemoryLease take_memory() { return std::move(memory_); }

private:
    void use(Reply reply, AfterReply after);
    void abandon();

    std::shared_ptr<ReplySink> sink_;  // Null: used, or never was one.
    std::uint64_t request_ = 0;
    MemoryLease memory_;
};

// The memory that a request needs from its start until its response.
struct MemoryNeed {
    MemoryKind kind = MemoryKind::kResponses;
    std::uint64_t bytes = 0;  // 0: the request never waits for memory.
};

// Where a handler's frames come from: a connection.
class FrameSource {
public:
    virtual void ask_again() = 0;
    // The client has shown a certificate that is trusted.
    virtual bool is_certified() const { return false; }
    virtual bool is_encrypted() const { return false; }

    // Whose it is, "CN=alice,O=Ours"; "": he has shown none.
    virtual std::string certified_name() const { return {}; }

protected:
    ~FrameSource() = default;
};

// One per connection; destroyed when the connection is gone.
class ConnectionHandler {
public:
    virtual ~ConnectionHandler() = default;

    // Called before the first frame; the source outlives the handler.
    void attach(FrameSource& source) { source_ = &source; }

    // May this frame, the next one, be handed over now?  `unanswered`: so many of those before it
    // are.  True: on_frame() follows.  False: it stays where it was received, and nothing behind it
    // is taken; the connection asks again after each reply, and when ask_again() was called.
    virtual bool may_take(Bytes /*frame*/, std::size_t /*unanswered*/) { return true; }
    // Returns the memory to reserve for this frame.  The frame waits for it before may_take().
    virtual MemoryNeed memory_for(Bytes /*frame*/) const { return {}; }
    // Returns false if the next frame would have to wait for long, whatever it contains.  No memory
    // is reserved for receiving it until then.  The connection asks again as for may_take().
    virtual bool is_ready_for_request(std::size_t /*unanswered*/) { return true; }
    // Nothing longer is taken from this client at the moment, whatever the server's limit is.
    virtual std::uint32_t most_frame_bytes() const { return UINT32_MAX; }
    // One frame without its length, valid until this returns.  `slot` may be used now or later.
    virtual void on_frame(Bytes frame, ReplySlot slot) = 0;
    // A length above the limit was announced.  What this returns is sent behind the replies to all
    // earlier requests, then the connection is closed.
    virtual Reply on_bad_length(std::uint64_t length) = 0;
    // Nothing more is read: the client has ended its side, or the server drains.  Requests are
    // still answered, also such as had to wait and are handed over after this; those that wait for
    // something had better be answered now.
    virtual void on_input_end() {}
    // The client takes no replies any more.  What it has sent whole is still handed over, since it
    // may have a lasting effect; what has none need not be done.  on_input_end() follows.
    virtual void on_client_gone() {}
    // Only the end of its connection makes this client look for another server.
    virtual bool clings() const { return false; }
    // A reply of so many bytes is on its way.
    virtual void on_reply(std::uint64_t /*bytes*/) {}

protected:
    bool is_certified() const { return source_ != nullptr && source_->is_certified(); }
    bool is_encrypted() const { return source_ != nullptr && source_->is_encrypted(); }
    std::string certified_name() const {
        return source_ == nullptr ? std::string() : source_->certified_name();
    }
    // At the end of this turn of the loop the connection asks may_take() again.
    void ask_again() {
        if (source_ != nullptr) source_->ask_again();
    }

private:
    FrameSource* source_ = nullptr;
};

// Makes the handler of a connection that was accepted from `peer`, "address:port".
using HandlerFactory = std::function<std::unique_ptr<ConnectionHandler>(std::string_view peer)>;

}  // namespace walrus::net
