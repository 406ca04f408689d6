#include "walrus/net/asio_loop.h"

#include <algorithm>
#include <array>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <limits>
#include <map>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/log.h"
#include "walrus/net/socket_poll.h"

namespace walrus::net {
namespace {

constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kNsPerMs = 1'000'000;
// A thread adopts another loop's work only if it expects to return to its own sockets within this
// time after it left them.  That is about ten times the cost of a wake-up.
constexpr std::uint64_t kMaxAdoptingNs = 200'000;
constexpr std::size_t kMaxAdoptions = 16;

}  // namespace

struct AsioLoop::Impl {
    Impl(AsioLoop& the_loop, Clock& the_clock) : loop(the_loop), clock(the_clock) {}

    // Queues the work.  Returns true if no thread is about to run it.
    bool enqueue(std::shared_ptr<const void>&& owner, std::function<void()>&& work);
    // Lets the calling thread or the loop's own thread run the queued work.
    void schedule();
    void wake();
    // Runs the queued work and what that posts.  Returns true if some is left.
    bool run_posted();
    // The same for work that came from elsewhere, and learns how long such work takes.
    bool run_posted_timed();
    // The loop's own thread calls these two around the handlers that serve clients and disks.
    void begin_iteration();
    void end_iteration(bool is_timed = false);
    // Promises to run `other`'s work after this iteration.  Returns false if that takes too long.
    bool adopt(Impl& other);
    void run_adopted();
    void arm(std::uint64_t now_ns);
    void run_due();
    void wait_for_signal();

    // A descriptor that somebody else owns.
    struct Watched {
        Watched(asio::io_context& on, std::function<void()> call)
            : descriptor(on), readable(std::move(call)) {}
        ~Watched() { descriptor.release(); }
        Watched(const Watched&) = delete;
        Watched& operator=(const Watched&) = delete;

        asio::posix::stream_descriptor descriptor;
        const std::function<void()> readable;
    };
    void wait_readable(const std::shared_ptr<Watched>& one);

    // The memory of the one handler that a loop has posted to asio.  Without it, another thread
    // would allocate for each wake-up, and the freed blocks would displace asio's cache for socket
    // waits.
    struct HandlerSlot {
        alignas(std::max_align_t) std::array<std::byte, 128> bytes = {};
    };

    template <typename T>
    struct SlotAllocator {
        using value_type = T;

        explicit SlotAllocator(HandlerSlot& memory) : slot(&memory) {}
        template <typename U>
        explicit SlotAllocator(const SlotAllocator<U>& other) : slot(other.slot) {}

        T* allocate(std::size_t count) {
            WALRUS_ASSERT(count * sizeof(T) <= slot->bytes.size());
            return reinterpret_cast<T*>(slot->bytes.data());
        }
        void deallocate(T* /*memory*/, std::size_t /*count*/) {}
        bool operator==(const SlotAllocator&) const = default;

        HandlerSlot* slot;
    };

    // At most one is pending, because of `is_with_asio`.  Asio is done with a handler's memory
    // before it calls the handler.
    struct PostedHandler {
        using allocator_type = SlotAllocator<void*>;
        allocator_type get_allocator() const { return allocator_type(loop->handler_slot); }
        void operator()() const;

        Impl* loop;
    };

    using OwnerAndWork = std::pair<std::shared_ptr<const void>, std::function<void()>>;

    struct Timer {
        TimerId id;
        std::function<void()> work;
    };

    // The loop whose own thread this is, while that thread is in an iteration of a loop in a group.
    static inline constinit thread_local Impl* adopter = nullptr;

    AsioLoop& loop;
    Clock& clock;
    const void* group = nullptr;
    HandlerSlot handler_slot;     // It outlives the context, which destroys a pending handler.
    asio::io_context context{1};  // One thread runs it; any may post.
    asio::executor_work_guard<asio::io_context::executor_type> stay{context.get_executor()};

    std::atomic<std::uint64_t> expected_ns = 0;  // A moving average of run_posted_timed().
    // Only the loop's own thread uses these two.  An entry becomes null when its work has begun.
    std::vector<Impl*> adopted;
    std::uint64_t iteration_began_ns = 0;

    std::mutex mutex;
    std::vector<OwnerAndWork> posted;  // Under the mutex.
    bool is_with_asio = false;         // Under the mutex: asio will call run_posted().
    // The loop looks at `posted` before it waits.  It clears this flag only under the mutex.  A
    // thread that misses the setting of the flag causes one needless wake-up.
    std::atomic<bool> is_looking = false;
    std::vector<OwnerAndWork> running;  // What is being run; keeps its memory.

