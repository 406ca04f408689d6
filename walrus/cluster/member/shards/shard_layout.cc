#include "walrus/cluster/member/shards/shard_layout.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>

#include "walrus/base/log.h"
#include "walrus/cluster/member/settings.h"

namespace walrus::member {
namespace {

std::string shard_store(const std::string& parent, std::size_t number) {
    return fmt::format("{}/shard-{}/replicas", parent, number);
}

// Returns nothing if the shard is in none of the directories.
Result<std::optional<ShardDirectory>> find_shard(const MemberOptions& options,
                                                 const MemberFile& file,
                                                 const std::vector<std::string>& parents,
                                                 std::size_t number) {
    std::optional<ShardDirectory> found;
    replica_store::Options store = replica_store_options(options, file.cluster);
    for (std::uint32_t parent = 0; parent < parents.size(); ++parent) {
        store.directory = shard_store(parents[parent], number);
        const auto identity = replica_store::ReplicaStore::identify(store);
        if (!identity && identity.error().code == Errc::kNotFound) continue;
        if (!identity) return identity.error();
        if (found)
            return Error{Errc::kInvalidArgument,
                         fmt::format("cannot open shard {}: it is in both {} and {}; keep only the "
                                     "directory that the broker used last",
                                     number, found->store, store.directory)};
        if (number <= file.shard_disks.size() && identity->disk != file.shard_disks[number - 1])
            return Error{Errc::kInvalidArgument,
                         fmt::format("cannot open shard {}: {} holds another shard's data; restore "
                                     "the right directory, or replace the broker",
                                     number, store.directory)};
        found = {store.directory, parent};
    }
    return found;
}

}  // namespace

Result<ShardLayout> plan_shards(const MemberOptions& options, const MemberFile& file) {
    std::vector<std::string> parents = options.shards.extra_directories;
    parents.insert(parents.begin(), options.directory);
    std::vector<std::size_t> counts(parents.size());
    const std::uint32_t wanted = options.shards.count == 1 ? 0 : options.shards.count;
    const auto has_unused_directory = [&] {
        return parents.size() > 1 && std::ranges::min(counts) == 0;
    };
    ShardLayout layout;
    for (std::size_t number = 1; number <= file.shard_disks.size() || number <= wanted ||
                                 (options.shards.count == 0 && has_unused_directory());
         ++number) {
        const auto found = find_shard(options, file, parents, number);
        if (!found) return found.error();
        // An empty replacement would have forgotten the fences and records of the lost shard.
        if (!*found && number <= file.shard_disks.size())
            return Error{
                Errc::kInvalidArgument,
                fmt::format(
                    "cannot open shard {0}: there is no shard-{0} in {1}; mount its disk and list "
                    "it in extra_data_dirs, or replace the broker if the disk is lost",
                    number, fmt::join(parents, " or "))};
        const auto emptiest =
            static_cast<std::uint32_t>(std::ranges::min_element(counts) - counts.begin());
        layout.directories.push_back(
            found->value_or(ShardDirectory{shard_store(parents[emptiest], number), emptiest}));
        ++counts[layout.directories.back().parent];
    }
    if (has_unused_directory())
        log(LogLevel::kWarn,
            "a data directory has no shard and stays empty; raise the setting shards, or set it to "
            "0");
    layout.active =
        options.shards.count == 0 ? static_cast<std::uint32_t>(layout.directories.size()) : wanted;
    return layout;
}

}  // namespace walrus::member
