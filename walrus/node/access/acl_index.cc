#include "walrus/node/access/acl_index.h"

#include "walrus/net/tls/distinguished_name.h"

namespace walrus::node {

Rule rule_of(const Acl& acl) {
    const auto [resource, is_prefix, name] = pattern_of(acl);
    Rule rule{.allows = acl.allows,
              .operations = acl.operation == Acl::kAllOperations ? ~0U : 1U << acl.operation % 32,
              .on = resource,
              .name = std::string(name),
              .is_prefix = is_prefix};
    rule.who = acl.who;
    rule.set_host(acl.host);
    rule.add_implied();
    return rule;
}

std::string principal_key(const std::string& principal) {
    const std::optional<std::string> subject = net::distinguished_name_key(principal);
    return subject ? "s" + *subject : "n" + principal;
}

bool IndexedAcl::applies_to(Operation operation, const std::optional<IpAddress>& address) const {
    if ((operations >> static_cast<unsigned>(operation) & 1) == 0) return false;
    return has_any_host || std::ranges::any_of(addresses, [&](const AddressRange& range) {
               return address && range.contains(*address);
           });
}

bool any_matching(const AclSet& acls, Resource resource, std::string_view name,
                  const std::function<bool(const IndexedAcl&)>& test) {
    const auto any_with = [&](const AclPattern& pattern) {
        bool is_found = false;
        acls.scan([&](const IndexedAcl& each) { return pattern_of(each.acl) < pattern; },
                  [&](const IndexedAcl& each) {
                      if (pattern_of(each.acl) != pattern) return false;
                      is_found = test(each);
                      return !is_found;
                  });
        return is_found;
    };
    if (any_with({resource, false, name})) return true;
    // Every stored prefix of `name` is also a prefix of the last pattern that is not after `name`.
    for (;;) {
        const AclPattern wanted{resource, true, name};
        const IndexedAcl* const nearest =
            acls.last([&](const IndexedAcl& each) { return pattern_of(each.acl) <= wanted; });
        if (nearest == nullptr) return false;
        const auto [type, is_prefix, prefix] = pattern_of(nearest->acl);
        if (type != resource || !is_prefix) return false;
        name = {name.begin(), std::ranges::mismatch(name, prefix).in1};
        if (name.size() < prefix.size()) continue;
        if (any_with({resource, true, name})) return true;
        if (name.empty()) return false;
        name.remove_suffix(1);
    }
}

const AclSet& AclIndex::of_principal(const std::string& key) const {
    static const AclSet kNone;
    const Principal* const found = principals_.find(key);
    return found == nullptr ? kNone : found->acls;
}

const IndexedAcl* AclIndex::find(const Acl& acl) const {
    return all_.find(IndexedAcl::Key(pattern_of(acl), acl));
}

std::shared_ptr<AclIndex::Principal> AclIndex::copy_of(const std::string& principal) const {
    auto copy = std::make_shared<Principal>();
    copy->name_key = principal_key(principal);
    copy->acls = of_principal(copy->name_key);
    return copy;
}

void AclIndex::put(const AclSet::Item& item) {
    const auto principal = copy_of(item->acl.who);
    principal->acls.put(item);
    principals_.put(principal);
    all_.put(item);
}

void AclIndex::erase(const IndexedAcl& entry) {
    const auto principal = copy_of(entry.acl.who);
    principal->acls.erase(entry);
    principal->acls.empty() ? principals_.erase(*principal) : principals_.put(principal);
    all_.erase(entry);
}

void AclIndex::add(const Rule& rule) {
    for (const Resource resource : kResources) {
        if (rule.on && *rule.on != resource) continue;
        IndexedAcl entry{{rule.allows, rule.who, rule.host, 0, static_cast<std::uint8_t>(resource),
                          rule.name, rule.is_prefix || !rule.on},
                         rule.operations,
                         rule.host.empty(),
                         rule.addresses};
        if (const IndexedAcl* const same = find(entry.acl)) entry.operations |= same->operations;
        put(std::make_shared<IndexedAcl>(std::move(entry)));
    }
}

}  // namespace walrus::node
