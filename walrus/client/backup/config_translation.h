// Chooses the configs with which a topic keeps its records in the target as it does in the source.
#pragma once

#include <functional>

#include "walrus/client/backup/observer.h"
#include "walrus/client/backup/survey.h"

namespace walrus::client::backup {

// Returns the topic's own configs, and the inherited ones that differ from the target's `defaults`.
Configs wanted_configs(const Topic& topic, const Configs& defaults);

// Returns the part of `wanted` that `validate` accepts, and reports the rest as an omission.  A
// rejected retention config becomes unlimited retention, because the target's default could delete
// records.
Result<Configs> accepted_configs(const std::string& topic, const Configs& wanted,
                                 const std::function<Status(const Configs&)>& validate,
                                 const Observer& observer);

// Returns `configs` with the entries of `overrides` added or replaced.
Configs with_overrides(Configs configs, const Configs& overrides);

// Like with_overrides(), for overrides of the retention.  In a topic that has stopped its uploads,
// the local retention follows, because a broker requires it to equal the total retention.
Configs with_retention(Configs configs, Configs retention);

}  // namespace walrus::client::backup
