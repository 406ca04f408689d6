// The names under which a key may be written in a scenario file or in --set.
#pragma once

#include <toml++/toml.h>

#include <string_view>

namespace walrus::harness {

// Returns true if both names mean the same key.  A hyphen may stand for an underscore, as in flags.
bool is_same_key(std::string_view one, std::string_view other);

// Returns the name under which `table` has the key, or `key` itself if the table lacks it.
std::string_view key_as_written(const toml::table& table, std::string_view key);

}  // namespace walrus::harness
