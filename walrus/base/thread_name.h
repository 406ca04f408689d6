// Names threads for top -H, perf and the metrics.
#pragma once

#include <pthread.h>

namespace walrus {

// Names the calling thread.  Linux ignores a name of more than 15 bytes.
inline void set_thread_name(const char* name) {
    ::pthread_setname_np(::pthread_self(), name);
}

}  // namespace walrus
