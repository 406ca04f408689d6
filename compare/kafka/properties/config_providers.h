// Resolves the variables of Kafka's config providers, such as ${file:/run/secrets:password}.
#pragma once

#include <string>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::compare {

// A value that a config provider supplied.  Every such value is treated as a secret.
struct ProvidedValue {
    std::string property;
    std::string value;
};

// Replaces the variables in the values of `properties`, and removes config.providers and its
// sub-properties.  It supports Kafka's providers for files, directories and environment variables.
//
// Fails with kInvalidArgument if a variable cannot be resolved, or if the provider's allowed.paths
// or allowlist.pattern forbids it.  The message never quotes a provided value.
Result<std::vector<ProvidedValue>> resolve_config_providers(harness::Settings& properties);

}  // namespace walrus::compare
