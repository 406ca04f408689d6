// Configs of brokers and groups that requests can set.  Each resource has a note of the metadata:
// version u8 (1), then names and values as base/wire.h writes them.
#pragma once

#include "walrus/broker/broker.h"

namespace walrus::node::kafka {

// Kafka's numbers.
inline constexpr std::int8_t kTopicResource = 2;
inline constexpr std::int8_t kBrokerResource = 4;
inline constexpr std::int8_t kGroupResource = 32;

// Of a group all, with the defaults; of a broker those that were set.
std::vector<broker::ConfigEntry> kept_configs(broker::Broker& broker, std::int8_t type,
                                              const std::string& name);

// With `replaces_all`, every config that the change does not name is reset.
// kInvalidArgument: a name or value that cannot be.
void change_kept_configs(broker::Broker& broker, std::int8_t type, const std::string& name,
                         broker::TopicChange change, bool replaces_all,
                         broker::StatusCallback done);
// Which of them have no effect; "": none.
std::string kept_configs_warning(std::int8_t type, const std::vector<broker::ConfigEntry>& configs);

struct GroupTimes {
    std::int32_t heartbeat_ms = 0;
    std::uint64_t session_ms = 0;
};
GroupTimes group_times(broker::Broker& broker, const std::string& group);

}  // namespace walrus::node::kafka
