#include "walrus/recovery/survivor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/base/random.h"
#include "walrus/cluster/member/disks/store_layout.h"
#include "walrus/cluster/member/settings.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/env/whole_file.h"
#include "walrus/wal/format.h"

namespace walrus::recovery {
namespace {

using member::MemberPhase;

// Returns the smallest file size of the store's WALs.  The broker's settings are not known here.
Result<std::uint64_t> wal_file_bytes(env::Env& env, const std::string& store) {
    std::uint64_t size_bytes = UINT64_MAX;
    for (const std::string_view name : {"wal", "process", "os-interval"}) {
        const auto text =
            env::read_whole(env, fmt::format("{}/{}/{}", store, name, wal::kFormatFileName));
        if (!text && text.error().code == Errc::kNotFound && name != "wal") continue;
        if (!text) return Error{Errc::kIo, text.error().message};
        const Result<wal::LogFormat> format = wal::decode_log_format(*text);
        if (!format) return format.error();
        size_bytes = std::min(size_bytes, format->file_size);
    }
    return size_bytes;
}

}  // namespace

Result<Survivor> Survivor::open(env::Env& env, const BrokerDirectories& directories, Clock* clock,
                                Random* random) {
    auto lock =
        env.open(env::join_path(directories.main, "recovery.lock"), {.create = true, .lock = true});
    if (!lock && lock.error().code == Errc::kBusy)
        return Error{Errc::kBusy,
                     fmt::format("another recovery is using {}; wait until it has finished",
                                 directories.main)};
    if (!lock) return Error{Errc::kInvalidArgument, lock.error().message};
    const auto found = member::read_member_file(env, directories.main);
    if (!found) return found.error();
    if (!*found ||
        ((*found)->phase != MemberPhase::kMade && (*found)->phase != MemberPhase::kRecovering))
        return Error{
            Errc::kInvalidArgument,
            fmt::format("{} holds no member of a cluster; use the data_dir of a surviving broker",
                        directories.main)};
    Survivor survivor;
    survivor.lock_ = *std::move(lock);
    survivor.file_ = **found;
    if (survivor.file_.cluster_version > cluster::kMaxClusterVersion)
        return Error{
            Errc::kInvalidArgument,
            fmt::format(
                "{} requires cluster version {}; use the walrus-cli of the broker's release",
                directories.main, survivor.file_.cluster_version)};
    member::MemberOptions& options = survivor.options_;
    options.directory = directories.main;
    options.id = survivor.file_.node;
    options.extra_directories = directories.extra;
    options.threading = wal::Threading::kInline;
    options.sort_percent = 0;
    options.env = &env;
    options.clock = clock;
    options.random = random;
    options = member::with_real_seams(options);

    if (survivor.file_.phase == MemberPhase::kMade)
        WALRUS_RETURN_IF_ERROR(survivor.open_raft_store());
    return survivor;
}

Status Survivor::open_raft_store() {
    raft_storage::Options store = member::raft_store_options(options_, file_.current_cluster());
    const Result<std::uint64_t> file_bytes = wal_file_bytes(*options_.env, store.directory);
    if (!file_bytes) return file_bytes.error();
    store.file_size_bytes = *file_bytes;
    auto opened = raft_storage::Storage::open(std::move(store));
    if (!opened && opened.error().code == Errc::kBusy)
        return Error{Errc::kBusy,
                     fmt::format("cannot recover {}: broker {} is running; stop it first",
                                 options_.directory, options_.id)};
    if (!opened) return opened.error();
    raft_ = *std::move(opened);
    return {};
}

// --- reading ---

Result<Inventory> Survivor::take_inventory() const {
    if (raft_ == nullptr)
        return Error{
            Errc::kInvalidArgument,
            fmt::format("a recovery of broker {} was interrupted; repeat that command first",
                        options_.id)};
    const auto layout = member::find_stores(options_, file_);
    if (!layout)
        return Error{layout.error().code,
                     fmt::format("{} (pass each of extra_data_dirs as --extra-data-dir)",
                                 layout.error().message)};
    Inventory inventory{.cluster = file_.current_cluster(),
                        .nonce = options_.random->next(),
                        .wall_ms = options_.clock->wall_ms()};
    WALRUS_RETURN_IF_ERROR(read_metadata(inventory));
    for (const member::StorePlace& store : *layout) {
        if (store.state == member::StorePlace::State::kOffline)
            return Error{Errc::kInvalidArgument,
                         fmt::format("cannot recover broker {}: one of its extra data directories "
                                     "is empty or unreadable; mount its disk, or start that broker "
                                     "once with --forget-offline-data-dirs",
                                     options_.id)};
        if (!store.is_online()) continue;
        const auto disk = read_replicas(store.path, inventory);
        if (!disk) return disk.error();
        if (&store == &layout->front()) inventory.broker = {options_.id, *disk};
    }
    return inventory;
}

Status Survivor::read_metadata(Inventory& inventory) const {
    const raft::Restored log = raft_->restored();
    Result<cluster::ClusterState> state = cluster::ClusterState();
    if (log.snapshot.index > 0) {
        const auto reader = raft_->open_snapshot();
        if (!reader) return reader.error();
        state = cluster::ClusterState::restore(
            cluster::decode_snapshot([&](std::uint64_t position, std::uint64_t bytes) {
                return reader->read_body(position, bytes);
            }));
        if (!state) return state.error();
    }
    inventory.last_index = log.snapshot.index;
    inventory.last_term = log.snapshot.term;
    // The lost brokers may have committed, and acted on, entries beyond the stored commit index.
    for (const raft::Entry& entry : log.entries) {
        if (entry.index <= log.snapshot.index) continue;
        if (entry.kind == raft::EntryKind::kCommand)
            state->apply(entry.index, as_bytes(entry.data.text()));
        inventory.last_index = entry.index;
        inventory.last_term = entry.term;
    }
    inventory.metadata = state->snapshot();
    return {};
}

Result<cluster::DiskId> Survivor::read_replicas(const std::string& directory,
                                                Inventory& inventory) const {
    constexpr std::uint64_t kLargeRingBytes = 256 << 20;
    const Result<std::uint64_t> file_bytes = wal_file_bytes(*options_.env, directory);
    if (!file_bytes) return file_bytes.error();
    replica_store::Options options = member::replica_store_options(options_, file_.cluster);
    options.directory = directory;
    options.file_size_bytes = *file_bytes;
    options.ring_size_bytes = std::min(*file_bytes, kLargeRingBytes);
    const auto store = replica_store::ReplicaStore::open(std::move(options));
    if (!store) return store.error();
    const auto add = [&](const cluster::SegmentKey& key, cluster::Epoch promised,
                         const cluster::Mark& end) {
        inventory.highest_epoch = std::max(inventory.highest_epoch, promised);
        // An interrupted move between data directories leaves a replica in two stores.
        if (end.length > 0 && end.length > inventory.replicas[key].length)
            inventory.replicas[key] = end;
    };
    for (const auto& replica : (*store)->take_retired())
        add(replica.key, replica.promised, replica.end);
    for (const auto& [key, replica] : (*store)->take_restored())
        add(key, replica.promised,
            replica.tail.empty() ? replica.trusted : replica.tail.back().end);
    WALRUS_RETURN_IF_ERROR((*store)->close());  // The ends are now durable in every class.
    return (*store)->disk();
}

std::string Survivor::inventories_path() const {
    return env::join_path(options_.directory, "recovery");
}

Result<Inventories> Survivor::stored_inventories() const {
    return read_inventories(*options_.env, inventories_path());
}

// --- writing ---

Status Survivor::begin(const Plan& plan) {
    if (file_.current_cluster() == plan.cluster) return {};
    WALRUS_RETURN_IF_ERROR(write_inventories(*options_.env, inventories_path(), plan.inventories));
    file_.phase = MemberPhase::kRecovering;
    file_.recoveries.push_back(plan.cluster);
    file_.drained = false;
    file_.peers = plan.peer_addresses;
    file_.peers.erase(file_.node);
    return member::write_member_file(*options_.env, options_.directory, file_);
}

Status Survivor::complete(const Plan& plan) {
    if (file_.phase == MemberPhase::kMade) return {};
    WALRUS_RETURN_IF_ERROR(replace_raft_store(plan));
    file_.phase = MemberPhase::kMade;
    return member::write_member_file(*options_.env, options_.directory, file_);
}

// The store must have the new cluster number, because brokers that join check it in snapshots.
Status Survivor::replace_raft_store(const Plan& plan) {
    const Result<std::uint64_t> file_bytes = wal_file_bytes(
        *options_.env, member::replica_store_options(options_, file_.cluster).directory);
    if (!file_bytes) return file_bytes.error();
    options_.log_file_bytes = *file_bytes;
    const raft_storage::Options store = member::raft_store_options(options_, plan.cluster);
    raft_.reset();
    WALRUS_RETURN_IF_ERROR(env::remove_files(*options_.env, store.directory));
    return raft_storage::Storage::format(store, plan.members, {plan.index, plan.metadata});
}

}  // namespace walrus::recovery
