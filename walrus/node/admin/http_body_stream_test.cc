#include "walrus/node/admin/http_body_stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "walrus/records/compression.h"

namespace walrus::node {
namespace {

// Returns the bytes of a response whose body is "first" and then `parts`.
std::string streamed(const std::string& head, std::deque<Result<HttpBodyPart>> parts) {
    HttpResponse response;
    response.set_content("first", "text/plain");
    response.next_part = [&] {
        Result<HttpBodyPart> part = parts.front();
        parts.pop_front();
        return part;
    };
    HttpBodyStream stream(parse_http_request(head + "\r\n\r\n"), response, 0);
    std::string bytes;
    while (!stream.is_finished()) {
        const Result<std::string> next = stream.next();
        if (!next) break;
        bytes += *next;
    }
    return bytes;
}

TEST(HttpBodyStream, OnlyTheLastPartEndsAChunkedBody) {
    const std::string bytes =
        streamed("GET / HTTP/1.1", {HttpBodyPart(), HttpBodyPart{"last part.", true}});
    EXPECT_THAT(bytes, ::testing::HasSubstr("Transfer-Encoding: chunked\r\n"));
    EXPECT_TRUE(bytes.ends_with("\r\n\r\n5\r\nfirst\r\na\r\nlast part.\r\n0\r\n\r\n")) << bytes;
}

TEST(HttpBodyStream, AFailedBodyHasNoEnd) {
    EXPECT_TRUE(streamed("GET / HTTP/1.1", {Error{Errc::kClosed, ""}}).ends_with("first\r\n"));
}

TEST(HttpBodyStream, AResponseToHeadHasNoBody) {
    EXPECT_TRUE(streamed("HEAD / HTTP/1.1", {}).ends_with("text/plain\r\n\r\n"));
}

TEST(HttpBodyStream, AllPartsFormOneGzipMember) {
    const std::string bytes = streamed("GET / HTTP/1.0\r\nAccept-Encoding: gzip",
                                       {HttpBodyPart{" second"}, HttpBodyPart{" last", true}});
    const auto body = std::string_view(bytes).substr(bytes.find("\r\n\r\n") + 4);
    EXPECT_EQ(body.rfind("\x1f\x8b"), 0U);
    EXPECT_EQ(records::decompress(records::Compression::kGzip, as_bytes(body), 100).value(),
              "first second last");
}

}  // namespace
}  // namespace walrus::node
