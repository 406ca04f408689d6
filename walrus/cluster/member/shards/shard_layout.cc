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

// Returns nothing if the store is in none of the directories.
Result<std::optional<StoreDirectory>> find_store(const MemberOptions& options,
                                                 const MemberFile& file,
                                                 const std::vector<std::string>& parents,
                                                 std::size_t number) {
    std::optional<StoreDirectory> found;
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
                                     number, found->path, store.directory)};
        if (number <= file.shard_disks.size() && identity->disk != file.shard_disks[number - 1])
            return Error{Errc::kInvalidArgument,
                         fmt::format("cannot open shard {}: {} holds another shard's data; restore "
                                     "the right directory, or replace the broker",
                                     number, store.directory)};
        found = {store.directory, parent};
    }
    return found;
}

// Returns the stores that `file` lists, and a new one for each extra directory that needs it.
Result<std::vector<StoreDirectory>> plan_stores(const MemberOptions& options,
                                                const MemberFile& file) {
    std::vector<std::string> parents = options.shards.extra_directories;
    parents.insert(parents.begin(), options.directory);
    std::vector<bool> has_store(parents.size());
    has_store[0] = true;
    std::vector<StoreDirectory> stores;
    for (std::size_t number = 1;; ++number) {
        const bool is_listed = number <= file.shard_disks.size();
        const auto unused =
            static_cast<std::uint32_t>(std::ranges::find(has_store, false) - has_store.begin());
        if (!is_listed && unused == parents.size()) return stores;
        if (!is_listed && options.shards.count == 1) {
            log(LogLevel::kWarn,
                "a data directory has no shard and stays empty; raise the setting shards, or set "
                "it to 0");
            return stores;
        }
        const auto found = find_store(options, file, parents, number);
        if (!found) return found.error();
        // An empty replacement would have forgotten the fences and records of the lost store.
        if (!*found && is_listed)
            return Error{
                Errc::kInvalidArgument,
                fmt::format(
                    "cannot open shard {0}: there is no shard-{0} in {1}; mount its disk and list "
                    "it in extra_data_dirs, or replace the broker if the disk is lost",
                    number, fmt::join(parents, " or "))};
        stores.push_back(*found ? **found
                                : StoreDirectory{shard_store(parents[unused], number), unused});
        has_store[stores.back().parent] = true;
    }
}

}  // namespace

Result<ShardLayout> plan_shards(const MemberOptions& options, const MemberFile& file) {
    Result<std::vector<StoreDirectory>> stores = plan_stores(options, file);
    if (!stores) return std::move(stores).error();
    ShardLayout layout{.stores = *std::move(stores)};
    // Only the first store of each directory takes new partitions.
    std::vector<ShardPlace> first = {{}};
    std::vector<ShardPlace> others;
    for (std::uint32_t number = 1; number <= layout.stores.size(); ++number) {
        const std::uint32_t parent = layout.stores[number - 1].parent;
        const bool is_first = options.shards.count != 1 &&
                              std::ranges::count(first, parent, &ShardPlace::directory) == 0;
        (is_first ? first : others).push_back({number, parent, is_first});
    }
    const std::size_t wanted = std::max<std::size_t>(options.shards.count, first.size());
    for (std::size_t i = 0; wanted > 1 && i < wanted; ++i)
        layout.shards.push_back(first[i % first.size()]);
    layout.shards.insert(layout.shards.end(), others.begin(), others.end());
    return layout;
}

}  // namespace walrus::member
