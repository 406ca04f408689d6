#include "harness/profile/profile_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"
#include "harness/profile/flame_graph.h"
#include "harness/profile/growth.h"
#include "harness/report/escape.h"
#include "harness/report/page_parts.h"
#include "harness/report/svg.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

// The first row has the titles.  The last two columns are a function and its caller.
using FunctionTable = std::vector<std::vector<std::string>>;
constexpr std::size_t kNameColumns = 2;
constexpr std::size_t kMaxProcesses = 3;  // In the report on one profile.

constexpr const char* kUserSpaceOnly =
    "Only user space was sampled. To include CPU time in the kernel, run as root or set "
    "kernel.perf_event_paranoid=1.";

// What a report says about one profile or pair, in any format.
struct Section {
    std::string title;
    std::vector<std::string> sentences = {};
    std::vector<FunctionTable> tables = {};
};

std::string cpu_time_text(double ns) {
    if (ns < 999.5) return fmt::format("{:.3g} ns", ns);
    return format_duration(static_cast<std::uint64_t>(std::min(ns, 1e18)));
}

// Returns the end of a long name, which has the function itself.
std::string shortened(const std::string& name, std::size_t max_bytes) {
    if (name.size() <= max_bytes) return name;
    return "..." + printable(name.substr(name.size() - max_bytes + 3));
}

std::string table_text(FunctionTable table) {
    constexpr std::size_t kNameBytes = 48;
    std::vector<std::size_t> widths(table.front().size());
    const std::size_t first_name = widths.size() - kNameColumns;
    for (auto& cells : table) {
        for (std::size_t i = 0; i < cells.size(); ++i) {
            if (i >= first_name) cells[i] = shortened(cells[i], kNameBytes);
            widths[i] = std::max(widths[i], cells[i].size());
        }
    }
    std::string text;
    for (const auto& cells : table) {
        for (std::size_t i = 0; i < cells.size(); ++i) {
            text += i < first_name ? fmt::format("  {:>{}}", cells[i], widths[i])
                                   : fmt::format("  {:<{}}", cells[i], widths[i]);
        }
        text.replace(text.find_last_not_of(' ') + 1, text.npos, "\n");
    }
    return text;
}

std::string table_html(const FunctionTable& table) {
    std::vector<HtmlRow> rows;
    for (const auto& cells : table) {
        HtmlRow& row = rows.emplace_back();
        for (const std::string& cell : cells) {
            const bool is_name = row.cells.size() + kNameColumns >= cells.size();
            row.cells.push_back({.text = cell, .classes = is_name ? "left name" : ""});
        }
    }
    return html_table("functions", {rows.front()}, {rows.begin() + 1, rows.end()});
}

std::string section_text(const Section& section) {
    std::string text = fmt::format("\n{}\n", printable(section.title));
    for (const std::string& sentence : section.sentences)
        text += fmt::format("  {}\n", printable(sentence));
    for (const FunctionTable& table : section.tables) text += "\n" + table_text(table);
    return text;
}

std::string section_markdown(const Section& section) {
    constexpr std::size_t kNameBytes = 100;
    std::string text = fmt::format("\n**{}**\n", markdown_text(section.title));
    for (const std::string& sentence : section.sentences)
        text += fmt::format("\n{}\n", markdown_text(sentence));
    for (FunctionTable table : section.tables) {
        for (auto& cells : table)
            for (std::string& cell : cells) cell = shortened(cell, kNameBytes);
        text += "\n";
        text += markdown_table(table, std::string(table[0].size() - kNameColumns, 'r') + "ll");
    }
    return text;
}

// `graphs` is HTML that follows the tables.
std::string section_html(const Section& section, bool is_open, const std::string& graphs) {
    std::string html = fmt::format("<details{}>{}\n", is_open ? " open" : "",
                                   html_element("summary", section.title));
    for (const std::string& sentence : section.sentences)
        html += html_element("p", sentence) + "\n";
    for (const FunctionTable& table : section.tables) html += table_html(table);
    return html + graphs + "</details>\n";
}

template <class Entry, class Count>
void keep_largest(std::vector<Entry>& entries, std::size_t limit, Count count) {
    std::ranges::stable_sort(entries, std::greater(), count);
    entries.resize(std::min(entries.size(), limit));
}

// Returns the stacks of each of the busiest processes.  Brokers come first.
std::vector<FoldedStacks> main_processes(const Profile& profile) {
    constexpr std::uint64_t kMinPercent = 2;  // For a process that is no broker.
    std::map<std::string_view, FoldedStacks> by_name;
    for (const auto& entry : profile.stacks) by_name[frames_of(entry.first).front()].insert(entry);
    const std::uint64_t total = total_samples(profile.stacks);
    std::vector<FoldedStacks> processes;
    for (auto& [name, stacks] : by_name) {
        if (name.ends_with(kBrokerSuffix) || total_samples(stacks) * 100 >= total * kMinPercent)
            processes.push_back(std::move(stacks));
    }
    keep_largest(processes, kMaxProcesses, [](const FoldedStacks& stacks) {
        return std::pair(frames_of(stacks.begin()->first).front().ends_with(kBrokerSuffix),
                         total_samples(stacks));
    });
    return processes;
}

