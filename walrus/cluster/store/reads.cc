// Batches of a ReplicaStore's copies.
#include <algorithm>
#include <utility>

#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {
namespace {

constexpr std::uint64_t kPageBytes = 1 << 20;
// A batch of this size costs more to read than to find.
constexpr std::uint64_t kLargeBatchBytes = 4 << 10;

bool comes_before(const ReadPlan& plan, const BatchView& batch) {
    const std::uint64_t begin = batch.before.length;
    if (plan.containing) return begin + batch.records <= plan.first;
    return begin < plan.first;
}

bool is_void(const ReadPlan& plan, Offset at, const BatchView& batch) {
    return std::ranges::any_of(plan.cuts, [&](const Cut& cut) {
        return at < cut.at && batch.before.length >= cut.length;
    });
}

struct ReadStart {
    Offset at;
    std::uint64_t skipped_bytes = 0;  // An estimate of what lies between it and the wanted batch.
    wal::RecordBatch page = {};  // The record at `at`, if the search has read the wanted batch.
};

// Returns a record of the stream that is at or shortly before the batch at `plan.first`.  Each
// batch names its position, so this is an interpolation search.  The result is never too late,
// because only a valid batch moves the lower bound.
ReadStart search_stream(const ReadPlan& plan, bool recent) {
    constexpr int kMaxProbes = 6;
    constexpr double kRecordOverheadBytes = 64;
    constexpr auto kNearBytes = static_cast<double>(CopyIndex::kEveryBytes);
    Place lower = plan.lower;
    Place upper = plan.upper;
    for (int probe = 0; probe < kMaxProbes && plan.first < upper.length; ++probe) {
        const auto records = static_cast<double>(upper.at - lower.at);
        const double bytes =
            static_cast<double>(upper.bytes - lower.bytes) + records * kRecordOverheadBytes;
        const double share = static_cast<double>(plan.first - lower.length) /
                             static_cast<double>(upper.length - lower.length);
        if (share * bytes < kNearBytes) break;
        // Among small batches, the guess is a little early, so that one probe usually suffices.
        // Among large ones, it aims at the wanted batch, which then need not be read again.
        const double shift = bytes >= records * kLargeBatchBytes
                                 ? 0.5 / static_cast<double>(upper.length - lower.length)
                                 : -kNearBytes / 4 / bytes;
        const Offset guess = lower.at + static_cast<std::uint64_t>((share + shift) * records);
        if (guess == lower.at) break;
        wal::Wal& log = plan.log->wal();
        Result<wal::RecordBatch> read =
            recent ? log.read_recent(plan.topic, guess, 1) : log.read_at(plan.topic, guess, 1);
        const auto view =
            read && !read->empty() ? view_batch(read->front().data) : std::optional<BatchView>();
        if (!view || !*view || is_void(plan, guess, **view)) {
            upper.at = guess;
            continue;
        }
        const cluster::Mark& before = (*view)->before;
        if (before.length < lower.length) break;
        const std::uint64_t end = before.length + (*view)->records;
        if (before.length > plan.first)
            upper = {before.length, before.bytes, guess};
        else if (end <= plan.first)
            lower = {end, before.bytes + (*view)->data.size(), guess + 1};
        else
            return {.at = guess, .page = *std::move(read)};
    }
    ReadStart start{std::max(plan.from, lower.at)};
    if (plan.first >= upper.length) return start;
    const double share = static_cast<double>(plan.first - lower.length) /
                         static_cast<double>(upper.length - lower.length);
    start.skipped_bytes = static_cast<std::uint64_t>(
        std::min(kNearBytes, share * static_cast<double>(upper.bytes - lower.bytes)));
    return start;
}

// Plans a read of a replica whose stream ends at `stream_end`, and its batches at `end`.
Result<ReadPlan> plan_by_index(ReadPlan plan, const CopyIndex& index, const cluster::Mark& end,
                               Offset stream_end) {
    const Place* place = index.find(plan.first);
    if (place == nullptr) return Error{Errc::kOutOfRange, "replica store: before the first batch"};
    plan.cuts = index.cuts();
    plan.lower = *place;
    plan.upper = place == &index.places().back() ? Place{end.length, end.bytes, stream_end}
                                                 : *std::next(place);
    plan.from = place->at;
    return plan;
}

// Starts the read where an earlier read has ended, without a search.
void resume_at(ReadPlan& plan, Offset at) {
    plan.from = std::max(plan.from, at);
    plan.upper = {};
}

// Fills `found` as a plan asks.
class Finder {
public:
    Finder(const ReadPlan& plan, Found& found) : plan_(plan), found_(found), next_(plan.first) {}

