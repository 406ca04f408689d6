// Writes a parsed TOML document as a person would.  This header is private to the module.
#pragma once

#include <toml++/toml.h>

#include <string>

namespace walrus::harness {

// Returns `node` as a TOML value on one line.
std::string inline_toml(const toml::node& node);

// Returns the text of a scenario.  Keys keep the order of the file that they came from, and each
// table of the top level gets a header.
std::string document_text(const toml::table& root);

}  // namespace walrus::harness
