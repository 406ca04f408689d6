// Parses sizes and durations such as "64MiB" and "1.5s".  docs/reference/units.md has the syntax.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace walrus {

// The factor of the prefixes K, M, G and so on, when neither "B" nor "i" follows them.
enum class SizeBase : std::uint16_t { kDecimal = 1000, kBinary = 1024 };

// The value of each unit is its length in nanoseconds.
enum class TimeUnit : std::uint32_t {
    kNone = 0,
    kNanoseconds = 1,
    kMilliseconds = 1'000'000,
    kSeconds = 1'000'000'000,
};

// These two round to the nearest whole number.  They return nothing for invalid text, for a result
// beyond 64 bits, and for a positive amount that would become 0, which often turns a feature off.
std::optional<std::uint64_t> parse_size_bytes(std::string_view text, SizeBase base);
// Returns the duration in `result_unit`.  A number without a unit counts `bare_unit`, and is
// invalid if that is kNone.
std::optional<std::uint64_t> parse_duration(std::string_view text, TimeUnit result_unit,
                                            TimeUnit bare_unit);

// The value of a broker setting or a topic config.  Without a unit, it must be an integer.
enum class AmountKind : std::uint8_t {
    kCount,  // No unit.
    kBytes,  // With SizeBase::kBinary.
    kTime,   // In ms.
};

// By the end of a setting's name: _bytes and _ms, or .bytes and .ms as Kafka has them.
AmountKind amount_kind(std::string_view setting);
// Returns nothing if `text` is not an amount of that kind.
std::optional<std::uint64_t> parse_amount(std::string_view text, AmountKind kind);
// The bare number for a setting that takes no units, such as a topic's: "7d" is 604800000 for
// retention.ms.  What is no amount stays as it is.
std::string without_unit(std::string_view setting, std::string_view value);
// ", or with a unit, such as 64MiB"; "" when there are none.
std::string_view amount_hint(AmountKind kind);

}  // namespace walrus
