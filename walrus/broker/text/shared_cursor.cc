#include "walrus/broker/text/shared_cursor.h"

#include <algorithm>
#include <utility>

#include "walrus/records/batch_check.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kFetchBytes = 256 << 10;
// Between two looks at what else the loop has to do.
constexpr std::size_t kUnpackedPerTurn = 1 << 20;

}  // namespace

// --- RecordWalker ---

Status RecordWalker::start(const PartitionView* partition, Offset from, FetchedBatches fetched) {
    forget();
    partition_ = partition;
    next_ = from;
    aborted_ = std::move(fetched.aborted);
    batches_ = BatchCursor(std::move(fetched));
    return open_next_batch();
}

// Opens the next batch that has a record at or behind next_; none: the reader stays closed.
Status RecordWalker::open_next_batch() {
    reader_.reset();
    for (;;) {
        const auto batch = batches_.next();
        if (!batch) return batch.error();
        if (!*batch) return {};
        if ((*batch)->last_offset() < static_cast<std::int64_t>(next_.value)) continue;
        const Offset base{static_cast<std::uint64_t>((*batch)->base_offset())};
        if (!records::is_committed(records::stamp_of(**batch), base, aborted_)) continue;
        auto reader = records::RecordReader::open(**batch);
        if (!reader) return reader.error();
        reader->begin_at(static_cast<std::int64_t>(next_.value));
        batch_ = *batch;
        reader_.emplace(*std::move(reader));
        return {};
    }
}

Result<std::optional<RecordWalker::Walked>> RecordWalker::read() {
    records::Record record;
    while (reader_) {
        const auto found = reader_->next(record);
        const bool is_too_large = !found && found.error().code == Errc::kTooLarge;
        if (!found && !is_too_large) return pass_batch(found.error());
        if (!is_too_large && !*found) {
            WALRUS_RETURN_IF_ERROR(open_next_batch());
            continue;
        }
        next_ = Offset{static_cast<std::uint64_t>(record.offset) + 1};
        if (is_too_large) return std::optional(Walked{.status = found.error()});
        return std::optional(Walked{.value = record.value.value_or(Bytes{})});
    }
    return std::optional<Walked>();
}

// Its maker put rubbish into it, and no copy is any better; but damage on the way here is never
// passed over.
Result<std::optional<RecordWalker::Walked>> RecordWalker::pass_batch(const Error& error) {
    if (const Status intact = batch_->verify();
        !intact && intact.error().code == Errc::kCorruption) {
        forget();
        return intact.error();
    }
    const Offset end{static_cast<std::uint64_t>(batch_->last_offset()) + 1};
    const Offset first = std::exchange(next_, std::max(next_, end));
    WALRUS_RETURN_IF_ERROR(open_next_batch());
    if (first >= end) return read();  // All of its records were read.
    return std::optional(Walked{
        .status = Error{error.code, "the records at offsets " + std::to_string(first.value) +
                                        " to " + std::to_string(end.value - 1) +
                                        " cannot be read and are passed over: " + error.message}});
}

void RecordWalker::forget() {
    reader_.reset();
    batch_.reset();
    batches_ = {};
    partition_ = nullptr;
}

// --- SharedCursor ---

void SharedCursor::get(RecordCallback done) {
    waiting_.push_back(std::move(done));
    serve();
}

void SharedCursor::serve() {
    if (is_serving_) return;  // It goes on by itself.
    is_serving_ = true;
    while (!is_busy_ && !waiting_.empty()) {
        is_busy_ = true;
        offsets_.acquire("", topic_, index_,
                         [this](const Status& status) { status ? go_on() : fail(status.error()); });
    }
    is_serving_ = false;
}

void SharedCursor::go_on() {
    const PartitionInfo info = partition_->info();
    const auto committed = offsets_.committed("", topic_, index_);
    Offset from = std::max(committed ? committed->offset : Offset{}, info.log_start_offset);
    if (from != passed_.first) passed_ = {from, from};
    from = passed_.second;
    if (from < info.high_watermark) {
        if (!walker_.is_at(partition_.get(), from)) return fetch(from);
        return hand_out(from, &SharedCursor::fetch);
    }
    confirm_end(from);
}

// Who comes while this is asked may know of records that it does not cover: not answered by it.
void SharedCursor::confirm_end(Offset from) {
    const OffsetCallback on_end = [this, from, asked = waiting_.size()](const Result<Offset>& end) {
        if (!end) return fail(end.error());
        if (from < *end) return fetch(from);
        walker_.forget();
        is_busy_ = false;
        answer_first(asked, std::optional<std::string>());
        serve();
    };
    partition_->call(&Partition::stable_offset, on_end);
}

