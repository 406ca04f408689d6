#include "harness/resilience/history/loss_explanation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "harness/driver/settings.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kExplainedFiles = 3;
constexpr std::size_t kListedFiles = 5;
constexpr std::size_t kListedRanges = 3;
constexpr std::uint64_t kSimultaneousNs = 100'000'000;  // Between the nodes of one power cut.

struct LostRecord {
    std::uint64_t sent_ns = 0;
    bool is_explained = false;
};
using LostRecords = std::map<std::pair<std::uint32_t, std::uint64_t>, LostRecord>;

LostRecords lost_records_of(const History& history, const HistoryVerdict& verdict) {
    LostRecords lost;
    for (std::size_t i = 0; i < verdict.fates.size(); ++i) {
        const AppendOp& append = history.appends[i];
        for (std::uint64_t n = 0; verdict.fates[i] == RecordFate::kLost && n < append.records; ++n)
            lost[{append.writer, append.sequence + n}] = {.sent_ns = append.sent_ns};
    }
    // The final reads still returned these records, so no earlier power cut took them.
    if (history.final_crash && verdict.lost_in_final_crash == lost.size()) {
        for (auto& [id, record] : lost) record.sent_ns = history.final_crash->at_ns;
    }
    return lost;
}

// Marks the lost records among `discarded` as explained, and returns their number.
std::uint64_t mark_explained(const DiscardedRecords& discarded, LostRecords& lost) {
    std::uint64_t count = 0;
    for (const SequenceRange& range : discarded.records) {
        const auto end = lost.lower_bound({range.writer, range.sequence + range.count});
        for (auto at = lost.lower_bound({range.writer, range.sequence}); at != end; ++at, ++count)
            at->second.is_explained = true;
    }
    return count;
}

std::string directory_text(const std::string& directory) {
    return directory == "." ? "the data directory" : "the directory " + printable(directory);
}

// Returns a sentence for each missing sync that affected the file.
std::string causes_text(const PowerCutRecord& cut, const std::string& path) {
    std::string text;
    for (const UnsyncedFile& file : cut.files) {
        if (file.path != path) continue;
        text += fmt::format(
            " The power cut discarded {}{}, because the file was {}.", discarded_text(file),
            file.was_removed ? " of an earlier file of this name" : "", last_sync_text(file.sync));
        if (file.had_failed_sync) text += " A sync of some of those bytes had failed with EIO.";
    }
    const auto is_on_path = [&](const std::string& name) {
        return name == path || path.starts_with(name + "/");
    };
    // The latest change gave the file its present path.
    const auto change = std::find_if(cut.changes.rbegin(), cut.changes.rend(), [&](const auto& c) {
        return is_on_path(c.path) || is_on_path(c.new_path);
    });
    if (change == cut.changes.rend()) return text;
    // The system was syncing the directory, so the missing sync of the file is the likelier cause.
    if (change->directory_sync.was_interrupted && !text.empty()) return text;
    return text + fmt::format(" The power cut reverted {}, {} earlier, because {} was {}.",
                              reverted_text(*change), format_duration(change->ago_ns),
                              directory_text(change->directory),
                              last_sync_text(change->directory_sync));
}

std::string file_finding(const BlamedFile& file, std::uint64_t all_lost) {
    return fmt::format("On {}, {} held {} of the {} lost records until fault {}.{}", file.cut->node,
                       printable(file.path), format_count(file.lost_records),
                       format_count(all_lost), file.cut->fault, causes_text(*file.cut, file.path));
}

// Names the largest unsynced files and the oldest unsynced directory change of a power cut.
std::string overview_finding(const PowerCutRecord& cut) {
    std::vector<const UnsyncedFile*> files;
    files.reserve(cut.files.size());
    for (const UnsyncedFile& file : cut.files) files.push_back(&file);
    std::ranges::stable_sort(files, std::greater(), &UnsyncedFile::discarded_bytes);
    std::vector<std::string> names;
    for (std::size_t i = 0; i < std::min(files.size(), kListedFiles); ++i)
        names.push_back(printable(files[i]->path));
    if (names.size() < files.size())
        names.push_back(fmt::format("and {} more", format_count(files.size() - names.size())));
    std::string text =
        names.empty() ? fmt::format("At fault {}, {} had no unsynced file.", cut.fault, cut.node)
                      : fmt::format("The unsynced files of {} at fault {}, by discarded bytes: {}.",
                                    cut.node, cut.fault, fmt::join(names, ", "));
    if (cut.changes.empty()) return text;
    return text + fmt::format(" The oldest reverted change is {}.", reverted_text(cut.changes[0]));
}

// Describes the lost records that were not found in discarded data.  `cut` is the first power cut
// after the first of them was sent.
std::string unexplained_finding(const PowerCutRecord& cut, std::uint64_t count) {
    std::string text = fmt::format(
        "The harness did not find {} of the lost records in the discarded data. The system had not "
        "written them "
        "yet, stores them compressed or encrypted, or lost them in another way.",
        format_count(count));
    if (cut.newest_file.empty()) return text;
    return text + fmt::format(" At fault {}, the newest record on {} was in {}, which was {}.",
                              cut.fault, cut.node, printable(cut.newest_file),
                              last_sync_text(cut.newest_file_sync));
}

