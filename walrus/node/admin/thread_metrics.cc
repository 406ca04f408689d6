#include "walrus/node/admin/thread_metrics.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include "walrus/node/admin/exposition.h"

namespace walrus::node {

void add_thread_metrics(Exposition& out) {
    const std::string main_thread = std::to_string(::getpid());
    std::map<std::string, double> cpu_seconds;
    const std::string loop_prefix = "event-loop-";
    std::map<std::string, double> busy_seconds = {{"0", 0}};  // By loop number.
    std::error_code error;
    for (std::filesystem::directory_iterator task("/proc/self/task", error);
         !error && task != std::filesystem::directory_iterator(); task.increment(error)) {
        std::string name;
        double running_ns = 0;
        double runnable_ns = 0;
        std::ifstream(task->path() / "comm") >> name;
        if (!(std::ifstream(task->path() / "schedstat") >> running_ns >> runnable_ns)) continue;
        // The workers of io_uring come and go, so their sum would not be a counter.
        if (name.starts_with("iou-")) continue;
        // The main thread keeps the program's name, because ps and pkill use it.
        if (task->path().filename() == main_thread) {
            name = "event-loop";
            busy_seconds["0"] = (running_ns + runnable_ns) / 1e9;
        } else if (name.starts_with(loop_prefix)) {
            busy_seconds[name.substr(loop_prefix.size())] = (running_ns + runnable_ns) / 1e9;
        }
        cpu_seconds[name] += running_ns / 1e9;
    }
    out.family("walrus_event_loop_busy_seconds_total", kCounter,
               "Seconds for which an event loop was running or waiting for a CPU. A rate near 1 "
               "means that the broker is saturated.");
    for (const auto& [loop, seconds] : busy_seconds) out.sample({{"loop", loop}}, seconds);
    out.family("walrus_thread_cpu_seconds_total", kCounter,
               "CPU time of the broker's threads in seconds, summed by thread name.");
    for (const auto& [name, seconds] : cpu_seconds) out.sample({{"thread", name}}, seconds);
}

}  // namespace walrus::node
