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

}  // namespace walrus::harness
