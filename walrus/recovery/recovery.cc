#include "walrus/recovery/recovery.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/recovery/survivor.h"
#include "walrus/recovery/upload_check.h"

namespace walrus::recovery {
namespace {

using Survivors = std::vector<Survivor>;

Result<Survivors> open_survivors(env::Env& env, const Request& request) {
    Survivors survivors;
    for (const BrokerDirectories& directories : request.brokers) {
        Result<Survivor> survivor = Survivor::open(env, directories, request.clock, request.random);
        if (!survivor) return survivor.error();
        survivors.push_back(*std::move(survivor));
    }
    return survivors;
}

Result<Inventories> take_inventories(const Survivors& survivors) {
    Inventories inventories;
    for (const Survivor& survivor : survivors) {
        Result<Inventory> inventory = survivor.take_inventory();
        if (!inventory) return inventory.error();
        inventories.push_back(*std::move(inventory));
    }
    return inventories;
}

Result<Inventories> read_exports(env::Env& env, const std::vector<std::string>& paths) {
    Inventories inventories;
    for (const std::string& path : paths) {
        Result<Inventories> more = read_inventories(env, path);
        if (!more) return more;
        std::ranges::move(*more, std::back_inserter(inventories));
    }
    return inventories;
}

// Returns a survivor that holds a recovery which it or another survivor has not completed, or null.
const Survivor* find_interrupted(const Survivors& survivors) {
    for (const Survivor& survivor : survivors) {
        if (survivor.file().phase == member::MemberPhase::kRecovering) return &survivor;
        const std::vector<std::uint64_t> former = survivor.file().former_clusters();
        for (const Survivor& other : survivors)
            if (!former.empty() && other.file().current_cluster() == former.back())
                return &survivor;
    }
    return nullptr;
}

// Checks that a plan from earlier inventories still describes the survivor.
Status check_unchanged(const Survivor& survivor, const Plan& plan) {
    if (survivor.file().current_cluster() == plan.cluster) return {};
    const Result<Inventory> now = survivor.take_inventory();
    if (!now) return now.error();
    const auto before = std::ranges::find(plan.inventories, now->broker, &Inventory::broker);
    if (before == plan.inventories.end())
        return Error{Errc::kInvalidArgument,
                     fmt::format("broker {} is not part of the recovery of brokers {}; pass the "
                                 "--inventory of every survivor, including its own. A recovery "
                                 "that has begun cannot take in another broker",
                                 now->broker.node, fmt::join(plan.report.survivors, ", "))};
    if (before->cluster == now->cluster && before->replicas == now->replicas &&
        std::max(now->last_index, now->highest_epoch.value) < plan.index)
        return {};
    return Error{Errc::kInvalidArgument,
                 fmt::format("broker {} has changed since its inventory was taken; keep all "
                             "survivors stopped, and export their inventories again",
                             now->broker.node)};
}

}  // namespace

Result<Outcome> recover(env::Env& env, const Request& request) {
    Result<Survivors> survivors = open_survivors(env, request);
    if (!survivors) return survivors.error();
    const Survivor* interrupted = find_interrupted(*survivors);
    const bool is_fresh = interrupted == nullptr && request.inventory_files.empty();
    Result<Inventories> inventories = is_fresh ? take_inventories(*survivors)
                                      : interrupted != nullptr
                                          ? interrupted->stored_inventories()
                                          : read_exports(env, request.inventory_files);
    if (!inventories) return inventories.error();
    Result<Plan> plan = make_plan(*std::move(inventories));
    if (!plan) return plan.error();

    bool is_complete = interrupted == nullptr;
    for (const Survivor& survivor : *survivors) {
        if (!is_fresh) WALRUS_RETURN_IF_ERROR(check_unchanged(survivor, *plan));
        is_complete = is_complete && survivor.file().current_cluster() == plan->cluster;
    }
    if (is_complete || plan->report.lost_brokers.empty()) return Outcome::kNothingToDo;
    check_uploads(env, request.bucket, *plan);
    if (!request.confirm(plan->report)) return Outcome::kDeclined;

    for (Survivor& survivor : *survivors) WALRUS_RETURN_IF_ERROR(survivor.begin(*plan));
    for (Survivor& survivor : *survivors) WALRUS_RETURN_IF_ERROR(survivor.complete(*plan));
    return Outcome::kRecovered;
}

Status export_inventories(env::Env& env, const std::vector<BrokerDirectories>& brokers,
                          const std::string& path) {
    const Result<Survivors> survivors = open_survivors(env, {.brokers = brokers});
    if (!survivors) return survivors.error();
    if (find_interrupted(*survivors) != nullptr)
        return Error{
            Errc::kInvalidArgument,
            "a recovery was interrupted; complete it by running the command without --export"};
    const Result<Inventories> inventories = take_inventories(*survivors);
    if (!inventories) return inventories.error();
    return write_inventories(env, path, *inventories);
}

}  // namespace walrus::recovery
