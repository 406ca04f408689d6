#include "walrus/broker/remote/remote_context.h"

#include <fmt/format.h>

#include "walrus/base/log.h"

namespace walrus::broker {

void RemoteContext::report(const std::string& activity, const Status& status,
                           std::uint64_t now_ms) {
    if (!status && status.error().code == Errc::kClosed) return;
    const MutexLock lock(mutex_);
    if (status) {
        if (failures_.erase(activity) > 0 && log_limiter_.is_due(activity + " works", now_ms))
            log(LogLevel::kInfo, fmt::format("object store: the {} works again", activity));
        return;
    }
    const Error& error = status.error();
    failures_[activity] = error.message;
    const bool is_grave = error.code == Errc::kCorruption || error.code == Errc::kFenced;
    if (log_limiter_.is_due(activity + (is_grave ? " is broken" : ""), now_ms))
        log(is_grave ? LogLevel::kError : LogLevel::kWarn,
            fmt::format("object store: the {} has failed: {}", activity, error.message));
}

void RemoteContext::forget(const std::string& activity) {
    const MutexLock lock(mutex_);
    failures_.erase(activity);
}

std::map<std::string, std::string> RemoteContext::failures() const {
    const MutexLock lock(mutex_);
    return failures_;
}

}  // namespace walrus::broker
