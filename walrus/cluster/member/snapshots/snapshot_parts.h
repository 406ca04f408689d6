// What the classes that take, send and receive metadata snapshots work with.
#pragma once

#include <functional>

#include "walrus/base/result.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/raft/raft.h"
#include "walrus/raft/storage/storage.h"

namespace walrus::member {

// The references outlive those classes, and `jobs` is stopped before any of them is destroyed.
struct SnapshotParts {
    raft::Raft& raft;
    raft_storage::Storage& store;
    Jobs& jobs;
    std::function<void()> wake;              // Requests another call of RaftHost::work().
    std::function<void(const Error&)> fail;  // Reports an error that ends the broker.
};

}  // namespace walrus::member
