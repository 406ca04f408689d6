#include "walrus/base/crc32c.h"

#include <isa-l/crc.h>

#include <array>

namespace walrus {
namespace {

// Polynomials modulo that of the CRC, with the coefficient of x^0 in the highest bit.
constexpr std::uint32_t kModulus = 0x82F6'3B78;
constexpr std::uint32_t kOne = 1U << 31;

constexpr std::uint32_t product(std::uint32_t a, std::uint32_t b) {
    std::uint32_t sum = 0;
    for (std::uint32_t bit = kOne; bit != 0; bit >>= 1) {
        if ((a & bit) != 0) sum ^= b;
        b = (b & 1) != 0 ? (b >> 1) ^ kModulus : b >> 1;
    }
    return sum;
}

// x^(8 * 2^i): what 2^i more bytes multiply a CRC by.
constexpr std::array<std::uint32_t, 64> kShifts = [] {
    std::array<std::uint32_t, 64> shifts{kOne >> 8};
    for (std::size_t i = 1; i < shifts.size(); ++i)
        shifts[i] = product(shifts[i - 1], shifts[i - 1]);
    return shifts;
}();

}  // namespace

std::uint32_t crc32c(Bytes data, std::uint32_t crc) {
    // ISA-L takes an int length and neither pre- nor post-inverts; its input is not written to.
    constexpr std::size_t kMaxPiece = std::size_t{1} << 30;
    std::uint32_t state = ~crc;
    auto* at = reinterpret_cast<unsigned char*>(const_cast<std::byte*>(data.data()));
    for (std::size_t left = data.size(); left > 0;) {
        const std::size_t piece = left < kMaxPiece ? left : kMaxPiece;
        state = crc32_iscsi(at, static_cast<int>(piece), state);
        at += piece;
        left -= piece;
    }
    return ~state;
}

std::uint32_t crc32c_joined(std::uint32_t first, std::uint32_t second, std::uint64_t second_bytes) {
    for (std::size_t i = 0; second_bytes != 0; ++i, second_bytes >>= 1)
        if ((second_bytes & 1) != 0) first = product(kShifts[i], first);
    return first ^ second;
}

std::uint32_t crc32c_within(Bytes whole, std::uint32_t crc, Bytes part) {
    const Bytes before = whole.first(static_cast<std::size_t>(part.data() - whole.data()));
    const Bytes behind = whole.subspan(before.size() + part.size());
    // Joining multiplied by x for each bit behind; this divides again.
    crc ^= crc32c(behind);
    for (std::size_t bits = 8 * behind.size(); bits > 0; --bits)
        crc = (crc & kOne) != 0 ? (crc ^ kModulus) << 1 | 1 : crc << 1;
    return crc32c_joined(crc32c(before), crc, part.size());
}

}  // namespace walrus
