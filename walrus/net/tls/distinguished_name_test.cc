#include "walrus/net/tls/distinguished_name.h"

#include <gtest/gtest.h>
#include <openssl/x509.h>

#include <memory>
#include <vector>

namespace walrus::net {
namespace {

struct Attribute {
    const char* type;
    const char* value;
    bool joins_previous = false;
};

struct Row {
    std::vector<Attribute> attributes;  // In the order of the certificate.
    std::string kafka;
};

std::vector<Row> rows() {
    return {{{{"O", "Ours"}, {"CN", "M\u00FCller"}}, "CN=M\u00FCller,O=Ours"},
            {{{"CN", "app"}, {"emailAddress", "a@example.org"}},
             "1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=app"},
            {{{"serialNumber", "42"}, {"street", "Main St"}}, "STREET=Main St,2.5.4.5=#13023432"},
            {{{"CN", "a=b #1"}}, R"(CN=a\=b \#1)"},
            {{{"O", " a,b+c;\"d\"\\ "}}, R"(O=\ a\,b\+c\;\"d\"\\\ )"},
            {{{"DC", "org"}, {"CN", "a"}, {"UID", "7", true}}, "CN=a+UID=7,DC=org"},
            {{{"GN", "Ann"}, {"1.2.3.4", "x"}}, "1.2.3.4=#0c0178,2.5.4.42=#0c03416e6e"}};
}

using Name = std::unique_ptr<X509_NAME, void (*)(X509_NAME*)>;

Name make_name(const Row& row) {
    Name name(X509_NAME_new(), &X509_NAME_free);
    for (const Attribute& each : row.attributes)
        EXPECT_EQ(X509_NAME_add_entry_by_txt(name.get(), each.type, MBSTRING_UTF8,
                                             reinterpret_cast<const unsigned char*>(each.value), -1,
                                             -1, each.joins_previous ? -1 : 0),
                  1);
    return name;
}

// Earlier releases named principals in this way.
std::string openssl_spelling(const X509_NAME& name) {
    const std::unique_ptr<BIO, void (*)(BIO*)> text(BIO_new(BIO_s_mem()), &BIO_free_all);
    X509_NAME_print_ex(text.get(), &name, 0,
                       XN_FLAG_RFC2253 & ~static_cast<unsigned long>(ASN1_STRFLGS_ESC_MSB));
    const char* letters = nullptr;
    const long size = BIO_get_mem_data(text.get(), &letters);
    return {letters, static_cast<std::size_t>(size)};
}

TEST(DistinguishedNameTest, NamesAreSpelledAsInKafka) {
    for (const Row& row : rows()) EXPECT_EQ(rfc2253_name(*make_name(row)), row.kafka);
}

TEST(DistinguishedNameTest, KafkasAndOpensslsSpellingsHaveTheSameKey) {
    for (const Row& row : rows()) {
        ASSERT_TRUE(distinguished_name_key(row.kafka)) << row.kafka;
        EXPECT_EQ(distinguished_name_key(openssl_spelling(*make_name(row))),
                  distinguished_name_key(row.kafka));
    }
}

TEST(DistinguishedNameTest, DifferentNamesHaveDifferentKeys) {
    for (const char* other : {"O=b,CN=a", "CN=A,O=b", "CN=a+O=b", R"(CN=a\,O\=b)", R"(CN=a\ ,O=b)",
                              "CN=a,O=b,C=DE", "CN=a,OU=b"})
        EXPECT_NE(distinguished_name_key(other), distinguished_name_key("CN=a,O=b")) << other;
}

TEST(DistinguishedNameTest, OtherTextHasNoKey) {
    for (const char* text : {"", "alice", "=", "nothing=a", "CN=a,", "CN=a\\", "CN=#1", "CN=\"a"})
        EXPECT_FALSE(distinguished_name_key(text)) << text;
}

}  // namespace
}  // namespace walrus::net
