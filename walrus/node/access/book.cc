#include "walrus/node/access/book.h"

#include <set>

#include "walrus/base/wire.h"

namespace walrus::node {
namespace {

constexpr std::uint8_t kBookVersion = 1;

template <class Value>
const Value* look_up(const std::map<std::string, std::map<std::string, Value>>& all,
                     const std::string& user, std::string_view key) {
    const auto his = all.find(user);
    if (his == all.end()) return nullptr;
    const auto found = his->second.find(std::string(key));
    return found == his->second.end() ? nullptr : &found->second;
}

}  // namespace

template <class Io>
void fields(Io& io, wire::Like<Io, Acl>& v) {
    io(v.allows, v.who, v.host, v.operation, v.resource, v.name, v.is_prefix);
}

template <class Io>
void fields(Io& io, wire::Like<Io, AccessBook>& v) {
    io(v.secrets, v.acls, v.limits);
}

Rule Acl::rule() const {
    Rule made{.allows = allows,
              .operations = operation == kAllOperations ? ~0U : 1U << operation % 32,
              .on = static_cast<Resource>(resource)};
    const bool is_any = made.on == Resource::kCluster || (name == "*" && !is_prefix);
    made.name = is_any ? "" : name;
    made.is_prefix = is_any || is_prefix;
    made.set_principal(who);
    made.set_host(host);
    made.add_implied();
    return made;
}

std::optional<protocol::ScramSecret> AccessBook::secret(const std::string& user,
                                                        protocol::ScramHash hash) const {
    const std::string* const text = look_up(secrets, user, protocol::mechanism_name(hash));
    if (text == nullptr) return std::nullopt;
    auto parsed = protocol::parse_secret(hash, *text);
    return parsed ? std::optional(*std::move(parsed)) : std::nullopt;
}

std::uint64_t AccessBook::limit(const std::string& user, Limit which) const {
    const std::string_view name = kLimitNames[static_cast<std::size_t>(which)];
    const std::uint64_t* found = look_up(limits, user, name);
    if (found == nullptr) found = look_up(limits, "", name);
    return found == nullptr ? 0 : *found;
}

void AccessBook::add(AccessBook more) {
    secrets.merge(more.secrets);
    limits.merge(more.limits);
    std::set<Acl> all(acls.begin(), acls.end());
    all.insert(more.acls.begin(), more.acls.end());
    acls.assign(all.begin(), all.end());
}

std::string AccessBook::encode() const {
    return wire::encode(kBookVersion, *this);
}

Result<AccessBook> AccessBook::decode(std::string_view bytes) {
    if (bytes.empty()) return AccessBook();
    return wire::decode<AccessBook>(kBookVersion, as_bytes(bytes), "stored users, ACLs and quotas");
}

}  // namespace walrus::node
