#include "walrus/base/amount.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <string>
#include <utility>

namespace walrus {
namespace {

// Its mantissa has at least 64 bits on x86-64 and aarch64, so every integer result is exact.
using Number = long double;

constexpr std::string_view kSizePrefixes = "kmgtpe";
constexpr std::array<std::pair<std::string_view, Number>, 8> kNanosecondsPerUnit = {{
    {"ns", 1},
    {"us", 1e3},
    {"ms", 1e6},
    {"s", 1e9},
    {"m", 60e9},
    {"min", 60e9},
    {"h", 3600e9},
    {"d", 86400e9},
}};

struct Quantity {
    Number number = 0;
    std::string unit;  // In lower case.
};

std::optional<Quantity> split_quantity(std::string_view text) {
    Quantity quantity;
    const char* const end = text.data() + text.size();
    const auto [stop, fault] = std::from_chars(text.data(), end, quantity.number);
    if (fault != std::errc{} || text.starts_with('-')) return std::nullopt;
    quantity.unit.assign(std::find_if(stop, end, [](char c) { return c != ' '; }), end);
    for (char& c : quantity.unit) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    return quantity;
}

std::optional<std::uint64_t> rounded(Number amount) {
    const Number whole = std::round(amount);
    if (!std::isfinite(whole) || whole >= 0x1p64L || (whole == 0 && amount > 0))
        return std::nullopt;
    return static_cast<std::uint64_t>(whole);
}

}  // namespace

std::optional<std::uint64_t> parse_size_bytes(std::string_view text, SizeBase base) {
    auto size = split_quantity(text);
    if (!size) return std::nullopt;
    if (size->unit.empty() || size->unit == "b") return rounded(size->number);
    const std::size_t prefix = kSizePrefixes.find(size->unit.front());
    if (prefix == std::string_view::npos) return std::nullopt;
    const std::string suffix = size->unit.substr(1);
    if (suffix == "b")
        base = SizeBase::kDecimal;
    else if (suffix == "i" || suffix == "ib")
        base = SizeBase::kBinary;
    else if (!suffix.empty())
        return std::nullopt;
    for (std::size_t i = 0; i <= prefix; ++i) size->number *= static_cast<Number>(base);
    return rounded(size->number);
}

std::optional<std::uint64_t> parse_duration(std::string_view text, TimeUnit result_unit,
                                            TimeUnit bare_unit) {
    const auto duration = split_quantity(text);
    if (!duration) return std::nullopt;
    auto unit_ns = static_cast<Number>(duration->unit.empty() ? bare_unit : TimeUnit::kNone);
    for (const auto& [name, ns] : kNanosecondsPerUnit)
        if (name == duration->unit) unit_ns = ns;
    if (unit_ns == 0) return std::nullopt;
    return rounded(duration->number * (unit_ns / static_cast<Number>(result_unit)));
}

AmountKind amount_kind(std::string_view setting) {
    const std::string_view unit = setting.substr(setting.find_last_of("._") + 1);
    if (unit.size() == setting.size()) return AmountKind::kCount;
    return unit == "bytes" ? AmountKind::kBytes
           : unit == "ms"  ? AmountKind::kTime
                           : AmountKind::kCount;
}

std::optional<std::uint64_t> parse_amount(std::string_view text, AmountKind kind) {
    std::uint64_t value = 0;
    const char* const end = text.data() + text.size();
    const auto [stop, fault] = std::from_chars(text.data(), end, value);
    if (fault == std::errc{} && stop == end) return value;
    const auto quantity = split_quantity(text);
    if (!quantity || quantity->unit.empty() || kind == AmountKind::kCount) return std::nullopt;
    if (kind == AmountKind::kBytes) return parse_size_bytes(text, SizeBase::kBinary);
    return parse_duration(text, TimeUnit::kMilliseconds, TimeUnit::kNone);
}

std::string without_unit(std::string_view setting, std::string_view value) {
    const AmountKind kind = amount_kind(setting);
    const auto amount = kind == AmountKind::kCount ? std::nullopt : parse_amount(value, kind);
    return amount ? std::to_string(*amount) : std::string(value);
}

std::string_view amount_hint(AmountKind kind) {
    switch (kind) {
        case AmountKind::kCount: return "";
        case AmountKind::kBytes: return ", or with a unit, such as 64MiB";
        case AmountKind::kTime: return ", or with a unit, such as 10s";
    }
    return "";
}

}  // namespace walrus
