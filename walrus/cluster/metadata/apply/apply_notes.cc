// Texts that the cluster keeps for those who understand them.
#include <algorithm>

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/note_budget.h"
#include "walrus/cluster/metadata/racks.h"

namespace walrus::cluster {
namespace {

bool is_possible(const Note& note) {
    return !note.name.empty() && note.name.size() <= kMaxNoteNameBytes &&
           note.text.size() <= kMaxNoteBytes;
}

void forget(ClusterData& data, const std::string& name) {
    const auto found = data.notes.find(name);
    if (found == data.notes.end()) return;
    uncount_note(data, found->first, found->second.text);
    data.notes.erase(found);
}

// The guard is an entry with its version, or a coordinator log with its leader epoch.
bool guard_holds(const ClusterData& data, const Settle& command) {
    if (command.guard.starts_with(kCoordinatorLogPrefix)) {
        const auto log = data.topic_ids.find(command.guard);
        return log != data.topic_ids.end() &&
               data.topics.at(log->second).last().leader_epoch == command.expect_version;
    }
    const auto guard = data.notes.find(command.guard);
    return guard != data.notes.end() && guard->second.version == command.expect_version;
}

}  // namespace

CommandResult apply_body(ClusterData& data, Index index, const SetNotes& command) {
    if (command.notes.empty() || command.notes.size() > kMaxNotesPerCommand ||
        !std::ranges::all_of(command.notes, is_possible))
        return rejected(Outcome::kInvalid);
    const auto is_expected = [&](const Note& note) {
        const auto found = data.notes.find(note.name);
        const Index version = found == data.notes.end() ? 0 : found->second.version;
        return !note.expect_version || *note.expect_version == version;
    };
    if (!std::ranges::all_of(command.notes, is_expected)) return rejected(Outcome::kStaleVersion);
    if (!notes_fit(data, command.notes)) return rejected(Outcome::kLimit);
    for (const Note& note : command.notes) {
        forget(data, note.name);
        index_rack(data, note.name, note.text);
        if (note.text.empty()) continue;
        data.notes.emplace(note.name, KeptNote{note.text, index});
        count_note(data, note.name, note.text);
    }
    return {};
}

// A transaction that was decided has to end, so its cursors are not held to kMaxCursorsPerTopic.
CommandResult apply_body(ClusterData& data, Index index, const Settle& command) {
    if (!guard_holds(data, command)) return rejected(Outcome::kStaleEpoch);
    const auto is_a_groups = [](const CursorCommit& commit) {
        return !commit.consumer.empty() && commit.consumer.size() <= kMaxNameBytes &&
               commit.note.metadata.size() <= kMaxCommitMetadataBytes;
    };
    if (!std::ranges::all_of(command.cursors, is_a_groups)) return rejected(Outcome::kInvalid);
    if (!command.notes.empty()) {
        CommandResult noted = apply_body(data, index, SetNotes{command.notes});
        if (!noted.applied()) return noted;
    }
    settle_offsets(data, index, command.cursors);
    return {};
}

}  // namespace walrus::cluster
