// What open() makes of the log: by the checkpoint, and by the streams behind it.
#include <algorithm>
#include <string>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/store/mutants.h"
#include "walrus/cluster/store/store.h"
#include "walrus/wal/many_topics.h"

namespace walrus::replica_store {
namespace {

// Long requests: without a checkpoint everything is read.
constexpr std::uint64_t kReadBytes = 4 << 20;

bool ends_with_removal(CopyLog& log, const wal::TopicInfo& topic) {
    if (topic.log_end_offset == topic.log_start_offset) return false;
    const auto last = log.wal().read_at(topic.name, Offset{topic.log_end_offset.value - 1}, 1);
    if (!last || last->begin() == last->end()) return false;
    const Result<Record> record = decode((*last->begin()).data);
    return record && std::holds_alternative<cluster::RemoveCopy>(*record);
}

}  // namespace

void ReplicaStore::load_entry(SavedCopy saved, Loaded& loaded) {
    const cluster::SegmentKey key = saved.stream.key;
    if (saved.state == SavedState::kRemoved) {
        take_entry(saved.stream, loaded);
        return;
    }
    if (mutant_on(Mutant::kPromisesForgotten)) saved.promised = {};
    if (saved.state == SavedState::kRetired) {
        loaded.active.erase(key);
        retired_.assign(key, RetiredCopy(std::move(saved), nullptr));
    } else {
        retired_.erase(key);
        loaded.active.insert_or_assign(key, std::move(saved));
    }
}

void ReplicaStore::load_checkpoint(Loaded& loaded) {
    const Status read = shared_->checkpoint_file->read(
        [&](SavedCopy saved) { load_entry(std::move(saved), loaded); });
    if (!read) loaded.fault = read.error().message;
    // After an upgrade or a rollback, either file can have the later entry.
    const Result<bool> has_version1 = shared_->checkpoint_file->read_version1([&](SavedCopy saved) {
        const cluster::SegmentKey key = saved.stream.key;
        const auto is_newer = [&](std::uint64_t life, Offset upto) {
            return saved.stream.life == life && saved.upto > upto;
        };
        const RetiredCopy* retired = retired_.find(key);
        if (retired != nullptr && !is_newer(retired->life, retired->stream_end)) return;
        const auto active = loaded.active.find(key);
        if (active != loaded.active.end() &&
            !is_newer(active->second.stream.life, active->second.upto))
            return;
        saved.index.coarsen();
        loaded.from_version1.insert(key);
        load_entry(std::move(saved), loaded);
    });
    if (!has_version1) loaded.fault = has_version1.error().message;
    saving_.has_version1 = has_version1 && *has_version1;
}

std::optional<SavedCopy> ReplicaStore::take_entry(const StreamName& stream, Loaded& loaded) {
    std::optional<SavedCopy> saved;
    if (const auto active = loaded.active.find(stream.key);
        active != loaded.active.end() && active->second.stream == stream) {
        saved = std::move(loaded.active.extract(active).mapped());
    } else if (const RetiredCopy* retired = retired_.find(stream.key);
               retired != nullptr && retired->life == stream.life && retired->log == nullptr) {
        saved = retired->saved(stream.key);
        retired_.erase(stream.key);
    }
    return saved;
}

Status ReplicaStore::restore(CopyLog& log, const wal::TopicInfo& topic, Loaded& loaded) {
    const std::optional<StreamName> stream = parse_topic_name(topic.name);
    if (!stream) return corrupt(options_, "unexpected WAL topic '" + topic.name + "'");
    const bool lossy = shared_->wals.may_lack_end(log, *stream);
    RetiredCopy* retired = retired_.find(stream->key);
    const bool is_known =
        copies_.contains(stream->key) || (retired != nullptr && retired->log != nullptr);
    if (!is_known && retired != nullptr && retired->life == stream->life &&
        retired->stream_end == topic.log_end_offset) {
        retired->log = &log;
        ++replica_count(log);
        if (lossy) loaded.lossy.push_back(*stream);
        return {};
    }
    std::optional<SavedCopy> saved = take_entry(*stream, loaded);
    const bool is_saved = saved.has_value();
    auto copy = restore_copy(log, *stream, topic, std::move(saved));
    // A replica that was removed because it is corrupt stays in the WAL for a few more seconds.
    if (!copy && is_damage(copy.error()) && ends_with_removal(log, topic)) copy = Restored{};
    if (!copy && is_saved && copy.error().code == Errc::kCorruption) {
        loaded.fault = "it does not match " + topic.name;
        copy = restore_copy(log, *stream, topic, std::nullopt);
    }
    if (!copy) return std::move(copy).error();
    restored_bytes_ += copy->read_bytes;
    if (!copy->exists) {
        add_garbage({0, stream->key, &log, topic.name});
        if (is_saved) saving_.finished.push_back(*stream);
        return {};
    }
    if (is_known) return corrupt(options_, "duplicate replica " + topic.name);
    if (copy->copy.adopted != nullptr) adopted_keys_.insert(stream->key);
    if (copy->copy.adopted != nullptr && !options_.adopted_directory.empty())
        WALRUS_RETURN_IF_ERROR(adopted_->open(*copy->copy.adopted));
    Copy& active = copies_.emplace(stream->key, std::move(copy->copy)).first->second;
    ++replica_count(log);
    list_unsaved(active, copy->read_bytes + loaded.from_version1.count(stream->key));
    copy->replica.lossy = lossy;
    if (lossy) loaded.lossy.push_back(*stream);
    restored_.emplace(stream->key, std::move(copy->replica));
    return {};
}

void ReplicaStore::drop_unused_entries(const Loaded& loaded) {
    std::vector<StreamName> unused;
    retired_.visit_from({}, [&](const cluster::SegmentKey& key, const RetiredCopy& copy) {
        if (copy.log == nullptr) unused.push_back({key, copy.life});
        return true;
    });
    for (const StreamName& stream : unused) retired_.erase(stream.key);
    for (const auto& [key, saved] : loaded.active)
        if (!loaded.from_version1.contains(key)) unused.push_back(saved.stream);
    saving_.finished.insert(saving_.finished.end(), unused.begin(), unused.end());
}

// An entry that is ahead of its stream would become plausible when the stream grows again.
Status ReplicaStore::discard_checkpoint(const std::string& fault) {
    log(LogLevel::kWarn, options_.directory + ": ignored the checkpoint (" + fault +
                             ") and scanned the replicas instead");
    saving_.has_version1 = false;
    saving_.finished.clear();
    for (auto& [key, copy] : copies_) list_unsaved(copy, 1);
    retired_.visit_from({}, [&](const cluster::SegmentKey& key, const RetiredCopy& copy) {
        saving_.finished.push_back({key, copy.life});
        return true;
    });
    return shared_->checkpoint_file->remove();
}

Status ReplicaStore::restore() {
    Loaded loaded;
    if (!options_.reads_everything) load_checkpoint(loaded);
    for (CopyLog* const log : logs_) {
        WALRUS_RETURN_IF_ERROR(wal::for_each_topic(
            log->wal(), [&](const wal::TopicInfo& topic) { return restore(*log, topic, loaded); }));
    }
    drop_unused_entries(loaded);
    WALRUS_RETURN_IF_ERROR(shared_->wals.begin(std::move(loaded.lossy)));
    if (loaded.fault.empty() || options_.reads_everything) return {};
    return discard_checkpoint(loaded.fault);
}

Status ReplicaStore::begin_saved(Restored& to, SavedCopy saved) {
    if (saved.state == SavedState::kRetired) {
        to.replica.knows_producers = false;
        to.copy.was_retired = true;
    } else {
        auto producers = cluster::ProducerTable::decode(as_bytes(saved.producers));
        if (!producers) return std::move(producers).error();
        to.replica.producers = *std::move(producers);
    }
    to.replica.promised = saved.promised;
    to.replica.trusted = saved.trusted;
    to.replica.tail = std::move(saved.tail);
    to.copy.index = std::move(saved.index);
    to.exists = true;
    return {};
}

Result<ReplicaStore::Restored> ReplicaStore::restore_copy(CopyLog& log, const StreamName& stream,
                                                          const wal::TopicInfo& topic,
                                                          std::optional<SavedCopy> saved) const {
    Restored to;
    to.copy.stream = stream;
    to.copy.log = &log;
    to.copy.topic = topic.name;
    to.replica.trusted.chain = cluster::chain_start(stream.key);
    Offset at = topic.log_start_offset;
    if (saved) {
        at = saved->upto;
        if (at > topic.log_end_offset && !mutant_on(Mutant::kCheckpointAhead)) {
            return corrupt(options_, "it is ahead of " + topic.name);
        }
        WALRUS_RETURN_IF_ERROR(begin_saved(to, *std::move(saved)));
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
        to.copy.was_retired = false;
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
    // The checkpoint knows only the end of a retired replica, and none of its other boundaries.
    if (to.copy.was_retired && cut.end.length < to.replica.trusted.length)
        to.replica.trusted = cut.end;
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

Status ReplicaStore::record_vanished(const std::vector<cluster::SegmentKey>& keys) {
    std::vector<StreamName> streams;
    for (const cluster::SegmentKey& key : keys) {
        if (const auto active = copies_.find(key); active != copies_.end())
            streams.push_back(active->second.stream);
        else if (const RetiredCopy* retired = retired_.find(key))
            streams.push_back({key, retired->life});
    }
    return shared_->wals.record_vanished(streams, shared_->parts);
}

std::set<cluster::TopicId> ReplicaStore::partitions() const {
    std::set<cluster::TopicId> ids;
    retired_.visit_from({}, [&](const cluster::SegmentKey& key, const RetiredCopy&) {
        ids.insert(ids.end(), key.topic);
        return true;
    });
    for (const auto& [key, copy] : copies_) ids.insert(key.topic);
    return ids;
}

}  // namespace walrus::replica_store
