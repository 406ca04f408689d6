// Kafka's broker properties, from a file or from the variables of Kafka's container images.
#pragma once

#include <map>
#include <span>
#include <string>

#include "walrus/base/result.h"

namespace walrus::node::properties {

struct Property {
    std::string value;
    std::string origin;       // "server.properties:3" or "KAFKA_NODE_ID"
    std::string name;         // As it was written.
    bool is_implied = false;  // An image's script adds it, so it is not reported as unused.
};

// The keys come from property_key().
using PropertyMap = std::map<std::string, Property>;

// Returns the key of a property.  A variable does not tell the dots from the underscores of a
// listener's name, so all separators in the properties of a listener become dots.
std::string property_key(std::string name);

// Parses a file in UTF-8, UTF-16 or ISO 8859-1.  Fails with kInvalidArgument if it is binary.
Result<PropertyMap> parse_property_file(const std::string& path, std::string_view content);

// Returns the properties that Kafka reads if an image writes `name`=`value` into server.properties.
// Java decodes the backslashes, and takes each line that continues nothing as another property.
// Messages about the properties name `variable`.
PropertyMap paste_variable(const std::string& variable, const std::string& name,
                           std::string_view value);

// Returns the KAFKA_* variables among "NAME=value" lines, without service links.
PropertyMap parse_variables(std::span<const std::string> variables);

}  // namespace walrus::node::properties
