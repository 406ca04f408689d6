#include "walrus/broker/groups/kept_groups.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "walrus/base/wire.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/outcomes.h"
#include "walrus/cluster/metadata/group_logs.h"

namespace walrus::broker {
namespace {

// The first byte of a group's entry that refers to chunks.  No group image begins with it.
constexpr std::uint8_t kChunkRangeTag = 128;
constexpr std::size_t kMaxInlineImageBytes = 4 << 10;
// A chunk and the deletions beside it fit into the 128 KiB that the smallest WAL files allow.
constexpr std::size_t kGroupChunkBytes = 64 << 10;
constexpr std::size_t kChunkDeletionBytes = 32 << 10;

std::string chunk_name(std::string_view prefix, std::uint64_t number) {
    return fmt::format("{}{:016x}", prefix, number);
}

// Returns a number above those of all chunks of the group, including abandoned ones.
std::uint64_t unused_chunk_number(const cluster::ClusterData& data, std::string_view prefix) {
    auto last = data.notes.upper_bound(chunk_name(prefix, UINT64_MAX));
    if (last == data.notes.begin() || !(--last)->first.starts_with(prefix)) return 0;
    const std::string_view digits = std::string_view(last->first).substr(prefix.size());
    std::uint64_t number = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
    return number + 1;
}

Error coordinator_has_moved(std::string_view group) {
    return {Errc::kFenced,
            fmt::format("cannot persist consumer group '{}': its coordinator has changed", group)};
}

Status persist_status(const std::string& group, const Result<cluster::CommandResult>& result) {
    if (!result) return result.error();
    if (result->applied()) return {};
    if (result->outcome == cluster::Outcome::kStaleVersion) return coordinator_has_moved(group);
    return command_error(fmt::format("cannot persist consumer group '{}'", group), result->outcome);
}

}  // namespace

Status check_image_size(std::string_view group, std::string_view image) {
    if (group.size() > cluster::kMaxNameBytes)
        return Error{
            Errc::kInvalidArgument,
            fmt::format("cannot persist consumer group: the group id is {} bytes, the limit is {}",
                        group.size(), cluster::kMaxNameBytes)};
    if (image.size() <= kMaxGroupMetadataBytes) return {};
    return Error{
        Errc::kTooLarge,
        fmt::format(
            "cannot persist consumer group '{}': member metadata is {} bytes, the limit is {}",
            group, image.size(), kMaxGroupMetadataBytes)};
}

void propose_group_entries(MainCore& core, std::string_view group, std::vector<cluster::Note> notes,
                           member::ProposeCallback done) {
    if (!core.has_group_logs) {
        notes.push_back({cluster::kGroupLogsNote, "", 0});
        return core.cluster_member->propose_in_term(core.cluster_member->controller_term(),
                                                    cluster::SetNotes{std::move(notes)},
                                                    std::move(done));
    }
    const cluster::Topic* const log = core.coordinators->log_of(group);
    if (log == nullptr || !core.leads(*log))
        return done(Error{Errc::kNotLeader, "this broker is not the group's coordinator"});
    core.member->propose(cluster::Settle{log->name, log->last().leader_epoch, std::move(notes)},
                         std::move(done));
}

std::optional<KeptGroups::ChunkRange> KeptGroups::decode_range(std::string_view text) {
    wire::Reader reader(as_bytes(text));
    std::uint8_t tag = 0;
    ChunkRange range;
    reader(tag, range.first, range.end);
    return reader.done() && tag == kChunkRangeTag ? std::optional(range) : std::nullopt;
}

std::string KeptGroups::encode_range(ChunkRange range) {
    std::string text;
    wire::Writer writer(text);
    writer(kChunkRangeTag, range.first, range.end);
    return text;
}

std::string KeptGroups::entry_name(std::string_view group) const {
    return std::string(entries_).append(group);
}

std::string KeptGroups::chunk_prefix(std::string_view group) const {
    return fmt::format("{}{}/{}/", chunks_, group.size(), group);
}

void KeptGroups::keep(std::string_view group, std::string image, StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    if (const Status fits = check_image_size(group, image); !fits) return done(fits);
    enqueue(group, {.replaces = true, .bytes = std::move(image), .done = {std::move(done)}});
}

void KeptGroups::append(std::string_view group, std::string_view bytes, StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    enqueue(group, {.bytes = std::string(bytes), .done = {std::move(done)}});
}

void KeptGroups::enqueue(std::string_view group, Write write) {
    const std::string name(group);
    const auto [entry, is_idle] = writes_.try_emplace(name);
    Write& next = entry->second.next;
    next.replaces = next.replaces || write.replaces;
    if (write.replaces)
        next.bytes = std::move(write.bytes);
    else
        next.bytes += write.bytes;
    next.done.push_back(std::move(write.done.front()));
    if (is_idle) start(name);
}

void KeptGroups::start(const std::string& group) {
    Writes& writes = writes_.at(group);
    const cluster::KeptNote& entry = core_.state().note(entry_name(group));
    writes = {.current = std::move(writes.next), .version = entry.version};
    Write& write = writes.current;
    if (write.replaces ? write.bytes == entry.text : write.bytes.empty()) return finish(group, {});
    if (!write.replaces) {
        if (entry.text.empty()) return finish(group, coordinator_has_moved(group));
        if (const std::optional<ChunkRange> range = decode_range(entry.text)) {
            writes.chunks = *range;
            return send(group);
        }
        write.bytes.insert(0, entry.text);
        write.replaces = true;
    }
    writes.is_inline = write.bytes.size() <= kMaxInlineImageBytes;
    const std::uint64_t unused = unused_chunk_number(core_.state().data(), chunk_prefix(group));
    writes.chunks = {unused, unused};
    send(group);
}

// New chunks count only once the group's entry refers to them, which the last of them does in the
// same command.  Every chunk belongs to a group with an entry, so that expiry can find it.
void KeptGroups::send(const std::string& group) {
    Writes& writes = writes_.at(group);
    const std::string& bytes = writes.current.bytes;
    std::vector<cluster::Note> notes;
    if (!writes.is_inline && writes.sent_bytes < bytes.size()) {
        notes.push_back({chunk_name(chunk_prefix(group), writes.chunks.end++),
                         bytes.substr(writes.sent_bytes, kGroupChunkBytes), 0});
        writes.sent_bytes += notes.back().text.size();
    }
    const bool has_all_bytes = writes.is_inline || writes.sent_bytes == bytes.size();
    const bool is_last = has_all_bytes && delete_other_chunks(group, writes.chunks, notes);
    const bool writes_entry = has_all_bytes || writes.version == 0;
    if (writes_entry) {
        std::string text = encode_range({});
        if (has_all_bytes && (is_last || !bytes.empty()))
            text = writes.is_inline ? bytes : encode_range(writes.chunks);
        notes.push_back({entry_name(group), std::move(text), writes.version});
    }
    auto on_result = [this, group, is_last,
                      writes_entry](const Result<cluster::CommandResult>& result) {
        const auto found = writes_.find(group);
        if (found == writes_.end() || core_.is_closed) return;
        if (found->second.is_fenced) return finish(group, coordinator_has_moved(group));
        if (is_last || !result || !result->applied())
            return finish(group, persist_status(group, result));
        if (writes_entry) found->second.version = result->index;
        send(group);
    };
    propose_group_entries(core_, group, std::move(notes), std::move(on_result));
}

bool KeptGroups::delete_other_chunks(const std::string& group, ChunkRange kept,
                                     std::vector<cluster::Note>& notes) const {
    const auto& all = core_.state().data().notes;
    const std::string prefix = chunk_prefix(group);
    std::size_t size_bytes = 0;
    const auto delete_between = [&](std::uint64_t first, std::uint64_t end) {
        const auto stop = all.lower_bound(chunk_name(prefix, end));
        for (auto at = all.lower_bound(chunk_name(prefix, first)); at != stop; ++at) {
            size_bytes += at->first.size() + sizeof(cluster::Index) * 2;
            if (size_bytes > kChunkDeletionBytes) return false;
            notes.push_back({at->first, "", at->second.version});
        }
        return true;
    };
    return delete_between(0, kept.first) && delete_between(kept.end, UINT64_MAX);
}

// The callbacks run last, because they may write again.
void KeptGroups::finish(const std::string& group, const Status& status) {
    const auto found = writes_.find(group);
    std::vector<StatusCallback> done = std::move(found->second.current.done);
    Write& next = found->second.next;
    // An append after a failed write would leave a gap.
    if (!status && !next.replaces)
        for (StatusCallback& each : std::exchange(next.done, {})) done.push_back(std::move(each));
    if (next.done.empty())
        writes_.erase(found);
    else
        start(group);
    for (const StatusCallback& each : done) each(status);
}

std::string KeptGroups::find(std::string_view group) const {
    // A group that was loaded during its deletion would stay in memory afterwards.
    if (const auto found = writes_.find(std::string(group)); found != writes_.end()) {
        const Writes& writes = found->second;
        const Write& last = writes.next.done.empty() ? writes.current : writes.next;
        if (!writes.is_fenced && last.replaces && last.bytes.empty()) return {};
    }
    const std::string& text = core_.state().note(entry_name(group)).text;
    const std::optional<ChunkRange> range = decode_range(text);
    if (!range) return text;
    const std::string prefix = chunk_prefix(group);
    std::string bytes;
    for (std::uint64_t number = range->first; number < range->end; ++number) {
        const std::string& chunk = core_.state().note(chunk_name(prefix, number)).text;
        if (chunk.empty()) return {};
        bytes += chunk;
    }
    return bytes;
}

std::optional<std::string> KeptGroups::group_after(std::string_view after) const {
    const auto& notes = core_.state().data().notes;
    const auto next = notes.upper_bound(entry_name(after));
    if (next == notes.end() || !next->first.starts_with(entries_)) return std::nullopt;
    return next->first.substr(entries_.size());
}

void KeptGroups::fence(std::uint32_t log) {
    for (auto& [group, writes] : writes_) {
        if (!is_in_log(group, log)) continue;
        writes.is_fenced = true;
        for (StatusCallback& done : std::exchange(writes.next, {}).done)
            writes.current.done.push_back(std::move(done));
    }
}

void KeptGroups::close() {
    fence(kAllLogs);
    for (const auto& [group, writes] : std::exchange(writes_, {}))
        for (const StatusCallback& done : writes.current.done) done(broker_closed());
}

}  // namespace walrus::broker
