#include "walrus/node/disk_facts.h"

#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <string_view>

namespace walrus::node {
namespace {

// linux/magic.h
constexpr auto kTmpfs = 0x01021994;
constexpr auto kRamfs = 0x858458F6;
constexpr auto kOverlayfs = 0x794C7630;

// `path`, or what of it is there.
std::string existing(const std::string& path) {
    std::error_code ignored;
    std::filesystem::path at = std::filesystem::absolute(path, ignored);
    while (at.has_relative_path() && !std::filesystem::exists(at, ignored)) at = at.parent_path();
    return at.string();
}

std::string memory_file_system(const std::string& path) {
    struct statfs facts {};
    if (::statfs(path.c_str(), &facts) != 0) return "";
    const auto type = static_cast<std::uint32_t>(facts.f_type);
    if (type == kTmpfs) return "tmpfs, which is in memory";
    return type == kRamfs ? "ramfs, which is in memory" : "";
}

bool is_overlay(const std::string& path) {
    struct statfs facts {};
    return ::statfs(path.c_str(), &facts) == 0 &&
           static_cast<std::uint32_t>(facts.f_type) == kOverlayfs;
}

// Of the mount that holds `path`, from proc(5): "rw,upperdir=/a,...".
std::string mount_options(const std::string& path) {
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) return "";
    const std::string device =
        std::to_string(major(facts.st_dev)) + ":" + std::to_string(minor(facts.st_dev));
    std::ifstream mounts("/proc/self/mountinfo");
    for (std::string line; std::getline(mounts, line);) {
        std::istringstream words(line);
        std::string id, parent, of;
        words >> id >> parent >> of;
        if (of == device) return line.substr(line.rfind(' ') + 1);
    }
    return "";
}

std::optional<std::string> mount_option(const std::string& options, std::string_view name) {
    std::istringstream all(options);
    for (std::string option; std::getline(all, option, ',');) {
        if (option == name) return "";
        if (option.starts_with(name) && option[name.size()] == '=')
            return option.substr(name.size() + 1);
    }
    return std::nullopt;
}

}  // namespace

DiskSpace disk_space(const std::string& path) {
    struct statvfs facts {};
    if (::statvfs(existing(path).c_str(), &facts) != 0) return {};
    return {std::uint64_t{facts.f_bavail} * facts.f_frsize,
            std::uint64_t{facts.f_blocks} * facts.f_frsize};
}

// What lies over another file system is written to the upper one; in a container that may be out
// of our sight.
std::string why_volatile(const std::string& path) {
    const std::string there = existing(path);
    if (!is_overlay(there)) return memory_file_system(there);
    const std::string options = mount_options(there);
    if (mount_option(options, "volatile")) return "an overlay that ignores syncs (volatile)";
    const auto upper = mount_option(options, "upperdir");
    const std::string memory = upper ? memory_file_system(*upper) : "";
    return memory.empty() ? "" : "an overlay on " + memory;
}

}  // namespace walrus::node
