#include "walrus/oauth/sasl_message.h"

#include <gtest/gtest.h>

#include "walrus/oauth/key_fetcher.h"

namespace walrus::oauth {
namespace {

TEST(OAuthMessage, ExtensionsAreIgnoredAndTheAuthorizationIdIsUnescaped) {
    EXPECT_EQ(parse_client_message(encode_client_message("a.b.c", {{"zone", "1"}}))->token,
              "a.b.c");
    const auto parsed = parse_client_message("n,a=x=2Cy=3Dz,\1host=h\1auth=bEARER  t\1\1");
    EXPECT_EQ(parsed->authorization_id, "x,y=z");
    EXPECT_EQ(parsed->token, "t");
}

TEST(OAuthMessage, AMalformedMessageIsRejected) {
    for (const char* message :
         {"", "\1", "n,\1\1", "n,,\1\1", "n,,\1auth=Bearer t\1", "p=x,,\1auth=Bearer t\1\1",
          "n,x,\1auth=Bearer t\1\1", "n,,\1auth=Basic t\1\1", "n,,\1auth=Bearer \1\1",
          "n,,\1auth=Bearer t\1auth=Bearer u\1\1", "n,,\1auth=Bearer t\1junk\1\1"})
        EXPECT_FALSE(parse_client_message(message)) << message;
}

TEST(KeyUrl, PlainHttpIsProtectedOnlyOnLoopback) {
    for (const char* url : {"https://idp.example/keys", "http://127.0.0.1:80/k", "http://localhost",
                            "http://[::1]:9/k"})
        EXPECT_TRUE(is_protected_url(url)) << url;
    for (const char* url :
         {"http://idp.example", "http://127.0.0.1.example/", "http://127.0.0.1@idp.example/",
          "http://localhost.example", "ftp://127.0.0.1/", "file:///keys", "idp.example"})
        EXPECT_FALSE(is_protected_url(url)) << url;
}

TEST(KeyUrl, AFileUrlNamesAnAbsolutePath) {
    EXPECT_EQ(path_of_file_url("file:///a%20b/c"), "/a b/c");
    EXPECT_EQ(path_of_file_url("file:/a"), "/a");
    EXPECT_EQ(path_of_file_url("file://host/a"), "");
}

}  // namespace
}  // namespace walrus::oauth
