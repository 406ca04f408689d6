// The parts that the page of a run and the page of a suite share.
#pragma once

#include <string>
#include <string_view>

#include "harness/resilience/run_headline.h"

namespace walrus::harness {

// Returns a complete page that starts with the headline.  `title` is text and `body` is HTML.
std::string framed_page(const RunHeadline& headline, const std::string& title,
                        const std::string& body);

// Returns the CSS class that colours an element according to the severity.
std::string_view severity_class(Severity severity);

}  // namespace walrus::harness
