// IoLoops: the threads of a broker's event loops other than the main one.
#pragma once

#include <cstdint>
#include <deque>
#include <thread>
#include <vector>

#include "walrus/net/asio_loop.h"

namespace walrus::net {

// They form a group (asio_loop.h).  The main loop stays outside it, so that Raft never waits for
// the work of a shard.
class IoLoops {
public:
    // Starts `count` loops on threads named event-loop-1, event-loop-2, and so on.
    explicit IoLoops(std::uint32_t count, Clock& clock = system_clock());
    // Stops the loops, and waits for their threads.
    ~IoLoops();
    IoLoops(const IoLoops&) = delete;
    IoLoops& operator=(const IoLoops&) = delete;
    IoLoops(IoLoops&&) = delete;
    IoLoops& operator=(IoLoops&&) = delete;

    std::vector<AsioLoop*> loops();

private:
    std::deque<AsioLoop> loops_;
    std::vector<std::thread> threads_;
};

}  // namespace walrus::net
