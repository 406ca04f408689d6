#include "walrus/net/socket_poll.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <asio/io_context.hpp>
#include <functional>
#include <string>

#include "walrus/net/asio_loop.h"

namespace walrus::net {
namespace {

class SocketPollTest : public ::testing::Test {
protected:
    struct Pair final : SocketPoll::Waiter {
        explicit Pair(SocketPoll& sockets) : poll(sockets) {
            EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
            ticket = poll.add(ends[0], *this);
        }
        ~Pair() {
            if (ticket != 0) poll.remove(ticket);
            for (const int end : ends) ::close(end);
        }
        Pair(const Pair&) = delete;
        Pair& operator=(const Pair&) = delete;
        void on_ready(std::uint32_t events) override { told(events); }
        void send() const { EXPECT_EQ(::send(ends[1], "x", 1, 0), 1); }

        SocketPoll& poll;
        std::array<int, 2> ends = {};
        std::uint64_t ticket = 0;
        std::function<void(std::uint32_t)> told;
    };

    SocketPoll& sockets() { return loop_.sockets(); }
    void run() {
        loop_.run();
        loop_.context().restart();
    }
    // The loop has asked the system at least once more when it has run two timers.
    void run_a_while() {
        loop_.after_ms(1, [this] { loop_.after_ms(1, [this] { loop_.stop(); }); });
        run();
    }

    AsioLoop loop_;
};

TEST_F(SocketPollTest, TellsOnceForEachWait) {
    Pair pair(sockets());
    int told = 0;
    pair.told = [&](std::uint32_t events) {
        EXPECT_EQ(events, SocketPoll::kReadable);
        if (++told == 3) return loop_.stop();
        sockets().wait(pair.ticket, SocketPoll::kReadable);  // It was not read: at once again.
    };
    pair.send();
    sockets().wait(pair.ticket, SocketPoll::kReadable);
    run();
    EXPECT_EQ(told, 3);
}

TEST_F(SocketPollTest, WhatAWaiterPostsRunsBeforeTheLoopDoesAnythingElse) {
    Pair pair(sockets());
    bool has_run = false;
    pair.told = [&](std::uint32_t) {
        loop_.post([&] { loop_.post([&] { has_run = true; }); });
        loop_.stop();
    };
    sockets().wait(pair.ticket, SocketPoll::kWritable);
    run();
    EXPECT_TRUE(has_run);
}

TEST_F(SocketPollTest, WorkThatPostsItselfAgainGetsNoMoreTurnsTheLongerItLasts) {
    Pair pair(sockets());
    int slices = 0;
    int told = 0;
    std::function<void()> slice = [&] {
        ++slices;
        loop_.post(slice);
    };
    pair.told = [&](std::uint32_t) {
        if (++told == 100) return loop_.stop();
        sockets().wait(pair.ticket, SocketPoll::kWritable);
    };
    loop_.post(slice);
    sockets().wait(pair.ticket, SocketPoll::kWritable);
    run();
    EXPECT_LE(slices, 6 * told);
}

TEST_F(SocketPollTest, TellsWhatIsWaitedForAndNothingElse) {
    Pair pair(sockets());
    std::string told;
    pair.told = [&](std::uint32_t events) {
        told += events == SocketPoll::kWritable ? 'w' : events == SocketPoll::kReadable ? 'r' : '?';
        if (told == "w") {
            sockets().wait(pair.ticket, SocketPoll::kReadable);
            loop_.post([&] { pair.send(); });
        } else {
            loop_.stop();
        }
    };
    sockets().wait(pair.ticket, SocketPoll::kWritable);
    run();
    EXPECT_EQ(told, "wr");
}

// Else the loop would never rest.
TEST_F(SocketPollTest, StopsWatchingWhatNobodyWaitsFor) {
    Pair pair(sockets());
    int told = 0;
    pair.told = [&](std::uint32_t) {
        ++told;
        loop_.stop();
    };
    sockets().wait(pair.ticket, SocketPoll::kReadable);
    pair.send();
    run();
    run_a_while();
    EXPECT_EQ(told, 1);
    // It is watched again when it is waited for.
    sockets().wait(pair.ticket, SocketPoll::kReadable);
    run();
    EXPECT_EQ(told, 2);
}

TEST_F(SocketPollTest, ASocketThatHasFailedIsReady) {
    Pair pair(sockets());
    std::uint32_t told = 0;
    pair.told = [&](std::uint32_t events) {
        told = events;
        loop_.stop();
    };
    ::shutdown(pair.ends[1], SHUT_RDWR);
    sockets().wait(pair.ticket, SocketPoll::kWritable);
    run();
    EXPECT_EQ(told, SocketPoll::kWritable);
}

TEST_F(SocketPollTest, WhoIsRemovedIsNotTold) {
    Pair first(sockets());
    Pair second(sockets());
    int told = 0;
    const auto remove_other = [&](Pair& other) {
        return [&](std::uint32_t) {
            ++told;
            sockets().remove(std::exchange(other.ticket, 0));
        };
    };
    first.told = remove_other(second);
    second.told = remove_other(first);
    for (Pair* pair : {&first, &second}) {
        pair->send();
        sockets().wait(pair->ticket, SocketPoll::kReadable);
    }
    run_a_while();
    EXPECT_EQ(told, 1);
}

}  // namespace
}  // namespace walrus::net
