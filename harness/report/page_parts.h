// What all pages have in common: one file, no script, no network, light and dark.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

// Returns a complete page.  `title` is text, `body` is HTML, and `style` extends the common style.
std::string html_page(const std::string& title, const std::string& body,
                      std::string_view style = "");

// Returns `text`, escaped, inside the element `tag`.
std::string html_element(std::string_view tag, std::string_view text);

// Only `markup` and `attributes` are HTML.  The other fields are escaped.
struct HtmlCell {
    std::string text = {};
    std::string classes = {};
    std::string note = {};        // In small print below the text.
    std::string markup = {};      // Before the text.
    std::string attributes = {};  // Each starts with a space.
    std::size_t columns = 1;
};

struct HtmlRow {
    std::vector<HtmlCell> cells = {};
    std::string classes = {};
};

// Returns a table.  Each row is one line of the page, so that `verify` can name a changed row.
std::string html_table(std::string_view classes, const std::vector<HtmlRow>& head,
                       const std::vector<HtmlRow>& body);
// Returns a dot in the colour of the `style`-th system.
std::string system_swatch(std::size_t style);

// Returns the HTML `content` folded away below the text `title`, or "" if there is no content.
std::string html_details(const std::string& title, const std::string& content);
// Returns a list of texts, or "" if there are none.
std::string html_list(std::string_view classes, const std::vector<std::string>& items);

// A tile of <ul class="facts">: a large value and what it is.
std::string fact_tile(const std::string& value, const std::string& what);
// A coloured line that cannot be overlooked.
std::string notice(const std::string& text, bool alarm);

}  // namespace walrus::harness
