// Tells a changed figure from new wording, so that a bundle still verifies after a rewording.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

// Returns true if both values are sentences that differ in more than their numbers.
bool is_rewording(const nlohmann::json& stored, const nlohmann::json& computed);

// Returns a message for each line of `stored` that `computed` has only with other numbers.  If the
// texts are HTML, only their visible text counts.
std::vector<std::string> changed_figures(std::string_view stored, std::string_view computed,
                                         bool is_html);

}  // namespace walrus::harness
