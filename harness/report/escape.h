// Escaping for text that comes from users, such as the names in a scenario.  For HTML, see svg.h.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

// Returns `text` as one line of Markdown that renders as the same plain text.  The result is safe
// in a heading, a paragraph, a list item and a table cell.
std::string markdown_text(std::string_view text);

// Returns a Markdown table whose first row has the titles.  `alignment` has an 'l' or an 'r' for
// each column.  Further columns are aligned to the right, and missing cells are empty.
std::string markdown_table(const std::vector<std::vector<std::string>>& rows,
                           std::string_view alignment);

// Returns a fenced code block that contains `text`.  No line of `text` can close the fence.
std::string markdown_code_block(std::string_view text);

// Returns `text` as one CSV field (RFC 4180).  Text that a spreadsheet would evaluate as a formula
// gets a leading apostrophe.
std::string csv_text(std::string_view text);

}  // namespace walrus::harness
