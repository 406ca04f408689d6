#include "harness/driver/settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "walrus/base/amount.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// Scenarios keep amounts in signed integers.
constexpr std::uint64_t kMaxAmount = INT64_MAX;

}  // namespace

Result<std::uint64_t> parse_bytes(std::string_view text) {
    const auto bytes = parse_size_bytes(text, SizeBase::kDecimal);
    // The author of a rate such as "100Mb/s" means bits.
    if (bytes && *bytes <= kMaxAmount && !text.ends_with('b')) return *bytes;
    return Error{Errc::kInvalidArgument,
                 fmt::format("\"{}\" is not a size (examples: 4096, \"64KiB\", \"1GiB\")", text)};
}

Result<std::uint64_t> parse_duration_ns(std::string_view text) {
    const auto ns = parse_duration(text, TimeUnit::kNanoseconds, TimeUnit::kNone);
    if (ns && *ns <= kMaxAmount) return *ns;
    return Error{
        Errc::kInvalidArgument,
        fmt::format("\"{}\" is not a duration (examples: \"250ms\", \"1.5s\", \"2m\")", text)};
}

std::string format_bytes(std::uint64_t bytes) {
    constexpr std::array<const char*, 5> kNames = {"B", "KiB", "MiB", "GiB", "TiB"};
    double value = static_cast<double>(bytes);
    std::size_t unit = 0;
    while (value >= 1024 && unit + 1 < kNames.size()) {
        value /= 1024;
        ++unit;
    }
    return fmt::format("{:.4g} {}", value, kNames[unit]);
}

std::string format_duration(std::uint64_t ns) {
    const double value = static_cast<double>(ns);
    const auto digits = [](double v) { return v < 9.995 ? 2 : v < 99.95 ? 1 : 0; };
    if (ns < 1'000) return fmt::format("{} ns", ns);
    if (value < 999.5e3) return fmt::format("{:.{}f} us", value / 1e3, digits(value / 1e3));
    if (value < 999.5e6) return fmt::format("{:.{}f} ms", value / 1e6, digits(value / 1e6));
    return fmt::format("{:.{}f} s", value / 1e9, digits(value / 1e9));
}

std::string format_count(std::uint64_t count) {
    const std::string digits = fmt::format("{}", count);
    std::string grouped;
    for (std::size_t i = 0; i < digits.size(); ++i) {
        if (i > 0 && (digits.size() - i) % 3 == 0) grouped += ',';
        grouped += digits[i];
    }
    return grouped;
}

std::string did_you_mean(std::string_view name, std::span<const std::string_view> known) {
    if (known.empty()) return "";
    const auto nearest = std::ranges::min_element(
        known, {}, [&](std::string_view candidate) { return edit_distance(name, candidate); });
    if (edit_distance(name, *nearest) <= std::max<std::size_t>(2, name.size() / 3)) {
        return fmt::format(" (did you mean \"{}\"?)", *nearest);
    }
    return fmt::format(" (known: {})", fmt::join(known, ", "));
}

Result<Settings> with_changes(Settings settings, const Settings& changes,
                              const std::vector<std::string_view>& changeable) {
    for (const auto& change : changes) {
        const std::string& name = change.first;
        const auto matches = [&](std::string_view pattern) {
            return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                          : name == pattern;
        };
        if (std::ranges::none_of(changeable, matches)) {
            const std::string others =
                changeable.empty() ? "this system has no setting that can"
                                   : fmt::format("only these can: {}", fmt::join(changeable, ", "));
            return Error{
                Errc::kInvalidArgument,
                fmt::format("the setting {} cannot change during a run; {}", name, others)};
        }
        settings[name] = change.second;
    }
    return settings;
}

const std::string* SettingsReader::take(std::string_view name) {
    known_.emplace(name);
    const auto found = settings_.find(std::string(name));
    return found == settings_.end() ? nullptr : &found->second;
}

void SettingsReader::fail(std::string_view name, const std::string& why) {
    if (!first_error_) return;
    first_error_ = Error{Errc::kInvalidArgument, fmt::format("setting {}: {}", name, why)};
}

std::string SettingsReader::text(std::string_view name, std::string fallback) {
    const std::string* value = take(name);
    return value == nullptr ? std::move(fallback) : *value;
}

std::uint64_t SettingsReader::number(std::string_view name, std::uint64_t fallback) {
    const std::string* value = take(name);
    if (value == nullptr) return fallback;
    if (const auto number = parse_number<std::uint64_t>(*value)) return *number;
    fail(name, fmt::format("\"{}\" is not a whole number", *value));
    return fallback;
}

std::uint64_t SettingsReader::bytes(std::string_view name, std::uint64_t fallback) {
    const std::string* value = take(name);
    if (value == nullptr) return fallback;
    const auto parsed = parse_bytes(*value);
    if (!parsed) fail(name, parsed.error().message);
    return parsed.value_or(fallback);
}

std::uint64_t SettingsReader::duration_ns(std::string_view name, std::uint64_t fallback) {
    const std::string* value = take(name);
    if (value == nullptr) return fallback;
    const auto parsed = parse_duration_ns(*value);
    if (!parsed) fail(name, parsed.error().message);
    return parsed.value_or(fallback);
}

bool SettingsReader::flag(std::string_view name, bool fallback) {
    const std::string* value = take(name);
    if (value == nullptr) return fallback;
    if (*value == "true") return true;
    if (*value == "false") return false;
    fail(name, fmt::format("\"{}\" is neither true nor false", *value));
    return fallback;
}

Settings SettingsReader::with_prefix(std::string_view prefix) {
    Settings taken;
    known_.emplace(std::string(prefix) + "*");
    for (const auto& [name, value] : settings_) {
        if (!name.starts_with(prefix) || name.size() == prefix.size()) continue;
        known_.emplace(name);
        taken[name.substr(prefix.size())] = value;
    }
    return taken;
}

Settings SettingsReader::remaining() {
    Settings taken;
    for (const auto& [name, value] : settings_) {
        if (known_.emplace(name).second) taken[name] = value;
    }
    return taken;
}

Status SettingsReader::finish() const {
    WALRUS_RETURN_IF_ERROR(first_error_);
    const std::vector<std::string_view> known(known_.begin(), known_.end());
    for (const auto& [name, value] : settings_) {
        if (known_.contains(name)) continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("unknown setting \"{}\"{}", name, did_you_mean(name, known))};
    }
    return {};
}

}  // namespace walrus::harness
