#include "harness/driver/shipped_files.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

// "": not known.
fs::path own_directory() {
    std::error_code error;
    return fs::read_symlink("/proc/self/exe", error).parent_path();
}

}  // namespace

bool is_program(const std::string& path) {
    std::error_code error;
    return fs::is_regular_file(path, error) && ::access(path.c_str(), X_OK) == 0;
}

std::string find_program(std::string_view name, std::string_view path) {
    while (!path.empty()) {
        const std::string_view directory = path.substr(0, path.find(':'));
        const fs::path place = fs::path(directory) / name;
        if (!directory.empty() && is_program(place)) return place;
        path.remove_prefix(std::min(directory.size() + 1, path.size()));
    }
    return "";
}

std::string find_shipped_program(std::string_view name, const std::string& built,
                                 std::string_view path) {
    const fs::path here = own_directory();
    for (const fs::path& place : {here / name, here / "../libexec/walrus" / name, fs::path(built)})
        if (is_program(place)) return place.lexically_normal();
    const std::string found = find_program(name, path);
    return found.empty() ? built : found;
}

std::string find_shipped_file(const std::string& path) {
    std::error_code error;
    if (fs::path(path).is_absolute() || fs::exists(path, error)) return path;
    const fs::path shipped = own_directory() / "../share/walrus" / path;
    return fs::exists(shipped, error) ? shipped.lexically_normal().string() : path;
}

}  // namespace walrus::harness
