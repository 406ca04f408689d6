// An Env for servers, which must outlive a shortage of file descriptors or of kernel memory.
#pragma once

#include <memory>

#include "walrus/env/env.h"

namespace walrus::env {

// Returns `disk`, except that an operation which fails with kResourceExhausted fails with kNoSpace
// and keeps its message.  Such an operation has changed nothing, exactly as on a full disk, so the
// WAL rejects writes, retries, and recovers by itself.  `disk` must outlive the result.
std::unique_ptr<Env> report_shortages_as_no_space(Env& disk);

}  // namespace walrus::env
