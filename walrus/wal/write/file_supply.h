// FileSupply: keeps WAL files ready ahead of the writer.
#pragma once

#include <cstdint>
#include <thread>

#include "walrus/base/mutex.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/options.h"
#include "walrus/wal/write/writer_state.h"

namespace walrus::wal {

// The maintenance thread prepares the files, and appenders wait for it.  All methods need the
// writer's lock, and those that take it as an argument may release it for a while.
class FileSupply {
public:
    FileSupply(LogFiles& files, const WriterState& state, Threading threading)
        : files_(files), state_(state), is_inline_(threading == Threading::kInline) {}

    // Starts in the file that holds the last byte before `end`.
    void start(Lsn end);
    // Records that the log has entered the next file at `end`, after `total_syncs` syncs in all.
    void advance(Lsn end, std::uint64_t total_syncs);

    std::uint64_t current() const { return current_; }
    std::uint64_t prepared_count() const { return prepared_count_; }
    bool is_next_ready() const { return last_ready_ > current_; }
    // Returns kNoSpace if the last caller that needed a file was rejected, and none is ready yet.
    Status space() const { return lacked_space_ && !is_next_ready() ? last_result_ : Status{}; }

    // Waits until the next file is ready or an attempt to prepare it has failed.  Without
    // `may_wait`, it requests the file and returns kBusy or the error of the previous attempt.
    Status obtain_next(MutexLock& lock, bool may_wait);
    // Makes waiting callers check the writer's state.
    void wake_waiters() { attempted_.notify_all(); }

    // Registers the calling thread as the maintenance thread, which sleeps on `wake`.  Appenders
    // wait for this thread, so it must never wait for one of them.
    void set_keeper(CondVar* wake) {
        keeper_ = std::this_thread::get_id();
        keeper_wake_ = wake;
    }
    void wake_keeper() {
        if (keeper_wake_ != nullptr) keeper_wake_->notify_all();
    }
    bool is_awaited() const { return is_awaited_; }
    // Returns true if a file was requested, or if fewer than `ahead` files are ready.
    bool wants_file(std::uint64_t ahead) const {
        return !state_.failure && (is_awaited_ || last_ready_ - current_ < ahead);
    }
    // Prepares one more file, and passes the result to the callers of obtain_next().
    Status prepare(MutexLock& lock);
    // Deletes the spare files, and the prepared ones after the first `kept`.  If there is a
    // maintenance thread, only that thread may call it.
    Status release_empty_files(MutexLock& lock, std::uint64_t kept);
    std::uint64_t ready_files() const { return last_ready_ - current_; }

private:
    Status wait_for_keeper(MutexLock& lock);
    Status ask_keeper();

    LogFiles& files_;
    const WriterState& state_;
    const bool is_inline_;
    std::uint64_t current_ = 0;
    std::uint64_t last_ready_ = 0;
    std::uint64_t prepared_count_ = 0;
    Lsn entered_at_;  // Where this run began to write the current file.
    std::uint64_t syncs_at_entry_ = 0;
    std::uint64_t bytes_per_sync_ = 0;  // The average over the previous file.
    std::thread::id keeper_;
    CondVar* keeper_wake_ = nullptr;
    CondVar attempted_;
    std::uint64_t attempts_ = 0;
    Status last_result_;
    bool is_awaited_ = false;
    bool lacked_space_ = false;
};

}  // namespace walrus::wal
