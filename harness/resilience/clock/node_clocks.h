// Wall clocks of nodes that the harness can set.  Monotonic clocks are not affected, just as when
// an administrator or NTP steps a real clock.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/node_place.h"
#include "harness/resilience/clock/clock_page.h"

namespace walrus::harness {

// It must outlive the nodes.
class NodeClocks {
public:
    // Fails with kUnsupported if the clock library is not installed.
    static Status check_present();
    // Makes each node start with the clock library.
    static Result<std::unique_ptr<NodeClocks>> attach(std::vector<NodePlace>& places);

    // Shifts the node's wall clock against the real one.  The offset survives restarts of the node.
    void set_offset(std::uint32_t node, std::int64_t offset_ns);
    // Returns true once the node has read its wall clock with the present offset.
    bool has_seen_offset(std::uint32_t node) const;

private:
    struct Clock {
        FileDescriptor file;
        std::shared_ptr<ClockPage> page;
    };

    FileDescriptor library_;
    std::vector<Clock> clocks_;
};

}  // namespace walrus::harness
