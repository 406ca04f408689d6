#include "walrus/node/kafka/fetching/fetch.h"

#include <algorithm>
#include <utility>

#include "walrus/node/kafka/fetching/pending_fetch.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// What is done in one turn of the loop, a millisecond or so.  One is a look at a partition; to read
// records costs as much as many looks, whatever they are, and then by their bytes.
constexpr std::size_t kWorkPerTurn = 512;

// Requests with more partitions give their memory back.
constexpr std::size_t kKeptParts = 64;

}  // namespace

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
    source->recheck_idle_partitions(context_.loop.now_ms());
    pending.session_error = source->complete(pending.request, context_.options.max_request_elements,
                                             [&pending, source] {
                                                 if (pending.source == source)
                                                     pending.fetches.wake(pending);
                                             });
    pending.request_number = source->request_count();
    pending.has_idle_partitions =
        pending.session_error == ErrorCode::kNone && source->has_idle_partitions();
    name_topics(context_.broker, frame.version, pending.request.topics);
    pending.call = std::move(call);
    pending.source = source;
    start(pending);
    return {};
}

std::uint64_t Fetches::add_parts(Pending& pending, std::size_t first_topic) {
    const std::vector<FetchTopic>& topics = pending.request.topics;
    std::size_t count = 0;
    for (const FetchTopic& topic : std::span(topics).subspan(first_topic))
        count += topic.partitions.size();
    pending.parts.reserve(count);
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

bool Fetches::is_worth_an_answer(const Pending& pending) const {
    return pending.bytes_ready >= pending.bytes_wanted || pending.has_error || pending.hurry ||
           pending.is_out_of_memory || pending.memory.blocks_others() ||
           pending.is_gap_limit_reached ||
           (pending.parts.empty() && !pending.has_idle_partitions) ||
           context_.loop.now_ms() >= pending.deadline_ms;
}

void Fetches::end_reading(Pending& pending) {
    pending.memory.end_round();
    pending.parallel.reads.clear();
    const bool is_over = is_worth_an_answer(pending);
    pending.next = pending.topics = 0;
    pending.stage = is_over ? Pending::Stage::kAnswering : Pending::Stage::kWatching;
    if (!is_over) return;
    const bool is_cut_short = pending.hurry && context_.loop.now_ms() < pending.deadline_ms;
    if (pending.has_gaps && !is_cut_short) report_gaps(pending);
    if (pending.source->id() != 0) keep_news(pending);
    pending.call.end_fetch(pending.is_over_quota);
    pending.reply.set_throttle_time_ms(pending.call.report_throttle_ms());
    pending.reply.begin(pending.call.version, pending.call.correlation_id, pending.session_error,
                        pending.request.topics.size(),
                        pending.session_error == ErrorCode::kNone ? pending.source->id() : 0);
}

// As if the client had asked for no other partitions.
void Fetches::keep_news(Pending& pending) {
    stop_waiting(pending);
    std::vector<FetchTopic> topics;
    std::size_t kept = 0;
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
        part.topic = static_cast<std::uint32_t>(topics.size() - 1);
        if (Part& place = pending.parts[kept++]; &place != &part) place = std::move(part);
    }
    pending.request.topics = std::move(topics);
    pending.parts.resize(kept);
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
    pending.reply.add(part.found, pending.request.isolation_level != 0);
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
    pending.parallel = {};
    pending.call = {};
    pending.source = nullptr;
    if (pending.parts.capacity() > kKeptParts) {
        pending.parts = std::vector<Part>();
        pending.round = std::vector<std::uint32_t>();
        pending.woken = std::vector<std::uint32_t>();
        pending.request = {};
    }
    pending.parts.clear();
    pending.round.clear();
    pending.woken.clear();
    pending.alive.reset();
    free_.push_back(&pending);
}

}  // namespace walrus::node::kafka
