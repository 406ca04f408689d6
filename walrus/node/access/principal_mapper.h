// Maps the subject of a client certificate to a principal, as Kafka's ssl.principal.mapping.rules.
//
//   RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L,DEFAULT
//
// The first rule whose pattern matches the whole subject gives the principal.  A trailing L or U
// converts the result to lower or upper case.  DEFAULT matches every subject and keeps it as it is.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::node {

// Immutable, and safe to use from any thread.
class PrincipalMapper {
public:
    // Parses the rules.  An empty text means DEFAULT.  Fails with kInvalidArgument if a rule is
    // malformed.  Patterns have RE2's syntax, which lacks Java's lookaround and backreferences.
    static Result<std::shared_ptr<const PrincipalMapper>> parse(std::string_view text);

    // Returns the principal, or nothing if no rule matches.  `subject` has Kafka's spelling.
    std::optional<std::string> map(const std::string& subject) const;

    struct MappingRule;

private:
    std::vector<std::shared_ptr<const MappingRule>> rules_;  // A null entry is DEFAULT.
};

}  // namespace walrus::node
