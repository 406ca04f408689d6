// Intercepts sync() and syncfs(), which the kernel does not forward to a FUSE file system.
//
// A seccomp filter suspends the caller until a handler has run (see seccomp_unotify(2)).  Unlike a
// preloaded library, the filter also covers static programs and direct system calls.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <thread>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/result.h"

struct seccomp_notif;  // NOLINT(readability-identifier-naming): Linux names it.

namespace walrus::harness {

struct SyncCall {
    pid_t thread = 0;
    std::optional<int> descriptor;     // The argument of syncfs().  Absent for sync().
    std::function<bool()> is_pending;  // Returns false once the caller has been killed.
};

class SyncInterceptor {
public:
    // Returns 0 or an errno value for the caller, or nothing to let the kernel execute the call.
    // Each call is handled on a thread of its own.
    using Handler = std::function<std::optional<int>(const SyncCall&)>;

    // Intercepts the calls of this thread, and of all threads and processes that it starts later.
    // Requires CAP_SYS_ADMIN in the user namespace.  Fails with kUnsupported if the kernel rejects
    // the filter.
    static Result<std::unique_ptr<SyncInterceptor>> install(Handler handler);
    // Waits for running handlers.  A filter cannot be removed, so the two calls fail with ENOSYS
    // until another interceptor is installed.
    ~SyncInterceptor();
    SyncInterceptor(const SyncInterceptor&) = delete;
    SyncInterceptor& operator=(const SyncInterceptor&) = delete;

private:
    SyncInterceptor(Handler handler, FileDescriptor listener, FileDescriptor stop_event);
    // Receives calls until the stop event is set.
    void serve() const;
    // Runs the handler, and resumes the caller.
    void respond(const seccomp_notif& notification) const;

    const Handler handler_;
    const FileDescriptor listener_;
    const FileDescriptor stop_event_;
    std::jthread thread_;
};

}  // namespace walrus::harness
