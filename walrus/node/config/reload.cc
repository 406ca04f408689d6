#include "walrus/node/config/reload.h"

#include <fmt/format.h>

#include "walrus/node/config/door_settings.h"

namespace walrus::node {

Reload reload(const ResolvedConfig& running, const ResolvedConfig& read) {
    Reload result{.config = running};
    Config& config = result.config.config;
    config.log_file = read.config.log_file;
    config.log_level = read.config.log_level;
    config.log_format = read.config.log_format;
    keep_door_settings(read.config, config);
    for (const Setting& setting : settings()) {
        const std::string now = setting.show(config);
        const std::string wanted = setting.show(read.config);
        const std::string name(setting.name);
        if (now != wanted) {
            result.need_restart += (result.need_restart.empty() ? "" : ", ") + name;
        } else if (now != setting.show(running.config)) {
            result.taken += fmt::format("{}{} = {}", result.taken.empty() ? "" : ", ", name, now);
            result.config.origins.erase(name);
            if (const auto origin = read.origins.find(name); origin != read.origins.end())
                result.config.origins.insert(*origin);
        }
    }
    return result;
}

}  // namespace walrus::node