void SharedCursor::fetch(Offset from) {
    partition_->read(from, kFetchBytes, true, [this, from](FetchedBatches fetched) {
        on_fetched(from, std::move(fetched));
    });
}

void SharedCursor::on_fetched(Offset from, FetchedBatches fetched) {
    const Status status = std::exchange(fetched.status, {});
    const bool is_undecided =
        fetched.pieces.empty() && fetched.last_stable_offset && *fetched.last_stable_offset <= from;
    if (status && is_undecided) return confirm_end(from);
    fetched_end_ = fetched.end;
    const Status started =
        status ? walker_.start(partition_.get(), from, std::move(fetched)) : status;
    if (!started) return fail(started.error());
    hand_out(from, &SharedCursor::miss);
}

void SharedCursor::miss(Offset from) {
    if (fetched_end_ <= from)
        return fail({Errc::kCorruption, "no record at " + std::to_string(from.value)});
    passed_.second = fetched_end_;
    loop_.post([this] { go_on(); });
}

void SharedCursor::hand_out(Offset from, void (SharedCursor::*otherwise)(Offset)) {
    if (!walker_.prepare(kUnpackedPerTurn))
        return loop_.post([this, from, otherwise] { hand_out(from, otherwise); });
    // Those behind it as far as they are unpacked, too.
    while (!waiting_.empty() && (served_.empty() || walker_.prepare(0))) {
        auto record = walker_.read();
        if (!record && served_.empty()) return fail(record.error());
        if (!record || !*record) break;
        served_.push_back({std::move(waiting_.front()), std::string(as_text((*record)->value)),
                           std::move((*record)->status)});
        waiting_.pop_front();
    }
    if (served_.empty()) return (this->*otherwise)(from);
    commit(walker_.next());
}

void SharedCursor::commit(Offset next) {
    std::vector<OffsetCommit> commits(1);
    commits[0].topic = topic_;
    commits[0].partition = index_;
    commits[0].committed.offset = next;
    commits[0].committed.commit_time_ms = loop_.wall_ms();
    offsets_.commit("", std::move(commits), [this](Status status) { on_committed(status); });
}

void SharedCursor::on_committed(const Status& status) {
    for (Served& served : std::exchange(served_, {})) {
        const Status& trouble = status ? served.status : status;
        if (trouble)
            served.done(std::optional<std::string>(std::move(served.value)));
        else
            served.done(trouble.error());
    }
    is_busy_ = false;
    serve();
}

void SharedCursor::fail(const Error& error) {
    walker_.forget();
    is_busy_ = false;
    answer_first(waiting_.size(), error);
}

void SharedCursor::answer_first(std::size_t count,
                                const Result<std::optional<std::string>>& answer) {
    for (; count > 0 && !waiting_.empty(); --count) {
        const RecordCallback done = std::move(waiting_.front());
        waiting_.pop_front();
        done(answer);
    }
}

// --- SharedCursors ---

SharedCursor& SharedCursors::of(std::string_view topic, PartitionView& partition) {
    auto found = cursors_.find(topic);
    // A topic that was deleted and created again has another partition.
    if (found != cursors_.end() && &found->second->partition() != &partition &&
        !found->second->is_busy()) {
        drop(found);
        found = cursors_.end();
    }
    if (found == cursors_.end()) {
        auto made = std::make_unique<SharedCursor>(std::string(topic), partition, offsets_, loop_);
        found = cursors_.emplace(topic, std::move(made)).first;
    }
    SharedCursor* const cursor = found->second.get();
    std::erase(by_use_, cursor);
    if (by_use_.size() >= kWarmCursors) {
        const auto idle = std::ranges::find_if(
            by_use_, [](const SharedCursor* each) { return !each->is_busy(); });
        if (idle != by_use_.end()) drop(cursors_.find((*idle)->topic()));
    }
    by_use_.push_back(cursor);
    return *cursor;
}

// It may be answering somebody at this moment.
void SharedCursors::drop(Cursors::iterator cursor) {
    std::erase(by_use_, cursor->second.get());
    loop_.post([dropped = std::shared_ptr<SharedCursor>(std::move(cursor->second))] {});
    cursors_.erase(cursor);
}

}  // namespace walrus::broker
