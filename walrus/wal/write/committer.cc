#include "walrus/wal/write/committer.h"

#include "walrus/base/thread_name.h"
#include "walrus/wal/write/log_writer.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kFullDiskRetryMs = 100;

}  // namespace

void Committer::lead(MutexLock& lock, Lsn until) {
    leading_ = true;
    while (writer_.durable() < until && writer_.state_.is_running()) {
        writer_.gather(lock);
        if (!writer_.write_one_piece(lock)) break;
    }
    hand_over();
    writer_.wake_finished(lock);
}

void Committer::hand_over() {
    if (writer_.syncs_every_group() && writer_.groups_.has_waiters() &&
        !writer_.pipeline_.has_boundary() && writer_.state_.is_running()) {
        // leading_ stays set for the appender that accepts the offer.
        writer_.groups_.gate().offer_lead(writer_.groups_.open());
        return;
    }
    leading_ = false;
    if (writer_.piece_worthwhile()) kick();
}

void Committer::kick() {
    if (driver_ != nullptr) {
        if (!std::exchange(driver_woken_, true)) driver_wake_();
        return;
    }
    if (!is_idle_) return;
    is_idle_ = false;
    wake_.notify_one();
}

void Committer::run() {
    set_thread_name("wal-commit");
    MutexLock lock(writer_.mutex_);
    while (!writer_.state_.is_stopping) {
        if (writer_.held_) {
            wait_for_disk_space(lock);
            continue;
        }
        writer_.check_interval();
        const bool due =
            !writer_.state_.failure && (writer_.piece_worthwhile() || writer_.sync_due());
        if (!leading_ && driver_ == nullptr && due) {
            leading_ = true;
            if (queue_ != nullptr) {
                pump_queue(lock);
            } else {
                writer_.gather(lock);
                writer_.write_one_piece(lock);
                writer_.wake_finished(lock);
            }
            writer_.sync_files(lock);
            hand_over();
            continue;
        }
        is_idle_ = true;
        if (writer_.config_.durability == DurabilityClass::kOsInterval)
            wake_.wait_for(lock, writer_.config_.sync_interval_ms);
        else
            wake_.wait(lock);
        is_idle_ = false;
    }
}

void Committer::wait_for_disk_space(MutexLock& lock) {
    wake_.wait_for(lock, kFullDiskRetryMs);
    // Pieces that are still in flight have to be taken back first.
    writer_.held_ = !writer_.pipeline_.is_idle();
    if (!writer_.held_ && driver_ != nullptr) kick();
}

// Keeps several pieces in flight until nothing is worth writing.  It stops submitting when a driver
// is attached, which would otherwise never get its turn under a steady load.
void Committer::pump_queue(MutexLock& lock) {
    while (!writer_.state_.is_stopping) {
        if (driver_ == nullptr) {
            if (writer_.pipeline_.is_idle()) writer_.gather(lock);
            writer_.submit_pieces(lock, *queue_);
        }
        writer_.check_interval();
        writer_.sync_files(lock);
        if (writer_.pipeline_.is_idle()) break;
        queue_waiting_ = true;
        lock.unlock();
        env::IoRequest* request = queue_->complete(true);
        lock.lock();
        queue_waiting_ = false;
        for (; request != nullptr; request = queue_->complete(false))
            writer_.finish_request(*request);
        writer_.wake_finished(lock, driver_ == nullptr ? queue_.get() : nullptr);
    }
    writer_.pipeline_.abandon(*queue_);
}

Status Committer::attach_driver(env::IoQueue& queue, std::function<void()> wake) {
    if (driver_ != nullptr) return Error{Errc::kBusy, "the WAL already has a driver"};
    driver_ = &queue;
    driver_wake_ = std::move(wake);
    driver_woken_ = false;
    if (!leading_ && writer_.piece_worthwhile()) kick();
    return {};
}

// The driver has the turn from its first submission until nothing is in flight.
bool Committer::begin_driving() {
    driver_woken_ = false;
    if (driver_leads_) return true;
    if (leading_ || writer_.state_.is_stopping || !writer_.piece_worthwhile()) return false;
    leading_ = driver_leads_ = true;
    return true;
}

void Committer::drive(MutexLock& lock) {
    if (!begin_driving()) return;
    for (bool moved = true; moved;) {
        moved = false;
        while (const env::IoRequest* request = driver_->complete(false)) {
            writer_.finish_request(*request);
            moved = true;
        }
        if (!writer_.state_.is_stopping) writer_.submit_pieces(lock, *driver_);
        writer_.wake_finished(lock, driver_);
    }
    end_driving();
}

// A request that has already completed counts as waited for, so a fast device does not split the
// caller's window into smaller groups.
void Committer::drive_and_wait(MutexLock& lock) {
    if (!begin_driving()) return;
    if (!writer_.state_.is_stopping) writer_.submit_pieces(lock, *driver_);
    await_driven(lock);
}

bool Committer::await_driven(MutexLock& lock) {
    if (!driver_leads_) return false;
    lock.unlock();
    const env::IoRequest* request = driver_->complete(true);
    lock.lock();
    if (request != nullptr) writer_.finish_request(*request);
    if (!writer_.pipeline_.is_idle() || writer_.groups_.has_waiters()) {
        drive(lock);
        return true;
    }
    // The staged bytes would make a small group.  The caller had a full window, and will refill it
    // after these acknowledgements.
    writer_.wake_finished(lock, driver_);
    end_driving();
    return true;
}

void Committer::end_driving() {
    if (!writer_.pipeline_.is_idle()) return;
    driver_leads_ = false;
    hand_over();
}

void Committer::detach_driver(MutexLock& lock) {
    driver_wake_ = [] {};  // The driver must not be woken any more.
    while (await_driven(lock)) {
    }
    driver_ = nullptr;
    driver_wake_ = nullptr;
    if (!leading_ && writer_.piece_worthwhile()) kick();
}

}  // namespace walrus::wal
