// How a Fetch request reads one of its partitions.
#include <algorithm>
#include <utility>

#include "walrus/broker/partition/fetch_gaps.h"
#include "walrus/node/kafka/fetching/pending_fetch.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kFirstFetchVersion = 4;  // Of record batches as we store them.

// The cost of a read, where checking an idle partition costs 1.
constexpr std::size_t kWorkOfRead = 32;
constexpr std::size_t kBytesOfWork = 8 << 10;
// Of one read; a partition that may give more is read again.
constexpr std::uint64_t kMostAtOnce = FetchMemory::kReadBytes;
// A fetch waits this long for memory, or for max_wait_ms if that is longer.  Then it gets an empty
// response, well before the client's request timeout would close the connection.
constexpr std::uint64_t kMemoryWaitMs = 5'000;

// Kafka's replica id for debugging tools.  Such a fetch returns the batches as they are stored.
constexpr std::int32_t kDebuggingReplicaId = -2;
// One fetch skips at most this many bytes of empty batches in a partition, which is billions of
// offsets.  A read counts as at least kMinGapReadCostBytes, so the number of reads is bounded too.
constexpr std::uint64_t kMaxGapBytes = 16 << 20;
constexpr std::uint64_t kMinGapReadCostBytes = 4 << 10;
constexpr std::uint64_t kGapReadBytes = 64 << 10;
// kafka-go rewinds to offset 1 if a response with only an empty batch arrives before its own
// deadline.  So a fetch that has found a gap waits slightly longer than max_wait_ms.
constexpr std::uint64_t kGapExtraWaitMs = 3;

std::int64_t wire_offset(Offset offset) {
    return static_cast<std::int64_t>(offset.value);
}

// Returns the offset up to which a consumer with this isolation level can read.
template <class Offsets>
Offset visible_end(const FetchRequest& request, const Offsets& offsets) {
    if (request.isolation_level == 0) return offsets.high_watermark;
    return offsets.last_stable_offset.value_or(offsets.high_watermark);
}

}  // namespace

bool Fetches::refuse(Pending& pending, Part& part, ErrorCode error) {
    part.found = {.index = part.found.index, .error = error};
    pending.has_error = true;
    ++pending.next;
    return true;
}

// False: the answer comes later.
bool Fetches::read_one(Pending& pending, std::size_t& work) {
    Part& part = pending.parts[pending.round[pending.next]];
    const FetchPartition& asked = pending.asked(part);
    if (pending.call.version < kFirstFetchVersion)
        return refuse(pending, part, ErrorCode::kUnsupportedVersion);
    const std::string& topic = pending.request.topics[part.topic].name;
    if (!topic.empty() && !pending.call.asker.may(Operation::kRead, Resource::kTopic, topic))
        return refuse(pending, part, ErrorCode::kTopicAuthorizationFailed);
    // Looked up each time: while it waited, the topic may have been deleted.
    part.source = context_.broker.find(topic, asked.index);
    if (part.source == nullptr)
        return refuse(pending, part, unknown_partition(pending.call.version, topic));
    // The first batch is given however large it is, or its reader would never get on.
    bool room = !pending.is_out_of_memory &&
                (pending.bytes_left > 0 || (pending.bytes_found == 0 && !pending.is_over_quota));
    if (asked.current_leader_epoch >= 0) {
        const ErrorCode epoch =
            epoch_error(asked.current_leader_epoch, part.source->client_epoch());
        if (epoch != ErrorCode::kNone) return refuse(pending, part, epoch);
    }
    if (asked.fetch_offset < 0) return refuse(pending, part, ErrorCode::kOffsetOutOfRange);
    if (room && part.source->remote_bytes(part.next) > 0 && start_parallel_reads(pending))
        return false;
    if (!pending.request.rack_id.empty() && redirect(pending, part)) return true;
    if (room && !reserve_read(pending, part, room)) return false;
    if (!pending.may_read_from(*part.source))
        return refuse(pending, part, ErrorCode::kNotLeaderOrFollower);
    if (!room) {
        const broker::PartitionInfo info = part.source->info();
        // A follower may report the end of the partition only after checking that it is current.
        const bool needs_check = !part.source->is_led_here() && part.next == info.high_watermark;
        if (part.next >= info.log_start_offset && part.next <= info.high_watermark &&
            !needs_check) {
            part.found.high_watermark = wire_offset(info.high_watermark);
            part.found.log_start_offset = wire_offset(info.log_start_offset);
            part.found.last_stable_offset =
                wire_offset(info.last_stable_offset.value_or(info.high_watermark));
            part.seen = info.high_watermark;
            if (part.next < visible_end(pending.request, info)) pending.memory.note_lag();
            ++pending.next;
            return true;
        }
    }
    pending.read_ended = pending.stays = pending.was_underestimated = false;
    const std::uint64_t found_before = pending.bytes_found;
    const bool is_in_gap = part.gap_bytes > 0 && part.found.size_bytes == 0;
    if (is_in_gap) work += kWorkOfRead;
    start_read(pending, part,
               is_in_gap ? kGapReadBytes : std::min(room_for(pending, part), kMostAtOnce));
    if (pending.bytes_found > found_before)
        work += kWorkOfRead + (pending.bytes_found - found_before) / kBytesOfWork;
    return pending.read_ended;
}

