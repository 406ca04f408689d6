#include "walrus/net/tls/key_store.h"

#include <dlfcn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "walrus/net/tls/openssl_objects.h"

namespace walrus::net {
namespace {

using PrivateKeyPointer = OpenSslPointer<EVP_PKEY, EVP_PKEY_free>;

constexpr std::size_t kSha1Bytes = SHA_DIGEST_LENGTH;
constexpr std::string_view kJksMagic = "\xfe\xed\xfe\xed";
constexpr std::string_view kJceksMagic = "\xce\xce\xce\xce";

struct KeyEntry {
    PrivateKeyPointer key = {};           // It is null if the key cannot be decrypted.
    std::string_view encrypted_key = {};  // A JKS file has this instead of `key`.
    std::vector<X509Pointer> chain = {};  // The key's certificate, followed by its issuers.
};

struct StoreEntries {
    std::vector<KeyEntry> keys;
    std::vector<X509Pointer> trusted;
};

// Makes `context` load providers from the directory ossl-modules beside libcrypto, if that exists.
// The release archive has them there, and its OpenSSL cannot know where the archive is unpacked.
void use_modules_beside_libcrypto(OSSL_LIB_CTX* context) {
    Dl_info library{};
    // The version string is in the library, whereas a function's address can be in the program.
    if (::dladdr(OpenSSL_version(OPENSSL_VERSION), &library) == 0) return;
    const auto modules = std::filesystem::path(library.dli_fname).parent_path() / "ossl-modules";
    std::error_code ignored;
    if (std::filesystem::is_directory(modules, ignored))
        OSSL_PROVIDER_set_default_search_path(context, modules.c_str());
}

// Enables ciphers such as RC2, which older versions of keytool and OpenSSL use for PKCS #12.  It
// affects only this thread and this scope, so TLS connections never get those ciphers.
class LegacyCipherScope {
public:
    LegacyCipherScope() : previous_(OSSL_LIB_CTX_set0_default(context())) {}
    LegacyCipherScope(const LegacyCipherScope&) = delete;
    LegacyCipherScope& operator=(const LegacyCipherScope&) = delete;
    ~LegacyCipherScope() {
        OSSL_LIB_CTX_set0_default(previous_);
        ERR_clear_error();  // librdkafka would report these errors as its own.
    }

private:
    static OSSL_LIB_CTX* context() {
        static OSSL_LIB_CTX* const kContext = [] {
            // The system's configuration must go into the global context, not into this one.
            OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, nullptr);
            OSSL_LIB_CTX* created = OSSL_LIB_CTX_new();
            use_modules_beside_libcrypto(created);
            for (const char* name : {"default", "legacy"}) OSSL_PROVIDER_load(created, name);
            return created;
        }();
        return kContext;
    }

