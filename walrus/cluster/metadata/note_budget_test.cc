#include "walrus/cluster/metadata/note_budget.h"

#include <gtest/gtest.h>

#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

// Returns a state with one transaction note, whose counts claim that many more such notes exist.
ClusterData with_transaction_bytes(ClusterVersion version, std::uint64_t bytes) {
    TestState cluster(3, version);
    cluster.run(SetNotes{{{"transaction/a", "12345"}}});
    ClusterData data = cluster.state.data();
    data.notes_bytes += bytes - data.transaction_notes_bytes;
    data.transaction_notes_bytes = bytes;
    return data;
}

TEST(NoteBudget, AllNotesShareTheOldLimitBelowClusterVersion3) {
    const ClusterData data = with_transaction_bytes(kClusterVersion2, kMaxNotesBytes);
    EXPECT_FALSE(notes_fit(data, {{"group/g", "x"}}));
    EXPECT_FALSE(notes_fit(data, {{"transaction/a", "1"}}));
    EXPECT_TRUE(notes_fit(data, {{"transaction/a", ""}}));
}

TEST(NoteBudget, AFullBudgetDoesNotAffectTheOtherKinds) {
    const ClusterData data = with_transaction_bytes(kClusterVersion3, kTransactionNotesBudgetBytes);
    EXPECT_FALSE(notes_fit(data, {{"transaction/b", "x"}}));
    EXPECT_FALSE(notes_fit(data, {{"transaction-open/a", "x"}}));
    EXPECT_FALSE(notes_fit(data, {{"group/g", "x"}, {"producer/1", "x"}}));
    EXPECT_TRUE(notes_fit(data, {{"group/g", "x"}, {"cluster/access", "x"}}));

    ClusterData full_of_groups = with_transaction_bytes(kClusterVersion3, 100);
    full_of_groups.notes_bytes += kGroupNotesBudgetBytes;
    EXPECT_FALSE(notes_fit(full_of_groups, {{"group/g", "x"}}));
    EXPECT_TRUE(notes_fit(full_of_groups, {{"transaction/b", "x"}, {"cluster/access", "x"}}));
}

TEST(NoteBudget, AFullBudgetAcceptsChangesThatDoNotAddBytes) {
    const ClusterData data = with_transaction_bytes(kClusterVersion3, kTransactionNotesBudgetBytes);
    EXPECT_TRUE(notes_fit(data, {{"transaction/a", "54321"}}));
    EXPECT_FALSE(notes_fit(data, {{"transaction/a", "123456"}}));
    EXPECT_TRUE(notes_fit(data, {{"transaction/a", ""}, {"transaction/b", "12345"}}));
    EXPECT_FALSE(notes_fit(
        data, {{"transaction/a", ""}, {"transaction/a", ""}, {"transaction/b", "123456"}}));
}

TEST(NoteBudget, TheUsageOfEachKindSurvivesASnapshot) {
    TestState cluster(3, kClusterVersion3);
    const std::uint64_t version_bytes = cluster.state.data().notes_bytes;
    cluster.run(SetNotes{{{"transaction/a", "123"}, {"producer/1", "a"}, {"group/g", "12"}}});
    cluster.run(SetNotes{{{"producer/1", ""}, {"listeners/1", "x"}}});
    const ClusterState restored = *ClusterState::restore(as_bytes(cluster.state.snapshot()));
    for (const ClusterState& state : {cluster.state, restored}) {
        EXPECT_EQ(note_budget(state, NoteKind::kTransactions).used_bytes, 16U);
        EXPECT_EQ(note_budget(state, NoteKind::kGroups).used_bytes, 9U);
        EXPECT_EQ(note_budget(state, NoteKind::kCluster).used_bytes, version_bytes + 12);
    }
}

}  // namespace
}  // namespace walrus::cluster
