#include "walrus/node/admin/http_framer.h"

#include <algorithm>
#include <charconv>

#include "walrus/base/text.h"
#include "walrus/node/admin/http_text.h"

namespace walrus::node {
namespace {

constexpr std::string_view kCrlf = "\r\n";

}  // namespace

std::optional<std::size_t> HttpFramer::scan(std::string_view input) {
    while (part_ != Part::kEnd) {
        if (position_ > input.size()) return std::nullopt;
        if (part_ == Part::kBody) break;
        const std::size_t end = input.substr(0, limit_).find('\n', std::max(position_, searched_));
        if (end == std::string_view::npos) {
            searched_ = input.size();
            if (input.size() < limit_) return std::nullopt;
            reject(part_ > Part::kHeaders ? 413 : 400);
            position_ = limit_;
            break;
        }
        const std::string_view line = input.substr(position_, end + 1 - position_);
        position_ = end + 1;
        read_line(line);
    }
    return position_;
}

HttpParts HttpFramer::split(std::string_view request) {
    HttpParts parts;
    parts.request_line = request.substr(0, request.find('\n'));
    HttpFramer framer;
    framer.parts_ = &parts;
    framer.request_ = request;
    if (!framer.scan(request)) parts.error_status = 400;
    return parts;
}

void HttpFramer::skip_body(std::size_t size) {
    if (parts_ != nullptr) parts_->body += request_.substr(position_, size);
    position_ += size;
}

void HttpFramer::reject(int status) {
    if (parts_ != nullptr) parts_->error_status = status;
    part_ = Part::kEnd;
}

void HttpFramer::read_line(std::string_view line) {
    switch (part_) {
        case Part::kRequestLine: part_ = Part::kHeaders; break;
        case Part::kHeaders: line == kCrlf ? begin_body() : read_header(line); break;
        case Part::kChunkSize: read_chunk_size(line); break;
        case Part::kChunkEnd:
            part_ = Part::kChunkSize;
            if (line != kCrlf) reject(400);
            break;
        case Part::kTrailers:
            if (line == kCrlf) part_ = Part::kEnd;
            break;
        case Part::kBody:
        case Part::kEnd: break;
    }
}

void HttpFramer::read_header(std::string_view line) {
    const std::size_t colon = line.find_first_of(": \t\n");
    if (colon == 0 || line[colon] != ':') return reject(400);
    const std::string_view name = line.substr(0, colon);
    const std::string_view value = http::trimmed(line.substr(colon + 1));
    if (parts_ != nullptr) parts_->headers.emplace_back(name, value);
    if (http::equals_ignoring_case(name, "Content-Length")) {
        const auto length = parse_number<std::size_t>(value);
        const bool conflicts = content_length_ != std::size_t{0} && content_length_ != length;
        content_length_ = conflicts ? std::nullopt : length;
    }
    if (http::equals_ignoring_case(name, "Transfer-Encoding")) {
        if (!http::equals_ignoring_case(value, "chunked")) return reject(400);
        is_chunked_ = true;
    }
    if (http::equals_ignoring_case(name, "Expect")) expects_continue_ = true;
}

void HttpFramer::begin_body() {
    limit_ = position_ + kMaxBodyBytes;
    if (is_chunked_) {
        part_ = Part::kChunkSize;
    } else if (content_length_ && *content_length_ <= kMaxBodyBytes) {
        allows_keep_alive_ = *content_length_ == 0;
        skip_body(*content_length_);
        part_ = Part::kBody;
    } else {
        reject(content_length_ ? 413 : 400);
    }
}

void HttpFramer::read_chunk_size(std::string_view line) {
    constexpr int kHex = 16;
    std::size_t size = 0;
    const auto parsed = std::from_chars(line.data(), line.data() + line.size(), size, kHex);
    if (parsed.ec != std::errc{}) {
        reject(400);
    } else if (size > limit_ - position_) {
        reject(413);
    } else if (size == 0) {
        part_ = Part::kTrailers;
    } else {
        skip_body(size);
        part_ = Part::kChunkEnd;
    }
}

}  // namespace walrus::node
