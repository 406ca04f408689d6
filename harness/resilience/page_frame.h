// The parts that the pages of fault runs share.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/report/page_parts.h"
#include "harness/resilience/run_headline.h"

namespace walrus::harness {

// Returns a complete page that starts with the headline.  `title` is text and `body` is HTML.
std::string framed_page(const RunHeadline& headline, const std::string& title,
                        const std::string& body);

// Returns a table in a box, or "" if it has no rows.
std::string boxed_table(const std::vector<std::string>& titles, const std::vector<HtmlRow>& rows);

// Returns a link with the text `name` to the report of a bundle, for a page in `directory`.
std::string report_link(const std::string& name, const std::string& bundle,
                        const std::string& directory);

// Returns the CSS class that colours an element according to the severity.
std::string_view severity_class(Severity severity);

}  // namespace walrus::harness
