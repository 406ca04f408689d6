#include "walrus/oauth/key_set.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>

#include "walrus/oauth/json.h"

namespace walrus::oauth {
namespace {

constexpr int kMinRsaBits = 2'048;
// A longer key would let a client keep an event loop busy.
constexpr int kMaxRsaBits = 8'192;
constexpr std::size_t kDescribedKeys = 10;

struct Algorithm {
    std::string_view name;
    const char* digest;
    std::string_view curve = {};  // It is empty for RSA.
    std::size_t coordinate_bytes = 0;
};
constexpr std::array<Algorithm, 9> kAlgorithms = {{{"RS256", "SHA256"},
                                                   {"RS384", "SHA384"},
                                                   {"RS512", "SHA512"},
                                                   {"PS256", "SHA256"},
                                                   {"PS384", "SHA384"},
                                                   {"PS512", "SHA512"},
                                                   {"ES256", "SHA256", "P-256", 32},
                                                   {"ES384", "SHA384", "P-384", 48},
                                                   {"ES512", "SHA512", "P-521", 66}}};

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;
using PublicKey = std::shared_ptr<EVP_PKEY>;

const unsigned char* octets(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

Owned<BIGNUM> big_number(std::string_view bytes) {
    return {BN_bin2bn(octets(bytes), static_cast<int>(bytes.size()), nullptr), BN_free};
}

std::string bytes_member(const Json& key, const std::string& name) {
    // Some providers write the parameters of a key with the standard alphabet.
    std::string text = text_member(key, name);
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    return base64url_decode(text).value_or("");
}

Error unusable(std::string why) {
    return {Errc::kUnsupported, std::move(why)};
}

Result<PublicKey> make_key(const char* type, OSSL_PARAM_BLD& builder) {
    const Owned<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(&builder), OSSL_PARAM_free);
    const Owned<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr),
                                      EVP_PKEY_CTX_free);
    EVP_PKEY* key = nullptr;
    if (EVP_PKEY_fromdata_init(context.get()) == 1 &&
        EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) == 1)
        return PublicKey(key, EVP_PKEY_free);
    ERR_clear_error();
    return unusable("its parameters are invalid");
}

Result<PublicKey> import_rsa_key(const Json& key) {
    const Owned<BIGNUM> modulus = big_number(bytes_member(key, "n"));
    const Owned<BIGNUM> exponent = big_number(bytes_member(key, "e"));
    const int bits = BN_num_bits(modulus.get());
    if (bits < kMinRsaBits || bits > kMaxRsaBits)
        return unusable(
            fmt::format("it has {} bits, and needs {} to {}", bits, kMinRsaBits, kMaxRsaBits));
    const int exponent_bits = BN_num_bits(exponent.get());
    if (exponent_bits < 2 || exponent_bits > 64 || BN_is_odd(exponent.get()) == 0)
        return unusable("its exponent is invalid");
    const Owned<OSSL_PARAM_BLD> builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
    return make_key("RSA", *builder);
}

// OpenSSL checks that the point is on the curve.
Result<PublicKey> import_ec_key(const Json& key) {
    const std::string curve = text_member(key, "crv");
    const auto* const algorithm = std::ranges::find(kAlgorithms, curve, &Algorithm::curve);
    if (curve.empty() || algorithm == kAlgorithms.end())
        return unusable("its curve is " + shown(member(key, "crv")));
    std::string point = "\x04";
    for (const char* name : {"x", "y"}) {
        const std::string coordinate = bytes_member(key, name);
        const std::size_t size = std::max(coordinate.size(), algorithm->coordinate_bytes);
        point.append(size - coordinate.size(), '\0').append(coordinate);
    }
    const Owned<OSSL_PARAM_BLD> builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
    OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0);
    OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                     point.size());
    return make_key("EC", *builder);
}

Result<PublicKey> import_key(const Json& key) {
    const Json& use = member(key, "use");
    if (!use.is_null() && use != "sig") return unusable("its use is " + shown(use));
    const Json& operations = member(key, "key_ops");
    if (!operations.is_null() && std::count(operations.begin(), operations.end(), "verify") == 0)
        return unusable("its key_ops are " + shown(operations));
    if (!member(key, "alg").is_null() && !is_signature_algorithm(text_member(key, "alg")))
        return unusable("its alg is " + shown(member(key, "alg")));
    if (member(key, "kty") == "RSA") return import_rsa_key(key);
    if (member(key, "kty") == "EC") return import_ec_key(key);
    return unusable("its kty is " + shown(member(key, "kty")));
}

