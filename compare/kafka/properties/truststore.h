// Reads the Java client's truststores, because librdkafka accepts only PEM certificates.
#pragma once

#include <string>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::compare {

enum class StoreFormat { kPem, kJks, kPkcs12 };

// Detects the format from the content, since keytool writes PKCS #12 into files named *.jks.
StoreFormat store_format(std::string_view content);

// Returns the trusted certificates of a store in any of the three formats, as PEM text.  Only
// PKCS #12 needs the password.  Fails with kInvalidArgument.
Result<std::string> trusted_certificates(std::string_view content, const std::string& password);

}  // namespace walrus::compare