    // False: there is enough.  `owner` keeps the record.
    Result<bool> take(const wal::Record& record, const std::shared_ptr<const void>& owner) {
        const Result<std::optional<BatchView>> view = view_batch(record.data);
        if (!view) return view.error();
        if (!*view || comes_before(plan_, **view) || is_void(plan_, record.offset, **view))
            return true;
        const BatchView& batch = **view;
        const bool begins = found_.batches.empty();
        if (begins && plan_.containing) next_ = std::min(next_, batch.before.length);
        if (batch.before.length != next_) {
            return Error{Errc::kOutOfRange, "replica store: no batch starts at position " +
                                                std::to_string(plan_.first) + " of " + plan_.topic};
        }
        if (!begins && bytes_ + batch.data.size() > plan_.max_bytes) return false;
        if (begins) {
            found_.first = next_;
            found_.prev_chain = batch.before.chain;
        }
        bytes_ += batch.data.size();
        next_ += batch.records;
        found_.batches.push_back({.records = batch.records,
                                  .producer = batch.producer,
                                  .preamble = Payload(owner, batch.preamble),
                                  .data = Payload(owner, batch.data),
                                  .is_summed = batch.is_summed});
        found_.next = {.length = next_, .at = record.offset + 1};
        return bytes_ < plan_.max_bytes;
    }

    // Returns how many bytes of the stream are worth reading next, or 0.  A large batch that turns
    // out not to fit would be read in vain, so the next one is assumed to be like the last.
    std::uint64_t wanted_bytes(std::uint64_t skipped_bytes) const {
        const std::uint64_t left = plan_.max_bytes - bytes_;
        const std::uint64_t last = found_.batches.empty() ? 0 : found_.batches.back().data.size();
        if (last >= kLargeBatchBytes && last > left) return 0;
        const bool must_skip = found_.batches.empty() && plan_.upper.length > 0;
        return std::min(kPageBytes, left) + kLargeBatchBytes + (must_skip ? skipped_bytes : 0);
    }

private:
    const ReadPlan& plan_;
    Found& found_;
    std::uint64_t next_;
    std::uint64_t bytes_ = 0;
};

}  // namespace

bool is_damage(const Error& error) {
    return error.code == Errc::kCorruption || error.code == Errc::kIo;
}

Result<ReadPlan> ReplicaStore::plan(const cluster::SegmentKey& key, std::uint64_t first,
                                    std::uint64_t max_bytes) const {
    ReadPlan wanted{.first = first, .max_bytes = max_bytes};
    const auto found = copies_.find(key);
    const RetiredCopy* retired = found == copies_.end() ? retired_.find(key) : nullptr;
    if (retired != nullptr && retired->end.length > 0) {
        const StreamName stream{key, retired->life};
        wanted.log = retired->log;
        wanted.topic = topic_name(stream);
        Result<ReadPlan> plan =
            plan_by_index(std::move(wanted), retired->index(), retired->end, retired->stream_end);
        if (const auto at = read_ends_.find(stream, first); at && plan) resume_at(*plan, *at);
        return plan;
    }
    if (found == copies_.end() ||
        (found->second.adopted == nullptr && found->second.index.places().empty())) {
        return Error{Errc::kNotFound,
                     "replica store: no batches of segment " + topic_name({.key = key})};
    }
    const Copy& copy = found->second;
    if (copy.adopted != nullptr)
        return ReadPlan{.first = first, .max_bytes = max_bytes, .adopted = copy.adopted};
    wanted.log = copy.log;
    wanted.topic = copy.topic;
    Result<ReadPlan> plan =
        plan_by_index(std::move(wanted), copy.index, copy.last_mark(), copy.end);
    if (!plan) return plan;
    for (const Place& end : copy.ends) {
        if (end.length == first && first > 0)
            resume_at(*plan, end.at);
        else if (end.length < first)
            plan->from = std::max(plan->from, end.at);
    }
    if (plan->upper.length == 0) return plan;
    if (const auto at = read_ends_.find(copy.stream, first)) resume_at(*plan, *at);
    return plan;
}

