#include "walrus/node/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "walrus/base/thread_name.h"

namespace walrus::node {
namespace {

// Of a machine that is too busy to send in time.
constexpr std::uint64_t kIntervalsGranted = 12;

bool send_to_service_manager(const std::string& path, std::string_view state, int flags) {
    sockaddr_un address{};
    if (path.empty() || path.size() >= sizeof address.sun_path) return false;
    address.sun_family = AF_UNIX;
    std::ranges::copy(path, address.sun_path);
    if (path.front() == '@') address.sun_path[0] = '\0';
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    const ssize_t sent = ::sendto(fd, state.data(), state.size(), MSG_NOSIGNAL | flags,
                                  reinterpret_cast<const sockaddr*>(&address), size);
    ::close(fd);
    return sent == static_cast<ssize_t>(state.size());
}

}  // namespace

bool notify_service_manager(const std::string& path, std::string_view state) {
    return send_to_service_manager(path, state, 0);
}

StartNotice::StartNotice(std::string path, std::uint64_t interval_ms)
    : path_(std::move(path)), interval_ms_(interval_ms) {
    if (!path_.empty())
        thread_ = std::thread([this] {
            set_thread_name("service-notify");
            run();
        });
}

std::string status_line(std::string text) {
    std::ranges::replace(text, '\n', ' ');
    return "STATUS=" + text;
}

void StartNotice::say(std::string status) {
    const MutexLock lock(mutex_);
    status_ = std::move(status);
}

bool StartNotice::end() {
    {
        const MutexLock lock(mutex_);
        is_over_ = true;
        ended_.notify_all();
    }
    if (thread_.joinable()) thread_.join();
    return has_spoken_;
}

void StartNotice::run() {
    const std::string more_time =
        "EXTEND_TIMEOUT_USEC=" + std::to_string(kIntervalsGranted * interval_ms_ * 1000);
    MutexLock lock(mutex_);
    while (!is_over_)
        if (!ended_.wait_for(lock, interval_ms_) && !is_over_) {
            // A full queue must not block the broker's start.  The notice is repeated anyway.
            send_to_service_manager(path_, more_time + "\n" + status_line(status_), MSG_DONTWAIT);
            has_spoken_ = true;
        }
}

}  // namespace walrus::node
