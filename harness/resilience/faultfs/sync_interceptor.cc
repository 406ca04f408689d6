#include "harness/resilience/faultfs/sync_interceptor.h"

#include <fmt/format.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <future>
#include <utility>
#include <vector>

namespace walrus::harness {
namespace {

#if defined(__x86_64__)
constexpr std::uint32_t kArchitecture = AUDIT_ARCH_X86_64;
#elif defined(__aarch64__)
constexpr std::uint32_t kArchitecture = AUDIT_ARCH_AARCH64;
#else
#error "Add the AUDIT_ARCH constant of this architecture."
#endif

// SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV of Linux 5.19, which older headers lack.  With this flag,
// only a fatal signal interrupts a call that is being handled, as with the real sync().
constexpr unsigned long kWaitKillable = 1UL << 5;

// Returns the descriptor that receives the notifications, or -1 with errno set.
int install_filter(unsigned long flags) {
    std::array<sock_filter, 7> instructions = {{
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, arch)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kArchitecture, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_syncfs, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    }};
    const sock_fprog program{.len = instructions.size(), .filter = instructions.data()};
    return static_cast<int>(::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                                      flags | SECCOMP_FILTER_FLAG_NEW_LISTENER, &program));
}

}  // namespace

Result<std::unique_ptr<SyncInterceptor>> SyncInterceptor::install(Handler handler) {
    FileDescriptor stop_event(::eventfd(0, EFD_CLOEXEC));
    if (!stop_event.valid()) return os_error("create", "an eventfd", errno);
    int listener = install_filter(kWaitKillable);
    if (listener < 0 && errno == EINVAL) listener = install_filter(0);
    if (listener < 0) {
        return Error{Errc::kUnsupported,
                     fmt::format("disk faults need seccomp user notification to observe sync() "
                                 "and syncfs(): {} (use Linux 5.5 or later, outside any sandbox "
                                 "that intercepts system calls)",
                                 os_error("install", "a seccomp filter", errno).message)};
    }
    return std::unique_ptr<SyncInterceptor>(
        new SyncInterceptor(std::move(handler), FileDescriptor(listener), std::move(stop_event)));
}

SyncInterceptor::SyncInterceptor(Handler handler, FileDescriptor listener,
                                 FileDescriptor stop_event)
    : handler_(std::move(handler)),
      listener_(std::move(listener)),
      stop_event_(std::move(stop_event)),
      thread_([this] { serve(); }) {}

SyncInterceptor::~SyncInterceptor() {
    ::eventfd_write(stop_event_.get(), 1);
}

void SyncInterceptor::serve() const {
    std::vector<std::future<void>> running;
    for (;;) {
        std::array<pollfd, 2> events = {
            {{stop_event_.get(), POLLIN, 0}, {listener_.get(), POLLIN, 0}}};
        if (::poll(events.data(), events.size(), -1) <= 0) continue;
        if (events[0].revents != 0) return;
        seccomp_notif notification{};
        if (::ioctl(listener_.get(), SECCOMP_IOCTL_NOTIF_RECV, &notification) != 0) continue;
        std::erase_if(running, [](const std::future<void>& call) {
            return call.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
        });
        running.push_back(
            std::async(std::launch::async, [this, notification] { respond(notification); }));
    }
}

void SyncInterceptor::respond(const seccomp_notif& notification) const {
    SyncCall call;
    call.thread = static_cast<pid_t>(notification.pid);
    if (notification.data.nr == SYS_syncfs) {
        call.descriptor = static_cast<int>(notification.data.args[0]);
    }
    call.is_pending = [&] {
        pollfd stop{stop_event_.get(), POLLIN, 0};
        return ::poll(&stop, 1, 0) <= 0 &&
               ::ioctl(listener_.get(), SECCOMP_IOCTL_NOTIF_ID_VALID, &notification.id) == 0;
    };
    const std::optional<int> error = handler_(call);
    seccomp_notif_resp response{};
    response.id = notification.id;
    response.error = -error.value_or(0);
    if (!error) response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    ::ioctl(listener_.get(), SECCOMP_IOCTL_NOTIF_SEND, &response);
}

}  // namespace walrus::harness
