#include "walrus/cluster/member/disks/store_layout.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <future>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/disks/reserve_file.h"
#include "walrus/cluster/member/settings.h"

namespace walrus::member {
namespace {

using replica_store::ReplicaStore;
using State = StorePlace::State;

std::vector<std::string> directories_of(const MemberOptions& options) {
    std::vector<std::string> all = options.extra_directories;
    all.insert(all.begin(), options.directory);
    return all;
}

std::string store_path(const std::string& directory, std::size_t number) {
    return fmt::format("{}/shard-{}/replicas", directory, number);
}

// Without a recorded placement, the broker would not know which replicas it has lost.
bool may_go_offline(const MemberFile& file, std::uint32_t directory, const Error& error) {
    return file.placement && directory > 0 && replica_store::is_damage(error);
}

// Returns an offline store if it is in none of the directories.
Result<StorePlace> find_store(const MemberOptions& options, const MemberFile& file,
                              std::size_t number) {
    const std::vector<std::string> directories = directories_of(options);
    StorePlace found{.state = State::kOffline};
    replica_store::Options store = replica_store_options(options, file.cluster);
    for (std::uint32_t directory = 0; directory < directories.size(); ++directory) {
        store.directory = store_path(directories[directory], number);
        const auto identity = ReplicaStore::identify(store);
        if (!identity && identity.error().code == Errc::kNotFound) continue;
        if (!identity && may_go_offline(file, directory, identity.error())) {
            log(LogLevel::kError, fmt::format("cannot read data directory {}: {}",
                                              directories[directory], identity.error().message));
            continue;
        }
        if (!identity) return identity.error();
        if (found.is_online())
            return Error{
                Errc::kInvalidArgument,
                fmt::format(
                    "cannot open the folder shard-{}: it is in both {} and {}; keep only the "
                    "directory that the broker used last",
                    number, found.path, store.directory)};
        if (number <= file.shard_disks.size() && identity->disk != file.shard_disks[number - 1])
            return Error{
                Errc::kInvalidArgument,
                fmt::format(
                    "cannot open the folder shard-{}: {} holds another shard's data; restore "
                    "the right directory, or replace the broker",
                    number, store.directory)};
        found = {State::kOnline, store.directory, directory};
    }
    return found;
}

std::vector<std::uint32_t> directories_without_store(const MemberOptions& options,
                                                     const std::vector<StorePlace>& places) {
    std::vector<std::uint32_t> empty;
    for (std::uint32_t directory = 1; directory <= options.extra_directories.size(); ++directory)
        if (std::ranges::none_of(places, [&](const StorePlace& place) {
                return place.is_online() && place.directory == directory;
            }))
            empty.push_back(directory);
    return empty;
}

// While a store is offline, an empty directory may be the mount point of its disk.
Status add_new_stores(const MemberOptions& options, const MemberFile& file,
                      std::vector<StorePlace>& places) {
    if (std::ranges::count(places, State::kOffline, &StorePlace::state) > 0) return {};
    for (std::vector<std::uint32_t> empty;
         !(empty = directories_without_store(options, places)).empty();) {
        // An interrupted start may have created the store without listing it.
        Result<StorePlace> place = find_store(options, file, places.size());
        if (!place) return std::move(place).error();
        if (!place->is_online())
            *place = {State::kOnline,
                      store_path(options.extra_directories[empty.front() - 1], places.size()),
                      empty.front()};
        places.push_back(*std::move(place));
    }
    return {};
}

// The stores are recovered at the same time, except in a deterministic test.
std::vector<Result<std::unique_ptr<ReplicaStore>>> recover(
    const MemberOptions& options, const MemberFile& file, const std::vector<StorePlace>& places,
    const std::function<void()>& on_progress) {
    using Opened = Result<std::unique_ptr<ReplicaStore>>;
    std::vector<std::future<Opened>> running;
    for (const StorePlace& place : places) {
        replica_store::Options store = replica_store_options(options, file.cluster);
        store.directory = place.path;
        store.on_progress = on_progress;
        if (!running.empty()) store.adopted_directory.clear();
        // The reserve of store 0 was released before the metadata log was opened.
        if (!running.empty() && place.is_online())
            ReserveFile(options, place.path).release_for_start();
        const bool is_parallel = !running.empty() && options.threading != wal::Threading::kInline;
        running.push_back(std::async(is_parallel ? std::launch::async : std::launch::deferred,
                                     [store, is_online = place.is_online()]() -> Opened {
                                         if (!is_online) return std::unique_ptr<ReplicaStore>();
                                         return ReplicaStore::open(store);
                                     }));
    }
    std::vector<Opened> opened;
    opened.reserve(running.size());
    for (std::future<Opened>& each : running) opened.push_back(each.get());
    return opened;
}

}  // namespace

Result<std::vector<StorePlace>> find_stores(const MemberOptions& options, const MemberFile& file) {
    std::vector<StorePlace> places = {
        {.path = replica_store_options(options, file.cluster).directory}};
    for (const cluster::DiskId disk : file.shard_disks) {
        Result<StorePlace> place = disk == 0 ? StorePlace{.state = State::kForgotten}
                                             : find_store(options, file, places.size());
        if (!place) return std::move(place).error();
        places.push_back(*std::move(place));
    }
    // If every directory has a store, the missing one has probably been left out by mistake.
    const bool is_expected =
        options.forgets_offline_stores || !directories_without_store(options, places).empty();
    const auto missing = std::ranges::find(places, State::kOffline, &StorePlace::state);
    if (missing == places.end() || (file.placement && is_expected)) return places;
    return Error{
        Errc::kInvalidArgument,
        fmt::format(
            "cannot open all replicas: there is no shard-{0} in {1}; mount its disk "
            "and list it in extra_data_dirs, or {2} if the disk is gone for good",
            missing - places.begin(), fmt::join(directories_of(options), " or "),
            file.placement ? "start once with --forget-offline-data-dirs" : "replace the broker")};
}

Result<OpenedStores> open_stores(const MemberOptions& options, MemberFile& file,
                                 const std::function<void()>& on_progress) {
    Result<std::vector<StorePlace>> places = find_stores(options, file);
    if (!places) return std::move(places).error();
    OpenedStores stores{.places = *std::move(places)};
    for (std::size_t number = 1; number < stores.places.size(); ++number) {
        StorePlace& place = stores.places[number];
        if (place.state != State::kOffline || !options.forgets_offline_stores) continue;
        place.state = State::kForgotten;
        file.shard_disks[number - 1] = 0;
        log(LogLevel::kWarn,
            fmt::format("forgetting the folder shard-{} and the replicas in it for good", number));
    }
    WALRUS_RETURN_IF_ERROR(add_new_stores(options, file, stores.places));
    for (auto& opened : recover(options, file, stores.places, on_progress)) {
        const std::size_t number = stores.parts.size();
        StorePlace& place = stores.places[number];
        const bool is_new = number > file.shard_disks.size();
        if (!opened && (is_new || !may_go_offline(file, place.directory, opened.error())))
            return std::move(opened).error();
        if (!opened) {
            log(LogLevel::kError,
                fmt::format("cannot open {}: {}", place.path, opened.error().message));
            place.state = State::kOffline;
        }
        if (is_new && !(*opened)->partitions().empty())
            return Error{
                Errc::kInvalidArgument,
                fmt::format("cannot create the folder shard-{}: {} already contains records; check "
                            "that data_dir and extra_data_dirs belong together",
                            number, place.path)};
        if (is_new) file.shard_disks.push_back((*opened)->disk());
        stores.parts.push_back(opened ? *std::move(opened) : nullptr);
    }
    for (const std::uint32_t directory : directories_without_store(options, stores.places))
        log(LogLevel::kError,
            fmt::format("data directory {} is offline, and the broker starts without its replicas; "
                        "mount its disk and restart, or start once with "
                        "--forget-offline-data-dirs if the disk is new and empty",
                        options.extra_directories[directory - 1]));
    return stores;
}

}  // namespace walrus::member