bool Fetches::redirect(Pending& pending, Part& part) {
    const broker::ReadRoute route = part.source->route_read(part.next, pending.request.rack_id);
    part.leader = route.leader;
    if (route.preferred_replica < 0) return false;
    if (part.source->is_led_here()) {
        const std::int64_t offset = pending.asked(part).fetch_offset;
        if (wire_offset(part.next) != offset ||
            !pending.source->redirections().admit(pending.request.topics[part.topic].name,
                                                  part.found.index, offset, context_.loop.now_ms()))
            return false;
    }
    send_away(pending, part, route.preferred_replica);
    return true;
}

void Fetches::send_away(Pending& pending, Part& part, broker::BrokerId replica) {
    if (part.found.size_bytes == 0 && part.gap_bytes == 0)
        part.found = {.index = part.found.index, .preferred_replica = replica};
    pending.has_error = true;
    ++pending.next;
}

void Fetches::read_partition(const Pending& pending, const Part& part, std::uint64_t max_bytes,
                             broker::FetchCallback done) {
    const bool is_read_committed = pending.request.isolation_level != 0;
    if (!part.source->is_led_here())
        part.source->fetch_as_follower(pending.alive, part.next, max_bytes,
                                       {is_read_committed, pending.source->first_fetch_ms()},
                                       std::move(done));
    else if (is_read_committed)
        part.source->fetch_committed(pending.alive, part.next, max_bytes, std::move(done));
    else
        part.source->fetch_for(pending.alive, part.next, max_bytes, std::move(done));
}

void Fetches::start_read(Pending& pending, const Part& part, std::uint64_t max_bytes) {
    if (ParallelReads::Read* const earlier = pending.parallel.at(pending.next)) {
        ParallelReads::Read read = std::exchange(*earlier, {});
        if (read.result && std::min(read.max_bytes, read.result->size_bytes) <= max_bytes) {
            pending.was_underestimated =
                read.max_bytes < max_bytes && 2 * read.result->size_bytes > read.max_bytes;
            return on_read(pending, *std::move(read.result));
        }
    }
    read_partition(pending, part, max_bytes, [this, &pending](broker::FetchedBatches batches) {
        on_read(pending, std::move(batches));
    });
}

bool Fetches::reserve_read(Pending& pending, const Part& part, bool& may_read) {
    FetchMemory& memory = pending.memory;
    if (memory.try_reserve_read(read_bytes_)) return true;
    if (memory.is_empty()) {
        // A read that fails or finds nothing needs no memory.
        if (!pending.may_read_from(*part.source)) return true;
        const broker::PartitionInfo info = part.source->info();
        if (part.next < info.log_start_offset || part.next >= visible_end(pending.request, info))
            return true;
        if (memory.wait_for_read(read_bytes_)) return true;
    }
    if (!memory.is_empty() || pending.hurry) {
        pending.is_out_of_memory = true;
        may_read = false;
        return true;
    }
    pending.waits_for_memory = true;
    if (pending.memory_timer != 0) return false;
    const std::uint64_t now_ms = context_.loop.now_ms();
    const std::uint64_t wait_ms = std::max(now_ms + kMemoryWaitMs, pending.deadline_ms) - now_ms;
    pending.memory_timer =
        context_.loop.after_ms(wait_ms, [this, &pending] { answer_soon(pending); });
    return false;
}

void Fetches::resume_reading(Pending& pending) {
    if (std::exchange(pending.waits_for_memory, false)) go_on(pending);
}

std::uint64_t Fetches::room_for(const Pending& pending, const Part& part) {
    const std::uint64_t of_partition = not_negative(pending.asked(part).max_bytes);
    return std::min(of_partition - std::min(of_partition, part.found.size_bytes),
                    pending.bytes_left);
}

