// Translates a KRaft quorum into seeds, and log.dirs into data directories.
#pragma once

#include "walrus/node/properties/endpoints.h"

namespace walrus::node::properties {

// Sets the seeds, the peer listener and the broker id.
void translate_quorum(Translation& translation, const std::optional<Endpoints>& endpoints);

// Sets the data directories, and rejects a directory that has Kafka's data.
void translate_directories(Translation& translation);

}  // namespace walrus::node::properties
