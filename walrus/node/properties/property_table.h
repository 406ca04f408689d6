// The properties that are translated, rejected or ignored one by one.
#pragma once

#include "walrus/node/properties/translation.h"

namespace walrus::node::properties {

// Returns true if one of the properties shows that they are meant for a broker, not for a client.
bool has_broker_property(const PropertyMap& properties);

// Translates the properties that correspond to one setting or to the default of one topic config.
void translate_table(Translation& translation);

// Rejects the remaining properties that protect or retain records, and lists the others.
void report_remaining(Translation& translation);

}  // namespace walrus::node::properties
