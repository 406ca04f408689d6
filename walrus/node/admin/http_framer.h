// HttpFramer: finds the end of an HTTP/1.1 request in the bytes received so far (RFC 9112, 6.3).
//
// It does not interpret the request.  parse_http_request() does that once all of it is in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace walrus::node {

// The parts of one request.  The views point into the request.
struct HttpParts {
    std::string_view request_line;
    std::vector<std::pair<std::string_view, std::string_view>> headers;
    std::string body;      // Without the chunked encoding.
    int error_status = 0;  // 400 if the framing is malformed, or 413 if the body is too large.
};

// Frames one request.  Each byte is examined once, however the input is split.
class HttpFramer {
public:
    static constexpr std::size_t kMaxHeaderBytes = std::size_t{64} << 10;
    static constexpr std::size_t kMaxBodyBytes = std::size_t{1} << 20;

    // Returns the size of the request at the start of `input`, or nothing if more bytes are needed.
    // Each call must pass the previous input, possibly extended.  A request that is malformed or
    // exceeds a limit ends where that becomes clear, so that the parser can reject it.
    std::optional<std::size_t> scan(std::string_view input);
    // Splits a request whose size scan() has returned.
    static HttpParts split(std::string_view request);

    // Returns true if another request may follow this one.  That requires a well-framed request
    // without a body.
    bool allows_keep_alive() const { return allows_keep_alive_; }
    // Returns true if the client is waiting for "100 Continue" before it sends the body.
    bool awaits_continue() const { return expects_continue_ && part_ > Part::kHeaders; }

private:
    enum class Part : std::uint8_t {
        kRequestLine,
        kHeaders,
        kChunkSize,
        kChunkEnd,
        kTrailers,
        kBody,
        kEnd
    };

    void read_line(std::string_view line);
    void read_header(std::string_view line);
    void begin_body();
    void read_chunk_size(std::string_view line);
    // Moves past `size` bytes of the body.
    void skip_body(std::size_t size);
    // Ends the request at the current position.
    void reject(int status);

    Part part_ = Part::kRequestLine;
    std::size_t position_ = 0;             // Start of the next line.  May be beyond the input.
    std::size_t searched_ = 0;             // The next line does not end before this position.
    std::size_t limit_ = kMaxHeaderBytes;  // The current part must end before this position.
    std::optional<std::size_t> content_length_ = 0;  // Nothing if the header is not a number.
    bool is_chunked_ = false;
    bool expects_continue_ = false;
    bool allows_keep_alive_ = false;

    // Set only during split(), so that a waiting connection holds nothing but its input.
    HttpParts* parts_ = nullptr;
    std::string_view request_;
};

}  // namespace walrus::node
