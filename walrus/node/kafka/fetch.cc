#include "walrus/node/kafka/fetch.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/partition/fetch_gaps.h"
#include "walrus/node/kafka/fetch_reply.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kFirstFetchVersion = 4;  // Of record batches as we store them.

// What is done in one turn of the loop, a millisecond or so.  One is a look at a partition; to read
// records costs as much as many looks, whatever they are, and then by their bytes.
constexpr std::size_t kWorkPerTurn = 512;
constexpr std::size_t kWorkOfRead = 32;
constexpr std::size_t kBytesOfWork = 8 << 10;
// Of one read; a partition that may give more is read again.
constexpr std::uint64_t kMostAtOnce = FetchMemory::kReadBytes;
// A fetch waits this long for memory, or for max_wait_ms if that is longer.  Then it gets an empty
// response, well before the client's request timeout would close the connection.
constexpr std::uint64_t kMemoryWaitMs = 5'000;

// What was read lies in a buffer that is far larger than a few records.  So many partitions keep
// theirs; of the others records are copied, unless they fill it.
constexpr std::size_t kMostBuffers = 16;
constexpr std::uint64_t kFillsBuffer = 128 << 10;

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

// Requests with more partitions give their memory back.
constexpr std::size_t kKeptParts = 64;

std::uint64_t not_negative(std::int64_t value) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(value, 0));
}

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

struct Fetches::Part {
    std::uint32_t topic = 0;
    std::uint32_t partition = 0;
    broker::Partition* source = nullptr;  // As long as this turn, or its watch, lasts.
    broker::WatchId watch = 0;
    Offset next = {};              // Where to read on.
    Offset seen = {};              // The high watermark has to pass that for more.
    bool is_full = false;          // More lies ready, but goes into no answer to this.
    std::uint64_t gap_bytes = 0;   // The cost of the reads that found no record.
    broker::BrokerId leader = -1;  // Where a follower sends the consumer if it cannot serve it.
    FetchPart found = {};
};

struct Fetches::Pending {
    enum class Stage : std::uint8_t {
        kFree,
        kReading,    // The parts of this round,
        kWatching,   // and the same once more.
        kWaiting,    // For one that is watched, or the time.
        kAnswering,  // Part by part.
        kReady,
    };
    explicit Pending(Fetches& owner)
        : fetches(owner),
          memory(
              owner.memory_,
              [this, &owner] {
                  owner.turns_.add([this, &owner, used = std::weak_ptr<int>(alive)] {
                      if (!used.expired()) owner.resume_reading(*this);
                  });
              },
              owner.read_cache_) {}

    Fetches& fetches;
    FetchMemory memory;
    Stage stage = Stage::kFree;
    Call call;
    Source source = nullptr;
    std::uint64_t request_number = 0;  // On its connection.
    bool has_idle_partitions = false;  // Its session has partitions that are not among `parts`.
    FetchRequest request;
    std::int16_t request_version = 0;
    ErrorCode session_error = ErrorCode::kNone;
    std::vector<Part> parts;
    std::vector<std::uint32_t> round;  // Parts to be read.
    std::vector<std::uint32_t> woken;  // Parts that have more since they were read.
    std::size_t next = 0;              // Of the round; when answering, of the parts.
    std::size_t topics = 0;            // That are in the reply.
    FetchReply reply;
    std::uint64_t bytes_left = 0;  // Of what the client wants at most.
    std::uint64_t bytes_found = 0;
    // Ready for this client; more than was found where a partition's part is full.
    std::uint64_t bytes_ready = 0;
    std::uint64_t bytes_wanted = 0;  // That many are worth an answer.
    std::size_t buffers = 0;         // That parts keep.
    bool has_error = false;
    bool is_over_quota = false;  // The response has no records.
    bool waits_for_memory = false;
    bool is_out_of_memory = false;  // The response gets no further records.
    bool has_gaps = false;          // Some partition's gap_bytes is not 0.
    bool is_gap_limit_reached = false;
    bool is_working = false;  // go_on() runs further up; it goes on by itself.
    bool read_ended = false;  // The read of `next` was answered.
    bool stays = false;       // The same part is read once more.
    bool hurry = false;       // Nobody waits any longer.
    std::uint64_t deadline_ms = 0;
    net::TimerId timer = 0;
    net::TimerId memory_timer = 0;
    std::shared_ptr<int> alive = {};  // Replaced with each use: callbacks of earlier ones end.

