// Combines the sources of a configuration: the file, KAFKA_* and WALRUS_* variables, and flags.
#pragma once

#include "walrus/node/properties/translation.h"

namespace walrus::node::properties {

struct Sources {
    std::string file = {};  // TOML, or Kafka's properties.  It is empty if there is none.
    std::vector<std::string> environment = {};  // "NAME=value"
    std::vector<Given> flags = {};
    bool is_ephemeral = false;
};

struct CombinedSources {
    std::vector<Given> given = {};  // A later one wins.
    ImportedConfig imported = {};
};

Host this_host();

// Reads the file, translates Kafka's properties, and adds the sizes of size_ring().  An error has a
// line for each problem.
//
// Earlier releases ignored KAFKA_* variables, so a deployment may have stray ones, which could move
// its data or shorten its retention.  They therefore apply only to a broker whose first start used
// them, and whose listeners and cluster are not configured under Walrus's own names.
Result<CombinedSources> combine_sources(const Sources& sources, const Host& host,
                                        std::vector<std::string>& warnings);

// Records durably in data_dir that the KAFKA_* variables apply, if they do.
Status record_use_of_variables(const Config& config);

}  // namespace walrus::node::properties
