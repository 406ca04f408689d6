#include "walrus/cluster/metadata/note_budget.h"

#include <map>

namespace walrus::cluster {
namespace {

// Returns what a note takes of its budget.  An empty text deletes the note.
std::uint64_t charged_bytes(std::string_view name, std::string_view text) {
    // Share groups have many small notes, whose memory is mostly that of the map's nodes.
    constexpr std::uint64_t kShareNoteOverheadBytes = 128;
    if (text.empty()) return 0;
    return name.size() + text.size() + (name.starts_with("share-") ? kShareNoteOverheadBytes : 0);
}

NoteBudget separate_budget(const ClusterData& data, NoteKind kind) {
    if (kind == NoteKind::kTransactions)
        return {data.transaction_notes_bytes, kTransactionNotesBudgetBytes};
    if (kind == NoteKind::kCluster) return {data.cluster_notes_bytes, kClusterNotesBudgetBytes};
    if (kind == NoteKind::kShareGroups) return {data.share_notes_bytes, kShareNotesBudgetBytes};
    return {data.notes_bytes - data.transaction_notes_bytes - data.cluster_notes_bytes -
                data.share_notes_bytes,
            kGroupNotesBudgetBytes};
}

// Returns true if the changes keep the notes of one kind within their budget, or do not add bytes.
bool kind_fits(const ClusterData& data, const std::vector<Note>& changes, NoteKind kind) {
    // A command may name a note twice, and the last change counts.
    std::map<std::string_view, const Note*> last_changes;
    for (const Note& change : changes)
        if (note_kind(change.name) == kind) last_changes.insert_or_assign(change.name, &change);
    std::uint64_t added = 0;
    std::uint64_t freed = 0;
    for (const auto& [name, change] : last_changes) {
        added += charged_bytes(name, change->text);
        if (const auto found = data.notes.find(change->name); found != data.notes.end())
            freed += charged_bytes(name, found->second.text);
    }
    const NoteBudget budget = separate_budget(data, kind);
    return added <= freed || budget.used_bytes + (added - freed) <= budget.limit_bytes;
}

}  // namespace

NoteKind note_kind(std::string_view name) {
    return class_of_entry(name).budget;
}

NoteBudget note_budget(const ClusterState& state, NoteKind kind) {
    return separate_budget(state.data(), kind);
}

void count_note(ClusterData& data, std::string_view name, std::string_view text) {
    const std::uint64_t bytes = charged_bytes(name, text);
    const NoteKind kind = note_kind(name);
    data.notes_bytes += bytes;
    if (kind == NoteKind::kTransactions) data.transaction_notes_bytes += bytes;
    if (kind == NoteKind::kCluster) data.cluster_notes_bytes += bytes;
    if (kind == NoteKind::kShareGroups) data.share_notes_bytes += bytes;
}

void uncount_note(ClusterData& data, std::string_view name, std::string_view text) {
    const std::uint64_t bytes = charged_bytes(name, text);
    const NoteKind kind = note_kind(name);
    data.notes_bytes -= bytes;
    if (kind == NoteKind::kTransactions) data.transaction_notes_bytes -= bytes;
    if (kind == NoteKind::kCluster) data.cluster_notes_bytes -= bytes;
    if (kind == NoteKind::kShareGroups) data.share_notes_bytes -= bytes;
}

bool notes_fit(const ClusterData& data, const std::vector<Note>& changes) {
    std::uint64_t added = 0;
    for (const Note& change : changes) added += charged_bytes(change.name, change.text);
    // This is the whole rule below cluster version 3, which does not count the replaced notes.  No
    // later budget is smaller, so what passes here fits at every version.
    if (added == 0 || data.notes_bytes + added <= kMaxNotesBytes) return true;
    if (version_state(data).current < kClusterVersion3) return converts_cluster(changes.front());
    const auto fits = [&](NoteKind kind) {
        const NoteBudget budget = separate_budget(data, kind);
        return budget.used_bytes + added <= budget.limit_bytes || kind_fits(data, changes, kind);
    };
    return fits(NoteKind::kTransactions) && fits(NoteKind::kCluster) && fits(NoteKind::kGroups) &&
           fits(NoteKind::kShareGroups);
}

}  // namespace walrus::cluster
