#include "walrus/node/kafka/producing/deferred_request.h"

#include <string>
#include <utility>

namespace walrus::node::kafka {
namespace {

// Costs are in the unit of one uncompressed byte.
constexpr std::uint64_t kCompressedByteCost = 8;
constexpr std::uint64_t kHandOverCost = 96 << 10;
// A larger batch is not decompressed until its topic's max.message.bytes has admitted it.
constexpr std::uint64_t kMaxEarlyCheckBytes = 2 << 20;

}  // namespace

bool is_expensive_to_check(const protocol::kafka::ProduceRequest& request, bool is_sharded) {
    std::uint64_t cost = 0;
    for (const auto& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            const Bytes bytes = partition.records.value_or(Bytes());
            const auto view = records::RecordBatchView::parse_only(bytes);
            const bool is_compressed = view && view->compression() != records::Compression::kNone;
            if (is_sharded && (!is_compressed || view->compression() == records::Compression::kLz4))
                continue;
            cost += bytes.size() * (is_compressed ? kCompressedByteCost : 1);
            if (cost >= kHandOverCost) return true;
        }
    }
    return false;
}

Bytes span_of_batches(const protocol::kafka::ProduceRequest& request) {
    Bytes all;
    for (const auto& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            const Bytes bytes = partition.records.value_or(Bytes());
            if (!bytes.empty())
                all = all.empty() ? bytes : Bytes(all.data(), bytes.data() + bytes.size());
        }
    }
    return all;
}

DeferredRequest::DeferredRequest(protocol::kafka::ProduceRequest request, const Call& call)
    : request_(std::move(request)) {
    for (auto& topic : request_.topics) {
        const bool is_authorized = call.asker.can_write_topic(topic.name);
        for (auto& partition : topic.partitions) {
            batches_.push_back({.partition = &partition, .is_authorized = is_authorized});
            size_bytes_ += partition.records.value_or(Bytes()).size();
        }
    }
    frame_ = call.slot.keep(span_of_batches(request_));
    if (frame_ == nullptr) separate_batches();
}

void DeferredRequest::skip_checks() {
    separate_batches();
    is_ready_ = true;
}

void DeferredRequest::start_checks(net::IoLoops& loops, std::function<void()> on_ready) {
    if (!loops.has_capacity()) {
        check_batches();
        is_ready_ = true;
        return;
    }
    loops.run(
        job_, [this] { check_batches(); },
        [this, on_ready = std::move(on_ready)] {
            is_ready_ = true;
            on_ready();
        });
}

void DeferredRequest::separate_batches() {
    for (Batch& batch : batches_) {
        std::optional<Bytes>& bytes = batch.partition->records;
        if (!bytes || batch.owner != nullptr) continue;
        if (frame_ != nullptr && batches_.size() == 1) {
            batch.owner = frame_;
            continue;
        }
        const auto copy = std::make_shared<const std::string>(as_text(*bytes));
        bytes = as_bytes(*copy);
        batch.owner = copy;
    }
    frame_ = nullptr;
}

void DeferredRequest::check_batches() {
    separate_batches();
    for (Batch& batch : batches_) {
        const std::optional<Bytes>& bytes = batch.partition->records;
        if (!bytes || !batch.is_authorized) continue;
        const auto checked = records::check_batch(*bytes, kMaxEarlyCheckBytes);
        if (checked) batch.checked = *checked;
    }
}

}  // namespace walrus::node::kafka
