// ReceiveBuffer: what came from a stream and is not yet taken, cut into frames in place.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/net/frame_server.h"

namespace walrus::net {

// Blocks of kBlockBytes that go from connection to connection: one that has nothing half received
// needs none, so idle connections cost no memory.
class BlockPool {
public:
    static constexpr std::size_t kBlockBytes = 64 << 10;
    using Block = std::unique_ptr<std::byte[]>;

    Block take();
    void give_back(Block block);

private:
    static constexpr std::size_t kKept = 64;
    std::vector<Block> blocks_;
};

// Frames are views into the buffer.  Memory follows the bytes that really came, never what a length
// claims.  A frame of up to a block is not moved but when it straddles the block's end; a larger
// one is read into a buffer that fits it, which is kept while it is in use.
class ReceiveBuffer {
public:
    enum class Cut : std::uint8_t { kFrame, kNeedMore, kBadLength };

    // The pool outlives the buffer.
    ReceiveBuffer(BlockPool& pool, LengthOrder order, std::uint32_t max_frame_bytes)
        : pool_(pool), order_(order), max_frame_bytes_(max_frame_bytes) {}
    ~ReceiveBuffer() { release(); }
    ReceiveBuffer(const ReceiveBuffer&) = delete;
    ReceiveBuffer& operator=(const ReceiveBuffer&) = delete;

    // Where the next bytes go, at least one; call when every whole frame was taken.  Invalidates
    // frames.
    MutableBytes prepare();
    // The same while a whole frame is not taken: what is left of a block, perhaps nothing.
    MutableBytes prepare_behind();
    std::size_t room_behind() const;
    // `bytes` of what was prepared have come.
    void commit(std::size_t bytes) { end_ += bytes; }

    // The next frame without its length, valid until prepare() or settle().  kBadLength: the length
    // is above the limit; `length()` tells it, and the stream cannot be followed further.
    Cut next(Bytes& frame);
    // The frame that next() gave last is not taken yet: next() gives it again.
    void put_back() { begin_ -= kLengthBytes + length_; }
    std::uint32_t length() const { return length_; }
    // Keeps `part`, of the frame that next() gave last, for as long as the result lives.  Null:
    // that would keep much else, too; copy it.
    std::shared_ptr<const void> keep(Bytes part);
    // For what is taken from now on.
    void set_limit(std::uint32_t max_frame_bytes) { max_frame_bytes_ = max_frame_bytes; }
    // True when next() would find a frame, or a bad length.
    bool has_frame() const;

    // Gives memory back as far as nothing is in it.  A large buffer stays for the next large frame
    // until forget_large() finds it unused since its last call.
    void settle();
    void forget_large();
    // Throws away what is in it; the pool is not needed after this.
    void release();

    // Moves the unread bytes into a new buffer of `capacity` bytes, which must hold them.
    void resize(std::size_t capacity) { move_to(capacity); }

    // Returns the size of the frame that has begun, with its length field.
    std::size_t frame_bytes() const {
        return unread() < kLengthBytes ? kLengthBytes : kLengthBytes + std::size_t{peek_length()};
    }
    // Returns the capacity of the buffer that keep() handed over recently, or 0.
    std::size_t kept_capacity() const { return kept_capacity_; }
    std::size_t capacity() const { return capacity_; }
    std::size_t unread() const { return end_ - begin_; }
    Bytes unread_bytes() const { return {data_.get() + begin_, unread()}; }

private:
    static constexpr std::size_t kLengthBytes = 4;

    std::uint32_t peek_length() const;
    void move_to(std::size_t capacity);

    BlockPool& pool_;
    const LengthOrder order_;
    std::uint32_t max_frame_bytes_;
    BlockPool::Block data_;
    std::size_t capacity_ = 0;
    std::size_t begin_ = 0;  // Invariant: begin_ <= end_ <= capacity_.
    std::size_t end_ = 0;
    std::uint32_t length_ = 0;
    bool used_ = false;              // Since the last forget_large().
    std::size_t kept_capacity_ = 0;  // Of the buffer that somebody keeps: the next one is like it.
};

}  // namespace walrus::net
