// AccessState: one version of the users, ACLs and quotas that the cluster stores, with indexes.
#pragma once

#include <set>

#include "walrus/node/access/acl_index.h"
#include "walrus/protocol/scram.h"

namespace walrus::node {

using protocol::AccessBook;
using protocol::Limit;
using protocol::QuotaKey;

struct StoredUser {
    std::string name;
    protocol::Credentials credentials;
    std::uint64_t page = 0;  // See access_store.h.

    std::string_view key() const { return name; }
};

struct StoredQuota {
    QuotaKey entity;
    QuotaKey normalized;  // It has the principal_key() of the user.
    protocol::QuotaValues values;
    std::uint64_t page = 0;

    std::tuple<const QuotaKey&, const QuotaKey&> key() const { return {normalized, entity}; }
};
QuotaKey normalize(QuotaKey entity);

// Copying takes constant time.  Any thread may read a copy while the original changes.
struct AccessState {
    PersistentSet<StoredUser> users;
    AclIndex acls;
    PersistentSet<StoredQuota> quotas;

    std::optional<protocol::ScramSecret> secret(const std::string& user,
                                                protocol::ScramHash hash) const;
    // Returns the quotas that were set for exactly this entity, or null.
    const StoredQuota* find_quota(const QuotaKey& entity) const;
    // Returns the entries that apply to a client, in Kafka's order of precedence.
    std::vector<const StoredQuota*> quotas_for(const std::string& principal,
                                               const std::string& client_id) const;
    // Copies all entries, so it must not run on an event loop.
    AccessBook to_book() const;
};

// What one request changes.  An empty value deletes a user or the quotas of an entity.
struct AccessChange {
    std::set<Acl> added_acls = {};
    std::set<Acl> removed_acls = {};
    std::map<std::string, protocol::Credentials> users = {};
    std::map<QuotaKey, protocol::QuotaValues> quotas = {};
};

}  // namespace walrus::node
