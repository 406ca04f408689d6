#include "harness/driver/process_tree.h"

#include <fmt/format.h>

#include <filesystem>
#include <sstream>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {

std::vector<pid_t> process_tree(pid_t root) {
    std::vector<pid_t> tree = {root};
    for (std::size_t i = 0; i < tree.size(); ++i) {
        std::error_code error;
        // The kernel lists each child under the thread that started it.
        std::filesystem::directory_iterator task(fmt::format("/proc/{}/task", tree[i]), error);
        for (; !error && task != std::filesystem::directory_iterator(); task.increment(error)) {
            std::istringstream children(read_whole_file(task->path() / "children").value_or(""));
            for (pid_t child = 0; children >> child;) tree.push_back(child);
        }
    }
    return tree;
}

static char state_in(const std::string& stat_path) {
    const auto stat = read_whole_file(stat_path);
    if (!stat) return 0;
    // The name of the program, in parentheses, may hold anything.
    const auto end = stat->rfind(") ");
    return end == std::string::npos || end + 2 >= stat->size() ? '\0' : (*stat)[end + 2];
}

char process_state(pid_t pid) {
    return state_in(fmt::format("/proc/{}/stat", pid));
}

bool has_ended(pid_t pid) {
    const char state = process_state(pid);
    return state == 0 || state == 'Z' || state == 'X';
}

bool all_threads_in(pid_t pid, std::string_view states) {
    std::error_code error;
    for (std::filesystem::directory_iterator task(fmt::format("/proc/{}/task", pid), error), end;
         task != end; task.increment(error)) {
        const char state = state_in(task->path() / "stat");
        if (state != 0 && states.find(state) == std::string_view::npos) return false;
    }
    return true;
}

}  // namespace walrus::harness
