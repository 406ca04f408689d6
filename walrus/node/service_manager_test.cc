#include "walrus/node/service_manager.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <string>
#include <thread>

namespace walrus::node {
namespace {

// The socket of a service manager, at an address that only this process has.
class Manager {
public:
    Manager() : socket_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        // An address of no length asks for a free abstract one.
        EXPECT_EQ(
            ::bind(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address.sun_family),
            0);
        socklen_t size = sizeof address;
        EXPECT_EQ(::getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size), 0);
        path_ = std::string(address.sun_path, size - offsetof(sockaddr_un, sun_path));
        path_.front() = '@';
    }
    ~Manager() { ::close(socket_); }
    Manager(const Manager&) = delete;
    Manager& operator=(const Manager&) = delete;

    const std::string& path() const { return path_; }
    // "": there is none, and `wait` was not asked for.
    std::string next(bool wait) {
        std::array<char, 100> text{};
        const ssize_t size = ::recv(socket_, text.data(), text.size(), wait ? 0 : MSG_DONTWAIT);
        return {text.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))};
    }
    // Sends datagrams to this socket until its queue is full.
    void fill() const {
        sockaddr_un address{};
        socklen_t size = sizeof address;
        auto* const to = reinterpret_cast<sockaddr*>(&address);
        ASSERT_EQ(::getsockname(socket_, to, &size), 0);
        for (bool is_sent = true; is_sent;) {
            const int sender = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
            is_sent = ::sendto(sender, "x", 1, MSG_DONTWAIT, to, size) == 1;
            ::close(sender);
        }
    }

private:
    const int socket_;
    std::string path_;
};

TEST(StartNotice, AsksForMoreTimeAgainAndAgainUntilItEnds) {
    Manager manager;
    StartNotice notice(manager.path(), 10);
    for (int i = 0; i < 3; ++i)
        EXPECT_EQ(manager.next(true), "EXTEND_TIMEOUT_USEC=120000\nSTATUS=starting");
    notice.say("starting: waits for\nothers");
    while (manager.next(true) != "EXTEND_TIMEOUT_USEC=120000\nSTATUS=starting: waits for others") {
    }
    EXPECT_TRUE(notice.end());
    while (!manager.next(false).empty()) {
    }
    EXPECT_TRUE(notify_service_manager(manager.path(), "READY=1"));
    EXPECT_EQ(manager.next(true), "READY=1");
}

TEST(StartNotice, AManagerThatDoesNotReadCannotBlockTheStart) {
    Manager manager;
    manager.fill();
    for (bool has_tried = false; !has_tried;) {
        StartNotice notice(manager.path(), 0);
        for (int i = 0; i < 1000; ++i) notice.say("starting");
        std::this_thread::yield();
        has_tried = notice.end();
    }
    for (std::string text; !(text = manager.next(false)).empty();) EXPECT_EQ(text, "x");
}

TEST(StartNotice, AStartThatIsQuickSendsNothing) {
    Manager manager;
    EXPECT_FALSE(StartNotice(manager.path()).end());
    EXPECT_EQ(manager.next(false), "");
}

TEST(StartNotice, NobodyIsToldWithoutAManager) {
    StartNotice notice("", 1);
    notice.end();
}

}  // namespace
}  // namespace walrus::node
