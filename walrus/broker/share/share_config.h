// The group configs that apply to share groups.  Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/share/share_options.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

using ConfigValues = std::map<std::string, std::string>;

// These two convert the metadata entry that configs_note() names.
Result<ConfigValues> decode_config_values(std::string_view bytes);
std::string encode_config_values(const ConfigValues& values);

inline constexpr std::string_view kDeadLetterTargetConfig = "errors.deadletterqueue.group.enable";

struct ShareConfig {
    bool starts_at_earliest = false;
    std::optional<std::uint64_t> start_age_ms = {};  // From by_duration.
    bool is_read_committed = false;
    bool allows_renewal = true;
    std::uint32_t lock_ms = 0;
    std::uint32_t delivery_limit = 0;
    std::uint32_t max_locks = 0;
    std::uint32_t heartbeat_ms = 0;
    std::uint32_t session_ms = 0;
    std::string dead_letter_topic = {};
    bool copies_dead_records = false;
};

// A value that the broker's bounds no longer allow is replaced by the nearest bound.
ShareConfig share_config(const ConfigValues& values, const ShareOptions& options);
// Returns all configs of share groups, with the defaults of those that `values` lacks.
std::vector<ConfigEntry> describe_share_configs(const ConfigValues& values,
                                                const ShareOptions& options);
// kNotFound: it is no config of share groups.  kInvalidArgument: the value is not allowed.
Status check_share_config(const ConfigEntry& entry, const ShareOptions& options);

// Parses a duration of ISO 8601 in days, hours, minutes and seconds, such as "P1DT1.5S".
std::optional<std::uint64_t> parse_iso_duration_ms(std::string_view text);

}  // namespace walrus::broker
