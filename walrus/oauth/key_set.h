// KeySet: the public keys with which an identity provider signs tokens (RFC 7517).  Pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

struct evp_pkey_st;

namespace walrus::oauth {

// Returns true for the algorithms of the RS, PS and ES families.
bool is_signature_algorithm(std::string_view name);

struct SignedText {
    std::string algorithm;
    std::optional<std::string> key_id;
    std::string_view text;
    std::string signature;
};

// It does not change, so all threads may use it.
class KeySet {
public:
    // Skips the keys that cannot verify signatures.  kInvalidArgument: `text` is no JWKS.
    static Result<KeySet> parse(std::string_view text);

    // kNotFound: no key fits, or the signature is not that key's.  A newer set may have the key.
    Status verify(const SignedText& signed_text) const;

    std::size_t size() const { return keys_.size(); }
    // Returns the ids of the keys, and why others were skipped, for the log.
    std::string description() const;

private:
    struct Key {
        std::string id;
        std::string algorithm;  // It is empty if the key does not name one.
        std::string curve;      // It is empty for RSA.
        std::shared_ptr<evp_pkey_st> public_key;
    };

    std::vector<Key> keys_;
    std::vector<std::string> skipped_;
};

}  // namespace walrus::oauth
