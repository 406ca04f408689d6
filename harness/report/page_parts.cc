#include "harness/report/page_parts.h"

#include <fmt/format.h>

#include "harness/report/page_style.h"
#include "harness/report/svg.h"

namespace walrus::harness {
namespace {

std::string class_attribute(std::string_view classes) {
    return classes.empty() ? "" : fmt::format(" class=\"{}\"", escape_xml(classes));
}

std::string rows_html(const std::vector<HtmlRow>& rows, std::string_view cell_tag) {
    std::string html;
    for (const HtmlRow& row : rows) {
        html += fmt::format("<tr{}>", class_attribute(row.classes));
        for (const HtmlCell& cell : row.cells) {
            html += fmt::format(
                "<{0}{1}{2}{3}>{4}{5}{6}</{0}>", cell_tag, class_attribute(cell.classes),
                cell.columns > 1 ? fmt::format(" colspan=\"{}\"", cell.columns) : "",
                cell.attributes, cell.markup, escape_xml(cell.text),
                cell.note.empty() ? "" : html_element("small", cell.note));
        }
        html += "</tr>\n";
    }
    return html;
}

}  // namespace

std::string html_page(const std::string& title, const std::string& body, std::string_view style) {
    return fmt::format(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
        "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
        "<link rel=\"icon\" href=\"data:,\">\n<title>{}</title>\n<style>{}{}</style>\n</head>\n"
        "<body>\n<main>\n{}</main>\n</body>\n</html>\n",
        escape_xml(title), page_style(), style, body);
}

std::string html_element(std::string_view tag, std::string_view text) {
    return fmt::format("<{0}>{1}</{0}>", tag, escape_xml(text));
}

std::string html_table(std::string_view classes, const std::vector<HtmlRow>& head,
                       const std::vector<HtmlRow>& body) {
    return fmt::format("<table{}>\n<thead>{}</thead>\n<tbody>\n{}</tbody></table>\n",
                       class_attribute(classes), rows_html(head, "th"), rows_html(body, "td"));
}

std::string system_swatch(std::size_t style) {
    return fmt::format(R"html(<span class="swatch" style="background:var(--{})"></span>)html",
                       system_class(style));
}

std::string html_details(const std::string& title, const std::string& content) {
    if (content.empty()) return "";
    return fmt::format("<details>{}\n{}</details>\n", html_element("summary", title), content);
}

std::string html_list(std::string_view classes, const std::vector<std::string>& items) {
    if (items.empty()) return "";
    std::string html = fmt::format("<ul{}>\n", class_attribute(classes));
    for (const std::string& item : items) html += html_element("li", item) + "\n";
    return html + "</ul>\n";
}

std::string fact_tile(const std::string& value, const std::string& what) {
    return fmt::format("<li><b>{}</b><span>{}</span></li>\n", escape_xml(value), escape_xml(what));
}

std::string notice(const std::string& text, bool alarm) {
    return fmt::format("<p class=\"notice{}\">{}</p>\n", alarm ? " alarm" : "", escape_xml(text));
}

}  // namespace walrus::harness
