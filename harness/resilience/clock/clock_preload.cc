// The library that LD_PRELOAD puts into a node to shift its wall clock.
//
// It changes only the wall clock and the deadlines that refer to it.  libfaketime is not used,
// because it also shifts monotonic timers, which stalls event loops and would blame the system.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "harness/resilience/clock/clock_page.h"

namespace {

constexpr std::int64_t kSecondNs = 1'000'000'000;
// A later deadline refers to the wall clock, because a monotonic clock starts when the host boots.
constexpr time_t kMinWallSeconds = 1'000'000'000;

walrus::harness::ClockPage* page = nullptr;
int (*real_clock_gettime)(clockid_t, timespec*) = nullptr;

template <class Function>
Function* next_definition(const char* name) {
    // Older C libraries would return an obsolete version of pthread_cond_timedwait().
    void* found = ::dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2");
    return reinterpret_cast<Function*>(found != nullptr ? found : ::dlsym(RTLD_NEXT, name));
}

[[gnu::constructor]] void map_clock_page() {
    real_clock_gettime = next_definition<int(clockid_t, timespec*)>("clock_gettime");
    const char* path = ::getenv(walrus::harness::kClockPageVariable);
    const int file = path == nullptr ? -1 : ::open(path, O_RDWR | O_CLOEXEC);
    if (file < 0) return;
    void* memory = ::mmap(nullptr, sizeof *page, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    ::close(file);
    if (memory != MAP_FAILED) page = static_cast<walrus::harness::ClockPage*>(memory);
}

timespec shifted(timespec time, std::int64_t offset_ns) {
    const std::int64_t nanoseconds = time.tv_nsec + offset_ns % kSecondNs + kSecondNs;
    return {.tv_sec = time.tv_sec + offset_ns / kSecondNs + nanoseconds / kSecondNs - 1,
            .tv_nsec = nanoseconds % kSecondNs};
}

// Converts an absolute deadline of the node into one of the kernel.
timespec real_deadline(const timespec& deadline) {
    const bool is_wall =
        deadline.tv_sec > kMinWallSeconds && deadline.tv_sec < INT64_MAX / kSecondNs;
    return page != nullptr && is_wall ? shifted(deadline, -page->offset_ns) : deadline;
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* time) noexcept {
    // An allocator may ask for the time before the constructor has run.
    const int result = real_clock_gettime != nullptr
                           ? real_clock_gettime(clock, time)
                           : static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    const bool is_wall =
        clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
    if (result != 0 || !is_wall || page == nullptr) return result;
    const std::int64_t offset_ns = page->offset_ns;
    if (page->seen_offset_ns != offset_ns) page->seen_offset_ns = offset_ns;
    *time = shifted(*time, offset_ns);
    return 0;
}

int gettimeofday(timeval* time, void* zone) noexcept {
    if (zone != nullptr) ::syscall(SYS_gettimeofday, nullptr, zone);
    timespec now{};
    const int result = clock_gettime(CLOCK_REALTIME, &now);
    *time = {.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return result;
}

time_t time(time_t* seconds) noexcept {
    timespec now{};
    clock_gettime(CLOCK_REALTIME, &now);
    if (seconds != nullptr) *seconds = now.tv_sec;
    return now.tv_sec;
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                           const timespec* deadline) {
    static auto* const real =
        next_definition<int(pthread_cond_t*, pthread_mutex_t*, const timespec*)>(__func__);
    const timespec until = real_deadline(*deadline);
    return real(condition, mutex, &until);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const timespec* deadline) {
    static auto* const real =
        next_definition<int(pthread_cond_t*, pthread_mutex_t*, clockid_t, const timespec*)>(
            __func__);
    const timespec until = real_deadline(*deadline);
    return real(condition, mutex, clock, &until);
}

int sem_timedwait(sem_t* semaphore, const timespec* deadline) {
    static auto* const real = next_definition<int(sem_t*, const timespec*)>(__func__);
    const timespec until = real_deadline(*deadline);
    return real(semaphore, &until);
}

int clock_nanosleep(clockid_t clock, int flags, const timespec* time, timespec* left) {
    static auto* const real =
        next_definition<int(clockid_t, int, const timespec*, timespec*)>(__func__);
    const timespec until = (flags & TIMER_ABSTIME) != 0 ? real_deadline(*time) : *time;
    return real(clock, flags, &until, left);
}

int timerfd_settime(int timer, int flags, const itimerspec* setting, itimerspec* before) noexcept {
    itimerspec real = *setting;
    if ((flags & TFD_TIMER_ABSTIME) != 0) real.it_value = real_deadline(real.it_value);
    return static_cast<int>(::syscall(SYS_timerfd_settime, timer, flags, &real, before));
}

}  // extern "C"
