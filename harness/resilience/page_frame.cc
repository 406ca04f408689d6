#include "harness/resilience/page_frame.h"

#include <fmt/format.h>

#include <cctype>
#include <filesystem>

#include "harness/report/svg.h"

namespace walrus::harness {
namespace {

// Kept records are pale and lost ones are saturated, so they also differ for colour-blind readers.
constexpr std::string_view kResilienceStyle = R"css(
:root { --kept: #8fcdb9; --lost: #d0101a; --anomalous: #7a2fc0; --unknown: #e8a317;
  --failed: #a9b4be; --fault: #16202a; }
@media (prefers-color-scheme: dark) {
  :root { --kept: #2f7561; --lost: #ff4d4d; --anomalous: #c89bff; --failed: #5a6874;
    --fault: #e7ecf0; } }
main { padding-top: 20px; }
.r-passed { --tone: var(--good); } .r-unproven { --tone: var(--warn-ink); }
.r-violation { --tone: var(--lost); }
.r-verdict { padding: 18px 22px; border-radius: 12px; background: var(--card);
  border: 1px solid var(--rule); border-left: 8px solid var(--tone); overflow-wrap: anywhere; }
.r-verdict h1 { margin: 0 0 8px; }
.r-verdict p { margin: 0; }
.r-verdict.r-unproven { background: var(--warn-bg); }
.r-verdict.r-violation { background: #b80f17; border-color: #b80f17; color: #fff; }
.r-outcome { display: inline-block; margin-right: 8px; padding: 1px 10px; border-radius: 6px;
  background: var(--tone); color: var(--page); font-size: 13px; font-weight: 700;
  text-transform: uppercase; letter-spacing: 0.04em; }
.r-verdict.r-violation .r-outcome { background: #fff; color: #b80f17; }
.r-box { margin: 14px 0; padding: 14px 16px; background: var(--card); border-radius: 12px;
  border: 1px solid var(--rule); overflow-x: auto; }
.r-box figcaption { overflow-wrap: anywhere; }
.r-heading { margin: 32px 0 0; overflow-wrap: anywhere; }
.r-problem { margin: 8px 0; padding: 8px 14px; border-left: 4px solid var(--tone);
  background: var(--card); overflow-wrap: anywhere; }
.r-key { display: flex; flex-wrap: wrap; gap: 2px 18px; margin: 8px 0 0; padding: 0;
  list-style: none; font-size: 13.5px; }
.r-key i { display: inline-block; width: 12px; height: 12px; margin-right: 6px; border-radius: 2px;
  vertical-align: -1px; background: var(--paint); }
.r-kept { --paint: var(--kept); } .r-lost { --paint: var(--lost); }
.r-anomalous { --paint: var(--anomalous); } .r-unknown { --paint: var(--unknown); }
.r-failed { --paint: var(--failed); } .r-fault { --paint: var(--fault); }
svg .r-area { fill: var(--paint); stroke: none; shape-rendering: crispEdges; }
svg .r-shade { opacity: 0.1; }
svg .r-rule { stroke: var(--rule); }
svg .r-start { stroke: var(--fault); stroke-width: 1; }
svg .r-line { stroke: var(--accent); stroke-width: 2; }
svg .r-tick { fill: var(--muted); font-size: 13px; }
svg .r-name { fill: var(--ink); font-size: 13px; font-weight: 600; }
svg.r-narrow { display: none; max-width: 520px; }
.r-table th, .r-table td { padding: 6px 10px; text-align: left; white-space: normal;
  vertical-align: top; }
.r-table td { border-top: 1px solid var(--grid); }
.r-table small { display: block; color: var(--muted); font-weight: 400; }
.r-table td[class*="r-"] { color: var(--tone); font-weight: 600; }
.r-table td.path { overflow-wrap: anywhere; }
.r-table svg { max-width: 200px; height: 8px; margin: 4px 0; }
.r-table td.r-violation { background: var(--alarm-bg); color: var(--alarm-ink); }
.r-run { display: grid; grid-template-columns: 1fr 340px; gap: 6px 20px; align-items: center;
  margin: 8px 0; padding: 10px 16px; border-left: 6px solid var(--tone); overflow-wrap: anywhere; }
.r-run.r-violation { background: var(--alarm-bg); }
.r-run p { margin: 0; }
pre { white-space: pre-wrap; overflow-wrap: anywhere; font-size: 13px; }
details li { overflow-wrap: anywhere; }
@media (max-width: 800px) { svg.r-broad { display: none; } svg.r-narrow { display: block; }
  .r-verdict { padding: 14px; } .r-box { padding: 10px; } .r-run { grid-template-columns: 1fr; }
  .r-table th, .r-table td { padding: 6px 5px; } }
)css";

}  // namespace

std::string framed_page(const RunHeadline& headline, const std::string& title,
                        const std::string& body) {
    const std::string header = fmt::format(
        "<header class=\"r-verdict {}\">\n<h1>{}</h1>\n"
        "<p><span class=\"r-outcome\">{}</span>{}</p>\n</header>\n",
        severity_class(headline.severity), escape_xml(headline.sentence),
        escape_xml(headline.outcome), escape_xml(title));
    return html_page(title, header + body, kResilienceStyle);
}

std::string boxed_table(const std::vector<std::string>& titles, const std::vector<HtmlRow>& rows) {
    if (rows.empty()) return "";
    HtmlRow head;
    for (const std::string& title : titles) head.cells.push_back({title});
    return fmt::format("<div class=\"r-box\">{}</div>\n", html_table("r-table", {head}, rows));
}

std::string report_link(const std::string& name, const std::string& bundle,
                        const std::string& directory) {
    std::error_code error;
    std::string url;
    // A scenario's name may contain characters such as '#'.
    for (const char c : std::filesystem::relative(bundle, directory, error).string()) {
        const auto byte = static_cast<unsigned char>(c);
        const bool is_plain = std::isalnum(byte) != 0 || c == '/' || c == '-' || c == '.';
        url += is_plain ? std::string(1, c) : fmt::format("%{:02X}", byte);
    }
    return fmt::format(R"(<a href="{}/report.html">{}</a>)", url, escape_xml(name));
}

std::string_view severity_class(Severity severity) {
    switch (severity) {
        case Severity::kPassed: return "r-passed";
        case Severity::kUnproven: return "r-unproven";
        case Severity::kViolation: return "r-violation";
    }
    return "";
}

}  // namespace walrus::harness
