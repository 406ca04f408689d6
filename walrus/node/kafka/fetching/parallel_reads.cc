// How a Fetch request reads many partitions of other shards at once.
#include <algorithm>
#include <utility>

#include "walrus/node/kafka/fetching/pending_fetch.h"

namespace walrus::node::kafka {
namespace {

// One group of parallel reads ends at this many partitions, or at this expected size.
constexpr std::size_t kParallelParts = 1024;
constexpr std::uint64_t kParallelBytes = 4 << 20;
// The size of a read is only estimated, so the read may return this many times as much.
constexpr std::uint64_t kEstimateSlack = 4;

}  // namespace

bool Fetches::start_parallel_reads(Pending& pending) {
    ParallelReads& parallel = pending.parallel;
    if (parallel.at(pending.next) != nullptr) return false;
    parallel.first = pending.next;
    parallel.reads.clear();
    const std::size_t end = std::min(pending.round.size(), pending.next + kParallelParts);
    parallel.reads.reserve(end - pending.next);
    const std::uint64_t budget_bytes = std::min(pending.bytes_left, kParallelBytes);
    std::uint64_t expected_bytes = 0;
    for (std::size_t at = pending.next; at < end && expected_bytes < budget_bytes; ++at) {
        ParallelReads::Read& read = parallel.reads.emplace_back();
        Part& part = pending.parts[pending.round[at]];
        const std::string& topic = pending.request.topics[part.topic].name;
        part.source = context_.broker.find(topic, part.found.index);
        const std::uint64_t bytes =
            part.source == nullptr ? 0 : part.source->remote_bytes(part.next);
        if (bytes == 0 || !pending.may_read_from(*part.source) ||
            !pending.call.asker.can_read_topic(topic))
            continue;
        const std::uint64_t limit = std::min({room_for(pending, part), FetchMemory::kReadBytes,
                                              pending.bytes_left - expected_bytes});
        read.max_bytes = std::min(limit, kEstimateSlack * std::min(limit, bytes));
        expected_bytes += std::min(limit, bytes);
    }
    if (!pending.memory.try_reserve_parallel_reads(expected_bytes)) return false;
    for (std::size_t i = 0; i < parallel.reads.size(); ++i) {
        if (parallel.reads[i].max_bytes == 0) continue;
        ++parallel.running;
        const auto done = [&pending, i](broker::FetchedBatches batches) {
            pending.parallel.reads[i].result = std::move(batches);
            if (--pending.parallel.running == 0) pending.fetches.go_on(pending);
        };
        read_partition(pending, pending.parts[pending.round[parallel.first + i]],
                       parallel.reads[i].max_bytes, done);
    }
    return parallel.running > 0;
}

}  // namespace walrus::node::kafka
