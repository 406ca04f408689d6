// Rules: what each client may do, as a file says it.
//
//   # allow or deny, who, what, on what; and from where, if not from everywhere
//   allow alice           read,describe  topic:orders
//   allow alice           read           group:billing-*    all whose names begin like that
//   allow "CN=bob,O=Ours" write          topic:clicks       from 10.0.0.7
//   deny  *               delete         topic:*            whatever else allows it
//   allow admin           all            everything
//   super root                                              everything, whatever denies it
//
// What nobody allows is denied.  Operations and what they stand for are Kafka's.  Principals,
// operations, resources and hosts can be comma-separated lists.  address_range.h has the forms of a
// host.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/node/access/address_range.h"

namespace walrus::node {

// With Kafka's numbers.
enum class Operation : std::uint8_t {
    kRead = 3,
    kWrite = 4,
    kCreate = 5,
    kDelete = 6,
    kAlter = 7,
    kDescribe = 8,
    kClusterAction = 9,
    kDescribeConfigs = 10,
    kAlterConfigs = 11,
    kIdempotentWrite = 12,
};
std::string_view operation_name(Operation operation);  // "describe-configs"
// Returns the bits of Rule::operations for the name of an operation, or for "all".  Fails with
// kInvalidArgument if the name is unknown.
Result<std::uint32_t> parse_operation(std::string_view name);

enum class Resource : std::uint8_t { kTopic = 2, kGroup = 3, kCluster = 4, kTransaction = 5 };
inline constexpr std::array kResources = {Resource::kTopic, Resource::kGroup, Resource::kCluster,
                                          Resource::kTransaction};
// "topic orders", "the cluster"
std::string resource_text(Resource resource, std::string_view name);

// Who has neither logged in nor shown a certificate.
inline constexpr std::string_view kAnonymous = "ANONYMOUS";

// Returns true if a principal begins like a certificate subject, such as "CN=".
bool is_subject(std::string_view principal);

struct Rule {
    bool allows = false;
    std::string who = {};             // "*": everybody.
    std::uint32_t operations = 0;     // A bit for the number of each.
    std::optional<Resource> on = {};  // Nothing: everything.
    std::string name = {};            // Of the resource; of a cluster "".
    bool is_prefix = false;           // Of its name.
    std::string host = {};            // "": any.
    bool is_super = false;  // As Kafka's super.users: above the rules, and not listed among them.
    bool is_listed = true;  // False for the literal reading of a line (see acl_file.cc).
    std::vector<AddressRange> addresses = {};  // What `host` stands for.

    // Sets `host` and `addresses`.
    void set_host(std::string_view text);
    // Returns why no request can match this rule, or "" if one can.
    std::string why_ineffective() const;
    bool has_all_operations() const;
    // Who may change a thing may look at it.
    void add_implied();
    bool is_about(Operation operation, Resource resource, std::string_view resource_name) const;
};

// Does not change: another file makes another one.
class Rules {
public:
    // Parses the text of an ACL file.  Fails with kInvalidArgument if a line is malformed or has an
    // ACL that can never match.  The message names `path` and each such line.
    static Result<std::shared_ptr<const Rules>> parse(const std::string& path,
                                                      std::string_view text);

    const std::vector<Rule>& all() const { return rules_; }
    bool allows_without_acl() const { return allows_without_acl_; }
    // Returns these ACLs with Kafka's super.users and allow.everyone.if.no.acl.found.  Fails with
    // kInvalidArgument if a super user is not of the form User:NAME.
    Result<std::shared_ptr<const Rules>> with_settings(const std::string& super_users,
                                                       bool allows_without_acl) const;
    // Returns true if every client may use the resource, because no ACL matches it.
    bool is_unprotected(Resource resource, std::string_view name) const;

private:
    bool allows_without_acl_ = false;
    std::vector<Rule> rules_;
};

}  // namespace walrus::node
