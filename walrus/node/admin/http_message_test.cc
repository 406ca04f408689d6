#include "walrus/node/admin/http_message.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "walrus/node/admin/http_router.h"
#include "walrus/records/compression.h"

namespace walrus::node {
namespace {

TEST(HttpMessage, DecodesThePathTheQueryAndAChunkedForm) {
    const HttpRequest request = parse_http_request(
        "POST /a%20b+c%zz%4?to=1&to=2&flag&why=x+y%26%3d HTTP/1.1\r\nhost: one \r\nHOST:two\r\n"
        "Content-Type: application/x-www-form-urlencoded\r\nTransfer-Encoding: chunked\r\n\r\n"
        "3;x=y\r\nto=\r\n5\r\n3&n=4\r\n0\r\nHost: trailer\r\n\r\n");
    EXPECT_EQ(request.error_status, 0);
    EXPECT_EQ(request.path, "/a b+c%zz%4");
    EXPECT_EQ(request.params,
              (decltype(request.params){{"to", "1"}, {"flag", ""}, {"why", "x y&="}, {"n", "4"}}));
    EXPECT_THAT(request.header_values("Host"), ::testing::ElementsAre("one", "two"));
}

TEST(HttpMessage, RejectsMalformedRequests) {
    for (const char* line :
         {"", "GET", "GET /", "GET  HTTP/1.1", "GET / HTTP/2", "GET / HTTP/1.1 x"})
        EXPECT_EQ(parse_http_request(std::string(line) + "\r\n\r\n").error_status, 400) << line;
    for (const char* rest :
         {"\r\n", "Content-Length: -1\r\n\r\n", "Content-Length: 0\r\nHost : a\r\n\r\n",
          "Content-Length: 0\r\nno colon\r\n\r\n",
          "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
          "Transfer-Encoding: gzip\r\n\r\n0\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\nx\r\n",
          "Transfer-Encoding: chunked\r\n\r\n1\r\nabc0\r\n\r\n"}) {
        const HttpRequest request = parse_http_request(std::string("POST / HTTP/1.1\r\n") + rest);
        EXPECT_EQ(request.error_status, 400) << rest;
        EXPECT_FALSE(request.wants_keep_alive) << rest;
    }
}

TEST(HttpMessage, RejectsEveryTruncatedRequest) {
    for (const std::string_view whole :
         {"POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\nab",
          "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n"}) {
        EXPECT_EQ(parse_http_request(whole).body, "ab");
        for (std::size_t size = 0; size < whole.size(); ++size)
            EXPECT_EQ(parse_http_request(whole.substr(0, size)).error_status, 400) << size;
    }
}

TEST(HttpMessage, KeepAliveIsTheDefaultOnlyInHttp11) {
    const auto keeps = [](const std::string& rest) {
        return parse_http_request("GET / HTTP/" + rest + "\r\n\r\n").wants_keep_alive;
    };
    EXPECT_TRUE(keeps("1.1"));
    EXPECT_FALSE(keeps("1.1\r\nConnection: TE, Close"));
    EXPECT_FALSE(keeps("1.0"));
    EXPECT_TRUE(keeps("1.0\r\nConnection: Keep-Alive"));
}

std::string text_response_to(const std::string& head) {
    HttpResponse response;
    response.set_content("ok\n", "text/plain");
    return encode_http_response(parse_http_request(head + "\r\n\r\n"), response, 784'111'777'000);
}

TEST(HttpMessage, AResponseToHeadHasALengthAndNoBody) {
    EXPECT_EQ(text_response_to("HEAD / HTTP/1.1"),
              "HTTP/1.1 200 OK\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\n"
              "Content-Length: 3\r\nContent-Type: text/plain\r\n\r\n");
}

TEST(HttpMessage, CompressesOnlyIfTheClientAcceptsGzip) {
    const std::string head = "GET / HTTP/1.1\r\nAccept-Encoding: ";
    for (const char* codings : {"identity", "br", "gzip;q=0", "br, gzip; q=0.0"})
        EXPECT_THAT(text_response_to(head + codings), ::testing::EndsWith("\r\n\r\nok\n"));
    const std::string response = text_response_to(head + "br, gzip;q=0.5");
    EXPECT_THAT(response, ::testing::HasSubstr("Content-Encoding: gzip\r\n"));
    const auto body = std::string_view(response).substr(response.find("\r\n\r\n") + 4);
    const auto text = records::decompress(records::Compression::kGzip, as_bytes(body), 100);
    ASSERT_TRUE(text);
    EXPECT_EQ(*text, "ok\n");
}

// Authorization compares the path as text, so no other spelling may reach a handler.
TEST(HttpRouter, MatchesOnlyTheExactPath) {
    HttpRouter router;
    for (const char* pattern : {"/", "/a", "/a/*/b"})
        router.get(pattern, [](const HttpRequest& request, HttpResponse& response) {
            response.body = request.wildcards.empty() ? "fixed" : request.wildcards[0];
        });
    const auto route = [&](const std::string& start) {
        HttpRequest request = parse_http_request(start + " HTTP/1.1\r\n\r\n");
        HttpResponse response;
        return router.dispatch(request, response) ? response.body : "none";
    };
    EXPECT_EQ(route("GET /"), "fixed");
    EXPECT_EQ(route("HEAD /a/x/b?c"), "x");
    for (const char* start : {"POST /a", "GET a", "GET //", "GET //a", "GET /a/", "GET /a//b",
                              "GET /a/x", "GET /a/x/b/c", "GET /a%00", "GET ?"})
        EXPECT_EQ(route(start), "none") << start;
}

}  // namespace
}  // namespace walrus::node
