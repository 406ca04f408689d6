// FileDescriptor: owns one descriptor; and the few file calls of the harness, with errors that
// name the path.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// An error of the operating system: "cannot <what> <path>: <errno text>".  ENOSPC is kNoSpace,
// ENOENT kNotFound, everything else kIo.
Error os_error(std::string_view what, const std::string& path, int error_number);

class FileDescriptor {
public:
    FileDescriptor() = default;
    explicit FileDescriptor(int fd) : fd_(fd) {}
    FileDescriptor(FileDescriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    FileDescriptor& operator=(FileDescriptor&& other) noexcept {
        if (this != &other) {
            reset();
            fd_ = std::exchange(other.fd_, -1);
        }
        return *this;
    }
    ~FileDescriptor() { reset(); }

    int get() const { return fd_; }
    bool valid() const { return fd_ >= 0; }
    int release() { return std::exchange(fd_, -1); }
    void reset();

private:
    int fd_ = -1;
};

struct Pipe {
    FileDescriptor read_end;
    FileDescriptor write_end;
};
Result<Pipe> make_pipe();

// open(2) with O_CLOEXEC added.
Result<FileDescriptor> open_file(const std::string& path, int flags, unsigned mode = 0644);
// Creates a file in memory.  Writing to it never blocks, whatever a reader does.
Result<FileDescriptor> make_memory_file(const char* name = "walrus-harness");
// Returns a path that other processes can open.  It has no space, which LD_PRELOAD cannot take.
std::string shared_path(const FileDescriptor& file);
// Creates the directory and its missing parents.
Status make_directories(const std::string& path);
// Returns the path and size of each regular file below `directory`.  A file that another process
// removes meanwhile is skipped.
std::map<std::string, std::uint64_t> files_below(const std::string& directory);
// Writes all of `text` to a pipe.
Status write_all(int fd, std::string_view text);
// Writes all of `data` at `position`.
Status write_all_at(int fd, Bytes data, std::uint64_t position, const std::string& path);
// The whole of a (small) file; /proc and /sys too.
Result<std::string> read_whole_file(const std::string& path);
// Returns the whole content of the descriptor's file, or "" if it cannot be read.
std::string read_descriptor(const FileDescriptor& file);
// Writes `text` to a temporary name and renames it, so that readers see all or nothing.
Status write_whole_file(const std::string& path, std::string_view text);

}  // namespace walrus::harness
