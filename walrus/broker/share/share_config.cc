#include "walrus/broker/share/share_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "walrus/base/text.h"
#include "walrus/base/wire.h"
#include "walrus/broker/topics/topic_config_table.h"

namespace walrus::broker {
namespace {

constexpr std::uint8_t kConfigValuesVersion = 1;
constexpr std::string_view kShareResetConfig = "share.auto.offset.reset";
constexpr std::string_view kByDuration = "by_duration:";
constexpr std::string_view kDeadLetterTopicConfig = "errors.deadletterqueue.topic.name";

struct ShareConfigRule {
    ConfigRule rule;
    std::string standard;
};

std::vector<ShareConfigRule> share_config_rules(const ShareOptions& options) {
    const auto number = [](std::string_view name, BoundedDefault value) {
        return ShareConfigRule{
            {.name = name, .kind = ConfigKind::kInt, .least = value.min, .most = value.max},
            std::to_string(value.standard)};
    };
    return {{{"errors.deadletterqueue.copy.record.enable", ConfigKind::kBoolean}, "false"},
            {{kDeadLetterTopicConfig, ConfigKind::kString}, ""},
            number("share.assignment.interval.ms", {1'000, 0, 15'000}),
            {{kShareResetConfig, ConfigKind::kString}, "latest"},
            number("share.delivery.count.limit", options.delivery_limit),
            number("share.heartbeat.interval.ms", options.heartbeat_ms),
            {{.name = "share.isolation.level",
              .kind = ConfigKind::kString,
              .words = {"read_committed", "read_uncommitted"}},
             "read_uncommitted"},
            number("share.partition.max.record.locks", options.max_locks),
            number("share.record.lock.duration.ms", options.lock_ms),
            {{"share.renew.acknowledge.enable", ConfigKind::kBoolean}, "true"},
            number("share.session.timeout.ms", options.session_ms)};
}

std::optional<std::uint64_t> start_age_of(std::string_view reset) {
    if (!reset.starts_with(kByDuration)) return std::nullopt;
    return parse_iso_duration_ms(reset.substr(kByDuration.size()));
}

std::string share_config_fault(const ConfigEntry& entry, const ShareOptions& options) {
    const std::string& value = entry.value;
    if (entry.name == kShareResetConfig && value != "earliest" && value != "latest" &&
        !start_age_of(value))
        return "it must be earliest, latest, or a duration such as by_duration:PT1H";
    if (entry.name != kDeadLetterTopicConfig || value.empty()) return {};
    if (!check_topic_name(value) || value.starts_with("__"))
        return "it must be a topic name of letters, digits, '.', '_' and '-' that does not begin "
               "with '__'";
    if (value.starts_with(options.dead_letter_prefix)) return {};
    return fmt::format("it must begin with '{}' (errors_deadletterqueue_topic_name_prefix)",
                       options.dead_letter_prefix);
}

}  // namespace

Result<ConfigValues> decode_config_values(std::string_view bytes) {
    if (bytes.empty()) return ConfigValues();
    return wire::decode<ConfigValues>(kConfigValuesVersion, as_bytes(bytes), "configs");
}

std::string encode_config_values(const ConfigValues& values) {
    return values.empty() ? std::string() : wire::encode(kConfigValuesVersion, values);
}

std::optional<std::uint64_t> parse_iso_duration_ms(std::string_view text) {
    std::string upper(text);
    for (char& c : upper) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    if (!upper.starts_with('P') || upper.ends_with('T') || upper.size() < 3) return std::nullopt;
    std::string_view rest = std::string_view(upper).substr(1);
    double total_ms = 0;
    for (const auto& [unit, unit_ms] : {std::pair('D', 86'400e3), std::pair('H', 3'600e3),
                                        std::pair('M', 60e3), std::pair('S', 1e3)}) {
        if (unit == 'H' && !rest.empty()) {
            if (!rest.starts_with('T')) return std::nullopt;
            rest.remove_prefix(1);
        }
        const std::size_t end = rest.find_first_not_of(unit == 'S' ? "0123456789." : "0123456789");
        if (end == std::string_view::npos || rest[end] != unit) continue;
        const auto count = parse_number<double>(rest.substr(0, end));
        if (!count) return std::nullopt;
        total_ms += *count * unit_ms;
        rest.remove_prefix(end + 1);
    }
    if (!rest.empty() || total_ms > 1e18) return std::nullopt;
    return static_cast<std::uint64_t>(total_ms);
}

std::vector<ConfigEntry> describe_share_configs(const ConfigValues& values,
                                                const ShareOptions& options) {
    std::vector<ConfigEntry> entries;
    for (const auto& [rule, standard] : share_config_rules(options)) {
        const auto set = values.find(std::string(rule.name));
        ConfigEntry entry = canonical_config(
            rule, {std::string(rule.name), set == values.end() ? standard : set->second});
        entry.is_default = set == values.end();
        if (rule.kind == ConfigKind::kInt)
            entry.value = std::to_string(
                std::clamp(config_number(entry.value).value_or(0), rule.least, rule.most));
        entries.push_back(std::move(entry));
    }
    return entries;
}

ShareConfig share_config(const ConfigValues& values, const ShareOptions& options) {
    std::map<std::string, std::string, std::less<>> all;
    for (ConfigEntry& entry : describe_share_configs(values, options))
        all[entry.name] = std::move(entry.value);
    const auto text = [&](std::string_view name) { return all.find(name)->second; };
    const auto number = [&](std::string_view name) {
        return static_cast<std::uint32_t>(leading_number(text(name)));
    };
    return {.starts_at_earliest = text(kShareResetConfig) == "earliest",
            .start_age_ms = start_age_of(text(kShareResetConfig)),
            .is_read_committed = text("share.isolation.level") == "read_committed",
            .allows_renewal = text("share.renew.acknowledge.enable") == "true",
            .lock_ms = number("share.record.lock.duration.ms"),
            .delivery_limit = number("share.delivery.count.limit"),
            .max_locks = number("share.partition.max.record.locks"),
            .heartbeat_ms = number("share.heartbeat.interval.ms"),
            .session_ms = number("share.session.timeout.ms"),
            .dead_letter_topic = text(kDeadLetterTopicConfig),
            .copies_dead_records = text("errors.deadletterqueue.copy.record.enable") == "true"};
}

Status check_share_config(const ConfigEntry& entry, const ShareOptions& options) {
    for (const ShareConfigRule& each : share_config_rules(options)) {
        if (each.rule.name != entry.name) continue;
        const ConfigEntry canonical = canonical_config(each.rule, entry);
        const std::string fault = share_config_fault(canonical, options);
        const bool is_text = each.rule.kind == ConfigKind::kString && each.rule.words.empty();
        if (fault.empty()) return is_text ? Status() : check_config(each.rule, canonical);
        return Error{Errc::kInvalidArgument,
                     fmt::format("config {}={}: {}", entry.name, entry.value, fault)};
    }
    return Error{Errc::kNotFound, entry.name};
}

}  // namespace walrus::broker
