#include "harness/worker/protocol.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "harness/driver/file_descriptor.h"
#include "harness/worker/worker.h"
#include "walrus/base/text.h"

namespace walrus::harness {

Result<WorkerAddress> parse_worker_address(const std::string& text) {
    WorkerAddress address{.host = text};
    const std::size_t colon = text.rfind(':');
    bool is_valid = true;
    if (colon != std::string::npos && !text.ends_with(']')) {
        const auto port = parse_number<std::uint16_t>(std::string_view(text).substr(colon + 1));
        is_valid = port.has_value();
        address = {.host = text.substr(0, colon), .port = port.value_or(0)};
    }
    if (address.host.starts_with('[') && address.host.ends_with(']')) {
        address.host = address.host.substr(1, address.host.size() - 2);
    }
    if (is_valid && !address.host.empty()) return address;
    return Error{Errc::kInvalidArgument,
                 fmt::format("\"{}\" is not a worker address such as 127.0.0.1:7070", text)};
}

Result<std::string> read_worker_token(const std::string& path) {
    constexpr std::size_t kMinTokenLength = 16;
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    const std::vector<std::string> words = split_words(*text);
    if (words.size() == 1 && words.front().size() >= kMinTokenLength) return words.front();
    return Error{Errc::kInvalidArgument,
                 fmt::format("{} must contain one token of at least {} characters; 'walrus-harness "
                             "worker' creates the file if it does not exist",
                             path, kMinTokenLength)};
}

bool is_worker_setting(std::string_view name) {
    // These properties hold credentials, name files, load libraries or run commands.
    constexpr std::array<std::string_view, 6> kLocalOnly = {"https.",    "ssl.",    "sasl.",
                                                            "security.", "plugin.", "interceptor"};
    if (name == "address") return true;
    return (name.starts_with("producer.") || name.starts_with("consumer.")) &&
           std::ranges::none_of(kLocalOnly, [&](std::string_view part) {
               return name.find(part) != std::string_view::npos;
           });
}

}  // namespace walrus::harness