    // Only the newest fetch of a connection deals with the idle partitions of the session.
    bool is_newest() const { return request_number == source->request_count(); }
    bool may_read_from(const broker::Partition& partition) const {
        return !request.rack_id.empty() || partition.is_led_here();
    }
    const FetchPartition& asked(const Part& part) const {
        return request.topics[part.topic].partitions[part.partition];
    }
};

Fetches::Fetches(const Context& context, KafkaCounters& counters,
                 std::shared_ptr<net::MemoryBudget> memory, Bytes read_cache)
    : context_(context),
      counters_(counters),
      memory_(std::move(memory)),
      read_cache_(read_cache),
      turns_(context.loop) {}

Fetches::~Fetches() {
    for (const auto& pending : all_) stop_waiting(*pending);
    for (const auto& pending : all_) pending->memory.cancel();
}

Fetches::Pending& Fetches::take() {
    if (free_.empty()) {
        all_.push_back(std::make_unique<Pending>(*this));
        free_.push_back(all_.back().get());
    }
    Pending& pending = *free_.back();
    free_.pop_back();
    return pending;
}

Status Fetches::handle(const RequestFrame& frame, Call& call, Source source) {
    Pending& pending = take();
    if (pending.request_version != frame.version) pending.request = {};
    pending.request_version = frame.version;
    const Status decoded =
        decode_request_into(frame, context_.options.max_request_elements, pending.request);
    if (!decoded) {
        release(pending);
        return decoded;
    }
    if (!pending.request.rack_id.empty()) source->recheck_idle_partitions(context_.loop.now_ms());
    pending.session_error = source->complete(pending.request, context_.options.max_request_elements,
                                             [&pending, source] {
                                                 if (pending.source == source)
                                                     pending.fetches.wake(pending);
                                             });
    pending.request_number = source->request_count();
    pending.has_idle_partitions = source->has_idle_partitions();
    name_topics(context_.broker, frame.version, pending.request.topics);
    pending.call = std::move(call);
    pending.source = source;
    start(pending);
    return {};
}

std::uint64_t Fetches::add_parts(Pending& pending, std::size_t first_topic) {
    const std::vector<FetchTopic>& topics = pending.request.topics;
    std::uint64_t limit_bytes = 0;
    for (auto t = static_cast<std::uint32_t>(first_topic); t < topics.size(); ++t)
        for (std::uint32_t p = 0; p < topics[t].partitions.size(); ++p) {
            const FetchPartition& asked = topics[t].partitions[p];
            pending.round.push_back(static_cast<std::uint32_t>(pending.parts.size()));
            Part& part = pending.parts.emplace_back();
            part.topic = t;
            part.partition = p;
            part.next = Offset{not_negative(asked.fetch_offset)};
            part.found.index = asked.index;
            limit_bytes += not_negative(asked.max_bytes);
        }
    return limit_bytes;
}

void Fetches::add_woken_parts(Pending& pending) const {
    if (!pending.has_idle_partitions || !pending.is_newest()) return;
    std::vector<FetchTopic> woken = pending.source->take_woken();
    name_topics(context_.broker, pending.request_version, woken);
    const std::size_t first_topic = pending.request.topics.size();
    std::ranges::move(woken, std::back_inserter(pending.request.topics));
    add_parts(pending, first_topic);
}

