#include "walrus/oauth/token.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/oauth/test_issuer.h"

namespace walrus::oauth {
namespace {

using ::testing::HasSubstr;

constexpr std::int64_t kNowS = 1'800'000'000;

const TestIssuer& rsa_issuer() {
    static const TestIssuer kIssuer(2'048);
    return kIssuer;
}

Json patched(Json object, const char* changes) {
    object.merge_patch(Json::parse(changes));
    return object;
}

class TokenTest : public ::testing::Test {
protected:
    std::string token(const char* claim_changes = "{}", const char* header_changes = "{}") const {
        return rsa_issuer().sign(patched({{"alg", "RS256"}, {"kid", "k"}}, header_changes).dump(),
                                 patched(claims_, claim_changes).dump(), "RS256");
    }
    Result<TokenIdentity> verify(const std::string& text) const {
        const KeySet keys = KeySet::parse(Json{{"keys", keys_}}.dump()).value();
        return verify_token(text, rules_, kNowS * 1'000,
                            [&](const std::string&, const SignedText& signed_text) {
                                return keys.verify(signed_text);
                            });
    }
    std::string rejection(const std::string& text) const {
        const auto identity = verify(text);
        return identity ? "accepted" : identity.error().message;
    }

    TokenRules rules_{.issuers = {"v1", "v2"}, .audiences = {"walrus"}};
    Json claims_ = {{"iss", "v2"}, {"aud", "walrus"}, {"sub", "billing"}, {"exp", kNowS + 60}};
    Json keys_ = Json::array({rsa_issuer().jwk("k")});
};

TEST_F(TokenTest, EveryAlgorithmVerifiesItsOwnSignaturesOnly) {
    const std::map<std::string, TestIssuer> curves = {{"ES256", TestIssuer("P-256")},
                                                      {"ES384", TestIssuer("P-384")},
                                                      {"ES512", TestIssuer("P-521")}};
    for (const auto& [name, issuer] : curves) keys_.push_back(issuer.jwk("k"));
    const auto names = {"RS256", "RS384", "RS512", "PS256", "PS384",
                        "PS512", "ES256", "ES384", "ES512"};
    for (const std::string used : names) {
        const TestIssuer& issuer = curves.contains(used) ? curves.at(used) : rsa_issuer();
        for (const std::string claimed : names) {
            const Json header = {{"alg", claimed}, {"kid", "k"}};
            EXPECT_EQ(verify(issuer.sign(header.dump(), claims_.dump(), used)).has_value(),
                      used == claimed)
                << used << " as " << claimed;
        }
    }
}

TEST_F(TokenTest, AnotherClaimCanReplaceTheAudience) {
    rules_.audience_claim = "client_id";
    EXPECT_EQ(rejection(token(R"({"aud":null,"client_id":"walrus"})")), "accepted");
    EXPECT_THAT(rejection(token()), HasSubstr("its client_id is missing"));
    EXPECT_THAT(rejection(token(R"({"client_id":"not walrus"})")), HasSubstr("its client_id is"));
}

TEST_F(TokenTest, OneWholeScopeCanReplaceTheAudience) {
    const std::string scoped = token(R"({"aud":null,"scope":"mail walrus"})");
    EXPECT_THAT(rejection(scoped), HasSubstr("its aud is missing"));
    rules_.audience_claim = "scope";
    EXPECT_EQ(rejection(scoped), "accepted");
    EXPECT_THAT(rejection(token(R"({"scope":"mail walrus/a"})")), HasSubstr("its scope is"));
}

TEST_F(TokenTest, ARejectionNamesTheClaimThatIsWrong) {
    const std::vector<std::pair<const char*, const char*>> cases = {
        {R"({"iss":"v2/"})", R"(its iss is "v2/", but sasl_oauthbearer_expected_issuer is ["v1")"},
        {R"({"iss":null})", "its iss is missing"},
        {R"({"iss":["v2"]})", "its iss is"},
        {R"({"aud":null})", "its aud is missing"},
        {R"({"aud":["Walrus",["walrus"]]})", "its aud is"},
        {R"({"aud":{"a":"walrus"}})", "its aud is"},
        {R"({"exp":null})", "its exp is missing"},
        {R"({"exp":"1900000000"})", "must be a number"},
        {R"({"exp":1799999970})", "it has expired"},
        {R"({"exp":-1e300})", "it has expired"},
        {R"({"nbf":1800000031})", "not valid yet"},
        {R"({"nbf":18446744073709551615})", "not valid yet"},
        {R"({"nbf":"now"})", "must be a number"},
        {R"({"scope":5})", "its scope is 5"},
        {R"({"sub":7})", "its sub"},
        {R"({"sub":" "})", "its sub"},
        {R"({"sub":"*"})", "its sub"},
        {R"({"sub":"ANONYMOUS"})", "its sub"},
        {R"({"sub":"a\nb"})", R"("a\nb")"}};
    for (const auto& [changes, expected] : cases)
        EXPECT_THAT(rejection(token(changes)), HasSubstr(expected)) << changes;
}

TEST_F(TokenTest, AnUnsafeHeaderIsRejected) {
    for (const char* changes : {R"({"alg":"none"})", R"({"alg":"HS256"})", R"({"alg":null})",
                                R"({"crit":["x"]})", R"({"kid":1})", R"({"kid":"other"})"})
        EXPECT_FALSE(verify(token("{}", changes))) << changes;
    const TestIssuer forger("P-256");
    const Json header = {{"alg", "ES256"}, {"jwk", forger.jwk("")}};
    EXPECT_FALSE(verify(forger.sign(header.dump(), claims_.dump(), "ES256")));
}

TEST_F(TokenTest, TheSessionLastsUntilTheExpiryOrWithinTheSkew) {
    EXPECT_EQ(verify(token(R"({"nbf":1800000030})"))->lifetime_ms, 60'000U);
    EXPECT_EQ(verify(token(R"({"exp":1800000001.5})"))->lifetime_ms, 1'500U);
    EXPECT_EQ(verify(token(R"({"exp":1799999990})"))->lifetime_ms, 20'000U);
    EXPECT_EQ(verify(token(R"({"exp":1e300})"))->lifetime_ms, 366 * 86'400'000ULL);
}

TEST_F(TokenTest, ThePrincipalIsTheConfiguredClaimWithThePrefix) {
    rules_.subject_claim = "client_id";
    rules_.principal_prefix = "sso:";
    EXPECT_EQ(verify(token(R"({"client_id":"system:a","aud":["x","walrus"]})"))->principal,
              "sso:system:a");
}

TEST_F(TokenTest, ATokenWithoutAKeyIdNeedsExactlyOneSuitableKey) {
    keys_.push_back(TestIssuer("P-256").jwk("ec"));
    EXPECT_TRUE(verify(token("{}", R"({"kid":null})")));
    keys_.push_back(rsa_issuer().jwk("second"));
    EXPECT_THAT(rejection(token("{}", R"({"kid":null})")), HasSubstr("but 2 do"));
}

TEST_F(TokenTest, AnUnsuitableKeyIsSkippedWithoutHarmToTheOthers) {
    for (const char* changes : {R"({"use":"enc"})", R"({"key_ops":["encrypt"]})", R"({"e":"AQ"})",
                                R"({"alg":"RS512"})", R"({"kty":"oct"})", R"({"n":5})"}) {
        keys_ = Json::array({patched(rsa_issuer().jwk("k"), changes), 5});
        EXPECT_EQ(verify(token()).error().code, Errc::kNotFound) << changes;
        keys_.push_back(rsa_issuer().jwk("k"));
        EXPECT_TRUE(verify(token())) << changes;
    }
    const TestIssuer weak(1'024);
    keys_ = Json::array({weak.jwk("k")});
    EXPECT_THAT(rejection(weak.sign(R"({"alg":"RS256","kid":"k"})", claims_.dump(), "RS256")),
                HasSubstr("it has 1024 bits"));
}

TEST_F(TokenTest, AMalformedTokenIsRejected) {
    const std::string valid = token();
    const std::string header = R"({"alg":"RS256"})";
    const std::string deep = R"({"a":)" + std::string(20'000, '[') + std::string(20'000, ']') + "}";
    for (const std::string& text :
         {std::string(), std::string(".."), valid + ".x", valid + "AA", valid + "\n", " " + valid,
          valid.substr(0, valid.rfind('.') + 1), rsa_issuer().sign(header, deep, "RS256"),
          rsa_issuer().sign(header, claims_.dump() + '\0', "RS256"),
          std::string(kMaxTokenBytes, 'a') + valid})
        EXPECT_FALSE(verify(text)) << text.substr(0, 80);
}

}  // namespace
}  // namespace walrus::oauth
