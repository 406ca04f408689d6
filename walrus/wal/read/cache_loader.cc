#include "walrus/wal/read/cache_loader.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "walrus/base/thread_name.h"
#include "walrus/env/chunk_arena.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kCacheChunkBytes = env::ChunkArena::kSlotBytes;
constexpr std::uint64_t kReadAheadChunks = 16;
constexpr std::size_t kQueuedChunks = 64;
constexpr std::uint64_t kDemandLastsNs = 3'600'000'000'000;

}  // namespace

CacheLoader::CacheLoader(ReadCache& cache, LogFiles& files, LogWriter& writer, Lsn end,
                         Threading threading)
    : cache_(cache),
      files_(files),
      writer_(writer),
      log_(++cache.last_log_),
      opened_end_(align_down(end.value, env::kBlockSize)),
      complete_end_(chunk_begin(end)),
      next_copy_(complete_end_) {
    if (threading == Threading::kBackground) thread_ = std::thread([this] { run(); });
}

CacheLoader::~CacheLoader() {
    {
        const MutexLock lock(mutex_);
        is_stopping_ = true;
        has_work_.notify_all();
    }
    if (thread_.joinable()) thread_.join();
    cache_.erase(log_, Lsn{}, Lsn{UINT64_MAX});
}

Lsn CacheLoader::chunk_begin(Lsn lsn) const {
    const Lsn base = files_.base(files_.number_of(lsn));
    return base + align_down(lsn - base, kCacheChunkBytes);
}

Lsn CacheLoader::chunk_end(Lsn begin) const {
    return std::min(begin + kCacheChunkBytes, files_.base(files_.number_of(begin) + 1));
}

Lsn CacheLoader::cacheable_end(Lsn begin) const {
    const bool is_complete = begin < complete_end_ || files_.is_sorted(files_.number_of(begin));
    return is_complete ? chunk_end(begin) : std::max(begin, opened_end_);
}

FetchedBytes CacheLoader::find(const TopicRead& read) {
    const Lsn begin = chunk_begin(read.lsn);
    const std::uint64_t length = std::min(read.length, chunk_end(begin) - read.lsn);
    ReadCache::Chunk chunk = cache_.find({log_, begin}, length);
    if (chunk == nullptr || read.lsn - begin >= chunk->size()) return {};
    const Bytes bytes = chunk->subspan(read.lsn - begin);
    const MutexLock lock(mutex_);
    has_new_demand_ = true;
    if (demand_.note_hit(begin, read.topic_id, length, cache_.clock_.monotonic_ns()))
        read_ahead(chunk_end(begin));
    return {bytes, std::move(chunk), true};
}

std::size_t CacheLoader::copy_cached(Lsn lsn, MutableBytes to) {
    std::size_t copied = 0;
    while (copied < to.size()) {
        const Lsn begin = chunk_begin(lsn + copied);
        const std::uint64_t skip = lsn + copied - begin;
        const ReadCache::Chunk chunk = cache_.find({log_, begin}, 0);
        if (chunk == nullptr || skip >= chunk->size()) break;
        const std::size_t length = std::min(chunk->size() - skip, to.size() - copied);
        std::memcpy(to.data() + copied, chunk->data() + skip, length);
        copied += length;
    }
    return align_down(copied, env::kBlockSize);
}

FetchedBytes CacheLoader::load_if_hot(const TopicRead& read) {
    if (!note_miss(read)) return {};
    load(chunk_begin(read.lsn));
    return find(read);
}

bool CacheLoader::will_serve(const TopicRead& read) {
    const Lsn begin = chunk_begin(read.lsn);
    if (cache_.contains({log_, begin})) return true;
    if (!note_miss(read)) return false;
    const MutexLock lock(mutex_);
    if (can_queue(begin)) {
        queued_.push_back(begin);
        has_work_.notify_one();
    }
    return true;
}

bool CacheLoader::note_miss(const TopicRead& read) {
    const Lsn begin = chunk_begin(read.lsn);
    const MutexLock lock(mutex_);
    const std::uint64_t now_ns = cache_.clock_.monotonic_ns();
    if (read.lsn >= cacheable_end(begin) || now_ns >= cache_.fills_until_ns_) return false;
    has_new_demand_ = true;
    return loading_.contains(begin) || std::ranges::find(queued_, begin) != queued_.end() ||
           demand_.note_miss(begin, read.topic_id,
                             std::min(read.length, chunk_end(begin) - read.lsn), now_ns);
}

bool CacheLoader::can_queue(Lsn begin) const {
    return thread_.joinable() && queued_.size() < kQueuedChunks && !loading_.contains(begin) &&
           std::ranges::find(queued_, begin) == queued_.end() && !cache_.contains({log_, begin});
}

void CacheLoader::read_ahead(Lsn begin) {
    const std::uint64_t limit =
        std::min(kReadAheadChunks, cache_.arena_->limit_bytes() / kCacheChunkBytes / 8);
    // The loader's thread will copy the newest chunks from the ring.
    const Lsn end = files_.is_sorted(files_.number_of(begin)) ? Lsn{UINT64_MAX} : next_copy_;
    for (std::uint64_t i = 0; i < limit && begin < end; ++i, begin = chunk_end(begin)) {
        if (!can_queue(begin) || !demand_.predict(begin, cache_.clock_.monotonic_ns())) continue;
        queued_.push_back(begin);
        has_work_.notify_one();
    }
}

