// Reloads a group of files after they have changed.
//
// It compares contents, so it also notices swapped symbolic links and files on network volumes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/net/loop.h"

namespace walrus::node {

struct WatchedFile {
    std::string content = {};
    std::string problem = {};  // Why the file must not be loaded now, or "".

    bool operator==(const WatchedFile&) const = default;
};
using WatchedFiles = std::map<std::string, WatchedFile>;  // By path.

// Reads the files, and skips empty paths.  It may block on the file system.
WatchedFiles read_watched_files(const std::vector<std::string>& paths);

// Used on the loop.
class FileWatcher {
public:
    struct Parts {
        net::Loop& loop;
        std::uint64_t interval_ms = 0;  // With 0, only reload_now() loads the files.
        std::function<void(std::function<void()>)> run_elsewhere = {};
        std::function<std::vector<std::string>()> paths = {};
        // Can keep an automatic reload from loading a changed file.  It may be null.
        std::function<Status(const std::string& path, const std::string& content)> check = {};
        std::function<Status()> load = {};
        // Gets the result of each automatic reload, including those that were not attempted.
        std::function<void(const Status&)> on_result = {};
    };

    // Takes the present contents for the loaded ones, so create it before they are first loaded.
    explicit FileWatcher(Parts parts);
    ~FileWatcher();
    FileWatcher(const FileWatcher&) = delete;
    FileWatcher& operator=(const FileWatcher&) = delete;

    // Runs `load` for an operator, who vouches that the files at `paths` are complete.
    Status reload_now(const std::vector<std::string>& paths, const std::function<Status()>& load);
    // Returns why the last reload failed, or "".
    const std::string& problem() const { return problem_; }

private:
    // Reads the files on another thread after the interval, and then calls compare().
    void poll_later();
    // Fails if one of the files must not be loaded without an operator.
    Status check(const WatchedFiles& files) const;
    // Loads files that have changed, and are the same as one interval ago.
    void compare(WatchedFiles files);

    const Parts parts_;
    const std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
    net::TimerId timer_ = 0;
    WatchedFiles loaded_;
    WatchedFiles previous_;
    std::string problem_;
};

}  // namespace walrus::node
