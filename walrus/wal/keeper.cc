#include "walrus/wal/keeper.h"

#include "walrus/base/log.h"
#include "walrus/base/thread_name.h"
#include "walrus/wal/ballast.h"

namespace walrus::wal {
namespace {

// Whoever opened the log uses it first; then the keeper makes files ahead.
constexpr std::uint64_t kSettleMs = 100;
// Without appends for so long, the rest of a file in use may be filled: the appends between would
// each pay for the journal.
constexpr std::uint64_t kIdleMs = 50;
// A log that was just opened is there for those who opened it; files are sorted for reading later.
constexpr std::uint64_t kSortMixedAfterMs = 10'000;
// A request for space lasts this long, so that the other logs on the disk wake up and see it.
constexpr std::uint64_t kSpaceRequestMs = 2'500;

}  // namespace

void Keeper::look_at_retention_within(std::uint64_t ms) {
    next_retention_ms_ = std::min(next_retention_ms_, now_ms() + ms);
    wake_.notify_all();
}

void Keeper::stop() {
    closing_ = true;
    wake_.notify_all();
}

void Keeper::join() {
    if (thread_.joinable()) thread_.join();
}

void Keeper::run() {
    set_thread_name("wal-maintenance");
    MutexLock lock(writer_.mutex());
    writer_.file_supply().set_keeper(&wake_);
    bool refused = false;  // No further file could be had; asked again when somebody needs one.
    const std::uint64_t settled_ms = now_ms() + (options_.quick_start ? kSettleMs : 0);
    Lsn seen_end;
    std::uint64_t idle_ms = settled_ms;  // From then on, unless something is appended.
    // Looked at before every wait: whatever came up while the lock was released had no one to wake.
    const auto fill_due = [&] {
        if (!writer_.can_fill()) return false;
        if (seen_end != writer_.staging().end()) {
            seen_end = writer_.staging().end();
            idle_ms = std::max(settled_ms, now_ms() + kIdleMs);
        }
        return writer_.wants_fill() || now_ms() >= idle_ms;
    };
    const auto file_due = [&] {
        const bool early = now_ms() < settled_ms && !writer_.file_supply().is_awaited();
        const bool is_on_demand = refused || is_space_requested();
        return !early &&
               writer_.file_supply().wants_file(is_on_demand ? 0 : options_.prepared_files);
    };
    std::uint64_t shrink_ms = 0;  // The next piece of surplus spares goes then.
    next_sort_ms_ = now_ms() + options_.retention_interval_ms;
    sort_mixed_from_ms_ = now_ms() + kSortMixedAfterMs;
    RewritePacer pacer(options_.sort_percent == 0 ? 0 : options_.rewrite_backlog_bytes,
                       files_.config().file_size, writer_.staging().end().value);
    while (!closing_) {
        pacer.update(writer_.staging().end().value, chores_.rewrite_progress());
        if (writer_.wants_flush()) {
            writer_.flush(lock);
        } else if (fill_due()) {
            writer_.fill_chunk(lock);
        } else if (file_due() && !pacer.delays_appends()) {
            const bool is_awaited = writer_.file_supply().is_awaited();
            refused = !writer_.file_supply().prepare(lock).has_value();
            // The waiting append needs a moment to enter the file.
            if (is_awaited && !refused) next_release_ms_ = now_ms() + kSpaceRequestMs;
        } else if (is_release_due()) {
            release_empty_files(lock);
        } else if (chores_.has_index_to_store()) {
            chores_.store_left_indexes(lock);
        } else if (files_.has_surplus() && now_ms() >= shrink_ms) {
            const std::uint64_t began_ms = now_ms();
            shrink_surplus(lock);
            shrink_ms = 2 * now_ms() - began_ms;  // As long again, the device is left to others.
        } else if (now_ms() >= next_retention_ms_) {
            next_retention_ms_ = now_ms() + options_.retention_interval_ms;
            refused = false;
            keep_retention(lock);
        } else if (now_ms() >= next_sort_ms_ || pacer.is_behind()) {
            if (!keep_sorting(lock)) pacer.forgive();
        } else {
            std::uint64_t until_ms = std::min(next_retention_ms_, next_sort_ms_);
            if (now_ms() < settled_ms) until_ms = std::min(until_ms, settled_ms);
            if (files_.has_surplus()) until_ms = std::min(until_ms, shrink_ms);
            if (writer_.can_fill()) until_ms = std::min(until_ms, idle_ms);
            wake_.wait_for(lock, until_ms - std::min(until_ms, now_ms()));
        }
    }
}

void Keeper::keep_retention(MutexLock& lock) {
    lock.unlock();
    const Result<std::uint64_t> recycled = chores_.try_retention();
    lock.lock();
    if (!recycled && recycled.error().code != Errc::kClosed)
        log(LogLevel::kWarn, "retention: " + recycled.error().to_string());
}

void Keeper::shrink_surplus(MutexLock& lock) {
    lock.unlock();
    const Status shrunk = files_.shrink_surplus();
    lock.lock();
    if (!shrunk)
        log(LogLevel::kWarn, "cannot delete spare WAL files: " + shrunk.error().to_string());
}

bool Keeper::is_space_requested() const {
    return options_.space_pressure != nullptr &&
           now_ms() < options_.space_pressure->release_until_ms;
}

// Appends use the ballast while the next file is ready.  Deletions then need that file.
std::uint64_t Keeper::needed_empty_files() const {
    return writer_.staging().left_in_file() < ballast_bytes(files_.config().file_size) / 2 ? 1 : 0;
}

bool Keeper::is_release_due() const {
    return is_space_requested() && now_ms() >= next_release_ms_ && writer_.state() &&
           (writer_.file_supply().ready_files() > needed_empty_files() || files_.has_spares());
}

void Keeper::release_empty_files(MutexLock& lock) {
    const Status released = writer_.file_supply().release_empty_files(lock, needed_empty_files());
    if (released) return;
    next_release_ms_ = now_ms() + kSpaceRequestMs;
    log(LogLevel::kWarn, "cannot delete empty WAL files: " + released.error().to_string());
}

bool Keeper::keep_sorting(MutexLock& lock) {
    const auto now_ns = [&] { return options_.clock->monotonic_ns(); };
    const std::uint64_t began_ns = now_ns();
    SpacePressure* const pressure = options_.space_pressure;
    const bool is_full = pressure != nullptr && pressure->is_full;
    const bool space_only = is_full || began_ns / 1'000'000 < sort_mixed_from_ms_;
    const bool busy = !is_full && writer_.staging().end() != sort_seen_end_;
    sort_seen_end_ = writer_.staging().end();
    lock.unlock();
    const std::uint64_t share = busy ? options_.sort_percent : 100;
    const Result<bool> more = share > 0 ? chores_.try_sorting(space_only) : false;
    lock.lock();
    const bool needs_space = more ? *more && is_full : more.error().code == Errc::kNoSpace;
    if (pressure != nullptr && needs_space) pressure->release_until_ms = now_ms() + kSpaceRequestMs;
    const std::uint64_t took_ns = now_ns() - began_ns;
    std::uint64_t rest_ms = options_.retention_interval_ms;
    if (more && *more) rest_ms = busy ? (100 - share) * took_ns / share / 1'000'000 + 1 : 0;
    next_sort_ms_ = now_ns() / 1'000'000 + rest_ms;
    if (writer_.file_supply().is_awaited()) rewrite_delay_ns_ += took_ns;
    if (!more && more.error().code != Errc::kClosed && more.error().code != Errc::kNoSpace)
        log(LogLevel::kWarn, "cannot rewrite old WAL files: " + more.error().to_string());
    return more && *more;
}

}  // namespace walrus::wal