void Fetches::start(Pending& pending) {
    const FetchRequest& request = pending.request;
    const std::uint64_t wait_ms =
        std::min(not_negative(request.max_wait_ms), context_.options.max_fetch_wait_ms);
    const std::uint64_t allowance = pending.call.fetch_allowance_bytes();
    const std::uint64_t max_bytes =
        std::min({not_negative(request.max_bytes), context_.options.max_fetch_bytes, allowance});
    pending.deadline_ms = context_.loop.now_ms() + wait_ms;
    const std::uint64_t most =
        add_parts(pending, 0) + (pending.has_idle_partitions ? max_bytes : 0);
    // A client that wants nothing waits all the same when there is nothing.
    pending.bytes_wanted = std::min(not_negative(request.min_bytes),
                                    std::max<std::uint64_t>(1, std::min(max_bytes, most)));
    pending.bytes_left = max_bytes;
    pending.bytes_found = pending.bytes_ready = 0;
    pending.buffers = 0;
    pending.has_error = pending.has_gaps = pending.is_gap_limit_reached = false;
    pending.hurry = pending.is_over_quota = allowance == 0;
    pending.waits_for_memory = pending.is_out_of_memory = false;
    pending.memory.begin(pending.source->history());
    pending.stage = Pending::Stage::kReading;
    pending.next = 0;
    pending.alive = std::make_shared<int>();
    go_on(pending);
}

// A loop and not a recursion, because most reads are answered at once and there may be thousands.
void Fetches::go_on(Pending& pending) {
    if (std::exchange(pending.is_working, true)) return;
    std::size_t work = 0;
    bool goes_on = true;
    while (goes_on && work < kWorkPerTurn) goes_on = step(pending, work);
    pending.is_working = false;
    if (pending.stage == Pending::Stage::kReady) return send(pending);
    if (!goes_on) return;
    turns_.add([this, &pending, alive = std::weak_ptr<int>(pending.alive)] {
        if (!alive.expired()) go_on(pending);
    });
}

bool Fetches::step(Pending& pending, std::size_t& work) {
    const bool is_last = pending.next == pending.round.size();
    ++work;
    switch (pending.stage) {
        case Pending::Stage::kReading:
            if (!is_last) return read_one(pending, work);
            end_reading(pending);
            return true;
        case Pending::Stage::kWatching:
            if (is_last) return end_watching(pending);
            watch_one(pending);
            return true;
        case Pending::Stage::kAnswering: answer_one(pending); return true;
        case Pending::Stage::kFree:
        case Pending::Stage::kWaiting:
        case Pending::Stage::kReady: break;
    }
    return false;
}

