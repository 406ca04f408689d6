#include "harness/resilience/power_cut_section.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <vector>

#include "harness/driver/settings.h"
#include "harness/report/page_parts.h"
#include "harness/report/svg.h"
#include "harness/resilience/history/loss_explanation.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kVisibleChangeRows = 8;
constexpr std::uint64_t kFileBarWidth = 200;

struct ChangeRow {
    std::uint64_t lost_records = 0;
    std::uint64_t bytes = 0;
    HtmlRow html;
};

// Draws the file as a bar in which the discarded ranges are marked.
std::string file_bar(const UnsyncedFile& file) {
    const std::uint64_t size = std::max({file.size_before, file.size_after, std::uint64_t{1}});
    std::string marks =
        fmt::format(R"(<rect class="r-area r-kept" width="{}" height="8"/>)", kFileBarWidth);
    std::uint64_t drawn = 0;
    for (const ByteRange& range : file.discarded) {
        const std::uint64_t begin = std::min(range.begin * kFileBarWidth / size, kFileBarWidth - 2);
        const std::uint64_t end = std::max(begin + 2, range.end * kFileBarWidth / size);
        if (end <= drawn) continue;
        marks += fmt::format(R"(<rect class="r-area r-lost" x="{}" width="{}" height="8"/>)", begin,
                             end - begin);
        drawn = end;
    }
    return svg_root(kFileBarWidth, 8, "The discarded parts of the file",
                    R"( preserveAspectRatio="none")", marks);
}

HtmlRow change_row(const std::string& path, const std::string& change_html, const std::string& note,
                   const SyncState& sync, std::uint64_t lost_records) {
    return {
        .cells = {
            {.classes = "path", .note = last_sync_text(sync), .markup = html_element("b", path)},
            {.classes = "path", .note = note, .markup = change_html},
            lost_records > 0 ? HtmlCell{format_count(lost_records), "r-violation"} : HtmlCell{}}};
}

// Returns a row for each file and each directory change, those with lost records first.
std::vector<ChangeRow> change_rows(const PowerCutRecord& cut, const LossExplanation& explanation) {
    std::map<std::string, std::uint64_t> lost_in;
    for (const BlamedFile& file : explanation.files) {
        if (file.cut == &cut) lost_in[file.path] = file.lost_records;
    }
    std::vector<ChangeRow> rows;
    for (const UnsyncedFile& file : cut.files) {
        const std::string sizes =
            fmt::format("size {} before, {} after", format_bytes(file.size_before),
                        format_bytes(file.size_after));
        const std::uint64_t lost = lost_in[file.path];
        rows.push_back(
            {lost, file.discarded_bytes(),
             change_row(printable(file.path) + (file.was_removed ? " (an earlier file)" : ""),
                        escape_xml(discarded_text(file)) + file_bar(file), sizes, file.sync,
                        lost)});
    }
    for (const RevertedChange& change : cut.changes) {
        const std::string& name = change.new_path.empty() ? change.path : change.new_path;
        std::uint64_t lost = lost_in[name];
        for (auto below = lost_in.lower_bound(name + "/");
             below != lost_in.end() && below->first.starts_with(name + "/"); ++below)
            lost += below->second;
        rows.push_back(
            {lost, 0,
             change_row(printable(change.directory) + "/", escape_xml(reverted_text(change)),
                        format_duration(change.ago_ns) + " before the cut", change.directory_sync,
                        lost)});
    }
    std::ranges::stable_sort(rows, std::greater(), [](const ChangeRow& row) {
        return std::pair(row.lost_records, row.bytes);
    });
    return rows;
}

std::string change_table(const std::vector<ChangeRow>& rows, std::size_t begin, std::size_t end) {
    std::vector<HtmlRow> body;
    for (std::size_t i = begin; i < end; ++i) body.push_back(rows[i].html);
    const HtmlRow head{.cells = {{"File or directory"}, {"Discarded"}, {"Lost records"}}};
    return html_table("r-table", {head}, body);
}

std::string cut_box(const PowerCutRecord& cut, const LossExplanation& explanation) {
    const std::string states =
        cut.disk_states.empty()
            ? "The disk states were not kept: " + escape_xml(cut.why_no_disk_states) + "."
            : fmt::format(
                  "The data directory <a href=\"./{0}/before.tar\">before</a> and "
                  "<a href=\"./{0}/after.tar\">after</a> the cut is in <code>{0}</code>.",
                  escape_xml(cut.disk_states));
    std::string html = fmt::format(
        "<figure class=\"r-box\"><figcaption><b>Unsynced changes on {} at fault {}</b>"
        "<span>{}</span></figcaption>\n",
        escape_xml(cut.node), cut.fault, states);
    const std::vector<ChangeRow> rows = change_rows(cut, explanation);
    const std::size_t visible = std::min(rows.size(), kVisibleChangeRows);
    html += rows.empty() ? "<p>Everything that the node had written was synced.</p>\n"
                         : change_table(rows, 0, visible);
    if (visible < rows.size()) {
        html += fmt::format("<details><summary>{} more changes</summary>\n{}</details>\n",
                            format_count(rows.size() - visible),
                            change_table(rows, visible, rows.size()));
    }
    return html + "</figure>\n";
}

}  // namespace

std::string power_cut_section(const ProofRun& run) {
    if (!explains_power_cuts(run.history, run.judgement)) return "";
    const LossExplanation explanation = explain_loss(run.history, run.judgement.verdict);
    std::string html = fmt::format("<h2 class=\"r-heading\">What the power cut took from {}</h2>\n",
                                   escape_xml(run.system));
    for (const std::string& finding : explanation.findings)
        html += fmt::format("<p class=\"r-problem r-violation\">{}</p>\n", escape_xml(finding));
    std::string others;
    for (const PowerCutRecord& cut : run.history.power_cuts) {
        const bool is_mentioned = std::ranges::count(explanation.cuts, &cut) > 0;
        (is_mentioned ? html : others) += cut_box(cut, explanation);
    }
    if (others.empty()) return html;
    return html + "<details><summary>The other power cuts</summary>\n" + others + "</details>\n";
}

}  // namespace walrus::harness
