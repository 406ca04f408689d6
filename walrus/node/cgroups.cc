#include "walrus/node/cgroups.h"

#include <fstream>
#include <optional>
#include <sstream>
#include <string_view>

#include "walrus/base/text.h"

namespace walrus::node {
namespace {

bool lists_controller(const std::string& list, const std::string& controller) {
    return ("," + list + ",").find("," + controller + ",") != std::string::npos;
}

// Returns the path of the process's cgroup in the v2 hierarchy or in the controller's v1 hierarchy.
std::optional<std::string> own_cgroup(const std::string& root, const std::string& controller,
                                      bool is_v2) {
    std::ifstream file(root + "/proc/self/cgroup");
    for (std::string line; std::getline(file, line);) {
        std::istringstream fields(line);
        std::string hierarchy;
        std::string controllers;
        std::string path;
        std::getline(std::getline(std::getline(fields, hierarchy, ':'), controllers, ':'), path);
        if (is_v2 ? controllers.empty() : lists_controller(controllers, controller)) return path;
    }
    return std::nullopt;
}

// Replaces the octal escapes of /proc/self/mountinfo, such as \134 for a backslash.
std::string unescape_mount_path(std::string_view text) {
    std::string path;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '\\' || i + 3 >= text.size()) {
            path += text[i];
            continue;
        }
        path += static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 +
                                  (text[i + 3] - '0'));
        i += 3;
    }
    return path;
}

}  // namespace

std::vector<Cgroup> find_cgroups(const std::string& controller, const std::string& root) {
    std::vector<Cgroup> found;
    std::ifstream mounts(root + "/proc/self/mountinfo");
    // A line is: ID PARENT DEVICE ROOT MOUNT_POINT OPTIONS [TAGS...] - TYPE SOURCE OPTIONS
    for (std::string line; std::getline(mounts, line);) {
        // This runs regularly, and a host with containers has thousands of other mounts.
        const auto has = [&](std::string_view text) {
            return line.find(text) != std::string::npos;
        };
        if (!has(" - cgroup2 ") && !(has(" - cgroup ") && has(controller))) continue;
        const std::vector<std::string> fields = split_words(line);
        if (fields.size() < 10) continue;
        const std::string& type = fields[fields.size() - 3];
        const bool is_v2 = type == "cgroup2";
        if (!is_v2 && (type != "cgroup" || !lists_controller(fields.back(), controller))) continue;
        const std::optional<std::string> cgroup = own_cgroup(root, controller, is_v2);
        if (!cgroup) continue;
        // A container often mounts only its own part of the hierarchy.
        const std::string top = fields[3] == "/" ? "" : unescape_mount_path(fields[3]);
        const bool is_below = (*cgroup + "/").starts_with(top + "/");
        const std::string mount_point = root + unescape_mount_path(fields[4]);
        std::string path = is_below ? cgroup->substr(top.size()) : "";
        for (; path.find('/') != std::string::npos; path.resize(path.rfind('/')))
            if (path != "/") found.push_back({mount_point + path, is_v2});
        found.push_back({mount_point, is_v2});
    }
    return found;
}

}  // namespace walrus::node