// --- reading ---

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
    if (part.source == nullptr) return refuse(pending, part, unknown_topic(pending.call.version));
    if (asked.fetch_offset < 0) return refuse(pending, part, ErrorCode::kOffsetOutOfRange);
    // The first batch is given however large it is, or its reader would never get on.
    bool room = !pending.is_out_of_memory &&
                (pending.bytes_left > 0 || (pending.bytes_found == 0 && !pending.is_over_quota));
    if (asked.current_leader_epoch >= 0) {
        const ErrorCode epoch =
            epoch_error(asked.current_leader_epoch, part.source->client_epoch());
        if (epoch != ErrorCode::kNone) return refuse(pending, part, epoch);
    }
    if (!pending.request.rack_id.empty() && redirect(pending, part)) return true;
    if (room && !reserve_read(pending, part, room)) return false;
    if (!pending.may_read_from(*part.source))
        return refuse(pending, part, ErrorCode::kNotLeaderOrFollower);
    if (!room) {
        const broker::PartitionInfo info = part.source->info();
        if (part.next >= info.log_start_offset && part.next <= info.high_watermark) {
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
    pending.read_ended = pending.stays = false;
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

void Fetches::start_read(Pending& pending, const Part& part, std::uint64_t max_bytes) {
    const auto done = [this, &pending](broker::FetchedBatches batches) {
        on_read(pending, std::move(batches));
    };
    const bool is_read_committed = pending.request.isolation_level != 0;
    if (!part.source->is_led_here())
        part.source->fetch_as_follower(pending.alive, part.next, max_bytes, is_read_committed,
                                       done);
    else if (is_read_committed)
        part.source->fetch_committed(pending.alive, part.next, max_bytes, done);
    else
        part.source->fetch_for(pending.alive, part.next, max_bytes, done);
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
    pending.bytes_found += batches.size_bytes;
    pending.bytes_ready += batches.size_bytes;
    pending.bytes_left -= std::min(pending.bytes_left, batches.size_bytes);
    pending.stays = room > kMostAtOnce && batches.end < batches.high_watermark &&
                    room > batches.size_bytes && pending.bytes_left > 0;
    const bool must_copy = pending.buffers >= kMostBuffers && batches.size_bytes < kFillsBuffer;
    if (!pending.memory.hold(batches, must_copy)) ++pending.buffers;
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

bool Fetches::is_worth_an_answer(const Pending& pending) const {
    return pending.bytes_ready >= pending.bytes_wanted || pending.has_error || pending.hurry ||
           pending.is_out_of_memory || pending.memory.blocks_others() ||
           pending.is_gap_limit_reached ||
           (pending.parts.empty() && !pending.has_idle_partitions) ||
           context_.loop.now_ms() >= pending.deadline_ms;
}

void Fetches::end_reading(Pending& pending) {
    pending.memory.end_round();
    const bool is_over = is_worth_an_answer(pending);
    pending.next = pending.topics = 0;
    pending.stage = is_over ? Pending::Stage::kAnswering : Pending::Stage::kWatching;
    if (!is_over) return;
    const bool is_cut_short = pending.hurry && context_.loop.now_ms() < pending.deadline_ms;
    if (pending.has_gaps && !is_cut_short) report_gaps(pending);
    if (pending.source->id() != 0) keep_news(pending);
    pending.call.charge_fetch(pending.bytes_found);
    pending.reply.set_throttle_time_ms(pending.call.report_throttle_ms());
    pending.reply.begin(pending.call.version, pending.call.correlation_id, pending.session_error,
                        pending.request.topics.size(), pending.source->id());
}

// As if the client had asked for no other partitions.
void Fetches::keep_news(Pending& pending) {
    stop_waiting(pending);
    std::vector<FetchTopic> topics;
    std::vector<Part> parts;
    for (Part& part : pending.parts) {
        const FetchTopic& topic = pending.request.topics[part.topic];
        const FetchPart& found = part.found;
        const bool is_at_end = pending.is_newest() && found.error == ErrorCode::kNone &&
                               pending.asked(part).fetch_offset == found.high_watermark &&
                               found.last_stable_offset == found.high_watermark;
        broker::Partition* at_end =
            is_at_end ? context_.broker.find(topic.name, found.index) : nullptr;
        if (at_end != nullptr && !pending.may_read_from(*at_end)) at_end = nullptr;
        if (!pending.source->record_result(topic, found, at_end)) continue;
        if (topics.empty() || topics.back().name != topic.name || topics.back().id != topic.id)
            topics.push_back({.name = topic.name, .id = topic.id});
        topics.back().partitions.push_back(pending.asked(part));
        parts.push_back({.topic = static_cast<std::uint32_t>(topics.size() - 1),
                         .found = std::move(part.found)});
    }
    pending.request.topics = std::move(topics);
    pending.parts = std::move(parts);
}

// --- waiting ---

// What is watched already stays so: a wake-up costs what is new, not what is waited for.
void Fetches::watch_one(Pending& pending) {
    const std::uint32_t index = pending.round[pending.next++];
    Part& part = pending.parts[index];
    if (part.is_full) return;
    // Read in this turn or an earlier one.
    part.source = context_.broker.find(pending.request.topics[part.topic].name, part.found.index);
    const bool has_moved = part.source != nullptr && !pending.may_read_from(*part.source);
    if (part.source == nullptr || has_moved) return on_readable(pending, index);
    const broker::WatchId watch = part.source->watch_changes(
        part.seen, [&pending, index] { pending.fetches.on_readable(pending, index); });
    part.watch = watch;
}

// False: nothing more is there, and it waits.
bool Fetches::end_watching(Pending& pending) {
    pending.next = 0;
    pending.round.clear();
    pending.round.swap(pending.woken);
    add_woken_parts(pending);
    if (!pending.round.empty()) {
        pending.stage = Pending::Stage::kReading;
        return true;
    }
    pending.stage = Pending::Stage::kWaiting;
    if (pending.timer != 0) return false;
    ++counters_.waiting_fetches;
    pending.call.slot.reserve(
        std::min(not_negative(pending.request.max_bytes), context_.options.max_fetch_bytes));
    const std::uint64_t now_ms = context_.loop.now_ms();
    const std::uint64_t left_ms = pending.deadline_ms - std::min(now_ms, pending.deadline_ms);
    pending.timer = context_.loop.after_ms(left_ms, [this, &pending] { answer_soon(pending); });
    return false;
}

void Fetches::on_readable(Pending& pending, std::uint32_t part) {
    pending.parts[part].watch = 0;
    pending.woken.push_back(part);
    wake(pending);
}

void Fetches::wake(Pending& pending) {
    if (pending.stage != Pending::Stage::kWaiting) return;
    pending.stage = Pending::Stage::kWatching;  // At its end, which takes those that woke.
    go_on(pending);
}

void Fetches::stop_waiting(Pending& pending) {
    if (pending.timer != 0) --counters_.waiting_fetches;
    context_.loop.cancel(std::exchange(pending.timer, 0));
    if (pending.memory_timer != 0) context_.loop.cancel(std::exchange(pending.memory_timer, 0));
    for (Part& part : pending.parts)
        if (part.watch != 0) part.source->unwatch(std::exchange(part.watch, 0));
}

void Fetches::answer_soon(Pending& pending) {
    pending.hurry = true;
    if (pending.waits_for_memory) return resume_reading(pending);
    if (pending.stage != Pending::Stage::kWaiting) return;  // Else it looks at that by itself.
    pending.stage = Pending::Stage::kReading;
    go_on(pending);
}

void Fetches::answer_now(Source source) {
    for (std::size_t i = 0; i < all_.size(); ++i)
        if (all_[i]->source == source) answer_soon(*all_[i]);
}

void Fetches::forget(Source source) {
    for (std::size_t i = 0; i < all_.size(); ++i) {
        Pending& pending = *all_[i];
        if (pending.source != source) continue;
        Call call = std::move(pending.call);
        stop_waiting(pending);
        release(pending);
        call.slot.skip();
    }
}

// --- answering ---

void Fetches::answer_one(Pending& pending) {
    const std::vector<FetchTopic>& topics = pending.request.topics;
    const bool is_last = pending.next == pending.parts.size();
    // Some may have no partitions.
    const std::size_t reached = is_last ? topics.size() : pending.parts[pending.next].topic + 1U;
    for (; pending.topics < reached; ++pending.topics)
        pending.reply.add_topic(topics[pending.topics]);
    if (is_last) {
        pending.stage = Pending::Stage::kReady;
        return;
    }
    Part& part = pending.parts[pending.next++];
    if (part.watch != 0) part.source->unwatch(std::exchange(part.watch, 0));
    pending.reply.add(part.found);
}

void Fetches::send(Pending& pending) {
    Call call = std::move(pending.call);
    net::Reply reply = pending.reply.finish();
    if (auto memory = pending.memory.finish(reply.size_bytes()))
        reply.owners.push_back(std::move(memory));
    stop_waiting(pending);
    release(pending);
    call.send(ApiKey::kFetch, std::move(reply));
}

void Fetches::release(Pending& pending) {
    pending.stage = Pending::Stage::kFree;
    pending.memory.cancel();
    pending.call = {};
    pending.source = nullptr;
    if (pending.parts.size() > kKeptParts) {
        pending.parts = {};
        pending.round = {};
        pending.woken = {};
        pending.request = {};
    }
    pending.parts.clear();
    pending.round.clear();
    pending.woken.clear();
    pending.alive.reset();
    free_.push_back(&pending);
}

}  // namespace walrus::node::kafka