    OSSL_LIB_CTX* const previous_;
};

const unsigned char* unsigned_data(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

// Returns the text that `write` writes to a BIO.
template <class Write>
std::string written_text(const Write& write) {
    const OpenSslPointer<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
    write(out.get());
    char* data = nullptr;
    const long size = BIO_ctrl(out.get(), BIO_CTRL_INFO, 0, static_cast<void*>(&data));
    return size > 0 ? std::string(data, static_cast<std::size_t>(size)) : "";
}

std::string certificates_pem(const std::vector<X509Pointer>& certificates) {
    return written_text([&](BIO* out) {
        for (const X509Pointer& certificate : certificates)
            PEM_write_bio_X509(out, certificate.get());
    });
}

// Takes big-endian fields from the front of a JKS file.  Reads past the end return nothing.
class JksReader {
public:
    explicit JksReader(std::string_view content) : rest_(content) {}

    bool at_end() const { return rest_.empty(); }
    std::string_view take(std::size_t size) {
        const std::string_view taken = rest_.substr(0, size);
        rest_.remove_prefix(taken.size());
        return taken;
    }
    std::size_t number(std::size_t size) {
        std::size_t value = 0;
        for (const char byte : take(size)) value = value << 8 | static_cast<unsigned char>(byte);
        return value;
    }
    // Takes a field that starts with its length.
    std::string_view field(std::size_t length_size) { return take(number(length_size)); }

private:
    std::string_view rest_;
};

// Returns the SHA-1 digest of the password in UTF-16BE, followed by `data`.
std::string jks_digest(const std::string& password, std::string_view data) {
    int size = 0;
    unsigned char* utf16 = OPENSSL_utf82uni(password.c_str(), -1, nullptr, &size);
    std::string input;
    if (utf16 != nullptr) input.assign(utf16, utf16 + size - 2);  // Without the terminator.
    OPENSSL_free(utf16);
    input += data;
    std::string digest(kSha1Bytes, '\0');
    SHA1(unsigned_data(input), input.size(), reinterpret_cast<unsigned char*>(digest.data()));
    return digest;
}

// Decrypts a JKS key, and returns null if the password is wrong.  The encrypted bytes are a salt,
// the PKCS #8 key XORed with a chain of digests that starts at the salt, and a digest of the key.
PrivateKeyPointer decrypt_jks_key(std::string_view encrypted, const std::string& password) {
    const unsigned char* data = unsigned_data(encrypted);
    const OpenSslPointer<X509_SIG, X509_SIG_free> info(
        d2i_X509_SIG(nullptr, &data, static_cast<long>(encrypted.size())));
    if (info == nullptr) return nullptr;
    const ASN1_OCTET_STRING* octets = nullptr;
    X509_SIG_get0(info.get(), nullptr, &octets);
    data = ASN1_STRING_get0_data(octets);
    const std::string bytes(data, data + ASN1_STRING_length(octets));
    if (bytes.size() <= 2 * kSha1Bytes) return nullptr;
    std::string mask = bytes.substr(0, kSha1Bytes);
    std::string key = bytes.substr(kSha1Bytes, bytes.size() - 2 * kSha1Bytes);
    for (std::size_t i = 0; i < key.size(); ++i) {
        if (i % kSha1Bytes == 0) mask = jks_digest(password, mask);
        key[i] = static_cast<char>(key[i] ^ mask[i % kSha1Bytes]);
    }
    if (!bytes.ends_with(jks_digest(password, key))) return nullptr;
    data = unsigned_data(key);
    return PrivateKeyPointer(d2i_AutoPrivateKey(nullptr, &data, static_cast<long>(key.size())));
}

Result<StoreEntries> read_jks(std::string_view content, const std::string& password) {
    constexpr std::size_t kPrivateKeyEntry = 1;
    constexpr const char* kIntegritySalt = "Mighty Aphrodite";  // The format defines this text.
    const std::string_view body = content.substr(0, content.size() - kSha1Bytes);
    if (!password.empty() &&
        !content.ends_with(jks_digest(password, kIntegritySalt + std::string(body)))) {
        return Error{Errc::kInvalidArgument,
                     "the store's password is wrong, or the file is corrupt"};
    }
    JksReader reader(body);
    reader.take(kJksMagic.size());
    const bool names_types = reader.number(4) >= 2;
    StoreEntries store;
    for (std::size_t entries = reader.number(4); entries > 0 && !reader.at_end(); --entries) {
        const bool is_key = reader.number(4) == kPrivateKeyEntry;
        reader.field(2);  // The alias.
        reader.take(8);   // The creation time.
        if (is_key) store.keys.push_back({.encrypted_key = reader.field(4)});
        const std::size_t count = is_key ? reader.number(4) : 1;
        for (std::size_t i = 0; i < count; ++i) {
            if (names_types) reader.field(2);
            const std::string_view der = reader.field(4);
            const unsigned char* data = unsigned_data(der);
            X509Pointer certificate(d2i_X509(nullptr, &data, static_cast<long>(der.size())));
            if (certificate == nullptr)
                return Error{Errc::kInvalidArgument, "it has an entry that cannot be read"};
            // Java also trusts the first certificate of a key.
            if (i == 0) store.trusted.emplace_back(X509_dup(certificate.get()));
            if (is_key) store.keys.back().chain.push_back(std::move(certificate));
        }
    }
    return store;
}

// Calls `visit` for each entry of a PKCS #12 file.
template <class Visit>
void visit_bags(const PKCS12* file, const std::string& password, const Visit& visit) {
    STACK_OF(PKCS7)* const safes = PKCS12_unpack_authsafes(file);
    for (int i = 0; i < sk_PKCS7_num(safes); ++i) {
        PKCS7* const safe = sk_PKCS7_value(safes, i);
        STACK_OF(PKCS12_SAFEBAG)* const bags =
            PKCS7_type_is_data(safe) ? PKCS12_unpack_p7data(safe)
                                     : PKCS12_unpack_p7encdata(safe, password.c_str(), -1);
        for (int j = 0; j < sk_PKCS12_SAFEBAG_num(bags); ++j)
            visit(sk_PKCS12_SAFEBAG_value(bags, j));
        sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    }
    sk_PKCS7_pop_free(safes, PKCS7_free);
}

// Returns the certificates that have the attribute with which keytool marks a trusted entry.
std::vector<X509Pointer> marked_certificates(const PKCS12* file, const std::string& password) {
    const OpenSslPointer<ASN1_OBJECT, ASN1_OBJECT_free> mark(
        OBJ_txt2obj("2.16.840.1.113894.746875.1.1", 1));
    std::vector<X509Pointer> marked;
    visit_bags(file, password, [&](const PKCS12_SAFEBAG* bag) {
        X509Pointer certificate(PKCS12_SAFEBAG_get1_cert(bag));
        if (certificate != nullptr &&
            X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark.get(), -1) >= 0)
            marked.push_back(std::move(certificate));
    });
    return marked;
}

// Returns the keys that PKCS12_parse() skips, which are all except the first.
std::vector<KeyEntry> further_keys(const PKCS12* file, const std::string& password) {
    std::vector<KeyEntry> keys;
    visit_bags(file, password, [&](const PKCS12_SAFEBAG* bag) {
        const int type = PKCS12_SAFEBAG_get_nid(bag);
        if (type != NID_keyBag && type != NID_pkcs8ShroudedKeyBag) return;
        const OpenSslPointer<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free> decrypted(
            type == NID_keyBag ? nullptr : PKCS12_decrypt_skey(bag, password.c_str(), -1));
        const PKCS8_PRIV_KEY_INFO* const info =
            type == NID_keyBag ? PKCS12_SAFEBAG_get0_p8inf(bag) : decrypted.get();
        keys.push_back(
            {.key = PrivateKeyPointer(info == nullptr ? nullptr : EVP_PKCS82PKEY(info))});
    });
    if (!keys.empty()) keys.erase(keys.begin());
    return keys;
}

// Gives each key its certificate and the issuers of that certificate.  The certificates of a
// PKCS #12 file have no order, and one key can have several entries with different certificates.
void assign_chains(std::vector<KeyEntry>& keys, const std::vector<X509Pointer>& certificates) {
    std::vector<const X509*> assigned;
    for (KeyEntry& entry : keys) {
        auto next = std::ranges::find_if(certificates, [&](const X509Pointer& each) {
            return entry.key != nullptr && std::ranges::count(assigned, each.get()) == 0 &&
                   X509_check_private_key(each.get(), entry.key.get()) == 1;
        });
        if (next != certificates.end()) assigned.push_back(next->get());
        while (next != certificates.end() && entry.chain.size() < certificates.size()) {
            X509* const last = entry.chain.emplace_back(X509_dup(next->get())).get();
            next = std::ranges::find_if(certificates, [&](const X509Pointer& other) {
                return X509_check_issued(other.get(), last) == X509_V_OK;
            });
            if (next != certificates.end() && X509_cmp(next->get(), last) == 0) break;
        }
    }
}

Result<StoreEntries> read_pkcs12(std::string_view content, const std::string& password,
                                 Pkcs12Trust trust) {
    const unsigned char* data = unsigned_data(content);
    const OpenSslPointer<PKCS12, PKCS12_free> file(
        d2i_PKCS12(nullptr, &data, static_cast<long>(content.size())));
    if (file == nullptr)
        return Error{Errc::kInvalidArgument, "it is not a PEM, JKS or PKCS #12 file"};
    // Java accepts a file without a MAC, while PKCS12_parse() requires one if there is a password.
    if (PKCS12_mac_present(file.get()) == 0) {
        PKCS12_set_mac(file.get(), password.c_str(), -1, nullptr, 0, 1, nullptr);
    }
    EVP_PKEY* key = nullptr;
    X509* own = nullptr;
    STACK_OF(X509)* others = nullptr;
    if (PKCS12_parse(file.get(), password.c_str(), &key, &own, &others) != 1) {
        return Error{Errc::kInvalidArgument,
                     "the store's password is wrong, or OpenSSL lacks the store's cipher"};
    }
    StoreEntries store;
    if (key != nullptr) {
        store.keys = further_keys(file.get(), password);
        store.keys.insert(store.keys.begin(), KeyEntry{.key = PrivateKeyPointer(key)});
    }
    if (own != nullptr) store.trusted.emplace_back(own);
    while (sk_X509_num(others) > 0) store.trusted.emplace_back(sk_X509_shift(others));
    sk_X509_free(others);
    assign_chains(store.keys, store.trusted);
    if (trust == Pkcs12Trust::kAsJava) {
        store.trusted = marked_certificates(file.get(), password);
        for (const KeyEntry& entry : store.keys)
            if (!entry.chain.empty()) store.trusted.emplace_back(X509_dup(entry.chain[0].get()));
    }
    return store;
}

Result<StoreEntries> read_store(std::string_view content, const std::string& password,
                                Pkcs12Trust trust = Pkcs12Trust::kAll) {
    if (store_format(content) == StoreFormat::kJks) return read_jks(content, password);
    if (store_format(content) == StoreFormat::kPkcs12) return read_pkcs12(content, password, trust);
    StoreEntries store;
    store.trusted = read_pem_certificates(content);
    return store;
}

}  // namespace

