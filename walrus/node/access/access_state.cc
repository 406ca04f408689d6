#include "walrus/node/access/access_state.h"

namespace walrus::node {

QuotaKey normalize(QuotaKey entity) {
    if (entity.user) entity.user = principal_key(*entity.user);
    return entity;
}

std::optional<protocol::ScramSecret> AccessState::secret(const std::string& user,
                                                         protocol::ScramHash hash) const {
    const StoredUser* const stored = users.find(user);
    if (stored == nullptr) return std::nullopt;
    const auto text = stored->credentials.find(std::string(protocol::mechanism_name(hash)));
    if (text == stored->credentials.end()) return std::nullopt;
    auto parsed = protocol::parse_secret(hash, text->second);
    return parsed ? std::optional(*std::move(parsed)) : std::nullopt;
}

const StoredQuota* AccessState::find_quota(const QuotaKey& entity) const {
    const QuotaKey normalized = normalize(entity);
    return quotas.find(std::tie(normalized, entity));
}

std::vector<const StoredQuota*> AccessState::quotas_for(const std::string& principal,
                                                        const std::string& client_id) const {
    using Name = std::optional<std::string>;
    std::vector<const StoredQuota*> found;
    if (quotas.empty()) return found;
    for (const Name& user : {Name(principal), Name(""), Name()}) {
        QuotaKey wanted = normalize({user});
        for (const Name& client : {Name(client_id), Name(""), Name()}) {
            wanted.client_id = client;
            // Among the spellings of a certificate subject, the client's own takes precedence.
            const StoredQuota* best = nullptr;
            quotas.scan([&](const StoredQuota& each) { return each.normalized < wanted; },
                        [&](const StoredQuota& each) {
                            if (each.normalized != wanted) return false;
                            if (best == nullptr || each.entity.user == user) best = &each;
                            return true;
                        });
            if (best != nullptr) found.push_back(best);
        }
    }
    return found;
}

AccessBook AccessState::to_book() const {
    AccessBook book;
    users.for_each([&](const StoredUser& user) { book.users[user.name] = user.credentials; });
    quotas.for_each([&](const StoredQuota& quota) { book.quotas[quota.entity] = quota.values; });
    book.acls.reserve(acls.all().size());
    acls.all().for_each([&](const IndexedAcl& each) { book.acls.push_back(each.acl); });
    std::ranges::sort(book.acls);
    return book;
}

}  // namespace walrus::node
