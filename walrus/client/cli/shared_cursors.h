// Where the text protocol's GET goes on, for backups: the admin port tells it, and reading moves
// it.
#pragma once

#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/backup/store.h"
#include "walrus/client/cli/context.h"

namespace walrus::client {

Result<std::vector<backup::SharedCursor>> read_shared_cursors(const Context& context);

// Whether the next one will reach the servers: what they are needed for is told.
Status check_cursor_doors(const Context& context);

// Reads what lies before the cursors of `manifest`, whose topics were restored; those that are
// there already stay.
Status move_shared_cursors(const Context& context, const backup::Store& store,
                           const backup::Manifest& manifest);

}  // namespace walrus::client
