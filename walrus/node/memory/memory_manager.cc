#include "walrus/node/memory/memory_manager.h"

#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "walrus/base/log.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kUsefulReadCacheBytes = 32 << 20;
constexpr std::uint64_t kMinTrimBytes = 2 << 20;
// The second trim returns the read buffers, which the WAL frees a few seconds after its last read.
constexpr std::uint32_t kFirstTrimSeconds = 2;
constexpr std::uint32_t kSecondTrimSeconds = 8;

// Other allocators than glibc's return free pages by themselves.
void trim_heap() {
#ifdef __GLIBC__
    ::malloc_trim(0);
#endif
}

std::uint64_t anonymous_resident_bytes() {
    std::uint64_t total = 0;
    std::uint64_t resident = 0;
    std::uint64_t shared = 0;
    std::ifstream("/proc/self/statm") >> total >> resident >> shared;
    return (resident - shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

// Trims the heap if it has grown by `step_bytes` since the last time.  Large aligned buffers of
// varying sizes fragment the heap, which can then grow under a steady load.
void trim_grown_heap(std::uint64_t step_bytes) {
    thread_local std::uint64_t low_bytes = 0;
    const std::uint64_t bytes = anonymous_resident_bytes();
    low_bytes = std::min(low_bytes, bytes);
    if (bytes - low_bytes < step_bytes) return;
    trim_heap();
    low_bytes = anonymous_resident_bytes();
}

// Each arena of glibc reserves 64 MiB of addresses, and each thread would get its own.
void limit_heap_arenas() {
#ifdef __GLIBC__
    ::mallopt(M_ARENA_MAX, 2);  // NOLINT(concurrency-mt-unsafe): called once, at the start.
#endif
}

}  // namespace

bool TrimSchedule::is_due(std::uint64_t peak_bytes) {
    high_bytes_ = std::max(high_bytes_, peak_bytes);
    const bool is_low = peak_bytes <= high_bytes_ / 2 && high_bytes_ - peak_bytes >= kMinTrimBytes;
    low_seconds_ = is_low ? low_seconds_ + 1 : 0;
    if (low_seconds_ == kSecondTrimSeconds) high_bytes_ = peak_bytes;
    return low_seconds_ == kFirstTrimSeconds || low_seconds_ == kSecondTrimSeconds;
}

MemoryManager::MemoryManager(net::Loop& loop, std::uint64_t configured_bytes,
                             std::uint64_t ring_size_bytes, const MemoryLimits& limits,
                             std::uint64_t read_cache_bytes, bool has_object_store)
    : limits_(limits),
      size_(configured_bytes == 0 ? default_memory_budget(limits)
                                  : BudgetSize{configured_bytes, "set by memory_budget"}),
      // A loan comes back only at the next tick, so the process needs headroom above its budget.
      max_loan_bytes_(configured_bytes == 0 && !limits.data_bytes && !limits.address_space_bytes
                          ? size_.bytes / 2
                          : 0),
      budget_(std::make_shared<net::MemoryBudget>(loop)),
      demand_{.budget_bytes = size_.bytes,
              .ring_size_bytes = ring_size_bytes,
              .read_cache_bytes = read_cache_bytes,
              .has_object_store = has_object_store} {
    apply_plan();
    const std::uint64_t max_bytes = max_cache_bytes(plan_.read_cache_bytes);
    if (max_bytes < kUsefulReadCacheBytes) return;
    read_cache_ = std::make_unique<wal::ReadCache>(max_bytes);
    read_cache_->set_limit_bytes(plan_.read_cache_bytes);
    read_cache_->fill_for(0);  // The first use of a client's partition starts the filling.
}

FixedMemory MemoryManager::fixed() const {
    FixedMemory sizes = size_fixed_memory(size_.bytes);
    sizes.metadata_bytes = default_metadata_limit_bytes(limits_, size_.bytes);
    return sizes;
}

void MemoryManager::start(Platform& platform) {
    if (limits_.address_space_bytes) limit_heap_arenas();
    trimmer_ = platform.start_workers(WorkerKind::kHeap, 1);
    log(LogLevel::kInfo,
        fmt::format(
            "the memory budget is {} MiB ({}), of which {} MiB are reserved for fixed parts",
            size_.bytes >> 20, size_.origin, plan_.reserved_bytes >> 20));
    if (const std::string text = warning(); !text.empty()) log(LogLevel::kWarn, text);
}

void MemoryManager::tick(std::uint64_t wals) {
    demand_.wals = wals;
    demand_.connection_bytes = budget_->used_bytes(net::MemoryKind::kConnections);
    apply_plan();
    if (trimmer_ == nullptr) return;
    if (read_cache_ != nullptr)
        trimmer_->run([this, bytes = plan_.read_cache_bytes] { limit_read_cache(bytes); });
    if (trims_.is_due(budget_->take_peak_bytes())) return trimmer_->run(trim_heap);
    trimmer_->run([step_bytes = size_.bytes / 8] { trim_grown_heap(step_bytes); });
}

std::uint64_t MemoryManager::max_cache_bytes(std::uint64_t planned_bytes) const {
    return std::min({planned_bytes + max_loan_bytes_, size_.bytes, demand_.read_cache_bytes});
}

void MemoryManager::limit_read_cache(std::uint64_t planned_bytes) const {
    const std::uint64_t total_bytes =
        std::min(limits_.physical_bytes, limits_.cgroup_bytes.value_or(UINT64_MAX));
    const std::uint64_t cache_bytes = read_cache_->stats().resident_bytes;
    const std::uint64_t process_bytes = std::max(cache_bytes, anonymous_resident_bytes());
    read_cache_->set_limit_bytes(
        std::min(borrowing_cache_bytes(planned_bytes, max_cache_bytes(planned_bytes), size_.bytes,
                                       process_bytes - cache_bytes),
                 affordable_cache_bytes(cache_bytes, read_available_memory().value_or(total_bytes),
                                        total_bytes)));
}

void MemoryManager::apply_plan() {
    plan_ = plan_memory(demand_);
    for (std::size_t kind = 0; kind < net::kMemoryKinds; ++kind)
        budget_->set_limit(static_cast<net::MemoryKind>(kind), plan_.limit_bytes[kind]);
}

std::string MemoryManager::warning() const {
    const std::uint64_t limit_bytes =
        std::min({limits_.physical_bytes, limits_.cgroup_bytes.value_or(UINT64_MAX),
                  limits_.data_bytes.value_or(UINT64_MAX),
                  limits_.address_space_bytes.value_or(UINT64_MAX)});
    if (size_.bytes > limit_bytes)
        return fmt::format(
            "the memory budget of {} MiB exceeds the {} MiB that the process may use; lower "
            "memory_budget or raise the limit",
            size_.bytes >> 20, limit_bytes >> 20);
    if (!plan_.is_overcommitted) return {};
    return fmt::format(
        "the memory budget of {} MiB can be exceeded, because fixed parts take {} MiB and "
        "connections {} MiB; raise memory_budget, or lower ring_size_bytes or max_connections",
        size_.bytes >> 20, plan_.reserved_bytes >> 20, demand_.connection_bytes >> 20);
}

}  // namespace walrus::node
