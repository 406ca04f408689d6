// AclIndex: finds the ACLs of a principal or a resource without reading the others.
#pragma once

#include <string>
#include <string_view>
#include <tuple>

#include "walrus/node/access/persistent_set.h"
#include "walrus/node/access/rules.h"
#include "walrus/protocol/access_book.h"

namespace walrus::node {

using protocol::Acl;

// Returns what a stored ACL means.
Rule rule_of(const Acl& acl);
// Returns a key that is equal for all spellings of one principal.
std::string principal_key(const std::string& principal);

// A resource type, whether the name is a prefix, and the name.  A wildcard is the empty prefix.
using AclPattern = std::tuple<Resource, bool, std::string_view>;
inline AclPattern pattern_of(const Acl& acl) {
    const auto resource = static_cast<Resource>(acl.resource);
    const std::string_view name = acl.name;
    if (resource == Resource::kCluster || (!acl.is_prefix && name == "*"))
        return {resource, true, ""};
    return {resource, acl.is_prefix, name};
}

struct IndexedAcl {
    Acl acl;
    std::uint32_t operations = 0;  // As in Rule.
    bool has_any_host = false;
    std::vector<AddressRange> addresses = {};
    std::uint64_t page = 0;  // See access_store.h.

    using Key = std::tuple<AclPattern, const Acl&>;
    Key key() const { return {pattern_of(acl), acl}; }
    bool applies_to(Operation operation, const std::optional<IpAddress>& address) const;
};
using AclSet = PersistentSet<IndexedAcl>;

// Returns true if `test` holds for one of the literal, prefixed and wildcard ACLs that match a
// resource.  It calls `test` for no other ACL.
bool any_matching(const AclSet& acls, Resource resource, std::string_view name,
                  const std::function<bool(const IndexedAcl&)>& test);

// Copies share their memory, as those of a PersistentSet do.
class AclIndex {
public:
    const AclSet& all() const { return all_; }
    // Returns the ACLs with this principal_key().
    const AclSet& of_principal(const std::string& key) const;
    const IndexedAcl* find(const Acl& acl) const;

    void put(const AclSet::Item& item);
    void erase(const IndexedAcl& entry);
    // Adds an entry of the ACL file.
    void add(const Rule& rule);

private:
    struct Principal {
        std::string name_key;
        AclSet acls;

        std::string_view key() const { return name_key; }
    };

    // Returns a copy of the principal's entry, for changing it.
    std::shared_ptr<Principal> copy_of(const std::string& principal) const;

    AclSet all_;
    PersistentSet<Principal> principals_;
};

}  // namespace walrus::node
