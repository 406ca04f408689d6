#include "walrus/wal/write/write_pipeline.h"

#include <utility>

namespace walrus::wal {

WritePiece& WritePipeline::cut(Lsn end) {
    const Boundary limit = boundaries_.empty() ? Boundary{end, end, 0} : boundaries_.front();
    std::unique_ptr<WritePiece> piece;
    if (free_pieces_.empty()) {
        piece = std::make_unique<WritePiece>();
    } else {
        piece = std::move(free_pieces_.back());
        free_pieces_.pop_back();
    }
    const bool whole = limit.end - submitted_ <= kMaxPiece;
    piece->begin = submitted_;
    piece->end = whole ? limit.end : submitted_ + kMaxPiece;
    piece->next_begin = whole ? limit.next_begin : piece->end;
    piece->group = whole ? limit.group : 0;
    piece->started_ns.reset();
    piece->done = piece->refused = false;
    submitted_ = piece->next_begin;
    if (whole && !boundaries_.empty()) boundaries_.pop_front();
    in_flight_.push_back(std::move(piece));
    return *in_flight_.back();
}

void WritePipeline::take_back_refused() {
    if (in_flight_.empty() || !in_flight_.front()->refused) return;
    for (std::size_t i = 0; i < in_flight_.size(); ++i)
        if (!in_flight_[i]->done) return;
    submitted_ = in_flight_.front()->begin;
    RingQueue<Boundary> later;
    std::swap(later, boundaries_);
    for (; !in_flight_.empty(); in_flight_.pop_front()) {
        std::unique_ptr<WritePiece>& piece = in_flight_.front();
        boundaries_.push_back({piece->end, piece->next_begin, piece->group});
        free_pieces_.push_back(std::move(piece));
    }
    for (; !later.empty(); later.pop_front()) boundaries_.push_back(later.front());
}

WritePiece& WritePipeline::piece_of(const env::IoRequest& request) {
    for (std::size_t i = 0;; ++i) {
        WALRUS_ASSERT(i < in_flight_.size());
        if (&in_flight_[i]->request == &request) return *in_flight_[i];
    }
}

const WritePiece* WritePipeline::retire() {
    if (in_flight_.empty() || !in_flight_.front()->done || in_flight_.front()->refused)
        return nullptr;
    free_pieces_.push_back(std::move(in_flight_.front()));
    in_flight_.pop_front();
    return free_pieces_.back().get();
}

void WritePipeline::abandon(env::IoQueue& queue) {
    std::size_t left = 0;
    for (std::size_t i = 0; i < in_flight_.size(); ++i) left += in_flight_[i]->done ? 0 : 1;
    while (left > 0)
        if (queue.complete(true) != nullptr) --left;
    in_flight_.clear();
}

}  // namespace walrus::wal
