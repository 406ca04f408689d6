#include "walrus/broker/topics/remote_configs.h"

#include <fmt/format.h>

#include "walrus/broker/topics/topic_config_table.h"

namespace walrus::broker {
namespace {

// The three configs that limit either the age or the size of what is kept.
struct RetentionNames {
    std::string_view total;
    std::string_view local;
    std::string_view copy_lag;
};

Status check_local_retention(const ClusterConfigs& configs, const cluster::TopicConfig& config,
                             const RetentionNames& names) {
    constexpr std::int64_t kLikeTotal = -2;
    const auto number = [&](std::string_view name) {
        return config_number(configs.setting(config, name)).value_or(-1);
    };
    const std::int64_t total = std::max<std::int64_t>(number(names.total), -1);
    const std::int64_t local = number(names.local) == kLikeTotal ? total : number(names.local);
    if (total >= 0 && (local < 0 || local > total))
        return Error{
            Errc::kInvalidArgument,
            fmt::format("config {}: {} exceeds {}, which is {}", names.local,
                        local < 0 ? "-1 (unlimited)" : std::to_string(local), names.total, total)};
    if (local != total && configs.setting(config, kCopyDisableConfig) == "true")
        return Error{
            Errc::kInvalidArgument,
            fmt::format("config {}: must be -2 or equal to {} while {} is true, because no "
                        "further segment is uploaded",
                        names.local, names.total, kCopyDisableConfig)};
    if (local >= 0 && number(names.copy_lag) > local)
        return Error{
            Errc::kInvalidArgument,
            fmt::format("config {}: {} must not be greater than the local retention, which "
                        "is {}",
                        names.copy_lag, number(names.copy_lag), local)};
    return {};
}

Status check_enabling(const Core& core) {
    if (core.options.remote == nullptr)
        return Error{Errc::kInvalidArgument,
                     "config remote.storage.enable: 'true' requires an object store; start all "
                     "brokers with --object-store"};
    return {};
}

}  // namespace

Status check_remote_configs(const Core& core, const cluster::TopicConfig* before,
                            const cluster::TopicConfig& config) {
    const bool was_enabled = before != nullptr && cluster::has_remote_storage(*before);
    if (!cluster::has_remote_storage(config)) return {};
    if (!was_enabled) WALRUS_RETURN_IF_ERROR(check_enabling(core));
    WALRUS_RETURN_IF_ERROR(check_local_retention(
        core.configs, config, {"retention.ms", kLocalRetentionMsConfig, kCopyLagMsConfig}));
    return check_local_retention(
        core.configs, config, {"retention.bytes", kLocalRetentionBytesConfig, kCopyLagBytesConfig});
}

}  // namespace walrus::broker
