#include "walrus/node/kafka/kept_configs.h"

#include <map>

#include "walrus/broker/groups/consumer_group.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/share/share_groups.h"
#include "walrus/broker/topics/topic_config_table.h"

namespace walrus::node::kafka {
namespace {

using KeptValues = broker::ConfigValues;

constexpr const char* kHeartbeatConfig = "consumer.heartbeat.interval.ms";
constexpr const char* kSessionConfig = "consumer.session.timeout.ms";

broker::ShareOptions share_options_of(broker::Broker& broker) {
    const broker::ShareGroups* const groups = broker.share_groups();
    return groups == nullptr ? broker::ShareOptions() : groups->options();
}

KeptValues kept_values(broker::Broker& broker, std::int8_t type, const std::string& name) {
    if (broker.notebook() == nullptr) return {};
    return broker::decode_config_values(broker.notebook()->read(broker::configs_note(type, name)))
        .value_or(KeptValues());
}

GroupTimes times_in(const KeptValues& values) {
    const auto number = [&](const char* name, std::int64_t standard) {
        return values.contains(name) ? broker::config_number(values.at(name)).value_or(standard)
                                     : standard;
    };
    return {
        static_cast<std::int32_t>(number(kHeartbeatConfig, broker::ConsumerGroup::kHeartbeatMs)),
        static_cast<std::uint64_t>(number(kSessionConfig, broker::ConsumerGroup::kSessionMs))};
}

// These two configs throttle repair (cluster/segments/repair/throttle.h).
bool is_throttle_rate(std::string_view name) {
    return name == "leader.replication.throttled.rate" ||
           name == "follower.replication.throttled.rate";
}

// Tools tune parts of Kafka that are not here.  What would change the fate of records, or who gets
// in, is refused: many clients show no warning.
bool is_idle_tuning(std::string_view name) {
    return name.ends_with(".threads") || name == "num.replica.fetchers" ||
           name.starts_with("replica.alter.log.dirs.") || name.starts_with("sasl.kerberos.");
}

Status check_kept(std::int8_t type, const broker::ConfigEntry& entry,
                  const broker::ShareOptions& share) {
    const auto refuse = [&](const std::string& why) {
        return Error{Errc::kInvalidArgument, "config " + entry.name + ": " + why};
    };
    if (type == kBrokerResource && is_throttle_rate(entry.name))
        return broker::check_config({.name = entry.name}, entry);
    if (type == kBrokerResource)
        return is_idle_tuning(entry.name)
                   ? Status()
                   : refuse(
                         "set it for topics, or in walrusd's configuration and start that again");
    if (entry.name != kHeartbeatConfig && entry.name != kSessionConfig) {
        Status checked = broker::check_share_config(entry, share);
        if (checked || checked.error().code != Errc::kNotFound) return checked;
        return refuse("there is no such group config; DescribeConfigs lists those that exist");
    }
    // A coordinator that takes over waits for the default session until it hears from the group.
    const std::int64_t most = entry.name == kSessionConfig ? 1'800'000 : 15'000;
    return broker::check_config({.name = entry.name, .least = 100, .most = most}, entry);
}

}  // namespace

std::vector<broker::ConfigEntry> kept_configs(broker::Broker& broker, std::int8_t type,
                                              const std::string& name) {
    const KeptValues values = kept_values(broker, type, name);
    if (type == kGroupResource) {
        const GroupTimes times = times_in(values);
        std::vector<broker::ConfigEntry> entries = {
            {kHeartbeatConfig, std::to_string(times.heartbeat_ms),
             !values.contains(kHeartbeatConfig)},
            {kSessionConfig, std::to_string(times.session_ms), !values.contains(kSessionConfig)}};
        for (broker::ConfigEntry& entry :
             broker::describe_share_configs(values, share_options_of(broker)))
            entries.push_back(std::move(entry));
        return entries;
    }
    std::vector<broker::ConfigEntry> entries;
    for (const auto& [key, value] : values) entries.push_back({key, value, false});
    return entries;
}

void change_kept_configs(broker::Broker& broker, std::int8_t type, const std::string& name,
                         broker::TopicChange change, bool replaces_all,
                         broker::StatusCallback done) {
    const auto edit =
        [type, replaces_all, configs = std::move(change.configs),
         share = share_options_of(broker)](std::string_view bytes) -> Result<std::string> {
        auto values = broker::decode_config_values(bytes);
        if (!values) return values.error();
        if (replaces_all) values->clear();
        for (const broker::ConfigEntry& given : configs) {
            const broker::ConfigEntry entry = broker::canonical_config({.name = given.name}, given);
            values->erase(entry.name);
            if (entry.is_default) continue;
            WALRUS_RETURN_IF_ERROR(check_kept(type, entry, share));
            values->emplace(entry.name, entry.value);
        }
        if (const GroupTimes times = times_in(*values);
            std::cmp_less_equal(times.session_ms, times.heartbeat_ms))
            return Error{Errc::kInvalidArgument,
                         std::string(kSessionConfig) + " must be above " + kHeartbeatConfig};
        if (const broker::ShareConfig config = broker::share_config(*values, share);
            config.session_ms <= config.heartbeat_ms)
            return Error{Errc::kInvalidArgument,
                         "share.session.timeout.ms must be above share.heartbeat.interval.ms"};
        return broker::encode_config_values(*values);
    };
    broker::Notebook* const notebook = broker.notebook();
    const std::string note = broker::configs_note(type, name);
    if (notebook != nullptr && !change.validate_only)
        return notebook->write(note, edit, std::move(done));
    const auto edited = edit(notebook == nullptr ? "" : notebook->read(note));
    if (!edited) return done(edited.error());
    done(change.validate_only || edited->empty()
             ? Status()
             : Error{Errc::kUnsupported, "only topics keep configs here"});
}

std::string kept_configs_warning(std::int8_t type,
                                 const std::vector<broker::ConfigEntry>& configs) {
    std::string all;
    for (const broker::ConfigEntry& entry : configs)
        if (type == kBrokerResource && !entry.is_default && !is_throttle_rate(entry.name))
            all += (all.empty() ? "" : "; ") + entry.name + " is kept and has no effect";
    return all;
}

GroupTimes group_times(broker::Broker& broker, const std::string& group) {
    return times_in(kept_values(broker, kGroupResource, group));
}

}  // namespace walrus::node::kafka
