// AccessBook: users, ACLs and quotas, as the metadata and backups store them (spec/access.md).
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::protocol {

// An ACL as Kafka's tools create it, with Kafka's numbers.
struct Acl {
    static constexpr std::uint8_t kAllOperations = 2;

    bool allows = false;
    std::string who = {};
    std::string host = {};  // "*" matches any host.
    std::uint8_t operation = 0;
    std::uint8_t resource = 0;
    std::string name = {};  // "*" matches any name, unless it is a prefix.
    bool is_prefix = false;

    auto operator<=>(const Acl&) const = default;
};

// The kinds of quota.  All except the last one are rates.
enum class Limit : std::uint8_t {
    kProduced,
    kConsumed,
    kRequests,
    kRequestTime,
    kMutations,
    kConnections
};
inline constexpr std::array<std::string_view, 6> kLimitNames = {
    "producer_byte_rate", "consumer_byte_rate",       "request_rate",
    "request_percentage", "controller_mutation_rate", "connections"};
inline constexpr double kMaxQuota = 0x1p63;
// Returns true if the quota with this name need not be a whole number.
bool is_fractional_quota(std::string_view name);

// The entity of a quota: a user, a client id, or both.  An empty name is Kafka's <default>.
struct QuotaKey {
    std::optional<std::string> user = {};
    std::optional<std::string> client_id = {};

    auto operator<=>(const QuotaKey&) const = default;
};
using QuotaValues = std::map<std::string, double>;       // The keys are from kLimitNames.
using Credentials = std::map<std::string, std::string>;  // From mechanism_name() to secret_text().

// Returns true if version 1 of the format can hold these quotas.
bool fits_first_format(const QuotaKey& key, const QuotaValues& values);

// An entry is one ACL, the credentials of one user, or the quotas of one entity.
struct AccessBook {
    std::map<std::string, Credentials> users = {};
    std::vector<Acl> acls = {};  // They ascend, so the deny ACLs come first.
    std::map<QuotaKey, QuotaValues> quotas = {};

    // Adds the entries of `more`.  An existing user or entity keeps its values.
    void add(AccessBook more);
    // Calls `visit` with a book of each single entry, and with that entry's encoded size.  The
    // order is deny ACLs, allow ACLs, quotas, users.
    void for_each_entry(const std::function<void(AccessBook, std::size_t)>& visit) const;
    // Encodes the entries in that order, as books of about `part_bytes` each.
    std::vector<std::string> encode_parts(std::size_t part_bytes) const;

    // Uses the oldest version that can hold the entries.  An empty book has no bytes.
    std::string encode() const;
    // Fails with kCorruption if the bytes are malformed.
    static Result<AccessBook> decode(std::string_view bytes);
};

}  // namespace walrus::protocol
