// What open() makes of the log: by the checkpoint, and by the streams behind it.
#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/store/mutants.h"
#include "walrus/cluster/store/store.h"

namespace walrus::replica_store {
namespace {

// Long requests: without a checkpoint everything is read.
constexpr std::uint64_t kReadBytes = 4 << 20;

}  // namespace

SavedCopies ReplicaStore::saved_copies() const {
    if (options_.reads_everything) return {};
    auto saved = read_checkpoint(*env_, options_.directory, identity_);
    if (saved) return *std::move(saved);
    return {.fault = saved.error().message};
}

Status ReplicaStore::restore(CopyLog& log, const wal::TopicInfo& topic, SavedCopies& saved) {
    const std::optional<StreamName> stream = parse_topic_name(topic.name);
    if (!stream) return corrupt(options_, "unexpected WAL topic '" + topic.name + "'");
    const auto found = saved.copies.find(*stream);
    const SavedCopies::Entry* entry = found == saved.copies.end() ? nullptr : &found->second;
    auto copy = restore_copy(log, *stream, topic, entry);
    if (!copy && entry != nullptr && copy.error().code == Errc::kCorruption) {
        saved.fault = "it does not match " + topic.name;
        copy = restore_copy(log, *stream, topic, nullptr);
    }
    if (!copy) return std::move(copy).error();
    restored_bytes_ += copy->read_bytes;
    if (!copy->exists) {
        garbage_.push_back({0, stream->key, &log, topic.name});
        return {};
    }
    if (copy->copy.adopted != nullptr && !options_.adopted_directory.empty())
        WALRUS_RETURN_IF_ERROR(adopted_->open(*copy->copy.adopted));
    const auto [at, fresh] = copies_.emplace(stream->key, std::move(copy->copy));
    if (!fresh) return corrupt(options_, "duplicate replica " + topic.name);
    ++replica_count(at->second);
    list_unsaved(at->second, copy->read_bytes);
    copy->replica.lossy = logs_->may_lack_end(log, topic.name);
    restored_.emplace(stream->key, std::move(copy->replica));
    return {};
}

Status ReplicaStore::restore() {
    SavedCopies saved = saved_copies();
    checkpoint_bytes_ = saved.size_bytes;
    for (const auto& log : logs_->all()) {
        for (const wal::TopicInfo& topic : log->wal().topics())
            WALRUS_RETURN_IF_ERROR(restore(*log, topic, saved));
    }
    std::set<std::string> lacking;
    for (const auto& [key, copy] : restored_)
        if (copy.lossy) lacking.insert(copies_.at(key).topic);
    WALRUS_RETURN_IF_ERROR(logs_->begin(std::move(lacking)));
    if (saved.fault.empty() || options_.reads_everything) return {};
    log(LogLevel::kWarn, options_.directory + ": ignored the checkpoint (" + saved.fault +
                             ") and scanned the replicas instead");
    // The log will grow again to where that speaks of, with something else.
    return remove_checkpoint(*env_, options_.directory);
}

Status ReplicaStore::begin_saved(Restored& to, const SavedCopies::Entry& saved) {
    auto producers = cluster::ProducerTable::decode(as_bytes(saved.copy.producers));
    if (!producers) return std::move(producers).error();
    to.replica.producers = *std::move(producers);
    if (!mutant_on(Mutant::kPromisesForgotten)) to.replica.promised = saved.copy.promised;
    to.replica.trusted = saved.copy.trusted;
    to.replica.tail = saved.copy.tail;
    to.copy.index = saved.copy.index;
    to.copy.saved = saved.bytes;
    to.exists = true;
    return {};
}

Result<ReplicaStore::Restored> ReplicaStore::restore_copy(CopyLog& log, const StreamName& stream,
                                                          const wal::TopicInfo& topic,
                                                          const SavedCopies::Entry* saved) const {
    Restored to;
    to.copy.stream = stream;
    to.copy.log = &log;
    to.copy.topic = topic.name;
    to.replica.trusted.chain = cluster::chain_start(stream.key);
    Offset at = topic.log_start_offset;
    if (saved != nullptr) {
        at = saved->copy.upto;
        if (at > topic.log_end_offset && !mutant_on(Mutant::kCheckpointAhead)) {
            return corrupt(options_, "it is ahead of " + topic.name);
        }
        WALRUS_RETURN_IF_ERROR(begin_saved(to, *saved));
    }
    while (at < topic.log_end_offset) {
        const Result<wal::RecordBatch> batch = log.wal().read_at(topic.name, at, kReadBytes);
        if (!batch) return batch.error();
        for (const wal::Record& stored : *batch) {
            Result<Record> record = decode(stored.data);
            const Status replayed =
                record ? replay(to, stored.offset, *std::move(record)) : Status{record.error()};
            if (!replayed) {
                return corrupt(options_, "record " + std::to_string(stored.offset.value) + " of " +
                                             topic.name + ": " + replayed.error().message);
            }
        }
        to.read_bytes += batch->data_bytes();
        at = batch->end_offset();
    }
    to.copy.end = at;
    to.copy.promised = to.replica.promised;
    // The headers went to the copy's machine; it will trust this boundary, or cut there.
    to.copy.base = to.end();
    return to;
}

Status ReplicaStore::replay(Restored& to, Offset at, Record record) const {
    if (std::holds_alternative<cluster::RemoveCopy>(record)) {
        to.replica = {.trusted = {.chain = cluster::chain_start(to.copy.stream.key)}};
        to.copy.index = {};
        to.copy.adopted = nullptr;
        to.copy.saved = nullptr;
        to.exists = false;
        return {};
    }
    to.exists = true;
    if (const auto* promise = std::get_if<cluster::PromiseEpoch>(&record)) {
        if (mutant_on(Mutant::kPromisesForgotten)) return {};
        to.replica.promised = std::max(to.replica.promised, promise->epoch);
        return {};
    }
    if (const auto* cut = std::get_if<cluster::CutTo>(&record)) return replay(to, at, *cut);
    if (const auto* stored = std::get_if<StoredBatch>(&record)) return replay(to, at, *stored);
    if (auto* adopted = std::get_if<AdoptedStretch>(&record))
        return replay(to, std::move(*adopted));
    return Error{Errc::kCorruption, "found an identity record among the batches"};
}

Status ReplicaStore::replay(Restored& to, Offset at, const cluster::CutTo& cut) {
    std::erase_if(to.replica.tail,
                  [&](const auto& header) { return header.end.length > cut.end.length; });
    if (to.end() != cut.end)
        return Error{Errc::kCorruption, "a truncation is not at a batch boundary"};
    to.copy.index.cut(cut.end.length, at);
    return {};
}

Status ReplicaStore::replay(Restored& to, Offset at, const StoredBatch& stored) const {
    // Of an unchained segment, which only its first batch shows.
    const bool begins = to.replica.tail.empty() && to.replica.trusted.length == 0;
    if (begins && stored.before == cluster::Mark{}) to.replica.trusted = {};
    const cluster::Mark end = to.end();
    if (stored.before != end)
        return Error{Errc::kCorruption, "a batch does not continue the hash chain"};
    const cluster::Batch& batch = stored.batch;
    if (end.length == 0 && batch.preamble.size() > 0) {
        auto producers = cluster::ProducerTable::decode(as_bytes(batch.preamble.text()));
        if (!producers) return producers.error();
        to.replica.producers = *std::move(producers);
    }
    to.replica.tail.push_back({batch.records, batch.producer, records::mark_after(end, batch)});
    to.copy.index.add(end, at, latest_ms(batch.data.text()));
    return {};
}

Status ReplicaStore::replay(Restored& to, AdoptedStretch stretch) {
    auto producers = cluster::ProducerTable::decode(as_bytes(stretch.producers));
    if (!producers) return std::move(producers).error();
    auto index = CopyIndex::decode(as_bytes(stretch.index));
    if (!index) return std::move(index).error();
    to.replica.trusted = stretch.end;
    to.replica.producers = *std::move(producers);
    to.copy.index = *std::move(index);
    to.copy.adopted = std::make_shared<const AdoptedStretch>(std::move(stretch));
    return {};
}

std::map<cluster::SegmentKey, cluster::RestoredReplica> ReplicaStore::take_restored() {
    return std::exchange(restored_, {});
}

}  // namespace walrus::replica_store
