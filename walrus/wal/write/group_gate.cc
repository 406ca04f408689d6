#include "walrus/wal/write/group_gate.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>

namespace walrus::wal {
namespace {

void futex_wait(std::atomic<std::uint32_t>& word, std::uint32_t expected) {
    syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, expected, nullptr, nullptr, 0);
}

}  // namespace

// Who is about to sleep is counted before its word is looked at for the last time, and who wakes
// changes the word before it looks at the count: one of the two sees the other.
void GroupGate::wake(std::atomic<std::uint32_t>& word, int count) {
    if (sleepers_.load() == 0) return;
    syscall(SYS_futex, &word, FUTEX_WAKE_PRIVATE, count, nullptr, nullptr, 0);
}

void GroupGate::wake(std::uint64_t group) {
    wake(slot(group), INT_MAX);
}

void GroupGate::offer_lead(std::uint64_t group) {
    std::uint32_t pending = word(group, kPending);
    std::uint32_t taken = word(group, kTaken);
    // A group that was led and then not written whole can be offered again.
    if (!slot(group).compare_exchange_strong(pending, word(group, kOffered)))
        slot(group).compare_exchange_strong(taken, word(group, kOffered));
    wake(slot(group), 1);
}

// Who is about to sleep must find another word there.  Pending and taken mean the same to members,
// and the other states are about to change by themselves.
void GroupGate::hold() {
    progress_.store(Progress::kHeld, std::memory_order_release);
    for (std::atomic<std::uint32_t>& word : slots_) {
        std::uint32_t seen = word.load();
        const auto state = static_cast<State>(seen & 3);
        if (state == kPending || state == kTaken) word.compare_exchange_strong(seen, seen ^ kTaken);
        wake(word, INT_MAX);
    }
}

void GroupGate::fail() {
    progress_.store(Progress::kFailed, std::memory_order_release);
    for (std::atomic<std::uint32_t>& word : slots_) {
        word.fetch_add(1U << 2);  // Whatever a member is about to sleep on is no longer there.
        wake(word, INT_MAX);
    }
}

GroupGate::Outcome GroupGate::wait(std::uint64_t group, Lsn end) {
    std::atomic<std::uint32_t>& mine = slot(group);
    for (;;) {
        const std::uint32_t seen = mine.load(std::memory_order_acquire);
        if (durable() >= end) return Outcome::kDone;
        const Progress progress = progress_.load(std::memory_order_acquire);
        if (progress == Progress::kFailed) return Outcome::kFailed;
        if (seen == word(group, kOffered)) {
            std::uint32_t offered = seen;
            if (mine.compare_exchange_strong(offered, word(group, kTaken))) return Outcome::kLead;
            continue;  // Somebody else leads, and may have finished since `durable` was looked at.
        }
        if (progress == Progress::kHeld) return Outcome::kHeld;
        sleepers_.fetch_add(1);
        futex_wait(mine, seen);
        sleepers_.fetch_sub(1);
    }
}

}  // namespace walrus::wal
