#include "walrus/raft/storage/storage.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/log.h"
#include "walrus/raft/storage/mutants.h"
#include "walrus/raft/storage/storage_directory.h"
#include "walrus/wal/verify.h"

namespace walrus::raft_storage {
namespace {

constexpr std::uint64_t kReadUnit = 1 << 20;
// Of the engine's framing, per record.
constexpr std::uint64_t kRecordLengthBytes = 4;
// Received snapshots that Raft may still install; it decides about one before it takes the next.
constexpr std::size_t kMaxAdopted = 2;
// In which nobody led: the first leader's is above it.
constexpr raft::Term kFirstTerm = 1;

}  // namespace

Storage::Storage(Options options) : options_(std::move(options)), acks_(options_.on_progress) {}

Storage::~Storage() = default;

// --- opening ---

// Durable before the log names it; without a log that does it is what a crash leaves.
Result<SnapshotFile> Storage::write_first(const raft::ConfState& conf,
                                          const FirstState& state) const {
    if (state.index == 0) return SnapshotFile{.meta = {.conf = conf}};
    constexpr std::uint64_t kSerial = 1;  // Of no opening.
    auto writer = SnapshotWriter::create(
        {options_.env, snapshot_directory(options_), options_.cluster, kSerial},
        {.index = state.index, .term = kFirstTerm, .conf = conf});
    if (!writer) return std::move(writer).error();
    WALRUS_RETURN_IF_ERROR(writer->append(as_bytes(state.snapshot)));
    return writer->finish();
}

Status Storage::format(const Options& given, const raft::ConfState& first_conf,
                       const FirstState& first_state) {
    Options silent = with_real_seams(given);
    silent.on_progress = nullptr;
    Storage store(std::move(silent));
    const Options& options = store.options_;
    WALRUS_RETURN_IF_ERROR(check(options));
    if (!raft::valid(first_conf)) {
        return Error{Errc::kInvalidArgument, "raft store: the first members contradict each other"};
    }
    const Result<bool> snapshots = has_snapshots(options);
    if (!snapshots) return snapshots.error();
    if (*snapshots) return exists_already(options);
    WALRUS_RETURN_IF_ERROR(options.env->create_dirs(snapshot_directory(options)));
    WALRUS_RETURN_IF_ERROR(store.open_log());
    // A topic without records is what a crash of an earlier attempt leaves.
    const Result<wal::TopicInfo> topic = store.wal_->topic(kTopic);
    if (topic && topic->log_end_offset > Offset{}) return exists_already(options);
    if (!topic && topic.error().code != Errc::kNotFound) return topic.error();

    Identity identity{options.cluster, options.node, 0};
    while (identity.disk == 0) identity.disk = options.random->next();
    // One frame, so that it is there whole or not at all.
    const Result<SnapshotFile> first = store.write_first(first_conf, first_state);
    if (!first) return first.error();
    WALRUS_RETURN_IF_ERROR(store.emit(CheckpointBegin{kFormatVersion, identity, 0}));
    WALRUS_RETURN_IF_ERROR(store.emit(SnapshotInstalled{*first}));
    WALRUS_RETURN_IF_ERROR(
        store.emit(raft::HardState{.term = first->meta.term, .commit = first->meta.index}));
    WALRUS_RETURN_IF_ERROR(store.emit(CheckpointEnd{0}));
    WALRUS_RETURN_IF_ERROR(store.send_frame(0));
    WALRUS_RETURN_IF_ERROR(store.wal_->sync());
    return store.wal_->close();
}

Result<std::unique_ptr<Storage>> Storage::open(Options given) {
    std::unique_ptr<Storage> store(new Storage(with_real_seams(std::move(given))));
    WALRUS_RETURN_IF_ERROR(check(store->options_));
    const Status there = expect_log(store->options_);
    const bool blank = !there && there.error().code == Errc::kNotFound;
    if (blank && mutant_on(Mutant::kBlankDiskIsFormatted)) {
        WALRUS_RETURN_IF_ERROR(format(store->options_, {}));
    } else if (!there) {
        return there.error();
    }
    WALRUS_RETURN_IF_ERROR(store->open_log());
    WALRUS_RETURN_IF_ERROR(store->replay());
    WALRUS_RETURN_IF_ERROR(store->check_identity());
    WALRUS_RETURN_IF_ERROR(store->check_snapshot());
    WALRUS_RETURN_IF_ERROR(store->remove_leftovers());
    WALRUS_RETURN_IF_ERROR(store->begin_boot());
    return store;
}

Status Storage::open_log() {
    Result<std::unique_ptr<wal::Wal>> wal = wal::Wal::open(log_options(options_));
    const bool damaged = !wal && wal.error().code == Errc::kCorruption;
    if (damaged && mutant_on(Mutant::kDamageIsATornTail)) {
        static_cast<void>(wal::repair(log_options(options_)));
        wal = wal::Wal::open(log_options(options_));
    }
    if (!wal) return std::move(wal).error();
    wal_ = *std::move(wal);
    return {};
}

Status Storage::replay() {
    const Result<wal::TopicInfo> topic = wal_->topic(kTopic);
    if (!topic && topic.error().code == Errc::kNotFound) return no_store(options_);
    if (!topic) return topic.error();
    if (topic->log_end_offset == Offset{}) return no_store(options_);
    Offset at = topic->log_start_offset;
    while (at < topic->log_end_offset) {
        const Result<wal::RecordBatch> batch = wal_->read_at(kTopic, at, kReadUnit);
        if (!batch) return batch.error();
        for (const wal::Record& stored : *batch) {
            Result<Record> record = decode(stored.data);
            const Status applied = record ? state_.apply(*std::move(record)) : record.error();
            if (!applied) {
                return Error{applied.error().code, options_.directory + ": record " +
                                                       std::to_string(stored.offset.value) + ": " +
                                                       applied.error().message};
            }
        }
        at = batch->back().offset + 1;
    }
    if (!state_.complete()) {
        return Error{Errc::kCorruption,
                     options_.directory + ": the Raft log contains no complete checkpoint"};
    }
    return {};
}

Status Storage::check_identity() const {
    const Identity& stored = state_.identity();
    if (stored.cluster == options_.cluster && stored.node == options_.node) return {};
    return Error{Errc::kInvalidArgument,
                 options_.directory + ": belongs to node " + std::to_string(stored.node) +
                     " of cluster " + std::to_string(stored.cluster) + ", not to node " +
                     std::to_string(options_.node) + " of cluster " +
                     std::to_string(options_.cluster) + "; use the right directory"};
}

Status Storage::check_snapshot() const {
    if (state_.snapshot().serial == 0) return {};
    const Result<SnapshotReader> reader = open_snapshot();
    if (reader) return {};
    if (reader.error().code != Errc::kNotFound) return reader.error();
    return Error{Errc::kCorruption,
                 reader.error().message + ": the Raft log refers to this snapshot"};
}

Status Storage::remove_leftovers() {
    const std::string directory = snapshot_directory(options_);
    // It came into being with the store.
    const Result<std::vector<std::string>> names = options_.env->list(directory);
    if (!names) return names.error();
    const std::string wanted = snapshot_name(state_.snapshot().serial, kSnapshotSuffix);
    for (const std::string& name : *names) {
        if (name == wanted) continue;
        if (!name.ends_with(kSnapshotSuffix) && !name.ends_with(kUnfinishedSuffix)) continue;
        WALRUS_RETURN_IF_ERROR(options_.env->remove(env::join_path(directory, name)));
    }
    return {};
}

// Every opening writes everything anew: then however many openings there are, the log holds what
// one of them wrote and what came after it.
Status Storage::begin_boot() {
    const std::uint64_t boot = state_.boot() + 1;
    Status written = write_checkpoint(boot);
    const auto lacks_space = [&] { return !written && written.error().code == Errc::kNoSpace; };
    // The previous run may have ended before it recycled the files that it no longer needed.
    if (lacks_space() && wal_->run_retention().value_or(0U) > 0) written = write_checkpoint(boot);
    if (written) written = flush();
    if (!lacks_space()) return written;
    // Only a running broker can free space.  No counted boot has the highest of the 32 bits.
    uncounted_boot_ = options_.random->next() >> 32 | 1U << 31;
    return {};
}

Status Storage::close() {
    WALRUS_RETURN_IF_ERROR(status());
    WALRUS_RETURN_IF_ERROR(note(write({})));
    WALRUS_RETURN_IF_ERROR(flush());
    failed_ = Error{Errc::kClosed, "raft store: closed"};
    return wal_->close();
}

// --- writing ---

Status Storage::status() const {
    if (failed_) return *failed_;
    if (acks_.failed())
        return Error{Errc::kPoisoned, "raft store: an earlier write failed; restart the broker"};
    return {};
}

// What is no lack of space is for good.
Status Storage::note(Status status) {
    if (!status && status.error().code != Errc::kNoSpace && !failed_) {
        failed_ = Error{Errc::kPoisoned,
                        "raft store: an earlier operation failed: " + status.error().message};
    }
    return status;
}

Status Storage::submit(const raft::Ready& ready) {
    if (ready.batch == 0) return {};
    WALRUS_RETURN_IF_ERROR(status());
    WALRUS_ASSERT(ready.batch == accepted_batch_ + 1);
    if (!ready.must_sync) {
        if (ready.hard_state) deferred_ = ready.hard_state;
        accepted_batch_ = ready.batch;
        acks_.complete_with_last(ready.batch);
        return {};
    }
    for (const raft::Entry& entry : ready.entries) {
        if (entry.data.size() <= max_payload_bytes()) continue;
        return Error{Errc::kTooLarge, "raft store: entry " + std::to_string(entry.index) + " has " +
                                          std::to_string(entry.data.size()) + " bytes, at most " +
                                          std::to_string(max_payload_bytes()) +
                                          "; limit proposals to that"};
    }
    WALRUS_RETURN_IF_ERROR(note(do_chores()));
    WALRUS_RETURN_IF_ERROR(note(write(ready)));
    accepted_batch_ = ready.batch;
    return {};
}

Status Storage::write(const raft::Ready& ready) {
    if (checkpoint_due()) {
        WALRUS_RETURN_IF_ERROR(write_checkpoint(state_.boot()));
    }
    if (ready.hard_state) deferred_ = ready.hard_state;
    if (deferred_) WALRUS_RETURN_IF_ERROR(emit(*std::exchange(deferred_, std::nullopt)));
    if (ready.install) WALRUS_RETURN_IF_ERROR(install(*ready.install));
    if (!ready.entries.empty() && ready.entries.front().index <= state_.last_index()) {
        WALRUS_RETURN_IF_ERROR(emit(Truncate{ready.entries.front().index}));
    }
    for (const raft::Entry& entry : ready.entries) WALRUS_RETURN_IF_ERROR(emit(entry));
    return send_frame(ready.batch);
}

Status Storage::install(const raft::SnapshotMeta& meta) {
    // Installed already: the batch came again after kNoSpace.
    if (state_.snapshot().meta == meta) return emit(SnapshotInstalled{state_.snapshot()});
    const auto file = std::find_if(adopted_.begin(), adopted_.end(),
                                   [&](const SnapshotFile& f) { return f.meta == meta; });
    if (file == adopted_.end()) {
        return Error{Errc::kInvalidArgument, "raft store: snapshot " + std::to_string(meta.index) +
                                                 " is to be installed, but was not adopted"};
    }
    const SnapshotFile installed = *file;
    const std::uint64_t replaced = state_.snapshot().serial;
    for (auto it = adopted_.begin(); it != file; ++it) remove_snapshot(it->serial);
    adopted_.erase(adopted_.begin(), file + 1);
    WALRUS_RETURN_IF_ERROR(emit(SnapshotInstalled{installed}));
    superseded_.push_back(replaced);
    free_obsolete_entries();
    return {};
}

Status Storage::emit(Record record) {
    std::string encoded = encode(record);
    const std::uint64_t bytes = encoded.size() + kRecordLengthBytes;
    if (frame_bytes_ + bytes > max_frame_bytes(options_)) WALRUS_RETURN_IF_ERROR(send_frame(0));
    // First: what does not fit the state must never reach the disk.
    if (Status applied = state_.apply(std::move(record)); !applied) {
        frame_.clear();
        frame_bytes_ = 0;
        return applied;
    }
    frame_bytes_ += bytes;
    frame_.push_back(std::move(encoded));
    return {};
}

Status Storage::send_frame(std::uint64_t batch) {
    const std::vector<std::string> frame = std::exchange(frame_, {});
    const std::uint64_t size_bytes = std::exchange(frame_bytes_, 0);
    if (frame.empty()) {
        acks_.complete_with_last(batch);
        return {};
    }
    std::vector<Bytes> records;
    records.reserve(frame.size());
    for (const std::string& record : frame) records.push_back(as_bytes(record));
    const std::uint64_t number = acks_.expect(batch);
    const Result<wal::Ticket> ticket =
        wal_->append_async(kTopic, records, {&AckQueue::on_ack, &acks_});
    if (!ticket) {
        acks_.withdraw();
        checkpoint_needed_ = true;
        return ticket.error();
    }
    last_frame_ = number;
    in_flight_bytes_ = bytes_in_flight() + size_bytes;
    in_flight_.push_back({number, size_bytes});
    frame_offset_ = ticket->first_offset;
    end_ = ticket->end;
    if (!checkpoint_needed_) retire_superseded();
    return {};
}

// The log is as new as the state once the last frame is durable.
void Storage::retire_superseded() {
    for (const std::uint64_t serial : superseded_) chores_.push_back({last_frame_, serial, {}});
    superseded_.clear();
}

// A small checkpoint fits into the file that the WAL has prepared.
std::uint64_t Storage::needed_free_bytes() const {
    const std::uint64_t file_bytes = options_.file_size_bytes;
    // The next snapshot can exceed the current one by what the log has added since.
    const std::uint64_t growth_bytes = is_low_on_space_ ? state_.live_bytes() : 0;
    return snapshot().size_bytes + growth_bytes +
           (state_.live_bytes() + file_bytes / 4) / file_bytes * file_bytes;
}

bool Storage::checkpoint_due() const {
    if (checkpoint_needed_) return true;
    const std::uint64_t file_bytes = options_.file_size_bytes;
    // There may be no further file, so the previous one is freed as soon as the log has left it.
    if (is_low_on_space_ && state_.live_bytes() < file_bytes / 4 * 3)
        return end_.value / file_bytes > checkpoint_start_.value / file_bytes;
    // A log that grows by less than what is rewritten would cost more than it saves.
    return end_ - checkpoint_end_ >= std::max(2 * file_bytes, 4 * state_.live_bytes());
}

Status Storage::write_checkpoint(std::uint64_t boot, std::uint64_t max_bytes) {
    // After a failure the checkpoint starts again from its first record.
    Checkpoint checkpoint = std::exchange(checkpoint_, std::nullopt).value_or(Checkpoint{boot});
    checkpoint_needed_ = true;  // Until the whole of it went out.
    WALRUS_RETURN_IF_ERROR(send_frame(0));
    const bool forgets = mutant_on(Mutant::kForgetsAtSecondRestart) && boot > 2;
    const std::size_t records = state_.checkpoint_records();
    const std::uint64_t frames_before = last_frame_;
    const Lsn start = end_;
    if (checkpoint.next_record == 0) checkpoint_start_ = start;
    while (checkpoint.next_record < records && (end_ - start) + frame_bytes_ < max_bytes) {
        Record record = state_.checkpoint_record(checkpoint.next_record++, checkpoint.boot);
        if (forgets && std::holds_alternative<raft::Entry>(record)) continue;
        if (forgets && std::holds_alternative<CheckpointEnd>(record)) record = CheckpointEnd{0};
        WALRUS_RETURN_IF_ERROR(emit(std::move(record)));
        if (!checkpoint.begin && last_frame_ != frames_before) checkpoint.begin = frame_offset_;
    }
    WALRUS_RETURN_IF_ERROR(send_frame(0));
    if (!checkpoint.begin) checkpoint.begin = frame_offset_;
    if (checkpoint.next_record < records) {
        checkpoint_ = checkpoint;
        return {};
    }
    checkpoint_needed_ = false;
    checkpoint_end_ = end_;
    retire_superseded();
    chores_.push_back({last_frame_, 0, checkpoint.begin});
    return {};
}

std::uint64_t Storage::bytes_in_flight() {
    const std::uint64_t durable = acks_.durable_frame();
    for (; !in_flight_.empty() && in_flight_.front().number <= durable; in_flight_.pop_front())
        in_flight_bytes_ -= in_flight_.front().size_bytes;
    return in_flight_bytes_;
}

Result<bool> Storage::prepare_write() {
    WALRUS_RETURN_IF_ERROR(status());
    // The ring holds four of the largest frames, and an append blocks while the ring is full.
    const std::uint64_t max_in_flight = checkpoint_ ? 0 : max_frame_bytes(options_);
    if (options_.threading == wal::Threading::kBackground && bytes_in_flight() > max_in_flight)
        return false;
    if (!checkpoint_due()) return true;
    WALRUS_RETURN_IF_ERROR(note(do_chores()));
    WALRUS_RETURN_IF_ERROR(note(write_checkpoint(state_.boot(), max_frame_bytes(options_) / 2)));
    return !checkpoint_;
}

void Storage::clean_up(std::function<void()> cleanup) const {
    if (options_.run_cleanup) return options_.run_cleanup(std::move(cleanup));
    cleanup();
}

void Storage::free_obsolete_entries() {
    const auto entries = std::make_shared<std::deque<raft::Entry>>(state_.take_obsolete_entries());
    clean_up([entries] { entries->clear(); });
}

std::uint64_t Storage::durable_batch() const {
    return mutant_on(Mutant::kAcceptedIsDurable) ? accepted_batch_ : acks_.durable_batch();
}

Status Storage::flush() {
    WALRUS_RETURN_IF_ERROR(status());
    WALRUS_RETURN_IF_ERROR(note(wal_->sync()));
    return note(do_chores());
}

Status Storage::do_chores() {
    if (chores_.empty()) return {};
    const std::uint64_t durable = acks_.durable_frame();
    while (!chores_.empty() && chores_.front().frame <= durable) {
        const Chore chore = chores_.front();
        if (chore.remove_serial != 0) remove_snapshot(chore.remove_serial);
        if (chore.new_head) {
            Status moved = move_head(*chore.new_head);
            // It only gives space back: tried again when there is more of it.
            if (!moved && moved.error().code == Errc::kNoSpace) return {};
            if (!moved) return moved;
        }
        chores_.pop_front();
    }
    return {};
}

Status Storage::move_head(Offset to) {
    if (options_.threading == wal::Threading::kBackground && options_.run_cleanup) {
        // The truncation waits for the disk.  A failed write poisons the WAL, which the next append
        // reports.  After any other failure, the next checkpoint reclaims the space.
        clean_up([this, to, is_urgent = is_low_on_space_] {
            if (wal_->truncate_head(kTopic, to) && is_urgent)
                static_cast<void>(wal_->run_retention());
        });
        return {};
    }
    WALRUS_RETURN_IF_ERROR(wal_->truncate_head(kTopic, to));
    if (options_.threading == wal::Threading::kBackground) return {};  // Its keeper does it.
    const Result<std::uint64_t> recycled = wal_->run_retention();
    return recycled ? Status{} : recycled.error();
}

// --- snapshots ---

SnapshotPlace Storage::new_place() {
    // Unique as long as a boot makes fewer than 2^32.
    const std::uint64_t serial = (boot() << 32) | ++snapshots_made_;
    return {options_.env, snapshot_directory(options_), options_.cluster, serial};
}

Result<SnapshotWriter> Storage::create_snapshot(const raft::SnapshotMeta& meta) {
    WALRUS_RETURN_IF_ERROR(status());
    if (mutant_on(Mutant::kOldSnapshotGoesEarly)) remove_snapshot(state_.snapshot().serial);
    return SnapshotWriter::create(new_place(), meta);
}

Result<SnapshotReceiver> Storage::receive_snapshot(const raft::SnapshotMeta& meta) {
    WALRUS_RETURN_IF_ERROR(status());
    return SnapshotReceiver::create(new_place(), meta);
}

Status Storage::save(const SnapshotFile& file, raft::Index first_kept) {
    WALRUS_RETURN_IF_ERROR(status());
    const SnapshotFile replaced = state_.snapshot();
    if (file.meta.index <= replaced.meta.index) {
        if (file.serial != replaced.serial) remove_snapshot(file.serial);
        return {};
    }
    WALRUS_RETURN_IF_ERROR(note(do_chores()));
    if (checkpoint_due()) {
        WALRUS_RETURN_IF_ERROR(note(write_checkpoint(state_.boot())));
    }
    WALRUS_RETURN_IF_ERROR(note(emit(SnapshotSaved{file, first_kept})));
    superseded_.push_back(replaced.serial);
    free_obsolete_entries();
    return note(send_frame(0));
}

void Storage::adopt(const SnapshotFile& file) {
    adopted_.push_back(file);
    if (adopted_.size() <= kMaxAdopted) return;
    remove_snapshot(adopted_.front().serial);
    adopted_.erase(adopted_.begin());
}

// Nothing names it any more; when this fails, the next opening does it.
void Storage::remove_snapshot(std::uint64_t serial) {
    if (serial == 0) return;
    clean_up([env = options_.env, path = snapshot_path(options_, serial)] {
        const Status removed = env->remove(path);
        if (!removed && removed.error().code != Errc::kNotFound) {
            log(LogLevel::kWarn, "raft store: " + removed.error().to_string());
        }
    });
}

Result<SnapshotReader> Storage::open_snapshot(const SnapshotFile& file) const {
    if (file.serial == 0) {
        return Error{Errc::kNotFound, "raft store: there is no snapshot yet"};
    }
    Result<SnapshotReader> reader =
        SnapshotReader::open(*options_.env, snapshot_path(options_, file.serial), options_.cluster);
    if (!reader) return reader;
    SnapshotFile found = reader->info();
    found.serial = file.serial;
    if (found != file) {
        return Error{Errc::kCorruption,
                     snapshot_path(options_, file.serial) +
                         ": this is not the snapshot that the Raft log refers to"};
    }
    return reader;
}

Result<SnapshotBytes> Storage::read_snapshot(const raft::SnapshotRead& read) {
    const SnapshotFile& file = state_.snapshot();
    if (file.serial == 0 || file.meta.index != read.snapshot_index) {
        return Error{Errc::kNotFound,
                     "raft store: snapshot " + std::to_string(read.snapshot_index) + " is gone"};
    }
    if (!reader_ || reader_serial_ != file.serial) {
        Result<SnapshotReader> reader = open_snapshot();
        if (!reader) return std::move(reader).error();
        reader_ = *std::move(reader);
        reader_serial_ = file.serial;
    }
    Result<std::string> bytes = reader_->read_file(read.offset, read.max_bytes);
    if (!bytes) return std::move(bytes).error();
    const bool done = read.offset + bytes->size() >= file.size_bytes;
    return SnapshotBytes{Payload(*std::move(bytes)), done};
}

}  // namespace walrus::raft_storage
