// How a Connection lends its socket to another event loop for one read or write.
//
// The connection pauses meanwhile: it takes no frames and leaves its buffers and TLS state alone.
#include <algorithm>
#include <utility>

#include "walrus/net/connection.h"
#include "walrus/net/transfer.h"

namespace walrus::net {
namespace {

template <class Stream>
std::size_t read_available(Stream& stream, MutableBytes space, std::error_code& error) {
    std::size_t total = 0;
    while (!error && total < std::min(space.size(), kMaxTransferBytes))
        total += stream.read_some(space.subspan(total), error);
    return total;
}

}  // namespace

bool Connection::is_worth_a_transfer(std::uint64_t bytes) const {
    return bytes * (tls_ != nullptr ? kTlsCostFactor : 1) >= host_.options().min_transfer_bytes &&
           io_loops_->has_capacity();
}

bool Connection::start_read_transfer(MutableBytes space) {
    const std::size_t missing = in_.frame_bytes() - in_.unread();
    if (may_speak_tls_ || !is_worth_a_transfer(std::min(missing, space.size()))) return false;
    if (!is_worth_a_transfer(socket_.unread_bytes())) return false;  // The request trickles in.
    transfer_ = std::make_unique<Transfer>();
    io_loops_->run(
        transfer_->job,
        [this, space, &transfer = *transfer_] {
            transfer.bytes = tls_ != nullptr ? read_available(*tls_, space, transfer.error)
                                             : read_available(socket_, space, transfer.error);
        },
        [this] {
            const auto self = shared_from_this();
            const std::unique_ptr<Transfer> ended = std::move(transfer_);
            finish_read(ended->bytes, ended->error);
            if (socket_) pump();  // It also checks the length of an incomplete frame.
            flush();
        });
    return true;
}

bool Connection::start_write_transfer() {
    const bool is_large = is_worth_a_transfer(out_.unsent_bytes());
    if (!is_large && !io_loops_->is_grouping()) return false;
    std::vector<Bytes> pieces(std::min(out_.unsent_pieces(), kMaxTransferPieces));
    pieces.resize(out_.gather(pieces));
    if (pieces.empty()) return false;
    transfer_ = std::make_unique<Transfer>();
    transfer_->is_write = true;
    io_loops_->run(
        transfer_->job,
        [this, pieces = std::move(pieces), &transfer = *transfer_]() mutable {
            transfer.bytes = tls_ != nullptr ? write_available(*tls_, pieces, transfer.error)
                                             : write_available(socket_, pieces, transfer.error);
        },
        [this] {
            const auto self = shared_from_this();
            const std::unique_ptr<Transfer> ended = std::move(transfer_);
            if (ended->last_request != UINT64_MAX) out_.cut_after(ended->last_request);
            finish_write(ended->bytes, ended->error);
            flush();
        });
    return true;
}

}  // namespace walrus::net
