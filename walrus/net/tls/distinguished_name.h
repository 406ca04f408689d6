// X.500 distinguished names, such as the subject of a certificate, as text.
#pragma once

#include <optional>
#include <string>
#include <string_view>

struct X509_name_st;  // OpenSSL's X509_NAME.

namespace walrus::net {

// Formats a name as Kafka does (Java's X500Principal, RFC 2253).  Attributes other than CN, C, L,
// ST, O, OU, STREET, DC and UID are written as an object identifier and hexadecimal DER:
// "1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=app".
std::string rfc2253_name(const X509_name_st& name);

// Returns a key that is equal for all spellings of one distinguished name, or nothing if `text` is
// not a distinguished name.  Accepts Kafka's spelling, OpenSSL's
// ("emailAddress=a@example.org,CN=app" and "/CN=app/emailAddress=a@example.org"), keywords in any
// case, and spaces around separators. Attribute values stay case-sensitive.  The key is for
// comparison only.
std::optional<std::string> distinguished_name_key(std::string_view text);

}  // namespace walrus::net
