#include "walrus/broker/groups/offset_writer.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/outcomes.h"
#include "walrus/cluster/metadata/metadata_size.h"

namespace walrus::broker {
namespace {

// With the smallest WAL files, an entry of the metadata log has at most 128 KiB.
constexpr std::size_t kOffsetCommandBytes = 96 << 10;
// A command has this much further space for the smallest changes, whatever their turn.
constexpr std::size_t kSmallChangesBytes = 16 << 10;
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
    std::vector<Part> parts;
    const auto part_with_space = [&](std::size_t size_bytes) -> cluster::GroupOffsetChanges& {
        if (parts.empty() || parts.back().size_bytes + size_bytes > kOffsetCommandBytes) {
            ++completion->parts_left;
            parts.push_back({{.group = changes.group,
                              .observed_index = changes.observed_index,
                              .guard = changes.guard},
                             kBytesPerGroup + changes.group.size() + changes.guard.size(),
                             completion});
        }
        parts.back().size_bytes += size_bytes;
        return parts.back().changes;
    };
    for (cluster::OffsetWrite& write : changes.commits) {
        const std::size_t size_bytes = kBytesPerOffset + write.note.metadata.size();
        part_with_space(size_bytes).commits.push_back(std::move(write));
    }
    for (const cluster::TopicId partition : changes.deletions)
        part_with_space(kBytesPerOffset).deletions.push_back(partition);
    for (Part& part : parts) enqueue(std::move(part));
    flush();
}

void OffsetWriter::drain(const std::string& group, StatusCallback done) {
    if (!is_in_flight_) return done({});
    enqueue({{.group = group},
             kBytesPerGroup + group.size(),
             std::make_shared<Completion>(Completion{std::move(done), 1})});
}

void OffsetWriter::fail_queued(const Error& error) {
    by_turn_.clear();
    by_size_.clear();
    for (const auto& [group, parts] : std::exchange(queued_, {}))
        for (const Part& part : parts) end_part(*part.completion, error);
}

void OffsetWriter::enqueue(Part part) {
    const auto [queue, is_new] = queued_.try_emplace(part.changes.group);
    queue->second.push_back(std::move(part));
    if (is_new) schedule(queue);
}

void OffsetWriter::schedule(Queues::iterator queue) {
    by_turn_.emplace(++last_turn_, queue);
    by_size_.emplace(queue->second.front().size_bytes, last_turn_);
}

OffsetWriter::Part OffsetWriter::dequeue(std::uint64_t turn) {
    const Queues::iterator queue = by_turn_.extract(turn).mapped();
    Part part = std::move(queue->second.front());
    queue->second.pop_front();
    by_size_.erase({part.size_bytes, turn});
    if (queue->second.empty())
        queued_.erase(queue);
    else
        schedule(queue);
    return part;
}

Status OffsetWriter::check_memory(const cluster::GroupOffsetChanges& changes) {
    const cluster::ClusterData& data = core_.state().data();
    // Most commits replace offsets, and need no search while the limit is far away.
    if (cluster::metadata_bytes(data) < limit_bytes_ / 2) return {};
    const Status fits = cluster::check_growth_fits(
        data, cluster::growth_of_offsets(data, changes.group, changes.commits));
    if (fits) return {};
    const std::string message = fmt::format("cannot commit offsets of consumer group '{:.200}': {}",
                                            changes.group, fits.error().message);
    if (log_limiter_.is_due("metadata limit", core_.loop.now_ms())) log(LogLevel::kWarn, message);
    return Error{fits.error().code, message};
}

void OffsetWriter::flush() {
    if (is_in_flight_ || queued_.empty() || core_.is_closed) return;
    limit_bytes_ = cluster::metadata_limit_bytes(core_.state().data());
    cluster::ChangeOffsets command;
    Completions completions;
    std::size_t size_bytes = 0;
    const auto add = [&](std::uint64_t turn, std::size_t limit_bytes) {
        const std::size_t total_bytes = size_bytes + by_turn_.at(turn)->second.front().size_bytes;
        if (completions.size() == cluster::kMaxCommitsPerCommand ||
            (total_bytes > limit_bytes && !completions.empty()))
            return false;
        size_bytes = total_bytes;
        Part part = dequeue(turn);
        if (Status fits = check_memory(part.changes); !fits) {
            core_.later([completion = part.completion, fits = std::move(fits)] {
                end_part(*completion, fits);
            });
            return true;
        }
        if (part.changes.guard.empty()) part.changes.observed_index = core_.state().applied_index();
        command.groups.push_back(std::move(part.changes));
        completions.push_back(std::move(part.completion));
        return true;
    };
    while (!queued_.empty() && add(by_turn_.begin()->first, kOffsetCommandBytes)) {
    }
    const std::size_t limit_bytes = size_bytes + kSmallChangesBytes;
    while (!queued_.empty() && add(by_size_.begin()->second, limit_bytes)) {
    }
    if (completions.empty()) return;
    is_in_flight_ = true;
    core_.cluster_member->propose_in_term(
        core_.has_group_logs ? 0 : core_.cluster_member->controller_term(), std::move(command),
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
