// Metrics that show which thread of the broker is saturated.
#pragma once

namespace walrus::node {

class Exposition;

// Adds the busy time of the event loop and the CPU time of each kind of thread.  The figures come
// from the kernel's scheduler, so measuring them costs the event loop nothing.
void add_thread_metrics(Exposition& out);

}  // namespace walrus::node
