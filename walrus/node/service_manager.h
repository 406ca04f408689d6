// Tells a service manager (systemd, Type=notify) how the program is.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <thread>

#include "walrus/base/mutex.h"

namespace walrus::node {

// Sends `state` ("READY=1") to the datagram socket at `path`, the value of NOTIFY_SOCKET; an '@'
// first stands for the abstract namespace.  An empty path is nobody.  False: it was not sent.
bool notify_service_manager(const std::string& path, std::string_view state);
// "STATUS=...", which `systemctl status` shows; one line, whatever the text holds.
std::string status_line(std::string text);

// A start may take longer than its manager waits (90 s by default): recovery reads the disk, and a
// member of a cluster is ready when most others are there.  Until end() this one asks for more
// time, from a thread of its own, for the loop is busy with the start.  The first message comes
// after one interval, so a usual start sends none.
class StartNotice {
public:
    static constexpr std::uint64_t kIntervalMs = 5000;

    explicit StartNotice(std::string path, std::uint64_t interval_ms = kIntervalMs);
    ~StartNotice() { end(); }
    StartNotice(const StartNotice&) = delete;
    StartNotice& operator=(const StartNotice&) = delete;

    // What the start waits for; told with the next message.
    void say(std::string status);
    // Nothing is sent afterwards.  True: something was.
    bool end();

private:
    void run();

    const std::string path_;
    const std::uint64_t interval_ms_;
    Mutex mutex_;
    CondVar ended_;
    // Under mutex_.
    std::string status_ = "starting";
    bool is_over_ = false;
    bool has_spoken_ = false;
    std::thread thread_;  // None without a manager.
};

}  // namespace walrus::node
