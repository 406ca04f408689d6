#include "walrus/node/admin/http_body_stream.h"

#include <fmt/format.h>
#include <zlib.h>

#include <array>
#include <utility>

namespace walrus::node {

// All parts form one gzip member, because curl and browsers read only the first member of a body.
class HttpBodyStream::Gzip {
public:
    static constexpr std::size_t kStateBytes = std::size_t{256} << 10;

    Gzip() = default;
    ~Gzip() { ::deflateEnd(&stream_); }
    Gzip(const Gzip&) = delete;
    Gzip& operator=(const Gzip&) = delete;

    // Returns false if zlib has no memory.
    bool open() {
        constexpr int kWindowBitsWithGzipHeader = 15 + 16;
        constexpr int kMemoryLevel = 8;
        return ::deflateInit2_(&stream_, Z_BEST_SPEED, Z_DEFLATED, kWindowBitsWithGzipHeader,
                               kMemoryLevel, Z_DEFAULT_STRATEGY, ZLIB_VERSION,
                               static_cast<int>(sizeof stream_)) == Z_OK;
    }
    std::string compress(std::string text, bool is_last) {
        std::string compressed;
        std::array<char, std::size_t{16} << 10> buffer{};
        stream_.next_in = reinterpret_cast<Bytef*>(text.data());
        stream_.avail_in = static_cast<uInt>(text.size());
        do {
            stream_.next_out = reinterpret_cast<Bytef*>(buffer.data());
            stream_.avail_out = static_cast<uInt>(buffer.size());
            ::deflate(&stream_, is_last ? Z_FINISH : Z_SYNC_FLUSH);
            compressed.append(buffer.data(), buffer.size() - stream_.avail_out);
        } while (stream_.avail_out == 0);
        return compressed;
    }

private:
    z_stream stream_ = {};
};

HttpBodyStream::HttpBodyStream(const HttpRequest& request, HttpResponse response,
                               std::uint64_t wall_ms)
    : next_part_(std::move(response.next_part)),
      held_bytes_(response.held_bytes),
      is_chunked_(request.accepts_chunks) {
    if (should_compress(request, response)) gzip_ = std::make_unique<Gzip>();
    if (gzip_ != nullptr && !gzip_->open()) gzip_.reset();
    if (gzip_ != nullptr) response.headers.emplace_back("Content-Encoding", "gzip");
    first_bytes_ =
        encode_http_head(response, is_chunked_ ? "Transfer-Encoding: chunked\r\n" : "", wall_ms);
    if (request.method == "HEAD")
        next_part_ = nullptr;
    else
        first_bytes_ += encode(std::move(response.body), false);
}

HttpBodyStream::~HttpBodyStream() = default;

Result<std::string> HttpBodyStream::next() {
    if (!first_bytes_.empty()) {
        is_finished_ = !next_part_;
        return std::exchange(first_bytes_, {});
    }
    Result<HttpBodyPart> part = next_part_();
    if (!part) return part.error();
    held_bytes_ = part->held_bytes;
    is_finished_ = part->is_last;
    return encode(std::move(part->text), part->is_last);
}

std::size_t HttpBodyStream::held_bytes() const {
    return held_bytes_ + (gzip_ == nullptr ? 0 : Gzip::kStateBytes);
}

std::string HttpBodyStream::encode(std::string text, bool is_last) {
    if (gzip_ != nullptr) text = gzip_->compress(std::move(text), is_last);
    if (!is_chunked_) return text;
    // An empty chunk ends the body.
    std::string chunks = text.empty() ? "" : fmt::format("{:x}\r\n{}\r\n", text.size(), text);
    if (is_last) chunks += "0\r\n\r\n";
    return chunks;
}

}  // namespace walrus::node