StoreFormat store_format(std::string_view content) {
    // JCEKS stores certificates as JKS does.
    if (content.starts_with(kJksMagic) || content.starts_with(kJceksMagic))
        return StoreFormat::kJks;
    return content.find("-----BEGIN ") == std::string_view::npos ? StoreFormat::kPkcs12
                                                                 : StoreFormat::kPem;
}

Result<TrustedCertificates> trusted_certificates(std::string_view content,
                                                 const std::string& password, Pkcs12Trust trust) {
    const LegacyCipherScope ciphers;
    const auto store = read_store(content, password, trust);
    if (!store) return store.error();
    if (store->trusted.empty())
        return Error{Errc::kInvalidArgument, "it has no trusted certificate"};
    const auto is_root = [](const X509Pointer& each) {
        return X509_self_signed(each.get(), 0) == 1;
    };
    return TrustedCertificates{certificates_pem(store->trusted),
                               std::ranges::all_of(store->trusted, is_root)};
}

Result<std::vector<ClientIdentity>> key_identities(std::string_view content,
                                                   const std::string& store_password,
                                                   const std::string& key_password) {
    if (content.starts_with(kJceksMagic)) {
        return Error{Errc::kInvalidArgument,
                     "a JCEKS key store is not supported; convert it with 'keytool -importkeystore "
                     "-deststoretype PKCS12'"};
    }
    const LegacyCipherScope ciphers;
    auto store = read_store(content, store_password);
    if (!store) return store.error();
    std::vector<ClientIdentity> identities;
    for (KeyEntry& entry : store->keys) {
        if (!entry.encrypted_key.empty())
            entry.key = decrypt_jks_key(entry.encrypted_key, key_password);
        if (entry.key == nullptr)
            return Error{Errc::kInvalidArgument, "ssl.key.password is missing or wrong"};
        const auto write_key = [&](BIO* out) {
            PEM_write_bio_PrivateKey(out, entry.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
        };
        identities.push_back({written_text(write_key), certificates_pem(entry.chain)});
    }
    return identities;
}

Result<ClientIdentity> client_identity(std::string_view content, const std::string& store_password,
                                       const std::string& key_password) {
    const auto identities = key_identities(content, store_password, key_password);
    if (!identities) return identities.error();
    return identities->empty() ? ClientIdentity() : identities->front();
}

}  // namespace walrus::net
