// AccessBook: the users, rules and limits that the cluster keeps itself, beside those of files.
//
// It is one note of the metadata, so a change is made whole or not at all.  Bytes: version u8 (1),
// then the fields as base/wire.h writes them.
#pragma once

#include <array>
#include <map>

#include "walrus/node/access/rules.h"
#include "walrus/protocol/scram.h"

namespace walrus::node {

// A rule as Kafka's tools make it, with Kafka's numbers.
struct Acl {
    static constexpr std::uint8_t kAllOperations = 2;

    bool allows = false;
    std::string who = {};
    std::string host = {};  // "*": any.
    std::uint8_t operation = 0;
    std::uint8_t resource = 0;
    std::string name = {};  // "*": all, unless it is a prefix.
    bool is_prefix = false;

    Rule rule() const;
    auto operator<=>(const Acl&) const = default;
};

// Of one user on each node: bytes a second in and out, requests a second, connections.
enum class Limit : std::uint8_t { kProduced, kConsumed, kRequests, kConnections };
inline constexpr std::array<std::string_view, 4> kLimitNames = {
    "producer_byte_rate", "consumer_byte_rate", "request_rate", "connections"};

struct AccessBook {
    // By user and mechanism_name(): protocol::secret_text().
    std::map<std::string, std::map<std::string, std::string>> secrets = {};
    std::vector<Acl> acls = {};  // Ascending.
    // By user, "" for whoever has none of that kind, and by one of kLimitNames.
    std::map<std::string, std::map<std::string, std::uint64_t>> limits = {};

    std::optional<protocol::ScramSecret> secret(const std::string& user,
                                                protocol::ScramHash hash) const;
    std::uint64_t limit(const std::string& user, Limit which) const;  // 0: none.

    // A user who has secrets or limits here keeps his own.
    void add(AccessBook more);

    std::string encode() const;
    // "" is the empty one.  kCorruption.
    static Result<AccessBook> decode(std::string_view bytes);
};

}  // namespace walrus::node
