// ObjectStoreHost: the object store of a walrusd, and the threads that call it.
#pragma once

#include <memory>
#include <string>

#include "walrus/broker/remote/remote_context.h"
#include "walrus/cluster/member/member.h"
#include "walrus/node/config/config.h"
#include "walrus/node/memory/memory_plan.h"
#include "walrus/node/platform/platform.h"

namespace walrus::node {

// It must outlive the broker that uses its context.
class ObjectStoreHost {
public:
    // Does not contact the store.  kInvalidArgument: a setting is malformed.
    static Result<std::unique_ptr<ObjectStoreHost>> open(const Config& config, Platform& platform,
                                                         const ObjectStoreMemory& memory);
    ObjectStoreHost(const Config& config, Platform& platform, const ObjectStoreMemory& memory,
                    std::shared_ptr<objectstore::ObjectStore> store);

    const std::shared_ptr<broker::RemoteContext>& context() const { return context_; }
    // Interrupts the running requests, so that the broker can close.
    void cancel() { store_->cancel(); }
    // Creates the first member of a cluster from a checkpoint.  Blocks.
    Status restore(const Config& config, const member::MemberOptions& options);

private:
    Platform& platform_;
    const std::shared_ptr<objectstore::ObjectStore> store_;
    const std::unique_ptr<Workers> downloads_;
    const std::unique_ptr<Workers> uploads_;
    std::shared_ptr<broker::RemoteContext> context_;
};

// Tests the configured store, if there is one, for --check-config.  Returns a warning or "".
Result<std::string> check_object_store(const Config& config, Platform& platform);

}  // namespace walrus::node
