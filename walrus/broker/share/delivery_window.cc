#include "walrus/broker/share/delivery_window.h"

#include <algorithm>
#include <iterator>

namespace walrus::broker {
namespace {

using cluster::RecordState;
using protocol::kafka::AcknowledgeType;

// Records that have failed often come in ever smaller portions, and alone in their last delivery.
// One bad record thus does not use up the deliveries of its neighbours.
std::optional<std::uint64_t> retry_portion(std::uint8_t deliveries, std::uint64_t batch_records,
                                           std::uint32_t limit) {
    const std::uint32_t threshold = std::max(2U, (limit + 1) / 2);
    if (deliveries < threshold) return std::nullopt;
    if (deliveries + 1U >= limit) return 1;
    return std::max<std::uint64_t>(1, batch_records >> (deliveries - threshold + 1));
}

}  // namespace

DeliveryWindow::DeliveryWindow(const cluster::ShareState& state)
    : start_(state.start.value), end_(start_) {
    for (const cluster::ShareRun& run : state.runs)
        append(end_ + run.length, run.state, run.deliveries);
    update(start_, end_, [](Range&) {});
}

cluster::ShareState DeliveryWindow::stored(std::uint64_t claim) const {
    cluster::ShareState state{claim, Offset{start_}};
    for (const auto& [first, range] : ranges_) {
        const auto deliveries = static_cast<std::uint8_t>(range.deliveries - (range.owner != 0));
        if (state.runs.empty() || state.runs.back().state != range.state ||
            state.runs.back().deliveries != deliveries)
            state.runs.push_back({0, range.state, deliveries});
        state.runs.back().length += range.end - first;
    }
    if (!state.runs.empty() && state.runs.back().state == RecordState::kAvailable &&
        state.runs.back().deliveries == 0)
        state.runs.pop_back();
    return state;
}

// --- the ranges ---

void DeliveryWindow::count(const Ranges::value_type& range, bool adds) {
    if (range.second.state == RecordState::kFinished) return;
    std::uint64_t& counter = range.second.owner != 0  ? locked_
                             : range.second.is_free() ? free_
                                                      : dead_;
    const std::uint64_t length = range.second.end - range.first;
    counter = adds ? counter + length : counter - length;
}

void DeliveryWindow::append(std::uint64_t end, RecordState state, std::uint8_t deliveries) {
    if (end <= end_) return;
    count(*ranges_.emplace_hint(ranges_.end(), end_, Range{end, state, deliveries}), true);
    end_ = end;
}

DeliveryWindow::Ranges::iterator DeliveryWindow::split(std::uint64_t offset) {
    if (offset >= end_) return ranges_.end();
    const auto at = std::prev(ranges_.upper_bound(offset));
    if (at->first == offset) return at;
    const auto second = ranges_.emplace_hint(std::next(at), offset, at->second);
    at->second.end = offset;
    return second;
}

template <class Change>
void DeliveryWindow::update(std::uint64_t from, std::uint64_t to, const Change& change) {
    from = std::max(from, start_);
    if (from >= std::min(to, end_)) return;
    const auto first = split(from);
    const auto last = split(to);
    for (auto at = first; at != last; ++at) {
        count(*at, false);
        change(at->second);
        if (at->second.state == RecordState::kFinished)
            at->second = {at->second.end, at->second.state};
        count(*at, true);
    }
    const auto key = [](const Range& range) {
        return std::tie(range.state, range.deliveries, range.owner, range.expires_ms);
    };
    for (auto at = first == ranges_.begin() ? first : std::prev(first);
         at->second.end <= to && at->second.end < end_;) {
        const auto following = std::next(at);
        if (key(at->second) != key(following->second)) {
            at = following;
            continue;
        }
        at->second.end = following->second.end;
        ranges_.erase(following);
    }
    if (ranges_.begin()->second.state != RecordState::kFinished) return;
    start_ = ranges_.begin()->second.end;
    ranges_.erase(ranges_.begin());
}

// --- acquiring ---

std::optional<Offset> DeliveryWindow::next(const ShareConfig& config) const {
    if (free_ > 0)
        return Offset{std::ranges::find_if(ranges_, [](const auto& each) {
                          return each.second.is_free();
                      })->first};
    return end_ - start_ < config.max_locks ? std::optional(Offset{end_}) : std::nullopt;
}

std::uint64_t DeliveryWindow::backlog(Offset end, const ShareConfig& config) const {
    const std::uint64_t limit = std::min(end.value, start_ + config.max_locks);
    return free_ + limit - std::min(limit, end_);
}

void DeliveryWindow::acquire(Offset base, Offset end, ShareDemand& demand,
                             const ShareConfig& config, std::uint64_t now_ms,
                             std::vector<protocol::kafka::AcquiredRecords>& acquired) {
    for (auto at = next(config); at && *at < end && demand.records > 0; at = next(config)) {
        const std::uint64_t from = at->value;
        const bool is_new = from == end_;
        const std::uint8_t deliveries = is_new ? 0 : ranges_.at(from).deliveries;
        std::uint64_t to = std::min(
            end.value, is_new ? start_ + config.max_locks + (demand.is_exact ? 0 : kMaxOvershoot)
                              : ranges_.at(from).end);
        if (demand.is_exact) to = std::min(to, from + demand.records);
        if (const auto portion = retry_portion(deliveries, end - base, config.delivery_limit)) {
            demand.records = 0;
            if (demand.has_records) return;
            to = std::min(to, from + *portion);
        }
        append(to, RecordState::kAvailable, 0);
        const auto count = std::min<std::uint8_t>(deliveries + 1, cluster::kMaxDeliveries);
        update(from, to, [&](Range& range) {
            range = {range.end, range.state, count, demand.owner, now_ms + config.lock_ms};
        });
        demand.records -= std::min(demand.records, to - from);
        demand.has_records = true;
        if (acquired.empty() || acquired.back().delivery_count != count ||
            acquired.back().last_offset + 1 != client_offset(*at))
            acquired.push_back({client_offset(*at), 0, count});
        acquired.back().last_offset = client_offset(Offset{to - 1});
    }
}

void DeliveryWindow::skip_to(Offset end) {
    const std::uint64_t from = free_ > 0 ? start_ : end_;
    append(end.value, RecordState::kFinished, 0);
    update(from, end.value, [](Range& range) {
        if (range.is_free()) range.state = RecordState::kFinished;
    });
    ++revision_;
}

void DeliveryWindow::delete_before(Offset log_start) {
    if (log_start.value <= start_) return;
    bool has_changed = log_start.value > end_;
    append(log_start.value, RecordState::kFinished, 0);
    update(start_, log_start.value, [&](Range& range) {
        if (range.state != RecordState::kAvailable) return;
        range.state = RecordState::kFinished;
        has_changed = true;
    });
    if (has_changed) ++revision_;
}

// --- ending locks ---

void DeliveryWindow::settle(Range& range, AcknowledgeType type, const ShareConfig& config,
                            std::uint64_t now_ms) {
    if (type == AcknowledgeType::kRenew) {
        range.expires_ms = now_ms + config.lock_ms;
        return;
    }
    RecordState state =
        type == AcknowledgeType::kReject ? RecordState::kRejected : RecordState::kFinished;
    if (type == AcknowledgeType::kRelease)
        state = range.deliveries < config.delivery_limit ? RecordState::kAvailable
                                                         : RecordState::kExhausted;
    if (state >= RecordState::kRejected && config.dead_letter_topic.empty())
        state = RecordState::kFinished;
    range = {range.end, state, range.deliveries};
    ++revision_;
}

protocol::kafka::ErrorCode DeliveryWindow::acknowledge(LockOwner owner, Acknowledgements batches,
                                                       const ShareConfig& config,
                                                       std::uint64_t now_ms) {
    using protocol::kafka::ErrorCode;
    // As in Kafka, offsets before the start count as acknowledged, whoever has finished them.
    for (const protocol::kafka::AcknowledgementBatch& batch : batches) {
        const auto last = static_cast<std::uint64_t>(batch.last_offset);
        if (last < start_) continue;
        if (last >= end_)
            return ranges_.empty() ? ErrorCode::kInvalidRecordState : ErrorCode::kInvalidRequest;
        const auto first = std::max(start_, static_cast<std::uint64_t>(batch.first_offset));
        for (auto at = std::prev(ranges_.upper_bound(first));
             at != ranges_.end() && at->first <= last; ++at)
            if (at->second.owner != owner) return ErrorCode::kInvalidRecordState;
    }
    for (const protocol::kafka::AcknowledgementBatch& batch : batches) {
        const auto first = static_cast<std::uint64_t>(batch.first_offset);
        const std::vector<AcknowledgeType>& types = batch.types;
        for (std::size_t from = 0, to = 0; from < types.size(); from = to) {
            while (to < types.size() && types[to] == types[from]) ++to;
            const std::uint64_t end =
                types.size() == 1 ? static_cast<std::uint64_t>(batch.last_offset) + 1 : first + to;
            update(first + from, end,
                   [&](Range& range) { settle(range, types[from], config, now_ms); });
        }
    }
    return ErrorCode::kNone;
}

std::optional<std::uint64_t> DeliveryWindow::release(LockOwner owner, const ShareConfig& config,
                                                     std::uint64_t now_ms) {
    std::optional<std::uint64_t> next_expiry_ms;
    update(start_, locked_ == 0 ? start_ : end_, [&](Range& range) {
        if (range.owner == 0) return;
        if (range.owner == owner || range.expires_ms <= now_ms)
            settle(range, AcknowledgeType::kRelease, config, now_ms);
        else
            next_expiry_ms = std::min(next_expiry_ms.value_or(UINT64_MAX), range.expires_ms);
    });
    return next_expiry_ms;
}

// --- dead letters ---

std::vector<DeadRecords> DeliveryWindow::dead_records(std::uint64_t max_records) const {
    std::vector<DeadRecords> found;
    max_records = std::min(max_records, dead_);
    for (auto at = ranges_.begin(); max_records > 0; ++at) {
        const auto& [first, range] = *at;
        if (range.state < RecordState::kRejected) continue;
        const std::uint64_t end = std::min(range.end, first + max_records);
        found.push_back({Offset{first}, Offset{end}, range.state, range.deliveries});
        max_records -= end - first;
    }
    return found;
}

void DeliveryWindow::finish_dead(Offset from, Offset end) {
    update(from.value, end.value, [](Range& range) {
        if (range.state >= RecordState::kRejected) range.state = RecordState::kFinished;
    });
    ++revision_;
}

}  // namespace walrus::broker
