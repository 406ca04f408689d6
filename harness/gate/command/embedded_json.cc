#include "harness/gate/command/embedded_json.h"

#include <algorithm>
#include <sstream>

namespace walrus::harness {
namespace {

std::string without_non_finite_numbers(std::string_view text) {
    std::string result;
    for (std::size_t at = text.find("\":"); at != text.npos; at = text.find("\":")) {
        const std::size_t value = std::min(text.size(), text.find_first_not_of(' ', at + 2));
        result += text.substr(0, value);
        text.remove_prefix(value);
        const std::size_t sign = text.starts_with('-') ? 1 : 0;
        for (const std::string_view word : {"NaN", "nan", "Infinity", "inf"}) {
            if (!text.substr(sign).starts_with(word)) continue;
            result += "null";
            text.remove_prefix(sign + word.size());
            break;
        }
    }
    return result.append(text);
}

// Returns the JSON value that starts at `offset`, or null.  The stream then stands after the value.
nlohmann::json json_value_at(std::istringstream& stream, std::size_t offset) {
    stream.clear();
    stream.seekg(static_cast<std::streamoff>(offset));
    try {
        nlohmann::json value;
        stream >> value;
        return value;
    } catch (const nlohmann::json::exception&) {
        return nullptr;
    }
}

}  // namespace

Result<std::vector<nlohmann::json>> embedded_results(std::string_view text,
                                                     const std::vector<std::string>& keys) {
    const std::string all = without_non_finite_numbers(text);
    std::istringstream stream(all);
    std::vector<nlohmann::json> results;
    std::string unread;
    std::size_t end = 0;
    for (std::size_t at = all.find('{'); at != all.npos;
         at = all.find('{', std::max(at + 1, end))) {
        nlohmann::json value = json_value_at(stream, at);
        if (std::ranges::none_of(keys, [&](const auto& key) { return value.contains(key); }))
            continue;
        results.push_back(std::move(value));
        unread.append(all, end, at - end);
        end = static_cast<std::size_t>(stream.tellg());
    }
    unread.append(all, end);
    const bool has_malformed = std::ranges::any_of(
        keys, [&](const std::string& key) { return unread.find('"' + key + '"') != unread.npos; });
    if (!has_malformed && all.find(']', end) != all.npos) return results;
    return Error{Errc::kInvalidArgument,
                 "the JSON results are truncated, or other output stands inside a result; make the "
                 "benchmark write its results to the file {result}"};
}

}  // namespace walrus::harness
