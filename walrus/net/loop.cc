#include "walrus/net/loop.h"

#include <future>

namespace walrus::net {

void Loop::run_and_wait(const std::function<void()>& work) {
    const auto task = std::make_shared<std::packaged_task<void()>>(work);
    std::future<void> done = task->get_future();
    dispatch([task] { (*task)(); });
    done.get();
}

}  // namespace walrus::net
