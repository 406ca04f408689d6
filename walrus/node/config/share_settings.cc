#include "walrus/node/config/share_settings.h"

#include <deque>

#include "walrus/node/config/setting_kinds.h"

namespace walrus::node {
namespace {

using broker::BoundedDefault;
using broker::ShareOptions;

struct BoundedSetting {
    BoundedDefault ShareOptions::*member;
    std::string_view name;  // It follows "group_share_".
    std::vector<Setting> settings;
};

// A Setting only refers to its texts.
std::string_view lasting_text(std::string text) {
    static std::deque<std::string> texts;
    return texts.emplace_back(std::move(text));
}

std::string with_dots(std::string_view name) {
    std::string dotted(name);
    std::ranges::replace(dotted, '_', '.');
    return dotted;
}

template <auto Member, auto Part, std::uint64_t Max, AmountKind Kind>
Setting bound_setting(const std::string& name, const std::string& help) {
    return {
        .name = lasting_text(name),
        .value_name = Kind == AmountKind::kTime ? "MS" : "N",
        .help = lasting_text(fmt::format("{} (Kafka: {}).", help, with_dots(name))),
        .set = [](Config& config, std::span<const std::string> values) -> Status {
            const auto value = setting_kinds::parse_in_range(values.back(), 1, Max, Kind);
            if (!value) return value.error();
            (config.share.*Member).*Part = static_cast<std::uint32_t>(*value);
            return {};
        },
        .show = [](const Config& config) { return std::to_string((config.share.*Member).*Part); }};
}

template <auto Member, std::uint64_t Max, AmountKind Kind>
BoundedSetting bounded(std::string_view name, std::string_view meaning) {
    const std::string config = "the group config share." + with_dots(name);
    return {Member,
            name,
            {bound_setting<Member, &BoundedDefault::standard, Max, Kind>(
                 fmt::format("group_share_{}", name),
                 fmt::format("{}. It is the default of {}", meaning, config)),
             bound_setting<Member, &BoundedDefault::min, Max, Kind>(
                 fmt::format("group_share_min_{}", name), "Lowest value of " + config),
             bound_setting<Member, &BoundedDefault::max, Max, Kind>(
                 fmt::format("group_share_max_{}", name), "Highest value of " + config)}};
}

const std::vector<BoundedSetting>& bounded_settings() {
    constexpr std::uint64_t kOneHourMs = 3'600'000;
    static const std::vector<BoundedSetting> kAll = {
        bounded<&ShareOptions::lock_ms, kOneHourMs, AmountKind::kTime>(
            "record_lock_duration_ms",
            "Time that a member of a share group has for acknowledging a record, in milliseconds"),
        bounded<&ShareOptions::delivery_limit, 25, AmountKind::kCount>(
            "delivery_count_limit",
            "Number of deliveries after which a share group gives a record up"),
        bounded<&ShareOptions::max_locks, 10'000, AmountKind::kCount>(
            "partition_max_record_locks",
            "Number of offsets from its first unfinished record that a share group may work on in "
            "one partition"),
        bounded<&ShareOptions::heartbeat_ms, kOneHourMs, AmountKind::kTime>(
            "heartbeat_interval_ms",
            "Interval between the heartbeats of a share group's members, in milliseconds"),
        bounded<&ShareOptions::session_ms, kOneHourMs, AmountKind::kTime>(
            "session_timeout_ms",
            "Time without a heartbeat after which a member leaves its share group, in "
            "milliseconds")};
    return kAll;
}

}  // namespace

std::vector<Setting> share_settings() {
    using namespace setting_kinds;
    std::vector<Setting> all = {
        number<&ShareOptions::max_members, 1, 10'000>(
            "group_share_max_size",
            "Maximum number of members of a share group (Kafka: group.share.max.size)."),
        number<&ShareOptions::max_sessions, 1, 1'000'000>(
            "group_share_max_share_sessions",
            "Maximum number of share group members that fetch from this broker (Kafka: "
            "group.share.max.share.sessions)."),
        text<&ShareOptions::dead_letter_prefix>(
            "errors_deadletterqueue_topic_name_prefix", "TEXT",
            "Text with which the name of a share group's dead-letter topic must begin (Kafka: "
            "errors.deadletterqueue.topic.name.prefix)."),
        on_off<&ShareOptions::creates_dead_letter_topics>(
            "errors_deadletterqueue_auto_create_topics_enable",
            "Create a share group's dead-letter topic when its first record is due (Kafka: "
            "errors.deadletterqueue.auto.create.topics.enable).")};
    for (const BoundedSetting& each : bounded_settings())
        all.insert(all.end(), each.settings.begin(), each.settings.end());
    return all;
}

void check_share_settings(const Config& config, std::vector<std::string>& problems) {
    for (const BoundedSetting& each : bounded_settings()) {
        const BoundedDefault& value = config.share.*each.member;
        if (value.standard < value.min || value.standard > value.max)
            problems.push_back(
                fmt::format("group_share_{0}: {1} must be from group_share_min_{0} ({2}) to "
                            "group_share_max_{0} ({3})",
                            each.name, value.standard, value.min, value.max));
    }
    if (config.share.session_ms.standard <= config.share.heartbeat_ms.standard)
        problems.emplace_back(
            "group_share_session_timeout_ms: must be above group_share_heartbeat_interval_ms");
}

std::vector<broker::ConfigEntry> share_broker_configs(const Config& config) {
    std::vector<broker::ConfigEntry> entries;
    for (const Setting& setting : share_settings())
        entries.push_back({with_dots(setting.name), setting.value_name == "TEXT"
                                                        ? config.share.dead_letter_prefix
                                                        : setting.show(config)});
    return entries;
}

}  // namespace walrus::node
