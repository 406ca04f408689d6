// TestIssuer: a key pair that signs tokens, for tests and the fuzzer.
#pragma once

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <memory>
#include <string>

#include "walrus/oauth/json.h"
#include "walrus/protocol/base64.h"

namespace walrus::oauth {

inline std::string base64url(std::string_view bytes) {
    std::string text = protocol::base64_encode(bytes);
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    return text.substr(0, text.find('='));
}

class TestIssuer {
public:
    explicit TestIssuer(std::size_t rsa_bits)
        : key_(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", rsa_bits), EVP_PKEY_free) {}
    explicit TestIssuer(std::string curve)
        : curve_(std::move(curve)),
          key_(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve_.c_str()), EVP_PKEY_free) {}

    Json jwk(const std::string& id) const {
        if (curve_.empty())
            return {{"kty", "RSA"},
                    {"kid", id},
                    {"n", parameter(OSSL_PKEY_PARAM_RSA_N)},
                    {"e", "AQAB"}};
        return {{"kty", "EC"},
                {"kid", id},
                {"crv", curve_},
                {"x", parameter(OSSL_PKEY_PARAM_EC_PUB_X)},
                {"y", parameter(OSSL_PKEY_PARAM_EC_PUB_Y)}};
    }

    // Signs with `algorithm`, whatever the header says.
    std::string sign(std::string_view header, std::string_view claims,
                     const std::string& algorithm) const {
        const std::string text = base64url(header) + "." + base64url(claims);
        const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(),
                                                                         EVP_MD_CTX_free);
        EVP_PKEY_CTX* options = nullptr;
        EVP_DigestSignInit_ex(context.get(), &options, ("SHA" + algorithm.substr(2)).c_str(),
                              nullptr, nullptr, key_.get(), nullptr);
        if (algorithm.starts_with("PS")) {
            EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
            EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST);
        }
        std::string signature(1'024, '\0');
        std::size_t size = signature.size();
        EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                       reinterpret_cast<const unsigned char*>(text.data()), text.size());
        signature.resize(size);
        return text + "." + base64url(curve_.empty() ? signature : raw_signature(signature));
    }

private:
    std::string padded(const BIGNUM* number) const {
        const int size = (EVP_PKEY_get_bits(key_.get()) + 7) / 8;
        std::string bytes(static_cast<std::size_t>(size), '\0');
        BN_bn2binpad(number, reinterpret_cast<unsigned char*>(bytes.data()), size);
        return bytes;
    }
    std::string parameter(const char* name) const {
        BIGNUM* number = nullptr;
        EVP_PKEY_get_bn_param(key_.get(), name, &number);
        const std::string bytes = padded(number);
        BN_free(number);
        return base64url(bytes);
    }
    std::string raw_signature(const std::string& der) const {
        const auto* begin = reinterpret_cast<const unsigned char*>(der.data());
        const std::unique_ptr<ECDSA_SIG, void (*)(ECDSA_SIG*)> pair(
            d2i_ECDSA_SIG(nullptr, &begin, std::ssize(der)), ECDSA_SIG_free);
        return padded(ECDSA_SIG_get0_r(pair.get())) + padded(ECDSA_SIG_get0_s(pair.get()));
    }

    std::string curve_;
    std::shared_ptr<EVP_PKEY> key_;
};

}  // namespace walrus::oauth
