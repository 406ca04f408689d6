#include "walrus/wal/read/reader_pool.h"

#include <algorithm>
#include <utility>

namespace walrus::wal {
namespace {

constexpr std::size_t kReadBuffer = 1 << 20;
constexpr std::size_t kIdleReaders = 8;

}  // namespace

ReaderPool::ReaderPool(const FetchConfig& config, std::uint64_t read_ahead_bytes, LogFiles& files,
                       LogWriter& writer)
    : config_(config),
      read_ahead_bytes_(read_ahead_bytes),
      files_(files),
      writer_(writer),
      buffers_(std::make_shared<BufferPool>(kReadBuffer,
                                            kIdleReaders * (read_ahead_bytes / kReadBuffer + 2))) {}

std::unique_ptr<TopicReader> ReaderPool::take(std::uint32_t topic_id, Offset from, bool fresh) {
    if (!fresh) {
        const std::lock_guard lock(mutex_);
        const auto it = std::find_if(readers_.begin(), readers_.end(), [&](const auto& reader) {
            return reader->topic_id() == topic_id && reader->position() == from;
        });
        if (it != readers_.end()) {
            std::unique_ptr<TopicReader> reader = std::move(*it);
            readers_.erase(it);
            return reader;
        }
    }
    return std::make_unique<TopicReader>(config_, files_, writer_, buffers_, topic_id);
}

void ReaderPool::put(std::unique_ptr<TopicReader> reader) {
    if (!reader->position()) return;
    std::vector<std::unique_ptr<TopicReader>> dropped;
    const std::lock_guard lock(mutex_);
    readers_.push_back(std::move(reader));
    has_returned_reader_ = true;
    // A reader that stands in a very large frame holds more than its read-ahead.
    const std::uint64_t max_bytes =
        kIdleReaders * (read_ahead_bytes_ + 2 * buffers_->buffer_size());
    std::uint64_t bytes = 0;
    for (const auto& idle : readers_) bytes += idle->buffered_bytes();
    while (readers_.size() > kIdleReaders || (bytes > max_bytes && readers_.size() > 1)) {
        bytes -= readers_.front()->buffered_bytes();
        dropped.push_back(std::move(readers_.front()));
        readers_.erase(readers_.begin());
    }
}

void ReaderPool::clear() {
    std::vector<std::unique_ptr<TopicReader>> dropped;  // They are destroyed without the lock.
    const std::lock_guard lock(mutex_);
    dropped.swap(readers_);
}

void ReaderPool::free_if_idle() {
    if (!buffers_->has_been_idle()) return;
    std::vector<std::unique_ptr<TopicReader>> readers;
    {
        const std::lock_guard lock(mutex_);
        if (!std::exchange(has_returned_reader_, false)) readers.swap(readers_);
    }
    readers.clear();
    buffers_->clear();
}

}  // namespace walrus::wal
