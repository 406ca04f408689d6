// What a broker reports about its object store.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace walrus::broker {

struct RemoteStatus {
    struct Requests {
        std::string operation = {};
        std::uint64_t count = 0;
        std::uint64_t errors = 0;
        std::uint64_t bytes = 0;
    };

    std::string url = {};
    bool is_read_only = false;

    // These describe the cluster.
    std::uint32_t generation = 0;  // It is 0 until the cluster has claimed the bucket.
    std::uint64_t objects = 0;
    std::uint64_t size_bytes = 0;
    std::uint64_t released_objects = 0;     // They wait for their deletion.
    std::uint64_t earlier_checkpoints = 0;  // Those of earlier generations, which do not expire.
    std::uint64_t checkpoint_interval_ms = 0;
    std::string last_checkpoint = {};  // It is empty if there is none.
    std::uint64_t last_checkpoint_ms = 0;
    std::uint64_t last_checkpoint_index = 0;
    std::string checkpoint_progress = {};  // What the running attempt does, or why the last failed.
    std::uint64_t incomplete_partitions = 0;  // The last checkpoint is partial unless this is 0.
    std::string incomplete_description = {};
    std::uint64_t damaged_extents = 0;  // They are missing or corrupt, and were not replaced.
    std::uint64_t last_scrub_ms = 0;    // These two are 0 until a pass has finished.
    std::uint64_t last_erasure_ms = 0;
    bool is_pinning = false;  // A running checkpoint keeps deleted records.
    std::vector<std::string> restoring_topics = {};

    // These describe this broker.
    std::uint64_t returning_partitions = 0;  // Their records wait to be copied to the disks.
    std::uint64_t returning_bytes = 0;
    std::uint64_t upload_lag_bytes = 0;
    std::uint64_t waiting_partitions = 0;
    std::uint64_t corrupt_reads = 0;
    std::vector<Requests> requests = {};
    std::map<std::string, std::string> failures = {};  // By activity.
};

}  // namespace walrus::broker
