// Finds the groups whose members or pending offsets would be left behind by a cut-over.
#pragma once

#include <string>
#include <vector>

#include "walrus/client/backup/migration/options.h"

namespace walrus::client::backup {

// Returns the groups of `survey` that have members in `source`, except the ignored ones.  If the
// options select topics, it returns only the groups that may be reading one of them.
Result<std::vector<std::string>> active_groups(KafkaNodes& source, const Survey& survey,
                                               const MigrationOptions& options);

// Returns the groups whose offsets in the surveyed topics an open transaction can still change.
Result<std::vector<std::string>> groups_in_transactions(KafkaNodes& source, const Survey& survey,
                                                        const MigrationOptions& options);

}  // namespace walrus::client::backup
