// The emulated disks and links on which a benchmark with named conditions runs.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/node_place.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {

// Used by the thread that created it.  The processes that this thread starts run on the testbed.
class Testbed {
public:
    virtual ~Testbed() = default;

    // Returns the directory for the jobs' directories.  It is on the first node's disk.
    virtual std::string data() const = 0;
    // Returns what probes measured on the testbed, as a sentence.
    virtual std::string evidence() const = 0;
    // Returns the places for a job's nodes, and mounts their disks below the job's `directory`.
    virtual Result<std::vector<NodePlace>> place_nodes(const std::string& directory,
                                                       std::uint32_t nodes) = 0;
    // Unmounts those disks, and deletes the job's data on them.
    virtual void release(const std::string& directory) = 0;
    // Fails if the emulation broke.
    virtual Status check_alive() const = 0;
};

// Creates the testbed for a scenario's conditions in `directory`, which it creates and removes.
using TestbedFactory =
    std::function<Result<std::unique_ptr<Testbed>>(const Scenario&, const std::string& directory)>;

}  // namespace walrus::harness
