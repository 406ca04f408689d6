#include "harness/driver/external_cluster.h"

#include <sstream>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

// Each file has one name per line.
constexpr const char* kTopicsFile = "/created-topics";
constexpr const char* kGroupsFile = "/created-groups";

Result<std::vector<std::string>> read_names(const std::string& path) {
    const auto text = read_whole_file(path);
    if (!text && text.error().code != Errc::kNotFound) return text.error();
    std::vector<std::string> names;
    std::istringstream lines(text.value_or(""));
    for (std::string line; std::getline(lines, line);) names.push_back(line);
    return names;
}

Status write_names(const std::string& path, const std::vector<std::string>& names) {
    std::string text;
    for (const std::string& name : names) text += name + "\n";
    return write_whole_file(path, text);
}

}  // namespace

std::string external_address(const Settings& settings) {
    const auto found = settings.find("address");
    return found == settings.end() ? "" : found->second;
}

Result<std::vector<std::string>> recorded_topics(const std::string& directory) {
    return read_names(directory + kTopicsFile);
}

Status record_topics(const std::string& directory, const std::vector<std::string>& topics) {
    return write_names(directory + kTopicsFile, topics);
}

Result<std::vector<std::string>> recorded_groups(const std::string& directory) {
    return read_names(directory + kGroupsFile);
}

Status record_groups(const std::string& directory, const std::vector<std::string>& groups) {
    return write_names(directory + kGroupsFile, groups);
}

}  // namespace walrus::harness