Result<Found> ReplicaStore::look(const ReadPlan& plan, bool recent) const {
    if (plan.adopted != nullptr) return adopted_->read(plan, recent);
    Found found;
    Finder finder(plan, found);
    auto [at, skipped_bytes, probed] = search_stream(plan, recent);
    while (const std::uint64_t bytes = finder.wanted_bytes(skipped_bytes)) {
        skipped_bytes = CopyIndex::kEveryBytes;  // The estimate serves only the first read.
        wal::Wal& log = plan.log->wal();
        Result<wal::RecordBatch> read = !probed.empty() ? std::exchange(probed, {})
                                        : recent        ? log.read_recent(plan.topic, at, bytes)
                                                        : log.read_at(plan.topic, at, bytes);
        if (!read && read.error().code == Errc::kBusy && !found.batches.empty()) return found;
        if (!read) return std::move(read).error();
        if (read->empty()) break;
        at = read->end_offset();
        const auto page = std::make_shared<const wal::RecordBatch>(*std::move(read));
        for (const wal::Record& record : *page) {
            const Result<bool> more = finder.take(record, page);
            if (!more) return more.error();
            if (!*more) return found;
        }
    }
    if (!found.batches.empty()) return found;
    return Error{Errc::kOutOfRange, "replica store: nothing durable at " +
                                        std::to_string(plan.first) + " of " + plan.topic};
}

void ReplicaStore::note_end(const cluster::SegmentKey& key, const Place& next) {
    const auto found = copies_.find(key);
    if (found == copies_.end()) {
        if (const RetiredCopy* retired = retired_.find(key))
            read_ends_.note({key, retired->life}, next);
        return;
    }
    Copy& copy = found->second;
    Place& oldest = copy.ends[copy.next_end++ % copy.ends.size()];
    read_ends_.note(copy.stream, std::exchange(oldest, next));  // Its reader may be a slow one.
}

std::optional<CopyIndex> ReplicaStore::index(const cluster::SegmentKey& key) const {
    if (const auto found = copies_.find(key); found != copies_.end()) return found->second.index;
    if (const RetiredCopy* retired = retired_.find(key)) return retired->index();
    return std::nullopt;
}

std::optional<StoredRange> ReplicaStore::stored_range(const cluster::SegmentKey& key) const {
    if (const auto found = copies_.find(key); found != copies_.end()) {
        const Copy& copy = found->second;
        if (copy.adopted == nullptr) return StoredRange{&copy.log->wal(), copy.topic, {}, copy.end};
        const AdoptedStretch& stretch = *copy.adopted;
        return StoredRange{&adopted_->log_of(stretch), stretch.topic,
                           std::max(stretch.first, stretch.kept),
                           stretch.first + stretch.end.length};
    }
    const RetiredCopy* retired = retired_.find(key);
    if (retired == nullptr) return std::nullopt;
    return StoredRange{
        &retired->log->wal(), topic_name({key, retired->life}), {}, retired->stream_end};
}

cluster::DiskReadDone ReplicaStore::read(const cluster::DiskRead& request) const {
    cluster::DiskReadDone done{.request = request};
    const Result<ReadPlan> where = plan(request.key, request.first, request.max_bytes);
    if (!where) return done;
    Result<Found> found = read(*where);
    if (!found) {
        done.damaged = is_damage(found.error());
        return done;
    }
    done.ok = true;
    done.prev_chain = found->prev_chain;
    done.batches = std::move(found->batches);
    return done;
}

}  // namespace walrus::replica_store