// `stacks` are those of one process in `profile`.
FunctionTable top_functions(const Profile& profile, const FoldedStacks& stacks, std::size_t limit) {
    using Function = std::pair<std::string, SelfSamples>;
    const SamplesByFunction all = self_samples(stacks);
    std::vector<Function> functions(all.begin(), all.end());
    keep_largest(functions, limit,
                 [](const Function& function) { return function.second.samples; });
    const std::uint64_t total = total_samples(stacks);
    FunctionTable table = {
        {"self", "per " + printable(profile.unit), "function", "mostly called from"},
        {"100.0 %", cpu_time_text(profile.ns_per_unit(total)),
         fmt::format("all of {}", frames_of(stacks.begin()->first).front()), ""}};
    for (const auto& [frame, self] : functions) {
        const auto caller = std::ranges::max_element(
            self.callers, {}, [](const auto& entry) { return entry.second; });
        const double share = static_cast<double>(self.samples) / static_cast<double>(total);
        table.push_back({fmt::format("{:.1f} %", 100 * share),
                         cpu_time_text(profile.ns_per_unit(self.samples)), frame_title(frame),
                         frame_title(caller->first)});
    }
    return table;
}

// Returns the section without its tables.
Section profile_section(const Profile& profile) {
    Section section{.title = fmt::format("Profile of {} / {}", profile.row, profile.system)};
    section.sentences.push_back(profile.error.empty()
                                    ? fmt::format("{} samples in {}, one for every {} of CPU time.",
                                                  format_count(total_samples(profile.stacks)),
                                                  format_duration(profile.window_ns),
                                                  format_duration(profile.period_ns))
                                    : "No profile was recorded: " + profile.error);
    std::ranges::copy(profile.notes, std::back_inserter(section.sentences));
    return section;
}

bool lacks_kernel(const Profile& profile) {
    return profile.error.empty() && !profile.has_kernel;
}

std::string error_of(const ProfilePair& pair) {
    return pair.base.error.empty() ? pair.head.error : pair.base.error;
}

std::vector<GrownFunction> grown_in(const ProfilePair& pair) {
    return error_of(pair).empty() ? grown_functions(pair.base, pair.head)
                                  : std::vector<GrownFunction>();
}

double total_ns_per_unit(const Profile& profile) {
    return profile.ns_per_unit(total_samples(profile.stacks));
}

Section growth_section(const ProfilePair& pair) {
    Section section{.title = fmt::format("Functions that grew: {}{}", pair.head.row,
                                         pair.has_regressed ? " (regressed)" : "")};
    if (!error_of(pair).empty()) {
        section.sentences.push_back("No profile was recorded: " + error_of(pair));
        return section;
    }
    section.sentences.push_back(fmt::format(
        "CPU time per {}: {} in the base, {} in the head.", pair.head.unit,
        cpu_time_text(total_ns_per_unit(pair.base)), cpu_time_text(total_ns_per_unit(pair.head))));
    std::ranges::copy(pair.head.notes, std::back_inserter(section.sentences));
    FunctionTable table = {{"growth", "base", "head", "function", "called from"}};
    for (const GrownFunction& function : grown_in(pair)) {
        table.push_back({"+" + cpu_time_text(function.growth_ns()), cpu_time_text(function.base_ns),
                         cpu_time_text(function.head_ns), frame_title(function.frame),
                         frame_title(function.caller)});
    }
    if (table.size() > 1) {
        section.tables.push_back(std::move(table));
    } else {
        section.sentences.emplace_back("No function grew measurably.");
        if (pair.has_regressed)
            section.sentences.back() += " A CPU profile does not show waiting or memory use.";
    }
    return section;
}

std::string pair_flame_graphs(const ProfilePair& pair, std::size_t max_frames) {
    std::set<std::string> grown;
    for (const GrownFunction& function : grown_in(pair)) grown.insert(function.frame);
    std::string html;
    for (const Profile* side : {&pair.head, &pair.base}) {
        if (side->stacks.empty()) continue;
        const std::string title = "Flame graph of the " + side->system;
        html += html_element("h3", title);
        html += flame_graph(side->stacks, title, max_frames, grown);
    }
    return html;
}

}  // namespace

