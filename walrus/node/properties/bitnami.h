// Converts the variables of Bitnami's Kafka image into the properties that its scripts write.
//
// The reference is the image of Kafka 3.5 to 4.0.  docs/kafka/configuration.md lists the variables.
#pragma once

#include "walrus/node/properties/translation.h"

namespace walrus::node::properties {

// Returns the directory in which Bitnami's image expects mounted configuration files.
std::string bitnami_mounted_directory(std::span<const std::string> environment);

// Returns the configuration with which Bitnami's image would start Kafka.  Returns nothing if no
// variable and no mounted file is specific to that image.  `file` has the properties of
// server.properties, and `native` has the settings that are given under Walrus's own names.
std::optional<KafkaConfig> convert_bitnami(std::span<const std::string> environment,
                                           const PropertyMap& file, std::span<const Given> native,
                                           const Host& host);

}  // namespace walrus::node::properties
