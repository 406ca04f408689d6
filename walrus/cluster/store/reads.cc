// Batches of a ReplicaStore's copies.
#include <algorithm>
#include <utility>

#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {
namespace {

constexpr std::uint64_t kPageBytes = 1 << 20;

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
    const auto found = copies_.find(key);
    if (found == copies_.end() ||
        (found->second.adopted == nullptr && found->second.index.places().empty())) {
        return Error{Errc::kNotFound,
                     "replica store: no batches of segment " + topic_name({.key = key})};
    }
    const Copy& copy = found->second;
    if (copy.adopted != nullptr)
        return ReadPlan{.first = first, .max_bytes = max_bytes, .adopted = copy.adopted};
    const Place* place = copy.index.find(first);
    if (place == nullptr) {
        return Error{Errc::kOutOfRange, "replica store: before the first batch"};
    }
    for (const Place& end : copy.ends) {
        if (end.length <= first && end.length > place->length) place = &end;
    }
    return ReadPlan{.log = copy.log,
                    .topic = copy.topic,
                    .from = place->at,
                    .first = first,
                    .max_bytes = max_bytes,
                    .cuts = copy.index.cuts()};
}

Result<Found> ReplicaStore::look(const ReadPlan& plan, bool recent) const {
    if (plan.adopted != nullptr) return adopted_->read(plan, recent);
    Found found;
    Finder finder(plan, found);
    const std::uint64_t bytes = std::min(kPageBytes, plan.max_bytes) + CopyIndex::kEveryBytes;
    for (Offset at = plan.from;;) {
        wal::Wal& log = plan.log->wal();
        Result<wal::RecordBatch> read =
            recent ? log.read_recent(plan.topic, at, bytes) : log.read_at(plan.topic, at, bytes);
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
    if (found == copies_.end()) return;
    Copy& copy = found->second;
    copy.ends[copy.next_end++ % copy.ends.size()] = next;
}

const CopyIndex* ReplicaStore::index(const cluster::SegmentKey& key) const {
    const auto found = copies_.find(key);
    return found == copies_.end() ? nullptr : &found->second.index;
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
