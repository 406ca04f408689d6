#include "walrus/cluster/store/copy_log.h"

#include <algorithm>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/cluster/store/mutants.h"
#include "walrus/wal/space.h"

namespace walrus::replica_store {
namespace {

// The log in which this thread is: it looks for itself at what came of that.
thread_local const CopyLog* working_for = nullptr;

class WorkingFor {
public:
    explicit WorkingFor(const CopyLog* log) { working_for = log; }
    ~WorkingFor() { working_for = nullptr; }
    WorkingFor(const WorkingFor&) = delete;
    WorkingFor& operator=(const WorkingFor&) = delete;
};

}  // namespace

// --- driving ---

bool CopyLog::start_driving() {
    if (is_shared_) return false;
    auto driver = wal_->make_driver([this] {
        if (working_for != this && on_progress_) on_progress_();
    });
    if (driver) driver_ = *std::move(driver);
    return driver_ != nullptr;
}

void CopyLog::drive() {
    if (driver_ == nullptr) return;
    const WorkingFor self(this);
    driver_->drive();
}

// --- sending ---

Result<Offset> CopyLog::append(const Frame& frame) {
    // A weaker class acknowledges inside the call, and nobody may wait there for room.
    const bool looks_itself = driver_ != nullptr || !is_disk();
    const WorkingFor self(looks_itself ? this : nullptr);
    auto when_full = looks_itself || is_shared_ ? wal::WhenFull::kRefuse : wal::WhenFull::kWait;
    if (frame.is_urgent) when_full = wal::WhenFull::kUseReserve;
    const auto ticket = wal_->append_joined_async(frame.topic, frame.heads, frame.rests,
                                                  {&on_ack, this}, when_full, frame.crcs);
    if (!ticket) return ticket.error();
    ++sent_count_;
    return ticket->first_offset;
}

Result<Offset> CopyLog::send(const Frame& frame) {
    Result<Offset> at = append(frame);
    if (at) sent_.push_back({frame.done, frame.must_last && !is_disk()});
    return at;
}

Result<Offset> CopyLog::send_now(const Frame& frame) {
    WALRUS_ASSERT(can_send_now());
    Result<Offset> at = append(frame);
    if (!at) return at;
    if (acknowledged() != sent_count_) {
        const Status failed = status();
        WALRUS_ASSERT(!failed);  // A weaker class acknowledges inside the call.
        return failed.error();
    }
    ++taken_;
    return at;
}

void CopyLog::on_ack(void* log, Offset, const Status& status) {
    auto& self = *static_cast<CopyLog*>(log);
    if (!status) self.fail(status);
    if (!self.acks_.has_failed.load(std::memory_order_relaxed))
        self.acks_.frames.fetch_add(1, std::memory_order_release);
    if (working_for != &self && self.on_progress_) self.on_progress_();
}

void CopyLog::fail(const Status& status) {
    const MutexLock lock(acks_.mutex);
    if (acks_.status) acks_.status = status;
    acks_.has_failed.store(true, std::memory_order_release);
}

Status CopyLog::status() const {
    if (!acks_.has_failed.load(std::memory_order_acquire)) return {};
    const MutexLock lock(acks_.mutex);
    return acks_.status;
}

std::uint32_t CopyLog::tick_stall() {
    const std::uint64_t done = acknowledged();
    return std::max(write_stall_.tick(done < sent_count_ && wal::space_of(*wal_).has_value(), done),
                    sync_stall_.tick(is_syncing_, synced_));
}

void CopyLog::take_done(std::vector<Done>& done) {
    if (std::exchange(has_released_, false)) release(done);
    const std::uint64_t ready = mutant_on(Mutant::kSentIsDurable) ? sent_count_ : acknowledged();
    while (taken_ < ready) {
        const Sent sent = sent_.front();
        sent_.pop_front();
        ++taken_;
        if (sent.must_last && taken_ > synced_) holding_[sent.done.key] = wanted_sync_ = taken_;
        const auto holder = holding_.empty() ? holding_.end() : holding_.find(sent.done.key);
        if (holder != holding_.end())
            held_.push_back({holder->second, sent.done});
        else if (sent.done.ticket != 0)
            done.push_back(sent.done);
    }
}

// --- syncing a weaker log ---

void CopyLog::release(std::vector<Done>& done) {
    std::erase_if(holding_, [&](const auto& entry) { return entry.second <= synced_; });
    for (const Held& held : held_)
        if (held.until <= synced_ && held.done.ticket != 0) done.push_back(held.done);
    std::erase_if(held_, [&](const Held& held) { return held.until <= synced_; });
}

std::optional<CopyLog::Sync> CopyLog::next_sync() {
    if (wanted_sync_ <= synced_ || std::exchange(is_syncing_, true)) return {};
    return Sync(*this, sent_count_);
}

void CopyLog::end_sync(std::uint64_t upto, const Status& status) {
    is_syncing_ = false;
    if (status) {
        synced_ = std::max(synced_, upto);
        has_released_ = !held_.empty();
    } else if (status.error().code != Errc::kNoSpace) {
        fail(status);
    }
}

Status CopyLog::flush() {
    const Sync sync(*this, sent_count_);
    Status synced = sync.run();
    sync.end(synced);
    return synced;
}

}  // namespace walrus::replica_store
