#include "walrus/broker/remote/object_filler.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/remote/object_commit.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {
namespace {

// This limit bounds the size of a CommitObject command.
constexpr std::size_t kMaxUnstableTransactions = 8'192;

// Adds the batches from `position` up to `end` or a full object, and returns the offset after them.
// It records their transactions in `transactions`, unless that is null.
Result<Offset> pack_batches(FetchedBatches batches, Offset position, Offset end,
                            std::uint64_t object_bytes, ObjectBuilder& builder,
                            records::TransactionLedger* transactions) {
    BatchCursor cursor(std::move(batches));
    while (position < end && builder.size_bytes() < object_bytes) {
        const auto next = cursor.next();
        if (!next) return next.error();
        if (!*next) break;
        const records::RecordBatchView& batch = **next;
        // The local replicas may be deleted after the upload, so damage must not get that far.
        const Status verified = batch.verify(records::Gaps::kTaken);
        if (!verified && verified.error().code == Errc::kCorruption) return verified.error();
        if (!builder.add_batch_from(batch, position)) builder.add_batch(batch);
        if (transactions != nullptr)
            transactions->record(records::stamp_of(batch),
                                 Offset{static_cast<std::uint64_t>(batch.base_offset())});
        position = Offset{static_cast<std::uint64_t>(batch.last_offset()) + 1};
    }
    return position;
}

}  // namespace

ObjectFiller::ObjectFiller(Core& core, member::Jobs& jobs, std::uint64_t object_bytes,
                           NextTask next, std::function<void(FilledObject)> done)
    : core_(core),
      jobs_(jobs),
      object_bytes_(object_bytes),
      next_(std::move(next)),
      done_(std::move(done)),
      builder_(std::make_shared<ObjectBuilder>(object_bytes)) {}

void ObjectFiller::start(UploadTask task) {
    position_ = task.range.from;
    is_stable_ = task.range.starts_stable;
    transactions_.reset();
    if (auto before = std::exchange(task.append.unstable_transactions, std::nullopt))
        transactions_ = std::make_shared<records::TransactionLedger>(*std::move(before));
    builder_->begin_extent(task.append.topic, position_);
    filled_.partitions.push_back(task.append.topic);
    task_ = std::move(task);
    read();
}

// A task starts only in the first half of an object, so that a long one gets a large extent.
void ObjectFiller::continue_object() {
    if (builder_->size_bytes() < object_bytes_ / 2 &&
        builder_->extent_count() + 2 <= kExtentsPerObject) {
        if (std::optional<UploadTask> task = next_()) return start(*std::move(task));
    }
    filled_.bytes = std::move(*builder_).finish();
    done_(std::move(filled_));
}

void ObjectFiller::read() {
    constexpr std::uint64_t kUploadReadBytes = 512 << 10;
    // The step is posted, so that reads from memory neither recurse nor hold the loop.
    auto on_fetched = [&core = core_, weak = weak_from_this()](FetchedBatches batches) {
        core.later([weak, batches = std::move(batches)]() mutable {
            if (const auto self = weak.lock()) self->on_read(std::move(batches));
        });
    };
    task_->partition->read_retained(position_, kUploadReadBytes, is_stable_, std::move(on_fetched));
}

void ObjectFiller::on_read(FetchedBatches batches) {
    if (!batches.status) return on_packed(batches.status.error());
    if (!mutant_on(Mutant::kExtentLacksAborts)) builder_->add_aborted(batches.aborted);
    jobs_.run(
        [batches = std::move(batches), position = position_, end = task_->range.end,
         object_bytes = object_bytes_, builder = builder_,
         transactions = is_stable_ ? nullptr : transactions_] {
            return pack_batches(batches, position, end, object_bytes, *builder, transactions.get());
        },
        [weak = weak_from_this()](const Result<Offset>& end) {
            if (const auto self = weak.lock()) self->on_packed(end);
        });
}

void ObjectFiller::on_packed(const Result<Offset>& end) {
    if (!end) {
        const Errc code = end.error().code;
        if (code == Errc::kCorruption || code == Errc::kIo || code == Errc::kTimeout)
            filled_.status =
                Error{code, fmt::format("cannot read partition {} at offset {}: {}", task_->name,
                                        position_.value, end.error().message)};
        builder_->discard_extent();
        return end_task();
    }
    const Offset before = std::exchange(position_, *end);
    const bool has_more = position_ < task_->range.end && builder_->size_bytes() < object_bytes_;
    if (has_more && position_ > before) return read();
    end_extent();
    if (!has_more || !task_->range.takes_unstable || !std::exchange(is_stable_, false))
        return end_task();
    read();
}

void ObjectFiller::end_extent() {
    if (builder_->is_extent_empty()) return;
    task_->append.extents.push_back(
        builder_->end_extent(task_->name, is_stable_, core_.loop.wall_ms()));
    if (is_stable_ || transactions_ == nullptr) return;
    const std::size_t count = transactions_->open.size() + transactions_->aborted.size();
    if (listed_transactions_ + count > kMaxUnstableTransactions) return;
    listed_transactions_ += count;
    task_->append.unstable_transactions = *transactions_;
}

void ObjectFiller::end_task() {
    if (!task_->append.extents.empty()) filled_.command.appends.push_back(std::move(task_->append));
    task_.reset();
    continue_object();
}

}  // namespace walrus::broker
