// Parses any bytes as a SASL message, as a key set, and as the header and the claims of a token.
// Only a token that the trusted key has signed may pass, and only with a usable principal.
#include <cstdint>
#include <cstdlib>

#include "walrus/base/printable.h"
#include "walrus/oauth/sasl_message.h"
#include "walrus/oauth/test_issuer.h"
#include "walrus/oauth/token.h"

namespace walrus::oauth {
namespace {

bool is_accepted(std::string_view token, const KeySet& keys) {
    const auto identity =
        verify_token(token, {.issuers = {"i"}, .audiences = {"a"}}, 1'000'000,
                     [&](const std::string&, const SignedText& text) { return keys.verify(text); });
    const std::string& logged = identity ? identity->principal : identity.error().message;
    if (logged.empty() || printable(logged) != logged) std::abort();
    if (identity && identity->lifetime_ms == 0) std::abort();
    return identity.has_value();
}

void run(const std::string& input) {
    static const TestIssuer kIssuer(std::string("P-256"));
    static const KeySet kKeys =
        KeySet::parse(Json{{"keys", Json::array({kIssuer.jwk("k")})}}.dump()).value();
    // The input continues a valid object, so that it can replace and add members.
    const std::string header = R"({"alg":"ES256","kid":"k")";
    const std::string claims = R"({"iss":"i","aud":"a","sub":"s","exp":2000)";
    const auto message = parse_client_message(input);
    if (is_accepted(message ? message->token : input, kKeys)) std::abort();
    const std::string token = kIssuer.sign(header + "}", claims + input + "}", "ES256");
    is_accepted(token, kKeys);
    is_accepted(kIssuer.sign(header + input + "}", claims + "}", "ES256"), kKeys);
    const std::string unsigned_part = base64url(header + "}") + "." + base64url(claims + "}") + ".";
    if (is_accepted(unsigned_part + base64url(input), kKeys)) std::abort();
    for (const char* type : {"EC", "RSA"}) {
        const auto keys =
            KeySet::parse(R"({"keys":[{"kid":"k","kty":")" + (type + ('"' + input)) + "}]}");
        if (keys && is_accepted(token, *keys)) std::abort();
    }
}

}  // namespace
}  // namespace walrus::oauth

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    walrus::oauth::run({reinterpret_cast<const char*>(data), size});
    return 0;
}
