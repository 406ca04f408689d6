// Reads the records that only the object store has, so that the report does not rest on metadata.
#pragma once

#include <optional>

#include "walrus/recovery/plan.h"
#include "walrus/recovery/recovery.h"

namespace walrus::recovery {

// Downloads and verifies `plan.uploads`, and adds each one to `plan.report` as intact, damaged or
// unverified.  It blocks.  The new metadata does not change, because survivors on other hosts may
// get other results, and because the operator can still put an object back.
void check_uploads(env::Env& env, const std::optional<BucketAccess>& access, Plan& plan);

}  // namespace walrus::recovery
