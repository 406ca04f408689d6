#include "harness/resilience/crash_points/disk_image.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <tuple>

namespace walrus::harness {
namespace {

Status write_image_file(const ImageFile& file, const std::string& path) {
    const mode_t mode = file.permissions.mode;
    const FileContent& content = file.content;
    if (!S_ISREG(mode)) {
        const std::string target(content.page(0).substr(0, content.size()));
        const int result = S_ISDIR(mode)   ? ::mkdir(path.c_str(), mode)
                           : S_ISLNK(mode) ? ::symlink(target.c_str(), path.c_str())
                                           : ::mknod(path.c_str(), mode, 0);
        return result == 0 ? Status() : os_error("create", path, errno);
    }
    const auto opened = open_file(path, O_WRONLY | O_CREAT | O_EXCL);
    if (!opened) return opened.error();
    for (const std::uint64_t number : content.pages(0, content.size())) {
        WALRUS_RETURN_IF_ERROR(write_all_at(opened->get(), as_bytes(content.page(number)),
                                            number * FileContent::kPageBytes, path));
    }
    if (::ftruncate(opened->get(), static_cast<off_t>(content.size())) == 0) return {};
    return os_error("resize", path, errno);
}

Status read_sparse_file(const std::string& path, FileContent& content) {
    const auto file = open_file(path, O_RDONLY);
    if (!file) return file.error();
    std::string buffer(16 * FileContent::kPageBytes, 0);
    for (off_t at = ::lseek(file->get(), 0, SEEK_DATA); at >= 0;) {
        const ssize_t got = ::pread(file->get(), buffer.data(), buffer.size(), at);
        if (got <= 0) return os_error("read", path, errno);
        content.write(static_cast<std::uint64_t>(at),
                      {buffer.data(), static_cast<std::size_t>(got)});
        at = ::lseek(file->get(), at + got, SEEK_DATA);
    }
    content.resize(static_cast<std::uint64_t>(::lseek(file->get(), 0, SEEK_END)));
    return {};
}

}  // namespace

void identify_files(std::vector<DiskCall>& calls, FileIds& ids, std::uint64_t& next_id) {
    for (DiskCall& call : calls) {
        if (call.kind == CallKind::kCreate && call.error == 0) ids[call.file] = next_id++;
        for (std::uint64_t* number : {&call.file, &call.directory, &call.new_directory})
            *number = ids[*number];
    }
}

std::uint64_t image_digest(const DiskImage& image) {
    std::uint64_t digest = 0;
    for (const auto& [path, file] : image)
        digest ^= combine_hashes(std::hash<std::string>()(path), file.content.digest());
    return digest;
}

Result<FileIds> write_image(const DiskImage& image, const std::string& directory) {
    WALRUS_RETURN_IF_ERROR(make_directories(directory));
    struct stat attributes {};
    if (::stat(directory.c_str(), &attributes) != 0) return os_error("inspect", directory, errno);
    FileIds ids = {{attributes.st_ino, kRootFileId}};
    std::map<std::uint64_t, std::string> written;
    for (const auto& [name, file] : image) {
        const std::string path = std::filesystem::path(directory) / name;
        const auto [first, is_new] = written.emplace(file.id, path);
        if (!is_new) {
            if (::link(first->second.c_str(), path.c_str()) != 0)
                return os_error("link", path, errno);
            continue;
        }
        WALRUS_RETURN_IF_ERROR(write_image_file(file, path));
        // A user namespace may lack the owner, and then no process can run as that user either.
        std::ignore = ::lchown(path.c_str(), file.permissions.user, file.permissions.group);
        if (!S_ISLNK(file.permissions.mode))
            ::chmod(path.c_str(), file.permissions.mode & ACCESSPERMS);
        if (::lstat(path.c_str(), &attributes) != 0) return os_error("inspect", path, errno);
        ids[attributes.st_ino] = file.id;
    }
    return ids;
}

Result<DiskImage> read_image(const std::string& directory) {
    DiskImage image;
    FileIds ids;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator at(directory, error), end; at != end;
         at.increment(error)) {
        const std::filesystem::path& path = at->path();
        struct stat attributes {};
        if (::lstat(path.c_str(), &attributes) != 0) return os_error("inspect", path, errno);
        ImageFile& file = image[path.lexically_relative(directory)];
        file.id = ids.emplace(attributes.st_ino, kRootFileId + image.size()).first->second;
        file.permissions = {attributes.st_mode, attributes.st_uid, attributes.st_gid};
        if (S_ISLNK(attributes.st_mode))
            file.content.write(0, std::filesystem::read_symlink(path, error).string());
        if (S_ISREG(attributes.st_mode))
            WALRUS_RETURN_IF_ERROR(read_sparse_file(path, file.content));
    }
    if (error) return os_error("list", directory, error.value());
    return image;
}

}  // namespace walrus::harness
