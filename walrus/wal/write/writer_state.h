// WriterState: whether a LogWriter still accepts work.
#pragma once

#include <optional>

#include "walrus/base/result.h"

namespace walrus::wal {

// Guarded by the writer's lock.  Neither field is ever reset.
struct WriterState {
    std::optional<Error> failure;  // The failed write or sync that poisoned the log.
    bool is_stopping = false;

    bool is_running() const { return !failure && !is_stopping; }
    // Returns ok, kPoisoned or kClosed.
    Status status() const {
        if (failure) return Error{Errc::kPoisoned, "shard poisoned: " + failure->message};
        if (is_stopping) return Error{Errc::kClosed, "log: closed"};
        return {};
    }
};

}  // namespace walrus::wal
