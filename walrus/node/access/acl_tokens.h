// Splits a line of the ACL file into fields and list items, as people type and paste them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::node {

// One element of a comma-separated list.
struct AclItem {
    std::string text = {};  // Without quotation marks.
    bool is_quoted = false;
};

// One column of a line, such as `read, write` or `topic:"a",topic:b`.
struct AclField {
    std::vector<AclItem> items = {};
    std::string text = {};  // As written, with its commas and quotation marks.
};

// Splits a line into fields and drops its comment.  Straight and typographic quotation marks can
// enclose an item, or the part of an item after a colon.  If `joins_lists` is true, spaces around a
// comma and after a prefix such as "topic:" do not end a field.  Fails with kInvalidArgument if a
// quotation mark is not closed.
Result<std::vector<AclField>> split_acl_line(std::string_view line, bool joins_lists);

// Replaces tabs and Unicode spaces by ' ', and removes invisible characters.
std::string normalize_spaces(std::string_view text);

// Splits at commas, trims spaces and drops empty items.
std::vector<std::string> split_list(std::string_view text);

// Returns `word` in lower case without '-' and '_', so that DESCRIBE_CONFIGS, DescribeConfigs and
// describe-configs compare equal.
std::string to_keyword(std::string_view word);

// Returns true if `text` starts or ends with a straight or typographic quotation mark.
bool has_outer_quote(std::string_view text);

}  // namespace walrus::node
