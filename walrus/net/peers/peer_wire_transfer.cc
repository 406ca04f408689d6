// How a PeerWire lends its socket to another event loop for one large read or write.
#include <utility>

#include "walrus/net/peers/peer_wire.h"
#include "walrus/net/transfer.h"

namespace walrus::net {
namespace {

bool is_fatal(const asio::error_code& error) {
    return error && error != asio::error::would_block && error != asio::error::interrupted;
}

}  // namespace

bool PeerWire::is_worth_a_transfer(std::uint64_t bytes) const {
    return io_loops_ != nullptr && bytes > 0 &&
           bytes * (tls_ != nullptr ? kTlsCostFactor : 1) >= context_->options.min_transfer_bytes &&
           io_loops_->has_capacity();
}

void PeerWire::start_read_transfer() {
    transfer_ = std::make_unique<Transfer>();
    io_loops_->run(
        transfer_->job, [this, &transfer = *transfer_] { read_frames(transfer); },
        [this] { finish_read_transfer(); });
}

void PeerWire::read_frames(Transfer& transfer) {
    // The main loop handles all frames of a transfer without a pause.
    constexpr std::size_t kMaxReadBytes = 1 << 20;
    while (!transfer.error && transfer.bytes < kMaxReadBytes && !in_.has_frame()) {
        const std::size_t size = receive(in_.prepare(), transfer.error);
        in_.commit(size);
        transfer.bytes += size;
        for (Bytes bytes; in_.next(bytes) == ReceiveBuffer::Cut::kFrame;) {
            auto frame = decode_peer_frame(bytes);
            if (!frame) return in_.put_back();
            if (const auto owner = in_.keep(bytes))
                frame->kept = {owner, frame->payload, payload_crc(bytes)};
            else
                frame->kept = Payload::copy_of(frame->payload, [](std::span<char>) {});
            frame->payload = frame->kept.text();
            transfer.frames.push_back(*std::move(frame));
        }
    }
}

void PeerWire::finish_read_transfer() {
    const auto self = shared_from_this();
    const std::unique_ptr<Transfer> ended = std::move(transfer_);
    last_read_bytes_ = ended->bytes;
    context_->stats.received_bytes += ended->bytes;
    if (ended->bytes > 0) last_sign_ms_ = context_->loop.now_ms();
    for (const PeerFrame& frame : ended->frames)
        if (socket_ && !is_finishing_) user_->on_frame(frame);
    take_frames();
    if (socket_ && is_fatal(ended->error)) on_error(ended->error);
    if (!socket_) return;
    in_.settle();
    // Bytes that TLS has read ahead do not make the socket readable.
    ended->error == asio::error::would_block ? wait_readable() : read_later();
    if (!waits_writable_) flush();
}

void PeerWire::start_write_transfer() {
    constexpr std::size_t kMaxPieces = 256;
    std::vector<Bytes> pieces(kMaxPieces);
    pieces.resize(out_.gather(pieces));
    out_.seal();
    transfer_ = std::make_unique<Transfer>();
    io_loops_->run(
        transfer_->job,
        [this, pieces = std::move(pieces), &transfer = *transfer_]() mutable {
            transfer.bytes = write_available(*this, pieces, transfer.error);
        },
        [this] { finish_write_transfer(); });
}

void PeerWire::finish_write_transfer() {
    const auto self = shared_from_this();
    const std::unique_ptr<Transfer> ended = std::move(transfer_);
    out_.consume(ended->bytes);
    context_->stats.sent_bytes += ended->bytes;
    if (ended->error == asio::error::would_block) wait_writable();
    if (is_fatal(ended->error)) on_error(ended->error);
    // The read comes first, or a steady stream of writes would keep the peer's pongs unread.
    if (socket_ && ended->has_postponed_read) on_readable();
    if (socket_ && !waits_writable_) flush();
}

}  // namespace walrus::net
