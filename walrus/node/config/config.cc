#include "walrus/node/config/config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "walrus/base/text.h"
#include "walrus/node/config/config_check.h"

namespace walrus::node {

std::string Config::node_dir() const {
    return fmt::format("{}/node_{}", data_dir, node_id);
}

std::vector<std::string> Config::node_dirs() const {
    std::vector<std::string> all = {node_dir()};
    for (const std::string& extra : extra_data_dirs)
        all.push_back(fmt::format("{}/node_{}", extra, node_id));
    return all;
}

std::string Config::local_dir() const {
    return node_dir() + "/user_data";
}

std::string Config::cluster_dir() const {
    return node_dir() + "/cluster";
}

std::string Config::advertised_raft_host() const {
    return raft_advertise_host.empty() ? raft_host : raft_advertise_host;
}

std::string Config::advertised_kafka_host() const {
    return kafka_advertise_host.empty() ? kafka_host : kafka_advertise_host;
}

const Setting* find_setting(std::string_view name) {
    const auto found = std::ranges::find_if(settings(), [name](const Setting& setting) {
        return setting.name == name || (!name.empty() && setting.standard_name == name);
    });
    return found == settings().end() ? nullptr : &*found;
}

std::vector<std::string> setting_names() {
    std::vector<std::string> names;
    for (const Setting& setting : settings()) {
        names.emplace_back(setting.name);
        if (!setting.standard_name.empty()) names.emplace_back(setting.standard_name);
    }
    return names;
}

std::string suggestion(std::string_view name, std::span<const std::string> known) {
    constexpr std::size_t kFar = 4;
    const std::string* nearest = nullptr;
    std::size_t distance = std::min(kFar, name.size() / 2 + 1);
    for (const std::string& candidate : known) {
        const std::size_t here = edit_distance(name, candidate);
        if (here < distance) nearest = &candidate;
        distance = std::min(distance, here);
    }
    return nearest == nullptr ? "" : ", did you mean '" + *nearest + "'?";
}

std::string flag_of(std::string_view name) {
    std::string flag = "--" + std::string(name);
    std::ranges::replace(flag, '_', '-');
    return flag;
}

std::string variable_of(std::string_view name) {
    std::string variable = "WALRUS_";
    for (const char c : name)
        variable += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    return variable;
}

Result<ResolvedConfig> resolve_config(std::span<const Given> given,
                                      const ImportedConfig& imported) {
    ResolvedConfig resolved;
    resolved.config.imported = imported;
    std::vector<std::string> problems;
    for (const Given& one : given) {
        const Setting* setting = find_setting(one.name);
        if (setting == nullptr) {
            problems.push_back(fmt::format("{}: unknown setting {}", one.origin, one.name));
            continue;
        }
        if (const Status status = setting->set(resolved.config, one.values); !status)
            problems.push_back(
                fmt::format("{}: {}: {}", one.origin, one.name, status.error().message));
        resolved.origins[std::string(setting->name)] = one.origin;
    }
    // A client CA would have no effect unless clients are asked for a certificate.
    Config& config = resolved.config;
    if (!config.client_tls_files.authority.empty() && !resolved.origins.contains("client_tls_auth"))
        config.client_tls_auth = net::ClientProof::kAsked;
    // In a file they would stay.  The next disk that is not mounted would then be forgotten too, or
    // its broker would take the bucket from the running cluster.
    for (const auto& [name, is_set] :
         {std::pair("forget_offline_data_dirs", config.forget_offline_data_dirs),
          std::pair("restore_from_object_store", config.restore_from_object_store)}) {
        if (!is_set) continue;
        const std::string& origin = resolved.origins[name];
        if (!origin.starts_with("--") && !origin.starts_with("WALRUS_"))
            problems.push_back(
                fmt::format("{}: {}: a config file cannot set this; pass {} for one start", origin,
                            name, flag_of(name)));
    }
    if (problems.empty()) problems = problems_of(config);
    if (problems.empty()) return resolved;
    return Error{Errc::kInvalidArgument, fmt::format("{}", fmt::join(problems, "\n"))};
}

std::string print_config(const ResolvedConfig& resolved) {
    std::string out;
    for (const Setting& setting : settings()) {
        const auto origin = resolved.origins.find(setting.name);
        // The output is a valid file, and in a file this line would fix the id.
        const bool is_comment = setting.name == "node_id" && !resolved.has_fixed_id();
        const std::string line =
            is_comment ? "# node_id is assigned through the seeds"
                       : fmt::format("{} = {}", setting.name, setting.show(resolved.config));
        out += fmt::format("{:<40} # {}\n", line,
                           origin == resolved.origins.end() ? "default" : origin->second);
    }
    return out;
}

}  // namespace walrus::node
