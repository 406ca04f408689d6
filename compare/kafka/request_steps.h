// Where the time of produce requests goes inside walrusd, by its /v1/trace.
#pragma once

#include <string>
#include <vector>

namespace walrus::compare {

// The documents of those servers that answer; `admins`: "host:port", with spaces between them.
// They watch from now on, or no more.
std::vector<std::string> ask_traces(const std::string& admins, bool stops);

// The share of each step in the time of all their batches; "": there are none.
std::string step_shares(const std::vector<std::string>& traces);

}  // namespace walrus::compare
