#include "harness/scenario/key_names.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace walrus::harness {
namespace {

// Each alias, and the key that it stands for.
constexpr auto kKeyAliases = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"load", "workload"},
    {"producers", "writers"},
    {"groups", "readers"},
    {"rate", "rate_per_s"},
    {"warm_up", "warmup"},
    {"in_flight", "outstanding"},
    {"compressible", "compressible_percent"},
    {"record_bytes", "payload_bytes"},
    {"max_record_bytes", "payload_bytes_max"},
    {"patience", "timeout_multiplier"},
});

std::string canonical_key(std::string_view written) {
    std::string name(written);
    std::ranges::replace(name, '-', '_');
    for (const auto& [alias, key] : kKeyAliases) {
        if (name == alias) return std::string(key);
    }
    return name;
}

}  // namespace

bool is_same_key(std::string_view one, std::string_view other) {
    return canonical_key(one) == canonical_key(other);
}

std::string_view key_as_written(const toml::table& table, std::string_view key) {
    if (table.contains(key)) return key;
    for (const auto& [written, node] : table) {
        if (is_same_key(written.str(), key)) return written.str();
    }
    return key;
}

}  // namespace walrus::harness
