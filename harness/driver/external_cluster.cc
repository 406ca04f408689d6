#include "harness/driver/external_cluster.h"

#include <sstream>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

// One topic name per line.
constexpr const char* kRecordFile = "/created-topics";

}  // namespace

std::string external_address(const Settings& settings) {
    const auto found = settings.find("address");
    return found == settings.end() ? "" : found->second;
}

Result<std::vector<std::string>> recorded_topics(const std::string& directory) {
    const auto text = read_whole_file(directory + kRecordFile);
    if (!text && text.error().code != Errc::kNotFound) return text.error();
    std::vector<std::string> topics;
    std::istringstream lines(text.value_or(""));
    for (std::string line; std::getline(lines, line);) topics.push_back(line);
    return topics;
}

Status record_topics(const std::string& directory, const std::vector<std::string>& topics) {
    std::string text;
    for (const std::string& topic : topics) text += topic + "\n";
    return write_whole_file(directory + kRecordFile, text);
}

}  // namespace walrus::harness
