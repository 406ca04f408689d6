// The documentation of topic configs, for DescribeConfigs and for the manual's reference.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace walrus::node::kafka {

// Returns nothing if there is no topic config with this name.
std::optional<std::string> topic_config_documentation(std::string_view name);

}  // namespace walrus::node::kafka
