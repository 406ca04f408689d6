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
// What nobody allows is denied.  Operations and what they stand for are Kafka's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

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

enum class Resource : std::uint8_t { kTopic = 2, kGroup = 3, kCluster = 4, kTransaction = 5 };
// "topic orders", "the cluster"
std::string resource_text(Resource resource, std::string_view name);

// Who has neither logged in nor shown a certificate.
inline constexpr std::string_view kAnonymous = "ANONYMOUS";

struct Rule {
    bool allows = false;
    std::string who = {};             // "*": everybody.
    std::uint32_t operations = 0;     // A bit for the number of each.
    std::optional<Resource> on = {};  // Nothing: everything.
    std::string name = {};            // Of the resource; of a cluster "".
    bool is_prefix = false;           // Of its name.
    std::string host = {};            // "": any.
    bool is_super = false;  // As Kafka's super.users: above the rules, and not listed among them.

    bool has_all_operations() const;
    // Who may change a thing may look at it.
    void add_implied();
    bool is_about(Operation operation, Resource resource, std::string_view resource_name) const;
};

// Does not change: another file makes another one.
class Rules {
public:
    // kInvalidArgument: the file cannot be read, or has lines that are none; the message names
    // each.
    static Result<std::shared_ptr<const Rules>> load(const std::string& path);
    // The same of its text; `path` stands in the message.
    static Result<std::shared_ptr<const Rules>> parse(const std::string& path,
                                                      std::string_view text);

    const std::vector<Rule>& all() const { return rules_; }
    // These and more.
    std::shared_ptr<const Rules> with(const std::vector<Rule>& more) const;

private:
    std::vector<Rule> rules_;
};

}  // namespace walrus::node
