// The size limits of the metadata's notes.
//
// From cluster version 3 on, each kind of note has a budget of its own, so that transactional ids,
// consumer groups and security entries cannot displace each other.  Below that version, all notes
// share kMaxNotesBytes.  The budgets decide the outcome of commands, so they are constants.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/entry_classes.h"

namespace walrus::cluster {

inline constexpr std::uint64_t kTransactionNotesBudgetBytes = 1 << 30;
inline constexpr std::uint64_t kClusterNotesBudgetBytes = 64 << 20;
inline constexpr std::uint64_t kGroupNotesBudgetBytes = 1 << 30;
inline constexpr std::uint64_t kShareNotesBudgetBytes = 256 << 20;

struct NoteBudget {
    std::uint64_t used_bytes = 0;
    std::uint64_t limit_bytes = 0;
};

NoteKind note_kind(std::string_view name);

// Returns the budget that applies to notes of this kind at the state's cluster version.
NoteBudget note_budget(const ClusterState& state, NoteKind kind);

// Updates the byte counts in `data` for a note that was added or removed.
void count_note(ClusterData& data, std::string_view name, std::string_view text);
void uncount_note(ClusterData& data, std::string_view name, std::string_view text);

// Returns true if the budgets allow these changes.  From cluster version 3 on, changes that do not
// increase the use of a budget are always allowed.
bool notes_fit(const ClusterData& data, const std::vector<Note>& changes);

}  // namespace walrus::cluster