// A token has the two numbers of an ECDSA signature side by side, and OpenSSL takes them in DER.
std::string der_signature(std::string_view raw, std::size_t coordinate_bytes) {
    if (raw.size() != 2 * coordinate_bytes) return {};
    const Owned<ECDSA_SIG> signature(ECDSA_SIG_new(), ECDSA_SIG_free);
    ECDSA_SIG_set0(signature.get(), big_number(raw.substr(0, coordinate_bytes)).release(),
                   big_number(raw.substr(coordinate_bytes)).release());
    std::string der(static_cast<std::size_t>(i2d_ECDSA_SIG(signature.get(), nullptr)), '\0');
    auto* end = reinterpret_cast<unsigned char*>(der.data());
    i2d_ECDSA_SIG(signature.get(), &end);
    return der;
}

bool has_signed(EVP_PKEY& key, const Algorithm& algorithm, const SignedText& signed_text) {
    const std::string signature =
        algorithm.curve.empty() ? signed_text.signature
                                : der_signature(signed_text.signature, algorithm.coordinate_bytes);
    const Owned<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    EVP_PKEY_CTX* options = nullptr;
    bool is_valid = EVP_DigestVerifyInit_ex(context.get(), &options, algorithm.digest, nullptr,
                                            nullptr, &key, nullptr) == 1;
    if (is_valid && algorithm.name.starts_with("PS"))
        is_valid = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 &&
                   EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) > 0;
    is_valid = is_valid && EVP_DigestVerify(context.get(), octets(signature), signature.size(),
                                            octets(signed_text.text), signed_text.text.size()) == 1;
    ERR_clear_error();  // The TLS connections of this thread read the same queue of errors.
    return is_valid;
}

}  // namespace

bool is_signature_algorithm(std::string_view name) {
    return std::ranges::count(kAlgorithms, name, &Algorithm::name) > 0;
}

Result<KeySet> KeySet::parse(std::string_view text) {
    const std::optional<Json> document = parse_object(text);
    if (!document || !member(*document, "keys").is_array())
        return Error{Errc::kInvalidArgument, "it is not a JSON object with a list named keys"};
    KeySet set;
    for (const Json& key : member(*document, "keys")) {
        const Result<PublicKey> imported = import_key(key);
        if (imported)
            set.keys_.push_back({text_member(key, "kid"), text_member(key, "alg"),
                                 member(key, "kty") == "EC" ? text_member(key, "crv") : "",
                                 *imported});
        else if (set.skipped_.size() < kDescribedKeys)
            set.skipped_.push_back(fmt::format("the key {} is not used, because {}",
                                               shown(text_member(key, "kid")),
                                               imported.error().message));
    }
    return set;
}

Status KeySet::verify(const SignedText& signed_text) const {
    const auto* const algorithm =
        std::ranges::find(kAlgorithms, signed_text.algorithm, &Algorithm::name);
    std::vector<const Key*> suitable;
    for (const Key& key : keys_)
        if (algorithm != kAlgorithms.end() && key.curve == algorithm->curve &&
            (key.algorithm.empty() || key.algorithm == algorithm->name) &&
            key.id == signed_text.key_id.value_or(key.id))
            suitable.push_back(&key);
    if (!signed_text.key_id && suitable.size() != 1)
        return Error{Errc::kNotFound,
                     fmt::format("it has no kid, so exactly one key must suit {}, but {} do",
                                 signed_text.algorithm, suitable.size())};
    if (suitable.empty())
        return Error{Errc::kNotFound,
                     fmt::format("no {} key has its kid {}; {}", signed_text.algorithm,
                                 shown(*signed_text.key_id), description())};
    for (const Key* key : suitable)
        if (has_signed(*key->public_key, *algorithm, signed_text)) return {};
    return Error{Errc::kNotFound,
                 "its signature was not made with the key " + shown(suitable.front()->id)};
}

std::string KeySet::description() const {
    std::vector<std::string> ids;
    for (const Key& key : keys_)
        if (ids.size() < kDescribedKeys) ids.push_back(shown(key.id));
    return fmt::format("the signing keys are [{}{}]{}{}", fmt::join(ids, ", "),
                       ids.size() < keys_.size() ? ", ..." : "", skipped_.empty() ? "" : "; ",
                       fmt::join(skipped_, "; "));
}

}  // namespace walrus::oauth
