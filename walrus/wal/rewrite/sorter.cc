#include "walrus/wal/rewrite/sorter.h"

#include <algorithm>
#include <utility>

#include "walrus/base/crc32c.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kStep = 1 << 20;

}  // namespace

Result<std::unique_ptr<Sorter>> Sorter::begin(LogFiles& files, SortJob job,
                                              std::vector<std::byte>& memory) {
    Result<LogFiles::NewSorted> file = files.create_sorted();
    if (!file) return std::move(file).error();
    return std::unique_ptr<Sorter>(new Sorter(files, std::move(*file), std::move(job), memory));
}

Sorter::Sorter(LogFiles& files, LogFiles::NewSorted file, SortJob job,
               std::vector<std::byte>& memory)
    : files_(files),
      job_(std::move(job)),
      writer_(std::move(file), files.config(), job_.on_write),
      reader_(files, nullptr, kStep, job_.copy_cached),
      memory_(memory) {
    memory_.clear();
}

Result<bool> Sorter::step() {
    if (writing_) {
        WALRUS_RETURN_IF_ERROR(write_some());
        return false;
    }
    if (source_ < job_.to_read.size() && !is_full()) {
        WALRUS_RETURN_IF_ERROR(read_some());
        return false;
    }
    if (!items_.empty()) {
        std::stable_sort(items_.begin(), items_.end(), [](const Item& a, const Item& b) {
            return a.frame.topic_id < b.frame.topic_id;
        });
        writing_ = true;
        return false;
    }
    const auto index = writer_.finish(job_.links ? nullptr : &job_.topics, job_.left_wall_ms);
    if (!index) return index.error();
    index_ = *index;
    if (job_.links)
        index_ = index_->with_links([&](std::uint32_t id) { return job_.links->at(id); });
    return true;
}

Status Sorter::read_some() {
    const std::uint64_t number = job_.to_read[source_];
    // Retention can delete the file between two steps, which the reader would take for its end.
    if (const auto file = files_.open_file(number); !file) return file.error();
    if (!entered_) reader_.seek_file(number);
    entered_ = true;
    const std::uint64_t enough = reader_.bytes_read() + kStep;
    while (reader_.bytes_read() < enough && !is_full()) {
        Frame frame;
        const Result<LogReader::Next> next = reader_.next(frame);
        if (!next) return next.error();
        if (*next == LogReader::Next::kEnd)
            return Error{Errc::kCorruption,
                         files_.path_of(number) + " at " +
                             std::to_string(reader_.lsn().value % files_.config().file_size) +
                             ": no valid frame before the file's end"};
        WALRUS_RETURN_IF_ERROR(keep(frame));
        if (files_.number_of(reader_.lsn()) == number) continue;
        ++source_;
        entered_ = false;
        return {};
    }
    return {};
}

bool Sorter::is_live(const FrameHeader& batch) const {
    if (job_.links) return job_.links->contains(batch.topic_id);
    const TopicPtr topic = job_.topics.find(batch.topic_id);
    return topic != nullptr && batch.first_offset + batch.record_count > topic->log_start;
}

Status Sorter::keep(const Frame& frame) {
    const FrameHeader& header = frame.header;
    if (header.type != FrameType::kBatch || !is_live(header)) return {};
    Item item;
    item.frame.topic_id = header.topic_id;
    item.frame.record_count = header.record_count;
    item.frame.first_offset = header.first_offset;
    item.frame.body_crc = frame.is_short ? crc32c(frame.body) : header.body_crc;
    item.frame.opaque = is_opaque(header);
    if (memory_.capacity() == 0) memory_.reserve(job_.memory_bytes + kStep);
    item.begin = memory_.size();
    item.size = frame.body.size();
    memory_.insert(memory_.end(), frame.body.begin(), frame.body.end());
    items_.push_back(item);
    return {};
}

Status Sorter::write_some() {
    const std::uint64_t enough = writer_.written_bytes() + kStep;
    while (next_ < items_.size() && writer_.written_bytes() < enough) {
        Item& item = items_[next_++];
        item.frame.body = Bytes{memory_}.subspan(item.begin, item.size);
        WALRUS_RETURN_IF_ERROR(writer_.add(item.frame));
    }
    if (next_ < items_.size()) return {};
    items_.clear();
    memory_.clear();
    next_ = 0;
    writing_ = false;
    return {};
}

}  // namespace walrus::wal
