// Fields of messages and files: little-endian numbers, and texts behind their size as u32.
//
// For bytes that are taken one after another; wire.h has whole values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "walrus/base/bytes.h"

namespace walrus {

template <class T>
requires std::is_unsigned_v<T>
void put(std::string& out, T value) {
    std::byte raw[sizeof(T)];
    store_le(raw, value);
    out.append(reinterpret_cast<const char*>(raw), sizeof raw);
}

inline void put_text(std::string& out, std::string_view text) {
    put(out, static_cast<std::uint32_t>(text.size()));
    out.append(text);
}

// Takes them from the front.  After the first that is not there, everything is zero or empty, and
// ok() is false.
class Fields {
public:
    explicit Fields(Bytes bytes) : left_(bytes) {}
    explicit Fields(std::string_view text) : left_(as_bytes(text)) {}

    template <class T>
    T take() {
        const Bytes raw = take_bytes(sizeof(T));
        return ok_ ? load_le<T>(raw.data()) : T{};
    }
    Bytes take_bytes(std::size_t size) {
        ok_ = ok_ && size <= left_.size();
        if (!ok_) return {};
        const Bytes taken = left_.first(size);
        left_ = left_.subspan(size);
        return taken;
    }
    std::string_view take_text() { return as_text(take_bytes(take<std::uint32_t>())); }
    Bytes take_rest() { return take_bytes(left_.size()); }

    std::size_t left() const { return left_.size(); }
    bool ok() const { return ok_; }
    // Everything was there and nothing is left.
    bool done() const { return ok_ && left_.empty(); }
    void fail() { ok_ = false; }

private:
    Bytes left_;
    bool ok_ = true;
};

}  // namespace walrus
