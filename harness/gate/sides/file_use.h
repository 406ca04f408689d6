// The files that one step of a side used.  A step is a build or a warm-up run.
//
// The reader of a file is known from a trace.  Its writer is known from the file's change time,
// which also covers a build daemon that no trace includes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

struct FileState {
    std::int64_t size_bytes = 0;
    std::int64_t modified_ns = 0;
    std::int64_t changed_ns = 0;

    bool operator==(const FileState&) const = default;
};

// Returns nothing unless `path` is a regular file.
std::optional<FileState> state_of(const std::string& path);

// Returns a wall-clock time that separates earlier changes of files from later changes.
std::int64_t file_time_ns();

struct Period {
    std::int64_t begin_ns = 0;
    std::int64_t end_ns = 0;

    // Returns true if the file was written, moved or linked in this period.
    bool changed(const FileState& file) const;
    // Returns true if the file's content is from this period, unlike that of an unpacked download.
    bool produced(const FileState& file) const;
};

struct FileUse {
    Period period;
    // The state of each file at the end of the step.  A Python source stands for its bytecode.
    std::map<std::string, FileState> files;
    std::set<std::string> executed;
    std::set<std::string> named = {};  // See FileTrace.  It is not saved.
    std::string outside_server = {};   // A local server that the step did not start.  Not saved.
};

// Observes one step.  The step's commands must start in the current directory.
class FileObserver {
public:
    // Creates `directory` for the traces.  Fails if this host cannot trace a process.
    static Result<FileObserver> start(const std::string& directory);

    // Returns the words that must precede each command of the step.
    std::vector<std::string> prefix() const;
    // Returns what the step used, and deletes the traces.  Fails if nothing was traced.
    Result<FileUse> finish() const;

private:
    explicit FileObserver(std::string directory)
        : directory_(std::move(directory)), begin_ns_(file_time_ns()) {}

    std::string directory_;
    std::int64_t begin_ns_;
};

Status save_file_use(const FileUse& use, const std::string& path);
Result<FileUse> load_file_use(const std::string& path);

// The cache of builds remembers when the gate's steps wrote files, so that a later gate recognises
// what those steps left behind.
Status remember_period(const std::string& cache, const Period& period);
std::vector<Period> remembered_periods(const std::string& cache);

}  // namespace walrus::harness