void CacheLoader::load(Lsn begin) {
    MutexLock lock(mutex_);
    std::erase(queued_, begin);
    while (loading_.contains(begin)) loaded_.wait(lock);
    if (cache_.contains({log_, begin})) return;
    loading_.insert(begin);
    const Lsn end = cacheable_end(begin);
    lock.unlock();
    ReadCache::Chunk chunk = read_chunk(begin, end);
    lock.lock();
    if (chunk != nullptr && end == cacheable_end(begin))
        cache_.insert({log_, begin}, std::move(chunk), ReadCache::kRead, demand_.note_load(begin));
    else
        demand_.note_failed_load(begin);
    loading_.erase(begin);
    loaded_.notify_all();
}

ReadCache::Chunk CacheLoader::read_chunk(Lsn begin, Lsn end) {
    const std::uint64_t number = files_.number_of(begin);
    const std::uint64_t position = begin - files_.base(number);
    const Result<std::shared_ptr<LogFile>> file = files_.open_file(number);
    if (!file || position >= (*file)->size) return nullptr;
    ReadCache::Chunk chunk = cache_.allocate(ReadCache::kRead);
    if (chunk == nullptr) return nullptr;
    *chunk = chunk->first(std::min(end - begin, (*file)->size - position));
    const Result<std::size_t> read = (*file)->file->read_at(*chunk, position);
    count_disk_read(chunk->size());
    files_.read_ledger().note_disk_read(number, chunk->size());
    return read && *read == chunk->size() ? chunk : nullptr;
}

void CacheLoader::note_written(Lsn end) {
    if (end < open_chunk_end_) return;
    const MutexLock lock(mutex_);
    const bool was_idle = next_copy_ == complete_end_;
    // The beginning of the first chunk must not keep the whole chunk out of the cache.
    if (complete_end_ < opened_end_ && chunk_begin(end) > complete_end_)
        cache_.erase(log_, complete_end_, opened_end_);
    complete_end_ = chunk_begin(end);
    open_chunk_end_ = chunk_end(complete_end_);
    // Waking the thread only to skip a chunk would cost the writer a system call for each.
    const std::uint64_t now_ns = cache_.clock_.monotonic_ns();
    if (!was_idle || has_new_demand_ || may_copy(now_ns)) return has_work_.notify_one();
    for (; next_copy_ < complete_end_; next_copy_ = chunk_end(next_copy_))
        if (now_ns < cache_.fills_until_ns_) speculation_.note_skip(now_ns);
}

bool CacheLoader::may_copy(std::uint64_t now_ns) const {
    return now_ns < cache_.fills_until_ns_ &&
           (now_ns < in_demand_until_ns_ || speculation_.allows_copy(now_ns));
}

void CacheLoader::copy_from_ring(Lsn begin) {
    MutexLock lock(writer_.mutex());
    if (!writer_.staging().holds(begin)) return;
    lock.unlock();
    ReadCache::Chunk chunk = cache_.allocate(ReadCache::kWritten);
    if (chunk == nullptr) return;
    *chunk = chunk->first(chunk_end(begin) - begin);
    lock.lock();
    if (!writer_.pin(begin)) return;
    const std::byte* const from = writer_.staging().at(begin);
    lock.unlock();
    std::memcpy(chunk->data(), from, chunk->size());
    cache_.insert({log_, begin}, std::move(chunk), ReadCache::kWritten);
    lock.lock();
    writer_.unpin(begin);
}

void CacheLoader::add_rewritten(Lsn lsn, Bytes bytes, bool is_last) {
    const Lsn begin = chunk_begin(lsn);
    if (lsn == begin) rewritten_ = bytes.empty() ? nullptr : cache_.allocate(ReadCache::kWritten);
    if (rewritten_ == nullptr) return;
    const std::uint64_t size_bytes = lsn - begin + bytes.size();
    WALRUS_ASSERT(size_bytes <= kCacheChunkBytes);
    std::memcpy(rewritten_->data() + (lsn - begin), bytes.data(), bytes.size());
    if (size_bytes < kCacheChunkBytes && !is_last) return;
    *rewritten_ = rewritten_->first(size_bytes);
    cache_.insert({log_, begin}, std::exchange(rewritten_, nullptr), ReadCache::kWritten);
}

bool CacheLoader::has_file(std::uint64_t number) const {
    return cache_.contains({log_, files_.base(number)});
}

void CacheLoader::evict_file(std::uint64_t number) {
    cache_.erase(log_, files_.base(number), files_.base(number + 1));
}

void CacheLoader::cache_next_written(MutexLock& lock, bool is_in_ring) {
    const Lsn begin = next_copy_;
    const std::uint64_t now_ns = cache_.clock_.monotonic_ns();
    if (std::exchange(has_new_demand_, false)) in_demand_until_ns_ = now_ns + kDemandLastsNs;
    const bool is_speculative = now_ns >= in_demand_until_ns_;
    if (may_copy(now_ns)) {
        lock.unlock();
        is_in_ring ? copy_from_ring(begin) : load(begin);
        const std::uint64_t spent_ns = cache_.clock_.monotonic_ns() - now_ns;
        lock.lock();
        if (is_speculative) speculation_.note_copy(now_ns, spent_ns);
    }
    next_copy_ = chunk_end(begin);
}

void CacheLoader::run() {
    set_thread_name("wal-cache");
    MutexLock lock(mutex_);
    const Lsn first = next_copy_;  // The ring lacks what was written before the log was opened.
    while (!is_stopping_) {
        if (next_copy_ < complete_end_) {
            cache_next_written(lock, next_copy_ != first);
        } else if (!queued_.empty()) {
            const Lsn begin = queued_.front();
            queued_.pop_front();
            if (loading_.contains(begin)) continue;
            lock.unlock();
            load(begin);
            lock.lock();
        } else {
            has_work_.wait(lock);
        }
    }
}

}  // namespace walrus::wal