    // The loop's own.
    std::multimap<std::uint64_t, Timer> timers;  // By the time when they are due.
    std::unordered_map<TimerId, std::multimap<std::uint64_t, Timer>::iterator> by_id;
    TimerId last_timer = 0;
    asio::steady_timer alarm{context};
    std::uint64_t alarm_ns = kNever;  // When it rings.
    std::map<int, std::shared_ptr<Watched>> watched;
    SocketPoll sockets{context, [this](const std::function<void()>& tell) {
                           begin_iteration();
                           tell();
                           end_iteration();
                       }};
    std::optional<asio::signal_set> signals;
    std::function<void(int)> on_signal;
};

AsioLoop::AsioLoop(Clock& clock) : impl_(std::make_unique<Impl>(*this, clock)) {}

AsioLoop::~AsioLoop() = default;

void AsioLoop::join_group(const void* group) {
    impl_->group = group;
}

void AsioLoop::run() {
    const Scope scope(this);
    impl_->context.run();
}

void AsioLoop::stop() {
    impl_->context.stop();
}

asio::io_context& AsioLoop::context() {
    return impl_->context;
}

SocketPoll& AsioLoop::sockets() {
    return impl_->sockets;
}

// --- posted work ---

// Work that comes while some waits costs one wake-up for all of it.
bool AsioLoop::Impl::enqueue(std::shared_ptr<const void>&& owner, std::function<void()>&& work) {
    const std::scoped_lock lock(mutex);
    posted.emplace_back(std::move(owner), std::move(work));
    return !is_looking.load(std::memory_order_relaxed) && !is_with_asio;
}

void AsioLoop::post(std::function<void()> work) {
    if (impl_->enqueue(nullptr, std::move(work))) impl_->schedule();
}

void AsioLoop::post_with_owner(std::shared_ptr<const void> owner, std::function<void()> work) {
    if (impl_->enqueue(std::move(owner), std::move(work))) impl_->schedule();
}

void AsioLoop::dispatch(std::function<void()> work) {
    if (impl_->enqueue(nullptr, std::move(work))) impl_->wake();
}

void AsioLoop::Impl::schedule() {
    if (adopter == nullptr || adopter->group != group || !adopter->adopt(*this)) wake();
}

void AsioLoop::Impl::wake() {
    {
        const std::scoped_lock lock(mutex);
        if (posted.empty() || is_looking.load(std::memory_order_relaxed) ||
            std::exchange(is_with_asio, true))
            return;
    }
    asio::post(context, PostedHandler{this});
}

void AsioLoop::Impl::PostedHandler::operator()() const {
    loop->begin_iteration();
    {
        const std::scoped_lock lock(loop->mutex);
        loop->is_with_asio = false;
    }
    loop->end_iteration(true);
}

// What the work leaves behind follows at once: replies must not wait for the next requests.  Once
// only: there may be more of it each time.
bool AsioLoop::Impl::run_posted() {
    for (int round = 0;; ++round) {
        {
            const std::scoped_lock lock(mutex);
            const bool continues = !posted.empty() && round < 2;
            is_looking.store(continues, std::memory_order_relaxed);
            if (!continues) return !posted.empty() && !is_with_asio;
            std::swap(posted, running);
        }
        for (const auto& [owner, work] : running) work();
        running.clear();
    }
}

// The limit keeps a single preemption from causing many wake-ups.
bool AsioLoop::Impl::run_posted_timed() {
    if (group == nullptr) return run_posted();
    const std::uint64_t began_ns = clock.monotonic_ns();
    const bool has_more = run_posted();
    const std::uint64_t took_ns = std::min(clock.monotonic_ns() - began_ns, 8 * kMaxAdoptingNs);
    expected_ns.store((3 * expected_ns.load(std::memory_order_relaxed) + took_ns) / 4,
                      std::memory_order_relaxed);
    return has_more;
}

void AsioLoop::Impl::begin_iteration() {
    if (group != nullptr) {
        adopter = this;
        iteration_began_ns = clock.monotonic_ns();
    }
    loop.running_mutex_.lock();
    is_looking.store(true, std::memory_order_relaxed);
}

// By way of asio two more system calls would stand between a request and its reply.
void AsioLoop::Impl::end_iteration(bool is_timed) {
    const bool has_more = is_timed ? run_posted_timed() : run_posted();
    loop.running_mutex_.unlock();
    if (has_more) wake();
    run_adopted();
    adopter = nullptr;
}

bool AsioLoop::Impl::adopt(Impl& other) {
    if (std::ranges::find(adopted, &other) != adopted.end()) return true;
    if (adopted.size() == kMaxAdoptions) return false;
    std::uint64_t total_ns = clock.monotonic_ns() - iteration_began_ns +
                             other.expected_ns.load(std::memory_order_relaxed);
    for (const Impl* const each : adopted)
        if (each != nullptr) total_ns += each->expected_ns.load(std::memory_order_relaxed);
    if (total_ns > kMaxAdoptingNs) return false;
    adopted.push_back(&other);
    return true;
}

// The work can adopt further loops, such as the one that sends its reply.
void AsioLoop::Impl::run_adopted() {
    for (std::size_t at = 0; at < adopted.size(); ++at) {
        Impl& other = *std::exchange(adopted[at], nullptr);
        const bool is_late = clock.monotonic_ns() - iteration_began_ns > kMaxAdoptingNs;
        if (is_late || !other.loop.running_mutex_.try_lock()) {
            other.wake();
            continue;
        }
        const Scope scope(&other.loop);
        const bool has_more = other.run_posted_timed();
        other.loop.running_mutex_.unlock();
        if (has_more) other.schedule();
    }
    adopted.clear();
}

// --- timers ---

TimerId AsioLoop::after_ms(std::uint64_t delay_ms, std::function<void()> work) {
    const std::uint64_t now_ns = impl_->clock.monotonic_ns();
    const std::uint64_t most_ms = (kNever - 1 - now_ns) / kNsPerMs;
    const std::uint64_t due_ns = now_ns + std::min(delay_ms, most_ms) * kNsPerMs;
    const TimerId id = ++impl_->last_timer;
    impl_->by_id.emplace(id, impl_->timers.emplace(due_ns, Impl::Timer{id, std::move(work)}));
    impl_->arm(now_ns);
    return id;
}

void AsioLoop::cancel(TimerId timer) {
    const auto found = impl_->by_id.find(timer);
    if (found == impl_->by_id.end()) return;
    impl_->timers.erase(found->second);
    impl_->by_id.erase(found);  // The alarm may ring for nothing.
}

// Sets the alarm for the next timer, unless it rings early enough.
void AsioLoop::Impl::arm(std::uint64_t now_ns) {
    if (timers.empty() || timers.begin()->first >= alarm_ns) return;
    constexpr std::uint64_t kLongestNs = 3600ULL * 1000 * kNsPerMs;
    alarm_ns = std::min(timers.begin()->first, now_ns + kLongestNs);
    const std::uint64_t wait_ns = alarm_ns > now_ns ? alarm_ns - now_ns : 0;
    alarm.expires_after(std::chrono::nanoseconds(wait_ns));
    alarm.async_wait(loop.serving([this](const asio::error_code& error) {
        if (!error) run_due();  // Else it was set anew.
    }));
}

void AsioLoop::Impl::run_due() {
    alarm_ns = kNever;
    // What this work sets runs in the next round, even when it is due at once.
    const TimerId last = last_timer;
    const std::uint64_t now_ns = clock.monotonic_ns();
    auto next = timers.begin();
    while (next != timers.end() && next->first <= now_ns) {
        if (next->second.id > last) {
            ++next;
            continue;
        }
        const std::function<void()> work = std::move(next->second.work);
        by_id.erase(next->second.id);
        timers.erase(next);
        work();
        next = timers.begin();  // It may have set and cancelled any.
    }
    arm(clock.monotonic_ns());
}

std::uint64_t AsioLoop::now_ms() const {
    return impl_->clock.monotonic_ns() / kNsPerMs;
}

std::uint64_t AsioLoop::wall_ms() const {
    return impl_->clock.wall_ms();
}

// --- descriptors ---

bool AsioLoop::watch(int fd, std::function<void()> readable) {
    auto one = std::make_shared<Impl::Watched>(impl_->context, std::move(readable));
    asio::error_code error = asio::error::bad_descriptor;
    if (fd >= 0) one->descriptor.assign(fd, error);
    if (error) return false;
    impl_->watched[fd] = one;
    impl_->wait_readable(one);
    return true;
}

void AsioLoop::unwatch(int fd) {
    const auto found = impl_->watched.find(fd);
    if (found == impl_->watched.end()) return;
    found->second->descriptor.release();
    impl_->watched.erase(found);
}

void AsioLoop::Impl::wait_readable(const std::shared_ptr<Watched>& one) {
    one->descriptor.async_wait(
        asio::posix::stream_descriptor::wait_read,
        [this, weak = std::weak_ptr<Watched>(one)](const asio::error_code& error) {
            if (error) return;
            begin_iteration();
            if (const auto still = weak.lock(); still != nullptr && still->descriptor.is_open()) {
                still->readable();
                if (still->descriptor.is_open()) wait_readable(still);
            }
            end_iteration();
        });
}

// --- signals ---

void AsioLoop::watch_signals(const std::vector<int>& signals, std::function<void(int)> on_signal) {
    impl_->signals.emplace(impl_->context);
    impl_->on_signal = std::move(on_signal);
    for (const int signal : signals) {
        asio::error_code error;
        impl_->signals->add(signal, error);
        if (error)
            log(LogLevel::kError,
                "cannot watch signal " + std::to_string(signal) + ": " + error.message());
    }
    impl_->wait_for_signal();
}

void AsioLoop::Impl::wait_for_signal() {
    signals->async_wait(loop.serving([this](const asio::error_code& error, int signal) {
        if (error) return;
        wait_for_signal();
        on_signal(signal);
    }));
}

}  // namespace walrus::net
