#include "harness/driver/file_descriptor.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>

namespace walrus::harness {

Error os_error(std::string_view what, const std::string& path, int error_number) {
    const Errc code = error_number == ENOSPC   ? Errc::kNoSpace
                      : error_number == ENOENT ? Errc::kNotFound
                                               : Errc::kIo;
    return Error{code, fmt::format("cannot {} {}: {}", what, path,
                                   std::generic_category().message(error_number))};
}

void FileDescriptor::reset() {
    if (fd_ >= 0) ::close(fd_);
    fd_ = -1;
}

Result<FileDescriptor> open_file(const std::string& path, int flags, unsigned mode) {
    FileDescriptor fd(::open(path.c_str(), flags | O_CLOEXEC, mode));
    if (!fd.valid()) return os_error("open", path, errno);
    return fd;
}

Result<Pipe> make_pipe() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return os_error("create", "a pipe", errno);
    return Pipe{FileDescriptor(ends[0]), FileDescriptor(ends[1])};
}

Result<FileDescriptor> make_memory_file(const char* name) {
    FileDescriptor file(::memfd_create(name, MFD_CLOEXEC));
    if (!file.valid()) return os_error("create", "a file in memory", errno);
    return file;
}

std::string shared_path(const FileDescriptor& file) {
    return fmt::format("/proc/{}/fd/{}", ::getpid(), file.get());
}

Status make_directories(const std::string& path) {
    std::error_code error;
    std::filesystem::create_directories(path, error);
    return error ? os_error("create", path, error.value()) : Status();
}

std::map<std::string, std::uint64_t> files_below(const std::string& directory) {
    std::map<std::string, std::uint64_t> files;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator entry(directory, error), end; entry != end;
         entry.increment(error)) {
        const std::uint64_t size = entry->file_size(error);  // It fails unless the file is regular.
        if (!error) files[entry->path()] = size;
    }
    return files;
}

Status write_all(int fd, std::string_view text) {
    while (!text.empty()) {
        const ssize_t written = ::write(fd, text.data(), text.size());
        if (written < 0 && errno != EINTR) return os_error("write to", "a pipe", errno);
        if (written > 0) text.remove_prefix(static_cast<std::size_t>(written));
    }
    return {};
}

Status write_all_at(int fd, Bytes data, std::uint64_t position, const std::string& path) {
    while (!data.empty()) {
        const ssize_t written =
            ::pwrite(fd, data.data(), data.size(), static_cast<off_t>(position));
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return os_error("write", path, errno);
        position += static_cast<std::uint64_t>(written);
        data = data.subspan(static_cast<std::size_t>(written));
    }
    return {};
}

Result<std::string> read_whole_file(const std::string& path) {
    auto fd = open_file(path, O_RDONLY);
    if (!fd) return std::move(fd).error();
    std::string text;
    std::array<char, 65536> piece;
    for (;;) {
        const ssize_t got = ::read(fd->get(), piece.data(), piece.size());
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return os_error("read", path, errno);
        if (got == 0) return text;
        text.append(piece.data(), static_cast<std::size_t>(got));
    }
}

std::string read_descriptor(const FileDescriptor& file) {
    return read_whole_file(fmt::format("/proc/self/fd/{}", file.get())).value_or("");
}

Status write_whole_file(const std::string& path, std::string_view text) {
    const std::string temporary = path + ".tmp";
    auto fd = open_file(temporary, O_WRONLY | O_CREAT | O_TRUNC);
    if (!fd) return std::move(fd).error();
    WALRUS_RETURN_IF_ERROR(write_all_at(fd->get(), as_bytes(text), 0, temporary));
    if (std::rename(temporary.c_str(), path.c_str()) != 0) return os_error("create", path, errno);
    return {};
}

}  // namespace walrus::harness
