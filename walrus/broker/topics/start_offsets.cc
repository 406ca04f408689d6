#include "walrus/broker/topics/start_offsets.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "walrus/base/text.h"

namespace walrus::broker {

Result<std::vector<std::uint64_t>> take_start_offsets(TopicSpec& spec) {
    std::vector<std::uint64_t> offsets;
    const auto config = std::ranges::find(spec.configs, "walrus.start.offsets", &ConfigEntry::name);
    if (config == spec.configs.end()) return offsets;
    std::istringstream list(config->value);
    for (std::string text; std::getline(list, text, ',');) {
        const auto offset = parse_number<std::uint64_t>(text);
        if (!offset || *offset >= cluster::kStartOffsetBound || offsets.size() == spec.partitions)
            return Error{
                Errc::kInvalidArgument,
                fmt::format(
                    "walrus.start.offsets: expected up to {} offsets below {}, separated by commas",
                    spec.partitions, cluster::kStartOffsetBound)};
        offsets.push_back(*offset);
    }
    spec.configs.erase(config);
    return offsets;
}

}  // namespace walrus::broker
