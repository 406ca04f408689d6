// RunNote: in which run of the machine the logs of classes weaker than the disk are written.
//
// When the machine went down meanwhile they may have lost their ends.
#pragma once

#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/store/stream_name.h"
#include "walrus/env/env.h"

namespace walrus::replica_store {

struct RunNote {
    // env::Env::machine_run(); "": all was synced since.
    std::string run = {};
    // Streams that may have lost their ends in an earlier run, in ascending order.
    std::vector<StreamName> lacking = {};
};

// Without one: all was synced.
Result<RunNote> read_run_note(env::Env& env, const std::string& store);
// Puts it in the place of the last one.
Status write_run_note(env::Env& env, const std::string& store, const RunNote& note);

}  // namespace walrus::replica_store