ReportAppendix profile_appendix(const std::vector<Profile>& profiles) {
    constexpr std::size_t kTerminalFunctions = 5;
    constexpr std::size_t kPageFunctions = 10;
    if (profiles.empty()) return {};
    ReportAppendix appendix{.markdown = "\n## Profiles\n"};
    appendix.html =
        "<section class=\"class\" id=\"profiles\">\n<div class=\"banner\"><h2>Profiles</h2></div>\n"
        "<p>perf recorded these profiles in an extra round, which is in none of the "
        "results.</p>\n" +
        flame_graph_legend();
    if (std::ranges::any_of(profiles, lacks_kernel)) {
        appendix.text += fmt::format("\n{}\n", kUserSpaceOnly);
        appendix.markdown += fmt::format("\n{}\n", markdown_text(kUserSpaceOnly));
        appendix.html += notice(kUserSpaceOnly, false);
    }
    for (std::size_t i = 0; i < profiles.size(); ++i) {
        const Profile& profile = profiles[i];
        Section section = profile_section(profile);
        const std::vector<FoldedStacks> processes = main_processes(profile);
        std::string graphs;
        for (const FoldedStacks& stacks : processes) {
            graphs += flame_graph(stacks, section.title,
                                  frames_per_graph(profiles.size() * processes.size()));
            graphs += table_html(top_functions(profile, stacks, kPageFunctions));
        }
        graphs += fmt::format("<p class=\"muted\">All stacks are in {}.</p>\n",
                              html_element("code", folded_path(i, profile)));
        appendix.html += section_html(section, profile.row == profiles.front().row, graphs);
        for (const FoldedStacks& stacks : processes)
            section.tables.push_back(top_functions(profile, stacks, kTerminalFunctions));
        appendix.text += section_text(section);
        appendix.markdown += section_markdown(section);
    }
    appendix.text += "\n";
    appendix.html += "</section>\n";
    return appendix;
}

Result<ReportAppendix> read_profile_appendix(const std::string& bundle) {
    const auto profiles = load_profiles(bundle);
    if (!profiles) return profiles.error();
    return profile_appendix(*profiles);
}

ReportAppendix growth_report(const std::vector<ProfilePair>& pairs) {
    // GitHub limits a comment to 65,536 characters, and the verdict needs some of them.
    constexpr std::size_t kCommentBytes = 16'000;
    ReportAppendix report;
    std::string folded;
    std::string body =
        "<h1>Functions that grew</h1>\n<p>perf recorded these profiles after the verdict, and they "
        "do not change it. Each time is the CPU time in the function itself, for the same work. "
        "The flame graphs show these functions in red.</p>\n" +
        flame_graph_legend();
    for (const ProfilePair& pair : pairs) {
        const Section section = growth_section(pair);
        report.text += section_text(section);
        if (report.markdown.size() + folded.size() < kCommentBytes)
            (pair.has_regressed ? report.markdown : folded) += section_markdown(section);
        body += section_html(section, pair.has_regressed || &pair == &pairs.front(),
                             pair_flame_graphs(pair, frames_per_graph(2 * pairs.size())));
    }
    if (!folded.empty()) {
        report.markdown += fmt::format(
            "\n<details><summary>Profiles of rows without a regression</summary>\n{}\n</details>\n",
            folded);
    }
    if (std::ranges::any_of(pairs, lacks_kernel, &ProfilePair::head)) {
        report.text += fmt::format("\n{}\n", kUserSpaceOnly);
        report.markdown += fmt::format("\n{}\n", markdown_text(kUserSpaceOnly));
        body += notice(kUserSpaceOnly, false);
    }
    report.markdown += "\nThe gate's `profile.html` has all profiles, with flame graphs.\n";
    report.html = html_page("Functions that grew", body);
    return report;
}

nlohmann::json growth_json(const std::vector<ProfilePair>& pairs) {
    nlohmann::json list = nlohmann::json::array();
    for (const ProfilePair& pair : pairs) {
        nlohmann::json functions = nlohmann::json::array();
        for (const GrownFunction& function : grown_in(pair)) {
            functions.push_back({{"function", frame_title(function.frame)},
                                 {"caller", frame_title(function.caller)},
                                 {"base_ns", function.base_ns},
                                 {"head_ns", function.head_ns}});
        }
        list.push_back({{"row", printable(pair.head.row)},
                        {"regressed", pair.has_regressed},
                        {"error", printable(error_of(pair))},
                        {"notes", pair.head.notes},
                        {"unit", pair.head.unit},
                        {"has_kernel", pair.head.has_kernel},
                        {"base_ns", total_ns_per_unit(pair.base)},
                        {"head_ns", total_ns_per_unit(pair.head)},
                        {"base_stacks", folded_path(2 * list.size(), pair.base)},
                        {"head_stacks", folded_path(2 * list.size() + 1, pair.head)},
                        {"grown", functions}});
    }
    return list;
}

}  // namespace walrus::harness
