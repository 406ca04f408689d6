// The librdkafka properties that a user adds to, or changes in, the driver's own.
#pragma once

#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/driver/settings.h"

namespace walrus::compare {

struct ClientProperties {
    harness::Settings common = {};  // For producers, consumers and the admin client.
    harness::Settings producer = {};
    harness::Settings consumer = {};
    // The user's group.id.  The harness must not commit to that group, so it uses the id only as a
    // prefix for its own groups, which a prefixed ACL may require.
    std::string group_prefix = {};
    std::vector<std::string> ignored = {};  // Names of the properties that have no effect.
    // Names of the properties that hold a private key or a value from a config provider.
    std::vector<std::string> secret = {};

    // Masks those properties in `config`, where their names start with "producer." or "consumer.".
    void mask_in(harness::Settings& config) const;
};

// Takes the settings client_file, client.*, producer.* and consumer.* from `reader`.  They may use
// the names of librdkafka or of the Java client.  The last three override the file.  Config
// providers work only in the first two, because a worker gets the others from a remote host.
//
// Fails with kInvalidArgument if the file cannot be read or librdkafka rejects a property.
Result<ClientProperties> read_client_properties(harness::SettingsReader& reader);

}  // namespace walrus::compare
