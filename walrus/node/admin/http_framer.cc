#include "walrus/node/admin/http_framer.h"

#include <algorithm>
#include <cctype>
#include <charconv>

#include "walrus/base/text.h"

namespace walrus::node {
namespace {

constexpr std::string_view kCrlf = "\r\n";

bool equals_ignoring_case(std::string_view text, std::string_view word) {
    const auto lower = [](unsigned char c) { return std::tolower(c); };
    return std::ranges::equal(text, word, {}, lower, lower);
}

std::string_view trimmed(std::string_view text) {
    constexpr std::string_view kSpace = " \t\r\n";
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kSpace)));
    return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

}  // namespace

std::optional<std::size_t> HttpFramer::scan(std::string_view input) {
    while (part_ != Part::kEnd) {
        if (position_ > input.size()) return std::nullopt;
        if (part_ == Part::kBody) break;
        const std::size_t end = input.substr(0, limit_).find('\n', std::max(position_, searched_));
        if (end == std::string_view::npos) {
            searched_ = input.size();
            return input.size() < limit_ ? std::nullopt : std::optional(limit_);
        }
        const std::string_view line = input.substr(position_, end + 1 - position_);
        position_ = end + 1;
        read_line(line);
    }
    return position_;
}

void HttpFramer::read_line(std::string_view line) {
    switch (part_) {
        case Part::kRequestLine: part_ = Part::kHeaders; break;
        case Part::kHeaders: line == kCrlf ? begin_body() : read_header(line); break;
        case Part::kChunkSize: read_chunk_size(line); break;
        case Part::kTrailers:
            if (line == kCrlf) part_ = Part::kEnd;
            break;
        case Part::kBody:
        case Part::kEnd: break;
    }
}

void HttpFramer::read_header(std::string_view line) {
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos) return;
    const std::string_view name = line.substr(0, colon);
    const std::string_view value = trimmed(line.substr(colon + 1));
    if (equals_ignoring_case(name, "Content-Length")) {
        const auto length = parse_number<std::size_t>(value);
        const bool conflicts = content_length_ != std::size_t{0} && content_length_ != length;
        content_length_ = conflicts ? std::nullopt : length;
    }
    if (equals_ignoring_case(name, "Transfer-Encoding")) is_chunked_ = true;
    if (equals_ignoring_case(name, "Expect")) expects_continue_ = true;
}

void HttpFramer::begin_body() {
    limit_ = position_ + kMaxBodyBytes;
    if (is_chunked_) {
        part_ = Part::kChunkSize;
    } else if (content_length_ && *content_length_ <= kMaxBodyBytes) {
        allows_keep_alive_ = *content_length_ == 0;
        position_ += *content_length_;
        part_ = Part::kBody;
    } else {
        part_ = Part::kEnd;
    }
}

void HttpFramer::read_chunk_size(std::string_view line) {
    constexpr int kHex = 16;
    std::size_t size = 0;
    const auto parsed = std::from_chars(line.data(), line.data() + line.size(), size, kHex);
    if (parsed.ec != std::errc{} || size > limit_ - position_) {
        part_ = Part::kEnd;
    } else if (size == 0) {
        part_ = Part::kTrailers;
    } else {
        position_ += size + kCrlf.size();
    }
}

}  // namespace walrus::node
