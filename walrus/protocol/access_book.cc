#include "walrus/protocol/access_book.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "walrus/base/wire.h"

namespace walrus::protocol {
namespace {

constexpr std::uint8_t kFirstBookVersion = 1;
constexpr std::uint8_t kClientQuotasBookVersion = 2;
constexpr std::size_t kBookHeaderBytes = 13;  // The version and three counts.

using EncodedQuotas = std::map<std::string, std::uint64_t>;

struct DecodedBook {
    AccessBook book;
    std::map<std::string, EncodedQuotas> whole_quotas;
    std::map<QuotaKey, EncodedQuotas> quota_bits;
};

void fields(walrus::wire::Reader& io, DecodedBook& v) {
    io(v.book.users, v.book.acls);
    io.version() == kFirstBookVersion ? io(v.whole_quotas) : io(v.quota_bits);
}

}  // namespace

template <class Io>
void fields(Io& io, walrus::wire::Like<Io, Acl>& v) {
    io(v.allows, v.who, v.host, v.operation, v.resource, v.name, v.is_prefix);
}

template <class Io>
void fields(Io& io, walrus::wire::Like<Io, QuotaKey>& v) {
    io(v.user, v.client_id);
}

bool is_fractional_quota(std::string_view name) {
    return name == "request_percentage" || name == "controller_mutation_rate";
}

bool fits_first_format(const QuotaKey& key, const QuotaValues& values) {
    return key.user && !key.client_id && std::ranges::none_of(values, [](const auto& each) {
               return is_fractional_quota(each.first);
           });
}

void AccessBook::add(AccessBook more) {
    users.merge(more.users);
    quotas.merge(more.quotas);
    for (Acl& acl : more.acls)
        if (const auto at = std::ranges::lower_bound(acls, acl); at == acls.end() || *at != acl)
            acls.insert(at, std::move(acl));
}

void AccessBook::for_each_entry(const std::function<void(AccessBook, std::size_t)>& visit) const {
    const auto measure = [&](AccessBook entry) {
        const std::size_t size_bytes = entry.encode().size() - kBookHeaderBytes;
        visit(std::move(entry), size_bytes);
    };
    for (const Acl& acl : acls) measure({.acls = {acl}});
    for (const auto& quota : quotas) measure({.quotas = {quota}});
    for (const auto& user : users) measure({.users = {user}});
}

std::vector<std::string> AccessBook::encode_parts(std::size_t part_bytes) const {
    std::vector<std::string> parts;
    AccessBook part;
    std::size_t used_bytes = 0;
    for_each_entry([&](AccessBook entry, std::size_t size_bytes) {
        if (used_bytes > 0 && used_bytes + size_bytes > part_bytes) {
            parts.push_back(std::exchange(part, {}).encode());
            used_bytes = 0;
        }
        part.add(std::move(entry));
        used_bytes += size_bytes;
    });
    if (used_bytes > 0) parts.push_back(part.encode());
    return parts;
}

std::string AccessBook::encode() const {
    std::string bytes;
    if (users.empty() && acls.empty() && quotas.empty()) return bytes;
    const bool is_first = std::ranges::all_of(
        quotas, [](const auto& each) { return fits_first_format(each.first, each.second); });
    walrus::wire::Writer write(bytes);
    write(is_first ? kFirstBookVersion : kClientQuotasBookVersion, users, acls,
          static_cast<std::uint32_t>(quotas.size()));
    for (const auto& [key, values] : quotas) {
        is_first ? write(key.user.value_or("")) : write(key);
        write(static_cast<std::uint32_t>(values.size()));
        for (const auto& [name, value] : values)
            write(name, is_first ? static_cast<std::uint64_t>(value)
                                 : std::bit_cast<std::uint64_t>(value));
    }
    return bytes;
}

Result<AccessBook> AccessBook::decode(std::string_view bytes) {
    if (bytes.empty()) return AccessBook();
    auto decoded =
        walrus::wire::decode<DecodedBook>(kFirstBookVersion, kClientQuotasBookVersion,
                                          as_bytes(bytes), "stored users, ACLs and quotas");
    if (!decoded) return decoded.error();
    AccessBook book = std::move(decoded->book);
    if (!std::ranges::is_sorted(book.acls)) std::ranges::sort(book.acls);
    book.acls.erase(std::unique(book.acls.begin(), book.acls.end()), book.acls.end());
    for (const auto& [user, values] : decoded->whole_quotas)
        for (const auto& [name, value] : values)
            book.quotas[{user}][name] = std::min(static_cast<double>(value), kMaxQuota);
    for (const auto& [key, values] : decoded->quota_bits)
        for (const auto& [name, bits] : values) {
            const auto value = std::bit_cast<double>(bits);
            const bool is_valid = value >= 0 && value <= kMaxQuota && (key.user || key.client_id);
            if (!is_valid)
                return Error{Errc::kCorruption, "a stored quota has no entity or is out of range"};
            book.quotas[key][name] = value;
        }
    return book;
}

}  // namespace walrus::protocol
