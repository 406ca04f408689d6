#include "harness/scenario/text_encoding.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstddef>

namespace walrus::harness {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view kUtf8Bom = "\xef\xbb\xbf";

bool has_wide_bom(std::string_view text) {
    return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
           text.starts_with("\0\0\xfe\xff"sv);
}

// Returns the length of the UTF-8 sequence at the start of `text`, or 0 if it is malformed.
std::size_t sequence_length(std::string_view text) {
    const auto leading_ones = [](char c) {
        return static_cast<std::size_t>(std::countl_one(static_cast<unsigned char>(c)));
    };
    const std::size_t length = leading_ones(text.front());
    if (length == 0) return 1;
    if (length == 1 || length > 4 || length > text.size()) return 0;
    const auto is_continuation = [&](char c) { return leading_ones(c) == 1; };
    return std::ranges::all_of(text.substr(1, length - 1), is_continuation) ? length : 0;
}

}  // namespace

std::string_view wide_encoding(std::string_view text) {
    // A scenario starts with a BOM or an ASCII character, so zero bytes show the character width.
    const std::string_view start = text.substr(0, 4);
    if (start.starts_with("\0\0"sv) || (start.size() == 4 && start.ends_with("\0\0"sv)))
        return "UTF-32";
    const bool has_zero = start.substr(0, 2).find('\0') != std::string_view::npos;
    return has_zero || has_wide_bom(text) ? "UTF-16" : "";
}

Status check_utf8(std::string_view text, const std::string& path) {
    if (const std::string_view encoding = wide_encoding(text); !encoding.empty()) {
        return Error{
            Errc::kInvalidArgument,
            fmt::format("{}:1: the file is encoded as {}{}; save it as UTF-8", path, encoding,
                        has_wide_bom(text) ? " with a byte order mark (BOM)" : "")};
    }
    std::size_t line = 1;
    for (std::size_t at = 0; at < text.size();) {
        const std::string_view rest = text.substr(at);
        if (at > 0 && rest.starts_with(kUtf8Bom)) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("{}:{}: a byte order mark (BOM) is allowed only at the start "
                                     "of the file; remove it",
                                     path, line)};
        }
        const std::size_t length = sequence_length(rest);
        if (length == 0) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("{}:{}: byte 0x{:02x} is not valid UTF-8 (is the file Latin-1 "
                                     "or Windows-1252?); save the file as UTF-8",
                                     path, line, static_cast<unsigned char>(rest.front()))};
        }
        if (rest.front() == '\n') ++line;
        at += length;
    }
    return {};
}

}  // namespace walrus::harness
