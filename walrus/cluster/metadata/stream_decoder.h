// Decodes a large value without holding all of its bytes.  Private to snapshot_codec.cc.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "walrus/cluster/metadata/metadata_fields.h"
#include "walrus/cluster/metadata/snapshot_codec.h"

namespace walrus::cluster {

// The `Io` of wire.h that reads from a SnapshotSource.  It buffers one entry of a SnapshotMap at a
// time, or one read of the source if that is larger.  After the first fault, ok() stays false.
class StreamDecoder {
public:
    static constexpr bool kReading = true;

    // Reads the version byte.  `source` must outlive the decoder.
    explicit StreamDecoder(const SnapshotSource& source) : source_(source) { one(version_); }

    std::uint8_t version() const { return version_; }
    bool ok() const { return ok_; }
    void fail() { ok_ = false; }
    // Returns true if everything was decoded and the source has no further bytes.
    bool finish() { return ok_ && position_ == buffer_.size() && !refill() && !read_error_; }
    const std::optional<Error>& read_error() const { return read_error_; }

    template <class... T>
    void operator()(T&... values) {
        (one(values), ...);
    }

private:
    // A value that is cut off by the end of the buffer is decoded again from a larger buffer.
    template <class T>
    void one(T& value) {
        while (ok_) {
            wire::Reader reader(as_bytes(buffer_).subspan(position_), version_);
            reader(value);
            if (reader.ok()) {
                position_ = buffer_.size() - reader.left();
                return;
            }
            value = T{};
            ok_ = refill();
        }
    }
    void one(Topic& topic) { fields(*this, topic); }
    void one(RemoteLog& log) { fields(*this, log); }
    template <class Key, class Value>
    void one(SnapshotMap<Key, Value>& map) {
        std::uint32_t size = 0;
        one(size);
        for (std::uint32_t i = 0; i < size && ok_; ++i) {
            Key key{};
            Value value{};
            (*this)(key, value);
            if (!map.append(std::move(key), std::move(value))) fail();
        }
    }

    // Asks the source for at least as many bytes as are unread.  Returns false if it has none.
    bool refill() {
        constexpr std::size_t kReadBytes = 1 << 20;
        buffer_.erase(0, std::exchange(position_, 0));
        const Result<std::string> more = source_(read_bytes_, std::max(kReadBytes, buffer_.size()));
        if (!more) read_error_ = more.error();
        if (!more || more->empty()) return false;
        read_bytes_ += more->size();
        buffer_ += *more;
        return true;
    }

    const SnapshotSource& source_;
    std::uint64_t read_bytes_ = 0;
    std::string buffer_;
    std::size_t position_ = 0;  // The first unread byte of buffer_.
    std::uint8_t version_ = 0;
    bool ok_ = true;
    std::optional<Error> read_error_;
};

}  // namespace walrus::cluster
