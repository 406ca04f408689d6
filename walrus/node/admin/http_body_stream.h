// HttpBodyStream: encodes a response whose body is built and sent in parts.
//
// An HTTP/1.1 client gets the chunked transfer coding.  For an HTTP/1.0 client, the end of the
// connection is the end of the body.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "walrus/node/admin/http_message.h"

namespace walrus::node {

// Used by one thread at a time.
class HttpBodyStream {
public:
    // `response.next_part` must be set, and `response.body` is the first part.
    HttpBodyStream(const HttpRequest& request, HttpResponse response, std::uint64_t wall_ms);
    ~HttpBodyStream();
    HttpBodyStream(const HttpBodyStream&) = delete;
    HttpBodyStream& operator=(const HttpBodyStream&) = delete;

    // Returns the next bytes to send, of which the first call has the head.  After an error the
    // caller must close the connection, so that the client can tell that the body is incomplete.
    Result<std::string> next();
    bool is_finished() const { return is_finished_; }
    // Returns about how much memory the stream keeps until the next call.
    std::size_t held_bytes() const;

private:
    class Gzip;

    std::string encode(std::string text, bool is_last);

    std::function<Result<HttpBodyPart>()> next_part_;
    std::size_t held_bytes_;
    const bool is_chunked_;
    std::unique_ptr<Gzip> gzip_;  // It is null unless the body is compressed.
    std::string first_bytes_;
    bool is_finished_ = false;
};

}  // namespace walrus::node
