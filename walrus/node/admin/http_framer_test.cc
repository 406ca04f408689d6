#include "walrus/node/admin/http_framer.h"

#include <gtest/gtest.h>

#include <string>

namespace walrus::node {
namespace {

// Feeds `input` one byte at a time.  Returns the framed request, or "incomplete".
std::string first_request(const std::string& input) {
    HttpFramer framer;
    for (std::size_t size = 0; size <= input.size(); ++size)
        if (const auto end = framer.scan(std::string_view(input).substr(0, size))) {
            EXPECT_EQ(HttpFramer().scan(input), end) << "the split of the input must not matter";
            return input.substr(0, *end);
        }
    return "incomplete";
}

TEST(HttpFramer, ARequestEndsAfterItsHeadersOrItsBody) {
    for (const std::string request :
         {"GET / HTTP/1.1\r\n\r\n", "POST / HTTP/1.1\r\ncontent-length:  4 \r\n\r\n\r\n\r\n",
          "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
          "a;x=y\r\n0\r\n\r\n0\r\n\r\n\r\n1\r\nb\r\n0\r\n\r\n"}) {
        EXPECT_EQ(first_request(request + "GET /next HTTP/1.1\r\n\r\n"), request);
        EXPECT_EQ(first_request(request.substr(0, request.size() - 1)), "incomplete");
    }
}

TEST(HttpFramer, AnUnusableLengthEndsTheRequestAndTheConnection) {
    for (const std::string header :
         {"Content-Length: 1048577", "Content-Length: -1", "Content-Length: 99999999999999999999",
          "Content-Length: 5\r\nContent-Length: 0"}) {
        const std::string request = "POST / HTTP/1.1\r\n" + header + "\r\n\r\n";
        HttpFramer framer;
        EXPECT_EQ(framer.scan(request + "body"), request.size()) << header;
        EXPECT_FALSE(framer.allows_keep_alive()) << header;
    }
}

TEST(HttpFramer, EndlessHeadersAndChunksStopAtTheLimits) {
    std::string headers = "GET / HTTP/1.1\r\n";
    while (headers.size() <= HttpFramer::kMaxHeaderBytes) headers += "A: b\r\n";
    EXPECT_EQ(HttpFramer().scan(headers), HttpFramer::kMaxHeaderBytes);

    const std::string head = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    EXPECT_TRUE(HttpFramer().scan(head + "ffffffffffffffff\r\n"));
    std::string chunks = head;
    while (chunks.size() < 2 * HttpFramer::kMaxBodyBytes) chunks += "1\r\na\r\n";
    EXPECT_LE(HttpFramer().scan(chunks).value_or(chunks.size()),
              head.size() + HttpFramer::kMaxBodyBytes);
}

}  // namespace
}  // namespace walrus::node
