#include "walrus/node/kafka/fetching/shard_reads.h"

#include <algorithm>
#include <utility>

#include "walrus/node/kafka/connections/kafka_connection.h"

namespace walrus::node::kafka {
namespace {

using Outcome = PartitionRead::Outcome;

// A slice takes about a millisecond.  Checking an idle partition costs 1.
constexpr std::size_t kWorkPerSlice = 512;
constexpr std::size_t kWorkOfRead = 32;
constexpr std::size_t kBytesPerWork = 8 << 10;
// Small results can lie in large buffers.  A call keeps this much unused memory alive, and then
// copies such results.
constexpr std::uint64_t kMaxSurplusBytes = 4 << 20;

}  // namespace

ShardReads::ShardReads(LoopService& service)
    : service_(service),
      changes_(service.shared.mesh, service.number,
               [&shared = service.shared](std::uint32_t loop, const auto& names) {
                   shared.loops[loop]->reads->wake(names);
               }),
      removals_(service.shared.mesh, service.number,
                [&shared = service.shared](std::uint32_t loop, const auto& names) {
                    for (const WatchName& name : names)
                        shared.loops[loop]->reads->remove_watch(name);
                }),
      turns_(service.loop) {}

ShardReads::~ShardReads() {
    for (auto& [connection, watches] : watches_)
        for (auto& [ticket, watch] : watches) watch.cancel();
}

// --- reading ---

void ShardReads::start(std::uint32_t loop, std::shared_ptr<ReadCall> call) {
    if (loop == service_.number) return resume(call);
    service_.shared.mesh.send(service_.number, loop,
                              [&owner = *service_.shared.loops[loop], call = std::move(call)] {
                                  owner.broker->catch_up();
                                  owner.reads->resume(call);
                              });
}

// This is a loop and not a recursion, because most reads complete within the call.
void ShardReads::resume(const std::shared_ptr<ReadCall>& call) {
    const RequestMeter::Timer timer(call->meter);
    if (call->is_running || call->fetch.expired()) return;
    call->is_running = true;
    const auto has_more = [&] {
        return call->next < call->reads.size() && (!call->wants_records || call->bytes_left > 0);
    };
    for (std::size_t work = 0; work < kWorkPerSlice && !call->awaits_read && has_more();)
        work += read_next(call);
    call->is_running = false;
    if (call->awaits_read) return;
    if (has_more()) return turns_.add([this, call] { resume(call); });
    service_.shared.mesh.send(service_.number, call->connection_loop,
                              [handler = call->handler, fetch = call->fetch] {
                                  if (!fetch.expired()) handler->on_call_returned();
                              });
}

std::size_t ShardReads::read_next(const std::shared_ptr<ReadCall>& call) {
    PartitionRead& read = call->reads[call->next];
    const auto end_with = [&](Outcome outcome, ErrorCode error) {
        read.outcome = outcome;
        read.error = error;
        if (error == ErrorCode::kNotLeaderOrFollower || error == ErrorCode::kFencedLeaderEpoch)
            read.leader = service_.broker->other_leader(read.route);
        ++call->next;
        return std::size_t{1};
    };
    broker::Partition* const partition = service_.broker->find(read.route);
    if (partition == nullptr) return end_with(Outcome::kError, ErrorCode::kUnknownTopicOrPartition);
    if (read.leader_epoch >= 0) {
        const ErrorCode error = epoch_error(read.leader_epoch, partition->client_epoch());
        if (error != ErrorCode::kNone) return end_with(Outcome::kError, error);
    }
    read.is_leader = partition->is_led_here();
    if (call->rack.empty() && !read.is_leader)
        return end_with(Outcome::kError, ErrorCode::kNotLeaderOrFollower);
    if (read.is_offset_negative) return end_with(Outcome::kError, ErrorCode::kOffsetOutOfRange);
    if (!call->rack.empty()) {
        read.replicas = partition->route_read(read.from, call->rack);
        if (read.replicas.preferred_replica >= 0 && (!read.is_leader || read.may_leader_redirect))
            return end_with(Outcome::kRedirected, ErrorCode::kNone);
    }
    // A download does not delay the other partitions.  Its end wakes the fetch through the watch.
    const bool reads_now = call->wants_records &&
                           (!read.is_leader || partition->prepare_fetch(read.from, read.max_bytes));
    if (!reads_now && report_offsets(*call, *partition))
        return end_with(Outcome::kOffsetsOnly, ErrorCode::kNone);

    read.granted_bytes = std::min(read.max_bytes, call->bytes_left);
    call->awaits_read = true;
    auto done = [this, call, alive = std::weak_ptr(alive_)](broker::FetchedBatches batches) {
        if (alive.expired()) return;
        on_read(*call, std::move(batches));
        resume(call);
    };
    if (!read.is_leader)
        partition->fetch_as_follower(call->fetch, read.from, read.granted_bytes, call->options,
                                     std::move(done));
    else if (call->options.is_read_committed)
        partition->fetch_committed(call->fetch, read.from, read.granted_bytes, std::move(done));
    else
        partition->fetch_for(call->fetch, read.from, read.granted_bytes, std::move(done));
    const std::uint64_t size_bytes = read.batches.size_bytes;
    return size_bytes == 0 ? 1 : kWorkOfRead + size_bytes / kBytesPerWork;
}

bool ShardReads::report_offsets(ReadCall& call, broker::Partition& partition) {
    PartitionRead& read = call.reads[call.next];
    const broker::ReadableOffsets offsets = partition.readable_offsets();
    // A follower may report the end of the partition only after checking that it is current.
    if (read.from < offsets.log_start || read.from > offsets.high_watermark ||
        (!read.is_leader && read.from == offsets.high_watermark))
        return false;
    read.batches.log_start_offset = offsets.log_start;
    read.batches.high_watermark = offsets.high_watermark;
    read.batches.last_stable_offset = offsets.stable;
    read.batches.acknowledged = offsets.acknowledged;
    watch(call, read, offsets.high_watermark);
    return true;
}

void ShardReads::on_read(ReadCall& call, broker::FetchedBatches batches) {
    PartitionRead& read = call.reads[call.next++];
    call.awaits_read = false;
    call.bytes_left -= std::min(call.bytes_left, batches.size_bytes);
    if (batches.size_bytes > 0) {
        const std::uint64_t surplus = surplus_bytes(batches, service_.shared.parts.read_cache);
        if (call.surplus_bytes + surplus > kMaxSurplusBytes && surplus > batches.size_bytes)
            copy_out_of_buffers(batches);
        else
            call.surplus_bytes += surplus;
    }
    if (batches.status && (batches.size_bytes == 0 || batches.end >= batches.high_watermark))
        watch(call, read, std::max(batches.end, batches.high_watermark));
    read.outcome = Outcome::kRead;
    read.batches = std::move(batches);
}

// --- watching ---

void ShardReads::Watch::cancel() {
    if (id == 0) return;
    if (const auto watched = partition.lock()) watched->unwatch(id);
    id = 0;
}

// A fetch expires before its connection removes its watches, so no watch is added after that.
void ShardReads::watch(const ReadCall& call, PartitionRead& read, Offset seen) {
    broker::Partition* const partition = service_.broker->find(read.route);
    if (partition == nullptr || call.fetch.expired()) return;
    Watch& added = watches_[call.connection][read.ticket];
    added.cancel();
    added.name = {call.connection, read.ticket};
    added.connection_loop = call.connection_loop;
    added.partition = partition->weak_from_this();
    read.is_watched = true;
    added.id = partition->watch_changes(seen, [this, &added] {
        added.id = 0;
        const WatchName name = added.name;  // Waking the fetch can remove the watch.
        if (added.connection_loop == service_.number)
            wake({&name, 1});
        else
            changes_.send(added.connection_loop, name);
    });
}

void ShardReads::unwatch(std::uint32_t loop, ConnectionId connection, std::uint64_t ticket) {
    if (loop == service_.number) return remove_watch({connection, ticket});
    removals_.send(loop, {connection, ticket});
}

void ShardReads::remove_watch(const WatchName& name) {
    const auto watches = watches_.find(name.connection);
    if (watches == watches_.end()) return;
    if (auto removed = watches->second.extract(name.ticket)) removed.mapped().cancel();
    if (watches->second.empty()) watches_.erase(watches);
}

// The fetches continue last, so that each finds the changes of all of its partitions.
void ShardReads::wake(std::span<const WatchName> names) const {
    const auto handler_of = [this](const WatchName& name) {
        const KafkaConnection* const connection = service_.find_connection(name.connection);
        return connection == nullptr ? nullptr : connection->fetch_handler();
    };
    for (const WatchName& name : names)
        if (FetchHandler* const handler = handler_of(name)) handler->note_change(name.ticket);
    for (const WatchName& name : names)
        if (FetchHandler* const handler = handler_of(name)) handler->resume();
}

}  // namespace walrus::node::kafka
