#include "walrus/net/tls/distinguished_name.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/objects.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <utility>
#include <vector>

namespace walrus::net {
namespace {

struct Keyword {
    std::string_view text;
    int nid;
};

// The attributes that RFC 2253 writes by name.
constexpr std::array kRfc2253Keywords = {Keyword{"CN", NID_commonName},
                                         Keyword{"C", NID_countryName},
                                         Keyword{"L", NID_localityName},
                                         Keyword{"ST", NID_stateOrProvinceName},
                                         Keyword{"O", NID_organizationName},
                                         Keyword{"OU", NID_organizationalUnitName},
                                         Keyword{"STREET", NID_streetAddress},
                                         Keyword{"DC", NID_domainComponent},
                                         Keyword{"UID", NID_userId}};

// Further names that keytool and Windows print.
constexpr std::array kOtherKeywords = {Keyword{"EMAILADDRESS", NID_pkcs9_emailAddress},
                                       Keyword{"EMAIL", NID_pkcs9_emailAddress},
                                       Keyword{"E", NID_pkcs9_emailAddress},
                                       Keyword{"SERIALNUMBER", NID_serialNumber},
                                       Keyword{"S", NID_stateOrProvinceName},
                                       Keyword{"T", NID_title},
                                       Keyword{"SURNAME", NID_surname},
                                       Keyword{"GIVENNAME", NID_givenName},
                                       Keyword{"INITIALS", NID_initials},
                                       Keyword{"DNQ", NID_dnQualifier}};

std::string dotted_oid(const ASN1_OBJECT* object) {
    std::string text(static_cast<std::size_t>(std::max(OBJ_obj2txt(nullptr, 0, object, 1), 0)),
                     ' ');
    OBJ_obj2txt(text.data(), static_cast<int>(text.size() + 1), object, 1);
    return text;
}

// Java prints values of these types as text, and all others as DER.
bool is_java_string(int type) {
    return type == V_ASN1_PRINTABLESTRING || type == V_ASN1_T61STRING || type == V_ASN1_IA5STRING ||
           type == V_ASN1_BMPSTRING || type == V_ASN1_UTF8STRING;
}

std::optional<std::string> to_utf8(const ASN1_STRING* value) {
    unsigned char* bytes = nullptr;
    const int size = ASN1_STRING_to_UTF8(&bytes, value);
    if (size < 0) return std::nullopt;
    std::string text(bytes, bytes + size);
    OPENSSL_free(bytes);
    return text;
}

std::string to_hex_der(const ASN1_STRING* value) {
    unsigned char* bytes = nullptr;
    const int size = std::max(i2d_ASN1_PRINTABLE(value, &bytes), 0);
    std::string text = fmt::format("#{:02x}", fmt::join(bytes, bytes + size, ""));
    OPENSSL_free(bytes);
    return text;
}

std::string escape_value(std::string_view value) {
    constexpr std::string_view kSpecial = ",=+<>#;\"\\";
    const std::size_t first = value.find_first_not_of(" \r");
    const std::size_t last = value.find_last_not_of(" \r");
    std::string text;
    for (std::size_t i = 0; i < value.size(); ++i) {
        if (value[i] == '\0') {
            text += "\\00";
            continue;
        }
        if (i < first || i > last || kSpecial.find(value[i]) != std::string_view::npos)
            text += '\\';
        text += value[i];
    }
    return text;
}

std::string format_attribute(const X509_NAME_ENTRY* entry) {
    const ASN1_OBJECT* const type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(entry);
    const auto* const keyword =
        std::ranges::find(kRfc2253Keywords, OBJ_obj2nid(type), &Keyword::nid);
    if (keyword == kRfc2253Keywords.end())
        return fmt::format("{}={}", dotted_oid(type), to_hex_der(value));
    const auto text = is_java_string(ASN1_STRING_type(value)) ? to_utf8(value) : std::nullopt;
    return fmt::format("{}={}", keyword->text, text ? escape_value(*text) : to_hex_der(value));
}

// --- parsing ---

std::string_view trim_spaces(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    return text.substr(0, text.find_last_not_of(' ') + 1);
}

// Returns the object identifier of an attribute type, or "" if the type is unknown.
std::string oid_of_type(std::string_view type) {
    if (type.find('\0') != std::string_view::npos) return {};
    std::string upper(type);
    for (char& c : upper)
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    for (const Keyword& keyword : kRfc2253Keywords)
        if (keyword.text == upper) return dotted_oid(OBJ_nid2obj(keyword.nid));
    for (const Keyword& keyword : kOtherKeywords)
        if (keyword.text == upper) return dotted_oid(OBJ_nid2obj(keyword.nid));
    if (upper.starts_with("OID.")) type.remove_prefix(4);
    const std::unique_ptr<ASN1_OBJECT, void (*)(ASN1_OBJECT*)> object(
        OBJ_txt2obj(std::string(type).c_str(), 0), &ASN1_OBJECT_free);
    return object == nullptr ? std::string() : dotted_oid(object.get());
}

// Returns the byte that the first two characters of `text` spell in hexadecimal.
std::optional<char> leading_hex_byte(std::string_view text) {
    if (text.size() < 2) return std::nullopt;
    unsigned char byte = 0;
    if (std::from_chars(text.data(), text.data() + 2, byte, 16).ptr != text.data() + 2)
        return std::nullopt;
    return static_cast<char>(byte);
}

// Decodes hexadecimal DER.  Returns the text of a string value, and the DER of any other value.
// The first character tells the two apart.
std::optional<std::string> decode_der_value(std::string_view hex) {
    std::string der;
    for (; !hex.empty(); hex.remove_prefix(2)) {
        const auto byte = leading_hex_byte(hex);
        if (!byte) return std::nullopt;
        der += *byte;
    }
    const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
    const std::unique_ptr<ASN1_STRING, void (*)(ASN1_STRING*)> value(
        d2i_ASN1_PRINTABLE(nullptr, &bytes, static_cast<long>(der.size())), &ASN1_STRING_free);
    const auto text = value == nullptr ? std::nullopt : to_utf8(value.get());
    return text ? "t" + *text : "d" + der;
}

// Removes one attribute value from the front of `text`, up to the next of the `separators`.
// Returns the value in the form of decode_der_value().
std::optional<std::string> take_value(std::string_view& text, std::string_view separators) {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    if (text.starts_with('#')) {
        const std::string_view word = text.substr(0, text.find_first_of(separators));
        text.remove_prefix(word.size());
        return decode_der_value(trim_spaces(word.substr(1)));
    }
    std::string value = "t";
    std::size_t size = value.size();  // Without trailing unescaped spaces.
    bool is_quoted = false;
    while (!text.empty() && (is_quoted || separators.find(text[0]) == std::string_view::npos)) {
        const char c = text[0];
        text.remove_prefix(1);
        if (c == '"') {
            is_quoted = !is_quoted;
        } else if (c != '\\') {
            value += c;
        } else {
            if (text.empty()) return std::nullopt;
            const auto byte = leading_hex_byte(text);
            value += byte.value_or(text[0]);
            text.remove_prefix(byte ? 2 : 1);
        }
        if (c != ' ') size = value.size();
    }
    if (is_quoted) return std::nullopt;
    return value.substr(0, size);
}

std::optional<std::string> parse_key(std::string_view text) {
    // This form lists the components in the opposite order.
    const bool has_slashes = text.starts_with('/');
    if (has_slashes) text.remove_prefix(1);
    std::vector<std::vector<std::string>> components(1);
    for (;;) {
        const std::size_t equals = text.find('=');
        if (equals == std::string_view::npos) return std::nullopt;
        const std::string oid = oid_of_type(trim_spaces(text.substr(0, equals)));
        text.remove_prefix(equals + 1);
        const auto value = take_value(text, has_slashes ? "/+" : ",;+");
        if (oid.empty() || !value) return std::nullopt;
        components.back().push_back(fmt::format("{}={}:{}", oid, value->size(), *value));
        if (text.empty()) break;
        if (text[0] != '+') components.emplace_back();
        text.remove_prefix(1);
    }
    if (has_slashes) std::ranges::reverse(components);
    std::string key;
    for (std::vector<std::string>& attributes : components) {
        std::ranges::sort(attributes);
        key += fmt::format("{},", fmt::join(attributes, "+"));
    }
    return key;
}

}  // namespace

std::string rfc2253_name(const X509_name_st& name) {
    std::vector<std::string> components;
    int last_set = -1;
    for (int i = 0; i < X509_NAME_entry_count(&name); ++i) {
        const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(&name, i);
        const int set = X509_NAME_ENTRY_set(entry);
        if (std::exchange(last_set, set) == set)
            components.back() += '+';
        else
            components.emplace_back();
        components.back() += format_attribute(entry);
    }
    ERR_clear_error();
    return fmt::format("{}", fmt::join(components.rbegin(), components.rend(), ","));
}

std::optional<std::string> distinguished_name_key(std::string_view text) {
    if (text.find('=') == std::string_view::npos) return std::nullopt;
    auto key = parse_key(trim_spaces(text).starts_with('/') ? trim_spaces(text) : text);
    ERR_clear_error();
    return key;
}

}  // namespace walrus::net
