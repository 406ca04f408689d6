#include "walrus/wal/write/file_supply.h"

#include <algorithm>
#include <utility>

namespace walrus::wal {
namespace {

// Writing zeros in advance spares small synced writes the file system's journal, but every byte
// then goes to the disk twice.  64 MiB in synced writes of 4 KiB took 2.4 s with zeros and 3.3 s
// without.  In writes of 1 MiB, it took 0.37 s and 0.25 s.
constexpr std::uint64_t kZerosPayBelow = 64 << 10;

}  // namespace

void FileSupply::start(Lsn end) {
    current_ = files_.number_of(Lsn{end.value - 1});
    last_ready_ = files_.last();
    entered_at_ = end;
}

void FileSupply::advance(Lsn end, std::uint64_t total_syncs) {
    const std::uint64_t syncs = total_syncs - std::exchange(syncs_at_entry_, total_syncs);
    bytes_per_sync_ = (end - entered_at_) / std::max<std::uint64_t>(syncs, 1);
    entered_at_ = end;
    ++current_;
    wake_keeper();
}

Status FileSupply::prepare(MutexLock& lock) {
    const std::uint64_t number = last_ready_ + 1;
    const auto zeros = [&] {
        const MutexLock guard(*lock.mutex());
        if (state_.is_stopping) return Zeros::kGiveUp;
        return is_awaited_ || bytes_per_sync_ > kZerosPayBelow ? Zeros::kLeaveRest : Zeros::kGoOn;
    };
    lock.unlock();
    Status status = files_.prepare(number, zeros);
    // The file is opened now, because the switch to it happens under the lock.
    if (status) static_cast<void>(files_.open_file(number));
    lock.lock();
    if (status) {
        last_ready_ = number;
        ++prepared_count_;
    }
    last_result_ = status;
    ++attempts_;
    is_awaited_ = false;
    attempted_.notify_all();
    return status;
}

Status FileSupply::release_empty_files(MutexLock& lock, std::uint64_t kept) {
    last_ready_ = std::min(last_ready_, current_ + kept);
    const std::uint64_t first = last_ready_ + 1;
    lock.unlock();
    Status released = files_.release_from(first);
    lock.lock();
    last_ready_ = files_.last();
    return released;
}

Status FileSupply::obtain_next(MutexLock& lock, bool may_wait) {
    Status status = may_wait ? wait_for_keeper(lock) : ask_keeper();
    lacked_space_ = !status && status.error().code == Errc::kNoSpace;
    return status;
}

Status FileSupply::wait_for_keeper(MutexLock& lock) {
    // The maintenance thread writes truncation frames, and must not wait for itself.
    if (is_inline_ || keeper_ == std::this_thread::get_id()) return prepare(lock);
    const std::uint64_t seen = attempts_;
    while (!is_next_ready()) {
        WALRUS_RETURN_IF_ERROR(state_.status());
        if (attempts_ > seen && !last_result_) return last_result_;
        is_awaited_ = true;
        wake_keeper();
        attempted_.wait(lock);
    }
    return {};
}

Status FileSupply::ask_keeper() {
    is_awaited_ = true;
    wake_keeper();
    if (!last_result_) return last_result_;
    return Error{Errc::kBusy, "log: the next file is not ready yet"};
}

}  // namespace walrus::wal
