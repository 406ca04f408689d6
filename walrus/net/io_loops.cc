#include "walrus/net/io_loops.h"

#include <string>

#include "walrus/base/thread_name.h"

namespace walrus::net {

IoLoops::IoLoops(std::uint32_t count, Clock& clock) {
    for (std::uint32_t i = 0; i < count; ++i) loops_.emplace_back(clock).join_group(this);
    for (std::uint32_t number = 1; number <= count; ++number)
        threads_.emplace_back([&loop = loops_[number - 1], number] {
            set_thread_name(("event-loop-" + std::to_string(number)).c_str());
            loop.run();
        });
}

IoLoops::~IoLoops() {
    for (AsioLoop& loop : loops_) loop.stop();
    for (std::thread& thread : threads_) thread.join();
}

std::vector<AsioLoop*> IoLoops::loops() {
    std::vector<AsioLoop*> all;
    all.reserve(loops_.size());
    for (AsioLoop& loop : loops_) all.push_back(&loop);
    return all;
}

}  // namespace walrus::net