void Fetches::on_read(Pending& pending, broker::FetchedBatches batches) {
    WALRUS_ASSERT(!pending.read_ended);
    Part& part = pending.parts[pending.round[pending.next]];
    pending.read_ended = true;
    const std::uint64_t read_bytes = batches.size_bytes;
    read_bytes_ = std::max({FetchMemory::kReadBytes, read_bytes, read_bytes_ - read_bytes_ / 64});
    const bool skips_gaps = (batches.has_gaps || part.gap_bytes > 0) &&
                            pending.request.replica_id != kDebuggingReplicaId;
    if (batches.status && skips_gaps) {
        const Status filtered =
            broker::drop_empty_batches(batches, part.next, room_for(pending, part));
        batches.status = filtered;
    }
    if (batches.status) {
        part.found.high_watermark = wire_offset(batches.high_watermark);
        part.found.log_start_offset = wire_offset(batches.log_start_offset);
        part.found.last_stable_offset =
            wire_offset(batches.last_stable_offset.value_or(batches.high_watermark));
        const Offset end = visible_end(pending.request, batches);
        if (read_bytes > 0 && batches.size_bytes == 0) {
            skip_gap(pending, batches.end, read_bytes);
        } else if (read_bytes == 0 ||
                   pending.memory.admit(batches.size_bytes, batches.end >= end)) {
            take(pending, std::move(batches));
        } else {
            pending.stays = true;  // The partition is read again when there is memory.
            pending.is_out_of_memory = !pending.memory.is_empty();
        }
        if (!pending.stays && part.next < end) pending.memory.note_lag();
        if (!pending.stays) ++pending.next;
    } else if (batches.status.error().code == Errc::kNotLeader && part.leader >= 0) {
        // Some clients stay with their preferred replica after an error.
        send_away(pending, part, part.leader);
    } else {
        // Java's consumer throws when a fetch has timed out; with this code all come again.
        const ErrorCode error = read_error(batches.status);
        refuse(pending, part,
               error == ErrorCode::kRequestTimedOut ? ErrorCode::kNotLeaderOrFollower : error);
    }
    pending.memory.end_read();
    go_on(pending);
}

void Fetches::skip_gap(Pending& pending, Offset end, std::uint64_t read_bytes) {
    Part& part = pending.parts[pending.round[pending.next]];
    part.next = part.seen = end;
    part.gap_bytes += std::max(read_bytes, kMinGapReadCostBytes);
    if (!std::exchange(pending.has_gaps, true)) pending.deadline_ms += kGapExtraWaitMs;
    if (part.gap_bytes >= kMaxGapBytes)
        pending.is_gap_limit_reached = true;
    else
        pending.stays = wire_offset(end) < part.found.high_watermark;
}

void Fetches::report_gaps(Pending& pending) {
    for (Part& part : pending.parts) {
        FetchPart& found = part.found;
        if (part.gap_bytes == 0 || found.size_bytes > 0 || found.error != ErrorCode::kNone)
            continue;
        const Offset from{not_negative(pending.asked(part).fetch_offset)};
        const auto batch =
            std::make_shared<const std::string>(broker::empty_batch(from, part.next));
        found.pieces = {as_bytes(*batch)};
        found.size_bytes = batch->size();
        found.owner = batch;
    }
}

// Adds to what was found in the partition earlier.
void Fetches::take(Pending& pending, broker::FetchedBatches batches) {
    Part& part = pending.parts[pending.round[pending.next]];
    FetchPart& found = part.found;
    part.seen = batches.high_watermark;
    if (batches.size_bytes == 0) return;
    // Other connections may have used up the quota while this fetch was waiting or reading.
    if (pending.bytes_found == 0 && pending.call.fetch_allowance_bytes() == 0) {
        pending.hurry = pending.is_over_quota = true;
        pending.bytes_left = 0;
        return;
    }
    const std::uint64_t room = room_for(pending, part);
    // A reader would wait in vain for the markers of what it was told is aborted.
    const bool lacks_markers = batches.is_compacted && !found.aborted.empty();
    if (found.size_bytes > 0 && (batches.size_bytes > room || lacks_markers)) {
        part.is_full = true;
        pending.bytes_ready += room;
        return;
    }
    part.next = part.seen = batches.end;
    found.aborted.insert(found.aborted.end(), batches.aborted.begin(), batches.aborted.end());
    pending.call.charge_fetch(batches.size_bytes);
    pending.bytes_found += batches.size_bytes;
    pending.bytes_ready += batches.size_bytes;
    pending.bytes_left -= std::min(pending.bytes_left, batches.size_bytes);
    pending.stays = (room > kMostAtOnce || pending.was_underestimated) &&
                    batches.end < batches.high_watermark && room > batches.size_bytes &&
                    pending.bytes_left > 0;
    pending.memory.hold(batches);
    if (found.size_bytes == 0) {
        found.pieces = std::move(batches.pieces);
        found.owner = std::move(batches.owner);
    } else {
        using Owner = std::shared_ptr<const void>;
        found.pieces.insert(found.pieces.end(), batches.pieces.begin(), batches.pieces.end());
        found.owner = std::make_shared<const std::pair<Owner, Owner>>(std::move(found.owner),
                                                                      std::move(batches.owner));
    }
    found.size_bytes += batches.size_bytes;
}

}  // namespace walrus::node::kafka
