// Commands and files with placeholders such as {data}.  These functions are pure.
//
// A command is split into arguments first, and its placeholders are replaced afterwards.  No shell
// is involved, so the value of a placeholder always stays within its argument.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/driver.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Splits a command at white space.  Quotes and backslashes work as in a POSIX shell.  Fails with
// kInvalidArgument for an unclosed quote, and for an unquoted shell operator such as | or >.
Result<std::vector<std::string>> split_command(std::string_view command);

// Returns the value of {name}, or of {name:argument}.  The argument may contain placeholders.
using PlaceholderLookup =
    std::function<Result<std::string>(std::string_view name, std::string_view argument)>;

// Replaces the placeholders in `text`.  A name has lower-case letters, digits, '_' and '.', and
// starts with a letter.  Other braces stay as they are, and so do ${name} and {name: value}.
// {{name}} gives {name}.
Result<std::string> expand_placeholders(std::string_view text, const PlaceholderLookup& lookup);

// Returns the error for a placeholder that is not among the `known` ones.
Error unknown_placeholder(std::string_view name, const std::vector<std::string_view>& known);

// Splits `command`, and replaces its placeholders with `values`.
Result<std::vector<std::string>> expand_command(std::string_view command, const Settings& values);

}  // namespace walrus::harness
