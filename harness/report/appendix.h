// A section that another module adds to the reports of a bundle.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace walrus::harness {

struct ReportAppendix {
    std::string text = {};  // For a terminal.
    std::string markdown = {};
    std::string html = {};

    // Returns the page with this section before its footer.
    std::string added_to_page(std::string page) const {
        return page.insert(std::min({page.rfind("<footer"), page.rfind("</main>"), page.size()}),
                           html);
    }
    // Returns `report`, with this section if `format` is "text", "md" or "html".
    std::string added_to(const std::string& report, std::string_view format) const {
        if (format == "html") return added_to_page(report);
        return format == "text" ? report + text : format == "md" ? report + markdown : report;
    }
};

}  // namespace walrus::harness
