// Finds and opens the stores of a broker.  The rules are in spec/replica_store.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/cluster/store/store.h"

namespace walrus::member {

struct StorePlace {
    enum class State : std::uint8_t { kOnline, kOffline, kForgotten };

    State state = State::kOnline;
    // These two are known only if the store was found.
    std::string path = {};
    std::uint32_t directory = 0;  // As in MemberOptions.

    bool is_online() const { return state == State::kOnline; }
};

// One thread's part of each store, by the store's number.  A store that is not open has none.
using StoreParts = std::vector<std::unique_ptr<replica_store::ReplicaStore>>;

struct OpenedStores {
    std::vector<StorePlace> places = {};
    StoreParts parts = {};
};

// Locates store 0 and the stores that `file` lists.  It changes nothing on disk.
// kInvalidArgument: a store is there twice or has been replaced, or the broker cannot do without a
// missing store.
Result<std::vector<StorePlace>> find_stores(const MemberOptions& options, const MemberFile& file);

// Recovers the stores, and creates one in each extra directory that needs it.  It adds the new
// stores to `file` and marks the forgotten ones, and the caller must make that durable before any
// write.
Result<OpenedStores> open_stores(const MemberOptions& options, MemberFile& file,
                                 const std::function<void()>& on_progress);

}  // namespace walrus::member
