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
    // One line of text that changes when the file is replaced, but not when it is written in place.
    std::string identity = {};
    std::string problem = {};  // Why the file must not be loaded now, or "".

    bool operator==(const WatchedFile&) const = default;
};
using WatchedFiles = std::map<std::string, WatchedFile>;  // By path.

// Reads a file.  It may block on the file system.
WatchedFile read_watched_file(const std::string& path);
// Reads the files, and skips empty paths.
WatchedFiles read_watched_files(const std::vector<std::string>& paths);

// Used on the loop.
class FileWatcher {
public:
    struct Parts {
        net::Loop& loop;
        std::uint64_t interval_ms = 0;  // With 0, only reload_now() loads the files.
        std::function<void(std::function<void()>)> run_elsewhere = {};
        std::function<std::vector<std::string>()> paths = {};
        // Validates the files and puts them into effect.  After an error, nothing has changed.
        std::function<Status()> load = {};
        // Gets the result of each automatic reload.  An error that repeats is reported once.
        std::function<void(const Status&)> on_result = {};
    };

    // Takes the present contents for the loaded ones, so create it before they are first loaded.
    explicit FileWatcher(Parts parts);
    ~FileWatcher();
    FileWatcher(const FileWatcher&) = delete;
    FileWatcher& operator=(const FileWatcher&) = delete;

    // Loads the files immediately, even if they have not changed.
    Status reload_now();
    // Records that the caller has loaded the files.  `files` must have been read before that.
    void set_loaded(WatchedFiles files);
    const WatchedFiles& loaded() const { return loaded_; }
    // Returns why the last reload failed, or "".
    const std::string& problem() const { return problem_; }

private:
    // Reads the files on another thread after the interval, and then calls compare().
    void poll_later();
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
