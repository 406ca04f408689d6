// Translates the properties of Kafka's Java client into those of librdkafka.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::compare {

// Returns true if the Java client has this property and librdkafka does not.
bool is_java_only_property(std::string_view name);

// Returns the name under which to_librdkafka() passes on the value of a property.
std::string librdkafka_name(std::string_view name);

// Returns `properties` with librdkafka's names and values.  A property that has two names in
// librdkafka gets the one that the driver uses, so that it replaces the driver's default.  The
// names of properties without an equivalent are dropped and appended to `ignored`.  The settings
// of tls_settings.h keep their Java names.
//
// Fails with kInvalidArgument if a login module or a key store cannot be used.
Result<harness::Settings> to_librdkafka(harness::Settings properties,
                                        std::vector<std::string>& ignored);

}  // namespace walrus::compare
