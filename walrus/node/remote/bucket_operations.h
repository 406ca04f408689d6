// BucketOperations: starts the slow admin requests for the object store, and serves their polls.
//
// Operations exist only in the memory of the broker that took the request.  The responses are
// described in docs/reference/admin-api.md.
#pragma once

#include <list>
#include <map>
#include <string>
#include <string_view>

#include "walrus/node/cluster/member_admin.h"
#include "walrus/node/remote/bucket_operation.h"

namespace walrus::node {

// Used on the main loop.  `storage` must outlive it.
class BucketOperations {
public:
    explicit BucketOperations(broker::RemoteStorage& storage);
    ~BucketOperations() { close(); }

    static bool handles(const OperationRequest& request);
    // Starts or polls an operation.  Responds when the operation ends, or after a short wait.
    // kInvalidArgument: a parameter is wrong.  kBusy: too many operations are running.
    // kNotFound: the polled operation is unknown.
    void operate(const OperationRequest& request, JsonCallback done);
    // Fails all operations.  It waits for running calls of the store, so cancel those first.
    void close();

private:
    enum class Kind : std::uint8_t { kListing, kVerification, kRestore };
    struct Entry {
        std::string id;
        Kind kind;
        BucketOperationPtr operation;
        std::uint64_t polled_ms = 0;
        std::map<std::uint64_t, JsonCallback> polls = {};  // They wait for the result.
    };

    // Validates the request, and starts its operation.
    Result<Entry*> start(const OperationRequest& request);
    // Registers an operation, unless too many of its kind are running.
    Result<Entry*> add(Kind kind);
    // Returns null if the operation is unknown.
    Entry* find(std::string_view id);
    // Responds now if the operation has ended, and otherwise after a short wait.
    void poll(Entry& entry, JsonCallback done);
    // Stops and forgets the operation when no client has polled it for a while.
    void expire_later(const std::string& id, std::uint64_t delay_ms);

    broker::RemoteStorage& storage_;
    member::Jobs jobs_;
    std::list<Entry> entries_;  // The oldest comes first.
    std::uint64_t last_operation_ = 0;
    std::uint64_t last_poll_ = 0;
    std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);  // Timers hold a copy.
};

}  // namespace walrus::node