// Names the first reverted change that ext4 would have kept, if there is one.
void add_disk_model_finding(LossExplanation& explanation) {
    for (const PowerCutRecord* cut : explanation.cuts) {
        const auto kept = std::ranges::find(cut->changes, true, &RevertedChange::is_kept_by_ext4);
        if (kept == cut->changes.end()) continue;
        explanation.findings.push_back(fmt::format(
            "This run used the disk model posix. On ext4, a later sync would have kept {}. To test "
            "with the rules of ext4, add --set disk_model=ext4.",
            reverted_text(*kept)));
        return;
    }
}

}  // namespace

std::string last_sync_text(const SyncState& sync) {
    return fmt::format("{}{}",
                       sync.ago_ns
                           ? "last synced " + format_duration(*sync.ago_ns) + " before the cut"
                           : "never synced",
                       sync.was_interrupted ? " (a sync had begun, but had not returned)" : "");
}

std::string discarded_text(const UnsyncedFile& file) {
    if (file.discarded.empty()) {
        return fmt::format("the change of the size from {} to {} bytes",
                           format_count(file.size_after), format_count(file.size_before));
    }
    std::vector<std::string> ranges;
    for (const ByteRange& range : file.discarded) {
        if (ranges.size() == kListedRanges) break;
        ranges.push_back(format_count(range.begin) + " to " + format_count(range.end));
    }
    const std::size_t more = file.discarded.size() - ranges.size();
    return fmt::format("{} (bytes {}{})", format_bytes(file.discarded_bytes()),
                       fmt::join(ranges, "; "),
                       more == 0 ? "" : fmt::format(" and {} more ranges", format_count(more)));
}

std::string reverted_text(const RevertedChange& change) {
    const std::string path = printable(change.path);
    if (change.operation == "remove") return "the removal of " + path;
    if (change.new_path.empty()) return "the creation of " + path;
    return fmt::format("the {} of {} {} {}", change.operation, path,
                       change.operation == "rename" ? "to" : "and", printable(change.new_path));
}

LossExplanation explain_loss(const History& history, const HistoryVerdict& verdict) {
    LossExplanation explanation;
    std::vector<BlamedFile>& files = explanation.files;
    LostRecords lost = lost_records_of(history, verdict);
    std::set<const PowerCutRecord*> mentioned;
    for (const PowerCutRecord& cut : history.power_cuts) {
        for (const DiscardedRecords& discarded : cut.discarded_records) {
            const std::uint64_t count = mark_explained(discarded, lost);
            if (count == 0) continue;
            files.push_back({&cut, discarded.path, count});
            mentioned.insert(&cut);
        }
    }
    std::ranges::stable_sort(files, std::greater(), &BlamedFile::lost_records);
    for (std::size_t i = 0; i < std::min(files.size(), kExplainedFiles); ++i)
        explanation.findings.push_back(file_finding(files[i], lost.size()));
    if (files.size() > kExplainedFiles) {
        explanation.findings.push_back(fmt::format("Further files with lost records: {}.",
                                                   format_count(files.size() - kExplainedFiles)));
    }
    // A power cut cannot explain a record that was sent after it.
    std::map<const PowerCutRecord*, std::uint64_t> unexplained;
    std::uint64_t unexplained_count = 0;
    for (const auto& [id, record] : lost) {
        const auto next = std::ranges::lower_bound(history.power_cuts, record.sent_ns, {},
                                                   &PowerCutRecord::at_ns);
        if (record.is_explained || next == history.power_cuts.end()) continue;
        ++unexplained[&*next];
        ++unexplained_count;
    }
    if (unexplained_count > 0) {
        const PowerCutRecord* cut = unexplained.begin()->first;
        explanation.findings.push_back(unexplained_finding(*cut, unexplained_count));
        explanation.findings.push_back(overview_finding(*cut));
        for (const auto& [each, count] : unexplained) mentioned.insert(each);
    }
    // A node that does not recover stops the faults, so the last power cut is the suspect.
    if (mentioned.empty() && !history.power_cuts.empty()) {
        for (const PowerCutRecord& cut : history.power_cuts) {
            const PowerCutRecord& last = history.power_cuts.back();
            if (last.at_ns - cut.at_ns > kSimultaneousNs) continue;
            explanation.findings.push_back(overview_finding(cut));
            mentioned.insert(&cut);
        }
    }
    for (const PowerCutRecord& cut : history.power_cuts) {
        if (mentioned.contains(&cut)) explanation.cuts.push_back(&cut);
    }
    add_disk_model_finding(explanation);
    return explanation;
}

std::string power_cut_text(const History& history, const HistoryVerdict& verdict) {
    const LossExplanation explanation = explain_loss(history, verdict);
    std::string text;
    for (const std::string& finding : explanation.findings)
        text += "  power cut: " + finding + "\n";
    std::vector<std::string> kept;
    for (const PowerCutRecord* cut : explanation.cuts) {
        if (!cut->disk_states.empty()) {
            kept.push_back(cut->disk_states);
        } else if (cut == explanation.cuts.front()) {
            text += fmt::format("  the disk states of {} at fault {} were not kept: {}\n",
                                cut->node, cut->fault, cut->why_no_disk_states);
        }
    }
    if (kept.empty()) return text;
    return text + fmt::format(
                      "  the bundle has the disks from before and after the cut in {}; "
                      "report.html lists every unsynced change\n",
                      kept.size() == 1 ? kept[0] : kept[0].substr(0, kept[0].rfind('/')));
}

}  // namespace walrus::harness
