// Accepts the restore of one topic from a checkpoint into the running cluster.
//
// Any broker finds the checkpoint and creates the hidden topic.  The controller does the rest, so
// an accepted restore finishes without that broker.
#pragma once

#include <functional>
#include <optional>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/cluster/member/jobs.h"

namespace walrus::broker {

class TopicAdmin;

struct TopicRestoreRequest {
    std::string topic = {};
    std::string new_name = {};                    // The default is `topic`.
    std::optional<CheckpointId> checkpoint = {};  // The default is the newest one with the topic.
    bool with_groups = false;
    std::vector<ConfigEntry> configs = {};  // They replace the stored values.
};

struct RestoredTopic {
    std::string name = {};
    CheckpointId checkpoint = 0;
    std::uint64_t checkpoint_ms = 0;
    std::uint32_t partitions = 0;
    std::uint64_t offsets = 0;  // The sum of the lengths of the partitions.
    std::uint64_t size_bytes = 0;
    std::uint64_t groups = 0;  // The number of groups whose positions were restored.
    std::vector<std::string> warnings = {};
};
using RestoredTopicCallback = std::function<void(Result<RestoredTopic>)>;

// Calls `done` when clients can see the topic.  After kTimeout, the restore may still finish.
// `done` may be dropped when the broker is closed.  It is used on the main loop.
void restore_topic(Core& core, TopicAdmin& admin, member::Jobs& jobs, const BucketClaim& claim,
                   TopicRestoreRequest request, RestoredTopicCallback done);

}  // namespace walrus::broker
