// Survivor: the directory of a stopped broker during a recovery.
#pragma once

#include <memory>
#include <string>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/raft/storage/storage.h"
#include "walrus/recovery/plan.h"
#include "walrus/recovery/recovery.h"

namespace walrus::recovery {

// The lock of the Raft store keeps the broker from starting, until the member file does so.
class Survivor {
public:
    // kBusy: the broker is running.
    static Result<Survivor> open(env::Env& env, const BrokerDirectories& directories, Clock* clock,
                                 Random* random);

    const member::MemberFile& file() const { return file_; }
    // Opens the store of every shard as a start would, and changes no record.
    Result<Inventory> take_inventory() const;
    // Returns the inventories of the last recovery that began here.
    Result<Inventories> stored_inventories() const;

    // Both steps may be repeated.  After begin(), the broker does not start until complete() is
    // done.
    Status begin(const Plan& plan);
    Status complete(const Plan& plan);

private:
    Survivor() = default;

    Status open_raft_store();
    Status read_metadata(Inventory& inventory) const;
    // Adds the replicas of one store, and returns its disk id.
    Result<cluster::DiskId> read_replicas(const std::string& directory, Inventory& inventory) const;
    Status replace_raft_store(const Plan& plan);
    std::string inventories_path() const;

    member::MemberOptions options_;
    member::MemberFile file_;
    std::unique_ptr<env::File> lock_;              // It excludes other recoveries.
    std::unique_ptr<raft_storage::Storage> raft_;  // Null if an earlier run was interrupted.
};

}  // namespace walrus::recovery
