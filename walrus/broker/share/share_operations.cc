#include "walrus/broker/share/share_operations.h"

#include <utility>

#include "walrus/base/text.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/share/state_writer.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {
namespace {

constexpr const char* kShareGroupText = "1";

using ShareSlice = std::vector<std::pair<cluster::TopicId, std::uint64_t>>;

std::vector<cluster::Note> entries_of_slice(const std::string& group, const ShareSlice& slice,
                                            bool deletes_group) {
    std::vector<cluster::Note> notes = {
        {cluster::share_group_note(group), deletes_group ? "" : kShareGroupText},
        {cluster::share_members_note(group)}};
    for (const auto& [partition, start] : slice) {
        const bool is_deleted = start == GroupOperation::kDeleted;
        notes.push_back({cluster::share_state_note(group, partition),
                         is_deleted ? "" : encode(cluster::ShareState{.start = Offset{start}})});
        notes.push_back(
            {cluster::share_use_note(partition, group), is_deleted ? "" : kShareGroupText});
    }
    return notes;
}

}  // namespace

std::vector<cluster::TopicId> share_partitions_of(const MainCore& core, const std::string& group) {
    std::vector<cluster::TopicId> ids;
    const auto& notes = core.state().data().notes;
    const std::string prefix = cluster::share_state_prefix(group);
    for (auto at = notes.lower_bound(prefix); at != notes.end() && at->first.starts_with(prefix);
         ++at)
        ids.push_back(leading_number(std::string_view(at->first).substr(prefix.size())));
    return ids;
}

// A partition has two entries, and the name of each contains the group id.
std::size_t share_partitions_per_command(const std::string& group) {
    constexpr std::size_t kBytesPerEntry = 80;
    return kShareCommandBytes / (2 * (group.size() + kBytesPerEntry));
}

GroupSteps plan_share_operation(MainCore& core, const std::string& group,
                                const GroupOperation& operation) {
    const bool is_deletion = operation.kind == GroupOperation::Kind::kDeleteShareGroup;
    std::vector<ShareSlice> slices(1);
    const auto add = [&](cluster::TopicId partition, std::uint64_t start) {
        if (slices.back().size() == share_partitions_per_command(group)) slices.emplace_back();
        slices.back().emplace_back(partition, start);
    };
    for (const auto& [partition, start] : operation.offsets) add(partition, start);
    if (is_deletion)
        for (const cluster::TopicId partition : share_partitions_of(core, group))
            add(partition, GroupOperation::kDeleted);
    GroupSteps steps;
    for (ShareSlice& each : slices) {
        const bool deletes_group = is_deletion && &each == &slices.back();
        steps.emplace_back(
            [&core, group, slice = std::move(each), deletes_group](StatusCallback done) {
                write_share_entries(core, group, entries_of_slice(group, slice, deletes_group),
                                    std::move(done));
            });
    }
    return steps;
}

void write_share_entries(MainCore& core, const std::string& group, std::vector<cluster::Note> notes,
                         StatusCallback done) {
    propose_group_entries(
        core, group, std::move(notes),
        [alive = std::weak_ptr(core.alive),
         done = std::move(done)](const Result<cluster::CommandResult>& result) {
            if (alive.expired()) return;
            if (!result) return done(result.error());
            done(result->applied() ? Status()
                                   : command_error("cannot change a share group", result->outcome));
        });
}

}  // namespace walrus::broker
