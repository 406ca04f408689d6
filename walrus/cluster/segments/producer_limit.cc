#include "walrus/cluster/segments/producer_limit.h"

#include <algorithm>
#include <utility>

#include "walrus/records/producer_table.h"

namespace walrus::cluster {
namespace {

std::uint64_t slots_for(std::uint64_t producers) {
    return producers - std::min(producers, ProducerBudget::kGuaranteedProducers);
}

}  // namespace

// A segment's first batch carries the table, and keeps a third of its size for its records.
ProducerLimit::ProducerLimit(std::uint64_t max_batch_bytes, std::shared_ptr<ProducerBudget> budget)
    : partition_limit_(max_batch_bytes / 3 * 2 / records::ProducerTable::kEncodedProducerBytes),
      budget_(std::move(budget)) {}

ProducerLimit::ProducerLimit(const ProducerLimit& other)
    : partition_limit_(other.partition_limit_),
      budget_(other.budget_),
      has_rejected_(other.has_rejected_) {
    set_count(other.count_);
}

ProducerLimit& ProducerLimit::operator=(const ProducerLimit& other) {
    if (this == &other) return *this;
    set_count(0);
    partition_limit_ = other.partition_limit_;
    budget_ = other.budget_;
    has_rejected_ = other.has_rejected_;
    set_count(other.count_);
    return *this;
}

void ProducerLimit::set_count(std::uint64_t count) {
    const std::uint64_t before = slots_for(std::exchange(count_, count));
    if (budget_ != nullptr && before != slots_for(count))
        budget_->used_slots += slots_for(count) - before;
}

bool ProducerLimit::is_reached() const {
    return count_ >= partition_limit_ || (budget_ != nullptr && slots_for(count_ + 1) > 0 &&
                                          budget_->used_slots >= budget_->slots);
}

bool ProducerLimit::is_near() const {
    return count_ >= partition_limit_ / 4 * 3 || (budget_ != nullptr && slots_for(count_ + 1) > 0 &&
                                                  budget_->used_slots >= budget_->slots / 4 * 3);
}

void ProducerLimit::note_rejection() {
    has_rejected_ = true;
    if (budget_ != nullptr) ++budget_->rejections;
}

bool ProducerLimit::wants_rollover(std::uint64_t remaining) const {
    return remaining < count_ && is_near() && (has_rejected_ || count_ - remaining >= count_ / 8);
}

}  // namespace walrus::cluster
