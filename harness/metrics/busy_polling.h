// Measures the CPU time that a thread of this process spends in polling for nothing.
//
// librdkafka's broker threads spin while an idempotent producer has a batch ready and waits for a
// response.  Such a thread looks saturated exactly when the broker is the limit.  A program that
// links this module has its own poll(), which shared libraries call too, as in sync_calls.h.
#pragma once

#include <sys/types.h>

#include <cstdint>

namespace walrus::harness {

// Returns the CPU time that the thread used between consecutive calls of poll() that had a timeout
// of 0 and found no event.  It lags by up to 1 ms.  Thread-safe.
std::uint64_t busy_polling_ns(pid_t thread);

}  // namespace walrus::harness
