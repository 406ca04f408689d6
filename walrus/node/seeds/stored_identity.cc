#include "walrus/node/seeds/stored_identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/base/text.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/env/whole_file.h"

namespace walrus::node {
namespace {

constexpr const char* kRemovalFile = "removed";

Result<std::vector<std::string>> list_if_present(env::Env& disk, const std::string& directory) {
    auto names = disk.list(directory);
    if (!names && names.error().code == Errc::kNotFound) return std::vector<std::string>();
    return names;
}

// Returns true if the directory of `config.node_id` must not be used again, and logs the reason.
Result<bool> is_abandoned(const Config& config, env::Env& disk) {
    const auto removal = env::read_or_empty(disk, env::join_path(config.node_dir(), kRemovalFile));
    if (!removal) return removal.error();
    if (!removal->empty()) {
        if (config.instance_id.empty() || *removal == config.instance_id + "\n")
            return Error{Errc::kAlreadyExists,
                         fmt::format("broker {} was removed from the cluster; to join again as a "
                                     "new broker, delete {} or change instance_id",
                                     config.node_id, config.node_dir())};
        log(LogLevel::kInfo, fmt::format("ignoring {}, because that broker was removed from the "
                                         "cluster; you can delete the directory",
                                         config.node_dir()));
        return true;
    }
    for (const std::string& directory : {config.node_dir(), config.cluster_dir()}) {
        const auto claim = env::read_or_empty(disk, env::join_path(directory, "claimed"));
        if (!claim) return claim.error();
        if (claim->empty()) continue;
        log(LogLevel::kWarn,
            fmt::format("ignoring {}, because that broker created a second cluster by mistake; "
                        "records that it acknowledged exist only in that directory",
                        config.node_dir()));
        return true;
    }
    return false;
}

Result<std::optional<StoredIdentity>> read_identity(const Config& config, env::Env& disk) {
    bool has_files = false;
    for (const std::string& directory : {config.cluster_dir(), config.local_dir()}) {
        const auto names = list_if_present(disk, directory);
        if (!names) return names.error();
        // A crash can leave only the temporary name of the first member file.
        has_files |= std::ranges::any_of(
            *names, [](const std::string& name) { return !name.starts_with("member."); });
    }
    if (!has_files) return std::optional<StoredIdentity>();
    const auto file = member::read_member_file(disk, config.cluster_dir());
    if (!file) return file.error();
    const bool is_joining = *file && (*file)->phase == member::MemberPhase::kJoining;
    return std::optional(StoredIdentity{config.node_id, is_joining ? (*file)->cluster : 0});
}

}  // namespace

Result<std::optional<StoredIdentity>> find_stored_identity(const ResolvedConfig& resolved,
                                                           env::Env& disk) {
    constexpr std::string_view kPrefix = "node_";
    Config config = resolved.config;
    if (resolved.has_fixed_id()) return read_identity(config, disk);
    const auto names = list_if_present(disk, config.data_dir);
    if (!names) return names.error();
    std::optional<StoredIdentity> found;
    for (const std::string& name : *names) {
        if (!name.starts_with(kPrefix)) continue;
        config.node_id = parse_number<std::uint32_t>(name.substr(kPrefix.size())).value_or(0);
        if (config.node_id == 0) continue;
        const Result<bool> is_ignored = is_abandoned(config, disk);
        if (!is_ignored) return is_ignored.error();
        if (*is_ignored) continue;
        const auto identity = read_identity(config, disk);
        if (!identity) return identity.error();
        if (!*identity) continue;
        if (found)
            return Error{Errc::kInvalidArgument,
                         fmt::format("data_dir {} contains the brokers {} and {}; set node_id, or "
                                     "give each broker its own data_dir",
                                     config.data_dir, found->id, config.node_id)};
        found = *identity;
    }
    return found;
}

Status record_removal(const Config& config, env::Env& disk, const std::string& instance_id) {
    return env::replace_whole(disk, config.node_dir(), kRemovalFile, instance_id + "\n");
}

Status discard_join(const Config& config, env::Env& disk) {
    // After the rename, a crash cannot leave a part of the files under a broker's name.
    const std::string discarded = config.cluster_dir() + ".discarded";
    std::error_code ignored;
    std::filesystem::remove_all(discarded, ignored);
    WALRUS_RETURN_IF_ERROR(disk.rename(config.cluster_dir(), discarded));
    WALRUS_RETURN_IF_ERROR(disk.sync_dir(config.node_dir()));
    std::filesystem::remove_all(discarded, ignored);
    std::filesystem::remove(config.node_dir(), ignored);
    return {};
}

}  // namespace walrus::node
