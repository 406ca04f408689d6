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

}  // namespace

struct AsioLoop::Impl {
    explicit Impl(Clock& the_clock) : clock(the_clock) {}

    void post(std::shared_ptr<const void>&& owner, std::function<void()>&& work);
    void run_posted(bool is_called_by_asio = false);
    void post_to_asio();
    // Runs the work and then what it has posted, without a look at the sockets in between.
    void serve(const std::function<void()>& work);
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

    Clock& clock;
    HandlerSlot handler_slot;     // It outlives the context, which destroys a pending handler.
    asio::io_context context{1};  // One thread runs it; any may post.
    asio::executor_work_guard<asio::io_context::executor_type> stay{context.get_executor()};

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
    SocketPoll sockets{context, [this](const std::function<void()>& tell) { serve(tell); }};
    std::optional<asio::signal_set> signals;
    std::function<void(int)> on_signal;
};

AsioLoop::AsioLoop(Clock& clock) : impl_(std::make_unique<Impl>(clock)) {}

AsioLoop::~AsioLoop() = default;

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
void AsioLoop::Impl::post(std::shared_ptr<const void>&& owner, std::function<void()>&& work) {
    {
        const std::scoped_lock lock(mutex);
        posted.emplace_back(std::move(owner), std::move(work));
        if (is_looking.load(std::memory_order_relaxed) || std::exchange(is_with_asio, true)) return;
    }
    post_to_asio();
}

void AsioLoop::post(std::function<void()> work) {
    impl_->post(nullptr, std::move(work));
}

void AsioLoop::post_with_owner(std::shared_ptr<const void> owner, std::function<void()> work) {
    impl_->post(std::move(owner), std::move(work));
}

void AsioLoop::Impl::post_to_asio() {
    asio::post(context, PostedHandler{this});
}

void AsioLoop::Impl::PostedHandler::operator()() const {
    loop->run_posted(true);
}

// What the work leaves behind follows at once: replies must not wait for the next requests.  Once
// only: there may be more of it each time.
void AsioLoop::Impl::run_posted(bool is_called_by_asio) {
    for (int round = 0;; ++round) {
        {
            const std::scoped_lock lock(mutex);
            if (is_called_by_asio && round == 0) is_with_asio = false;
            const bool continues = !posted.empty() && round < 2;
            is_looking.store(continues, std::memory_order_relaxed);
            if (!continues) {
                if (posted.empty() || std::exchange(is_with_asio, true)) return;
                break;
            }
            std::swap(posted, running);
        }
        for (const auto& [owner, work] : running) work();
        running.clear();
    }
    post_to_asio();
}

// By way of asio two more system calls would stand between a request and its reply.
void AsioLoop::Impl::serve(const std::function<void()>& work) {
    is_looking.store(true, std::memory_order_relaxed);
    work();
    run_posted();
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
    alarm.async_wait([this](const asio::error_code& error) {
        if (!error) run_due();  // Else it was set anew.
    });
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
            const std::shared_ptr<Watched> still = weak.lock();
            if (still == nullptr || error || !still->descriptor.is_open()) return;
            serve(still->readable);
            if (still->descriptor.is_open()) wait_readable(still);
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
    signals->async_wait([this](const asio::error_code& error, int signal) {
        if (error) return;
        wait_for_signal();
        on_signal(signal);
    });
}

}  // namespace walrus::net
