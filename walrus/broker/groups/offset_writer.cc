#include "walrus/broker/groups/offset_writer.h"

#include <utility>

#include "walrus/broker/outcomes.h"

namespace walrus::broker {
namespace {

// With the smallest WAL files, an entry of the metadata log has at most 128 KiB.
constexpr std::size_t kOffsetCommandBytes = 96 << 10;
// Each offset counts as this many bytes plus its metadata.  That includes deletions, which are
// smaller but take as long to apply.
constexpr std::size_t kBytesPerOffset = 48;
constexpr std::size_t kBytesPerGroup = 32;

Status offset_change_status(cluster::Outcome outcome) {
    if (outcome == cluster::Outcome::kApplied) return {};
    return command_error("cannot change the committed offsets of a consumer group", outcome);
}

}  // namespace

void OffsetWriter::submit(cluster::GroupOffsetChanges changes, StatusCallback done) {
    if (changes.commits.empty() && changes.deletions.empty()) return done({});
    const auto completion = std::make_shared<Completion>(Completion{std::move(done)});
    const auto part_with_space = [&](std::size_t size_bytes) -> cluster::GroupOffsetChanges& {
        if (completion->parts_left == 0 ||
            queued_.back().size_bytes + size_bytes > kOffsetCommandBytes) {
            ++completion->parts_left;
            queued_.push_back({{.group = changes.group,
                                .observed_index = changes.observed_index,
                                .guard = changes.guard},
                               kBytesPerGroup + changes.group.size() + changes.guard.size(),
                               completion});
        }
        queued_.back().size_bytes += size_bytes;
        return queued_.back().changes;
    };
    for (cluster::OffsetWrite& write : changes.commits) {
        const std::size_t size_bytes = kBytesPerOffset + write.note.metadata.size();
        part_with_space(size_bytes).commits.push_back(std::move(write));
    }
    for (const cluster::TopicId partition : changes.deletions)
        part_with_space(kBytesPerOffset).deletions.push_back(partition);
    flush();
}

void OffsetWriter::drain(const std::string& group, StatusCallback done) {
    if (!is_in_flight_) return done({});
    queued_.push_back({{.group = group},
                       kBytesPerGroup + group.size(),
                       std::make_shared<Completion>(Completion{std::move(done), 1})});
}

void OffsetWriter::fail_queued(const Error& error) {
    for (const Part& part : std::exchange(queued_, {})) end_part(*part.completion, error);
}

void OffsetWriter::flush() {
    if (is_in_flight_ || queued_.empty() || core_.member == nullptr) return;
    cluster::ChangeOffsets command;
    Completions completions;
    std::size_t size_bytes = 0;
    while (!queued_.empty() && completions.size() < cluster::kMaxCommitsPerCommand) {
        Part& part = queued_.front();
        size_bytes += part.size_bytes;
        if (size_bytes > kOffsetCommandBytes && !completions.empty()) break;
        if (part.changes.guard.empty()) part.changes.observed_index = core_.state().applied_index();
        command.groups.push_back(std::move(part.changes));
        completions.push_back(std::move(part.completion));
        queued_.pop_front();
    }
    is_in_flight_ = true;
    core_.cluster_member->propose_in_term(
        core_.cluster_member->controller_term(), std::move(command),
        [this, completions = std::move(completions)](const Result<cluster::CommandResult>& result) {
            on_result(completions, result);
        });
}

// The callbacks run before the next command is made, so that what they submit can share it.
void OffsetWriter::on_result(const Completions& completions,
                             const Result<cluster::CommandResult>& result) {
    for (std::size_t i = 0; i < completions.size(); ++i) {
        if (!result) {
            end_part(*completions[i], result.error());
            continue;
        }
        const bool has_item = i < result->items.size();
        end_part(*completions[i],
                 offset_change_status(has_item ? result->items[i] : result->outcome));
    }
    is_in_flight_ = false;
    flush();
}

void OffsetWriter::end_part(Completion& completion, Status status) {
    if (completion.status && !status) completion.status = std::move(status);
    if (--completion.parts_left == 0) completion.done(completion.status);
}

}  // namespace walrus::broker
